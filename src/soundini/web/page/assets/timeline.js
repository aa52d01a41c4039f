// The timeline: pictures of the video with the edited part, the bars, and the current frame. A short part of a long video fills most of
// it, and a line above shows the whole.
import { url } from "./api.js";
import {
  change,
  draft,
  facts,
  frameAt,
  marksOf,
  partEnd,
  partSeconds,
  partStart,
  timeOf,
  trimPinned,
  watch,
} from "./draft.js";
import { brief, debounce, ICONS, make, makeButton, makeTool, seconds, text } from "./dom.js";
import { isDrawn, watchEdit } from "./edit.js";
import { generatedJob } from "./generated.js";
import * as bars from "./bars.js";
import { choose } from "./choosing.js";
import { recording } from "./lane.js";
import { goTo, now, play, plays, watchPlaying } from "./playback.js";
import { complain, problemOf } from "./problems.js";
import { audios } from "./audios.js";
import * as regions from "./regions.js";
import { compareButton, element as viewer } from "./stage.js";
import { element as takes } from "./takes.js";
import { layOut, setView, shareOf, timeAt, view } from "./view.js";

const STRIP_HEIGHT = 44; // pixels
const NEEDLE_STEPS = 300; // along the timeline; each lays out the page again
const ZOOMED = 0.25; // share of the video below which its part fills the timeline
const AROUND = 0.25; // share of the part's length that is then shown on either side
const pictures = make("img", { class: "strip", alt: "", draggable: "false" });
const marks = make("div", { class: "marks" });
const shade = [make("div", { class: "shade" }), make("div", { class: "shade" })];
const head = make("input", {
  type: "range",
  class: "head",
  min: "0",
  step: "1",
  value: 0,
  "aria-label": text("time.position"),
});
const needle = make("div", { class: "needle", "aria-hidden": "true" });
const handle = (name) =>
  make("div", {
    class: `handle ${name}`,
    role: "slider",
    tabindex: "0",
    "aria-label": text(`time.${name}`),
    "aria-valuemin": "0",
  });
const from = handle("from");
const to = handle("to");
const drawnPart = make("div", { class: "drawn-part", "aria-hidden": "true" });
const track = make("div", { class: "track" }, pictures, ...shade, drawnPart, head, marks, from, to);
const tracks = make("div", { class: "tracks" }, track, bars.element, needle);
const editing = make("div", { class: "editing" }, bars.addButton, regions.button, bars.dropButton);
const whole = makeButton(
  {
    class: "whole",
    hidden: true,
    title: text("time.whole"),
    "aria-label": text("time.whole"),
    onclick: () => look(view[1] - view[0] < length()),
  },
  make("span", {}),
);
const [elapsed, total] = [make("span"), make("span", { class: "total" })];
const clock = make("span", { class: "clock" }, elapsed, total);
const field = (name) => make("input", { type: "number", min: "0", step: "0.1" });
const first = field("start");
const last = field("end");
export const partFields = Object.entries({ start: first, end: last }).map(([name, input]) =>
  make("label", { class: "field" }, make("span", { class: "field-name" }, text(`look.${name}`)), input),
);
const fullScreen = makeTool("time.full", ICONS.full, {
  hidden: !document.fullscreenEnabled,
  onclick: () => (document.fullscreenElement ? document.exitFullscreen() : theatre.requestFullscreen()),
});

const controls = make(
  "div",
  { class: "transport controls" },
  play,
  clock,
  editing,
  make("div", { class: "viewing" }, compareButton, fullScreen),
);
export const theatre = make("div", { class: "theatre" }, viewer, regions.element, controls, takes);
export const element = make(
  "section",
  { class: "timeline", "aria-label": text("time.title") },
  whole,
  tracks,
  recording,
  problemOf("timeline", ["start", "end", "video", "span"]),
  problemOf("masks", ["video", "layers", "object", "track", "start", "end", "feather", "dilate", "settings"]),
  ...audios,
);

const length = () => facts()?.seconds ?? 1;
const share = (time) => shareOf(Math.min(view[1], Math.max(view[0], time)));
const look = (everything = false) => {
  const margin = AROUND * partSeconds();
  const zooms = !everything && partSeconds() < ZOOMED * length();
  setView(zooms ? [Math.max(0, partStart() - margin), Math.min(length(), partEnd() + margin)] : [0, length()]);
  whole.hidden = partSeconds() >= ZOOMED * length();
  whole.firstChild.style.left = `${(100 * partStart()) / length()}%`;
  whole.firstChild.style.width = `${(100 * partSeconds()) / length()}%`;
  showPart();
  showHead();
  showMarks();
  showPictures();
};
const least = () => 1 / (facts()?.frame_rate ?? 25);

