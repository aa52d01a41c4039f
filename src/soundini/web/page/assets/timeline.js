// The timeline: pictures of the video, the bars, and the current frame. Where the bars would be too narrow to drag, it shows
// their surroundings, and a line above shows the whole.
import { url } from "./api.js";
import {
  draft,
  facts,
  frameAt,
  marksOf,
  partEnd,
  partSeconds,
  partStart,
  timeOf,
  useWholeClip,
  watch,
} from "./draft.js";
import { brief, debounce, ICONS, make, makeButton, makeTool, seconds, text } from "./dom.js";
import { isDrawn, watchEdit } from "./edit.js";
import * as bars from "./bars.js";
import { choose } from "./choosing.js";
import { recording } from "./lane.js";
import { goTo, now, play, plays, watchPlaying } from "./playback.js";
import { problemOf } from "./problems.js";
import { audios } from "./audios.js";
import * as regions from "./regions.js";
import { compareButton, element as viewer } from "./stage.js";
import { stretch, stretchSeconds } from "./stretch.js";
import { element as takes } from "./takes.js";
import { layOut, setView, shareOf, timeAt, view } from "./view.js";

const STRIP_HEIGHT = 44; // pixels
const NEEDLE_STEPS = 300; // along the timeline; each lays out the page again
const NARROWEST = 120; // pixels that the bars get at least
const SHORT = 3; // seconds; the timeline closes in no further for shorter bars
let showsAll = false; // whether the visitor has asked for the whole video
const pictures = make("img", { class: "strip", alt: "", draggable: "false" });
const marks = make("div", { class: "marks" });
const head = make("input", {
  type: "range",
  class: "head",
  min: "0",
  step: "1",
  value: 0,
  "aria-label": text("time.position"),
});
const needle = make("div", { class: "needle", "aria-hidden": "true" });
const drawnPart = make("div", { class: "drawn-part", "aria-hidden": "true" });
const track = make("div", { class: "track" }, pictures, drawnPart, head, marks);
const tracks = make("div", { class: "tracks" }, track, bars.element, needle);
const editing = make("div", { class: "editing" }, bars.addButton, regions.button, bars.dropButton);
const whole = makeButton(
  {
    class: "whole",
    hidden: true,
    title: text("time.whole"),
    "aria-label": text("time.whole"),
    onclick: () => {
      showsAll = !showsAll;
      look();
    },
  },
  make("span", {}),
);
const [elapsed, total] = [make("span"), make("span", { class: "total" })];
const clock = make("span", { class: "clock" }, elapsed, total);
const part = make("span");
const trimmed = make(
  "p",
  { class: "hint row trimmed" },
  part,
  makeButton({ class: "small", onclick: useWholeClip }, text("time.untrim")),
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
  trimmed,
  problemOf("timeline", ["start", "end", "video", "span"]),
  problemOf("masks", ["video", "layers", "object", "track", "start", "end", "feather", "dilate", "settings"]),
  ...audios,
);

const length = () => facts()?.seconds ?? 1;
const share = (time) => shareOf(Math.min(view[1], Math.max(view[0], time)));
const look = () => {
  const all = [partStart(), partEnd()];
  const [begin, end] = stretchSeconds();
  const shown = (Math.max(SHORT, end - begin) * Math.max(2 * NARROWEST, track.clientWidth)) / NARROWEST;
  const from = Math.max(all[0], Math.min((begin + end - shown) / 2, all[1] - shown));
  whole.hidden = shown >= partSeconds();
  setView(whole.hidden || showsAll ? all : [from, from + shown]);
  whole.ariaPressed = String(showsAll);
  layOut(whole.firstChild, [begin, end], all);
  trimmed.hidden = draft.start === null && draft.end === null;
  part.textContent = text("time.trimmed", { from: brief(all[0]), to: brief(all[1]) });
  showHead();
  showMarks();
  showPictures();
};

// The slider counts frames, which need not be evenly spaced along the timeline. So a pointer goes by the time under it.
/** @type {number | null} */
let pointed = null;
const point = (event) => (pointed = event.buttons ? timeAt(event, track) : null);
for (const type of ["pointerdown", "pointermove"]) head.addEventListener(type, point);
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

const showHead = () => {
  const time = timeOf(draft.frame);
  head.min = String(frameAt(view[0]));
  head.max = String(Math.max(frameAt(view[0]) + 1, frameAt(view[1])));
  head.valueAsNumber = draft.frame;
  head.setAttribute("aria-valuetext", text("time.where", { frame: draft.frame, time: brief(time) }));
  needle.style.left = share(timeOf(draft.frame + 0.5));
  elapsed.textContent = seconds(time);
  total.textContent = ` / ${seconds(length())}`;
};
// Mark the part that is drawn.
const showDrawn = debounce(() => {
  const [begin, last] = stretch();
  const steps = [];
  for (let frame = begin; frame <= last; frame++) steps.push(isDrawn(frame) ? 1 : 0);
  const colour = (drawn) => (drawn ? "var(--good)" : "transparent");
  const at = (i) => shareOf(timeOf(begin + i), stretchSeconds());
  const stops = steps.flatMap((drawn, i) =>
    i && drawn === steps[i - 1] ? [] : [`${colour(steps[i - 1] ?? drawn)} ${at(i)}`, `${colour(drawn)} ${at(i)}`],
  );
  const complete = !steps.includes(0);
  drawnPart.hidden = complete || !steps.includes(1);
  layOut(drawnPart, stretchSeconds());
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
  const { video } = draft;
  if (!video || !track.clientWidth) return;
  const count = Math.min(
    24,
    Math.max(2, Math.round((track.clientWidth * video.facts.height) / (STRIP_HEIGHT * video.facts.width))),
  );
  const address = url.strip(video.id, count, 2 * STRIP_HEIGHT, view[0], view[1]);
  if (pictures.getAttribute("src") === address) return;
  pictures.hidden = true; // until they are loaded
  pictures.src = address;
};
const showVideo = () => {
  element.hidden = theatre.hidden = !facts();
  if (facts()) look();
};
pictures.addEventListener("load", () => (pictures.hidden = false));
new ResizeObserver(debounce(() => facts() && look(), 100)).observe(track);
export const start = showVideo;
watchEdit(showDrawn);
watch(["video"], showVideo);
watch(["start", "end", "span", "sound", "others"], () => facts() && look());
watch(["frame"], showHead);
watch(["layers", "track", "object", "repairs"], showMarks);
watch(["filmFrames"], showVideo);