// Set the edited part. A bound at an end of the video is null, so that it also fits the next video.
export const setPart = (start, end) => {
  const video = length();
  const low = Math.min(Math.max(0, start), video - least());
  const high = Math.max(low + least(), Math.min(end, video));
  (generatedJob() && Math.abs(low - partStart()) > 0.001 ? trimPinned : change)({
    start: low <= 0.001 ? null : Number(low.toFixed(3)),
    end: high >= video - 0.001 ? null : Number(high.toFixed(3)),
  });
};
const drag = (place, work) => {
  place.addEventListener("pointerdown", (event) => {
    event.preventDefault();
    place.setPointerCapture(event.pointerId);
    place.focus();
  });
  place.addEventListener("pointermove", (event) => {
    if (!place.hasPointerCapture(event.pointerId)) return;
    work(timeAt(event, track));
  });
  place.addEventListener("lostpointercapture", () => look());
  place.addEventListener("keydown", (event) => {
    const step = event.shiftKey ? 1 : Math.max(least(), 0.1);
    const there = place === from ? partStart() : partEnd();
    const moved = { ArrowLeft: there - step, ArrowRight: there + step, Home: 0, End: length() }[event.key];
    if (moved === undefined) return;
    event.preventDefault();
    work(moved);
    look();
  });
};
drag(from, (time) => setPart(Math.min(time, partEnd() - least()), partEnd()));
drag(to, (time) => setPart(partStart(), Math.max(time, partStart() + least())));
const typed = () => {
  const low = first.value === "" ? 0 : Number(first.value);
  const high = last.value === "" ? length() : Number(last.value);
  const wrong = !(low >= 0 && low < high && low < length());
  complain("part", wrong ? text("time.wrong") : "");
  if (wrong) return;
  setPart(low, high);
  look();
};
for (const input of [first, last]) input.addEventListener("change", typed);

// The slider counts frames, which need not be evenly spaced along the timeline. So a pointer goes by the time under it.
let pointed = null;
for (const type of ["pointerdown", "pointermove"])
  head.addEventListener(type, (event) => (pointed = event.buttons ? timeAt(event, track) : null));
for (const type of ["keydown", "blur", "pointercancel"]) head.addEventListener(type, () => (pointed = null));
head.addEventListener("input", () => goTo(pointed === null ? Number(head.value) : frameAt(pointed, Math.floor)));

let shownTime = -1;
watchPlaying(() => {
  const time = now();
  const step = Math.min(0.1, (view[1] - view[0]) / NEEDLE_STEPS);
  if (!plays || Math.abs(time - shownTime) < step) return;
  shownTime = time;
  needle.style.left = share(time);
  elapsed.textContent = seconds(time);
});

const showPart = () => {
  const [low, high] = [partStart(), partEnd()];
  shade[0].style.width = share(low);
  shade[1].style.left = share(high);
  from.style.left = share(low);
  to.style.left = share(high);
  for (const [place, time] of [
    [from, low],
    [to, high],
  ]) {
    place.setAttribute("aria-valuemax", length().toFixed(2));
    place.setAttribute("aria-valuenow", time.toFixed(2));
    place.setAttribute("aria-valuetext", seconds(time));
  }
  if (document.activeElement !== first) first.value = brief(low);
  if (document.activeElement !== last) last.value = brief(high);
};
const showHead = () => {
  const time = timeOf(draft.frame);
  head.min = String(frameAt(view[0]));
  head.max = String(Math.max(frameAt(view[0]) + 1, frameAt(view[1])));
  head.value = draft.frame;
  head.setAttribute("aria-valuetext", text("time.where", { frame: draft.frame, time: brief(time) }));
  needle.style.left = share(timeOf(draft.frame + 0.5));
  elapsed.textContent = seconds(time);
  total.textContent = ` / ${seconds(length())}`;
};
// Mark the part that is drawn.
const showDrawn = debounce(() => {
  const [begin, end] = [frameAt(partStart()), frameAt(partEnd())];
  const steps = [];
  for (let frame = begin; frame < end; frame++) steps.push(isDrawn(frame) ? 1 : 0);
  const colour = (drawn) => (drawn ? "var(--good)" : "transparent");
  const at = (i) => shareOf(timeOf(begin + i), [partStart(), partEnd()]);
  const stops = steps.flatMap((drawn, i) =>
    i && drawn === steps[i - 1] ? [] : [`${colour(steps[i - 1] ?? drawn)} ${at(i)}`, `${colour(drawn)} ${at(i)}`],
  );
  const complete = !steps.includes(0);
  drawnPart.hidden = complete || !steps.includes(1);
  layOut(drawnPart, [partStart(), partEnd()]);
  drawnPart.style.backgroundImage = `linear-gradient(90deg, ${stops.join(", ")}, ${colour(steps.at(-1))} 100%)`;
}, 50);
const showMarks = () => {
  const keys = [...(draft.object ? marksOf(draft) : draft.track ? draft.layers : []), ...draft.repairs];
  marks.replaceChildren(
    ...[...new Set(keys.map(({ frame }) => frame))].map((frame) => {
      const mark = makeButton({
        class: "mark",
        "aria-label": text("paint.frame", { frame }),
        title: text("paint.frame", { frame }),
        onclick: () => {
          goTo(frame);
          choose(true);
        },
      });
      mark.style.left = share(timeOf(frame + 0.5));
      return mark;
    }),
  );
};
const showPictures = () => {
  if (!facts() || !track.clientWidth) return;
  const count = Math.min(
    24,
    Math.max(2, Math.round((track.clientWidth * facts().height) / (STRIP_HEIGHT * facts().width))),
  );
  const address = url.strip(draft.video.id, count, 2 * STRIP_HEIGHT, view);
  if (pictures.getAttribute("src") === address) return;
  pictures.hidden = true; // until they are loaded
  pictures.src = address;
};
const showVideo = () => {
  element.hidden = theatre.hidden = !facts();
  if (facts()) look();
};
pictures.addEventListener("load", () => (pictures.hidden = false));
new ResizeObserver(debounce(showPictures, 100)).observe(track);
export const start = showVideo;
watchEdit(showDrawn);
watch(["video"], showVideo);
watch(["start", "end"], () => facts() && (track.querySelector(".handle:active") ? showPart() : look()));
watch(["frame"], showHead);
watch(["layers", "track", "object", "repairs"], showMarks);
watch(["filmFrames"], showVideo);
