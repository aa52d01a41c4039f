// The timeline: pictures of the video with the edited part, the bars, and the current frame. A short part of a long video fills most of
// it, and a line above shows the whole.
import { url } from "./api.js";
import {
  change,
  draft,
  facts,
  barOf,
  frameAt,
  marksOf,
  partEnd,
  partSeconds,
  partStart,
  put,
  soundRows,
  timeOf,
  watch,
} from "./draft.js";
import { brief, debounce, icon, ICONS, make, seconds, text } from "./dom.js";
import { isDrawing, isDrawn, playAt, rest, watchEdit } from "./edit.js";
import * as bars from "./bars.js";
import * as following from "./following.js";
import { recording } from "./lane.js";
import { isConverting, isUnplayable } from "./playable.js";
import { complain, problemOf } from "./problems.js";
import * as reading from "./reading.js";
import { allowSounds, audios, silence, sound } from "./audios.js";
import * as regions from "./regions.js";
import { compareButton, element as viewer, screen, showEdit, source, status } from "./stage.js";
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
const tracks = make("div", { class: "tracks" }, track, needle);
const editing = make("div", { class: "editing" });
const whole = make(
  "button",
  {
    type: "button",
    class: "whole",
    hidden: true,
    title: text("time.whole"),
    "aria-label": text("time.whole"),
    onclick: () => look(true),
  },
  make("span", {}),
);
export const play = make(
  "button",
  { type: "button", class: "round strong", "aria-label": text("time.play") },
  icon(ICONS.play),
);
const clock = make("span", { class: "clock" });
const field = (name) => make("input", { type: "number", min: "0", step: "0.1" });
const first = field("start");
const last = field("end");
export const partFields = Object.entries({ start: first, end: last }).map(([name, input]) =>
  make("label", { class: "field" }, make("span", { class: "field-name" }, text(`look.${name}`)), input),
);
const fullScreen = make(
  "button",
  {
    type: "button",
    class: "tool",
    hidden: !document.fullscreenEnabled,
    title: text("time.full"),
    "aria-label": text("time.full"),
    onclick: () => (document.fullscreenElement ? document.exitFullscreen() : theatre.requestFullscreen()),
  },
  icon(ICONS.full),
);

const controls = make(
  "div",
  { class: "transport controls" },
  play,
  clock,
  editing,
  make("div", { class: "viewing" }, compareButton, fullScreen),
);
export const theatre = make("div", { class: "theatre" }, viewer, controls);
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
  change({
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

export const goTo = (frame) => {
  pause();
  change({ frame: Math.min(facts().frames - 1, Math.max(0, frame)) });
};
head.addEventListener("input", () => goTo(Number(head.value)));

// The source video is the clock. The drawn frames are shown over it, and the sounds follow it.
let plays = false;
const turn = () => {
  play.setAttribute("aria-label", text(plays ? "time.pause" : "time.play"));
  play.replaceChildren(icon(plays ? ICONS.pause : ICONS.play));
  showWaiting();
};
// Say what is missing to show a frame.
const lacking = () => {
  const percent = (done) => ({ percent: Math.floor(100 * done) });
  if (isConverting(source)) return text("time.converting");
  if (isDrawing() && !isDrawn(plays ? shownFrame : draft.frame) && (!plays || screen.matches(".is-stale")))
    return text("time.drawing");
  if (reading.share !== null && (soundRows().length || draft.object)) return text("time.draft", percent(reading.share));
  return following.share() === null ? "" : text("time.following", percent(following.share()));
};
const showWaiting = () => {
  const words = lacking();
  if (status.textContent !== words) status.textContent = words;
};
const stop = () => {
  if (plays && source.readyState) put({ frame: frameAt(source.currentTime - least() / 2) });
  plays = false;
  cancelAnimationFrame(painting);
  rest();
  source.pause();
  silence();
  turn();
  showEdit(draft.frame);
};
export const pause = () => plays && stop();
// Play, and begin with the open bar unless the playhead is in it. A thing that is not followed yet is seen best where it was clicked.
export const playBar = () => {
  if (draft.object && following.share() !== null) return;
  const [begin, end] = barOf(draft);
  if (now() < begin || now() > end - 0.5) goTo(frameAt(begin));
  playEdit();
};
export const playEdit = () => {
  if (plays) return;
  complain("timeline", "");
  allowSounds();
  plays = true;
  regions.choose(false);
  turn();
  const time = timeOf(draft.frame);
  playFrom(time >= partStart() - 0.001 && time < partEnd() - 2 * least() ? time : partStart());
};
const playFrom = (time) => {
  source.currentTime = time + least() / 4;
  source.play().catch(({ name }) => name === "NotAllowedError" && stop()); // after other errors, a copy is loaded
  cancelAnimationFrame(painting);
  shownFrame = -1;
  follow();
};
export const toggle = () => (plays ? stop() : playEdit());
play.addEventListener("click", toggle);
screen.addEventListener("click", ({ target }) => !target.closest(".wipe, .spot, .above") && toggle());
export const now = () => (plays ? source.currentTime - least() / 2 : timeOf(draft.frame));
following.watchFollowing(showWaiting);
reading.watchReading(showWaiting);
watchEdit(() => {
  showWaiting();
  showDrawn();
});
let shownFrame = -1;
let shownTime = -1;
let painting = 0;
const follow = () => {
  painting = requestAnimationFrame(follow);
  const isOutside = source.currentTime >= partEnd() - least() / 2 || source.currentTime < partStart() - least();
  if (isOutside) source.currentTime = partStart() + least() / 4;
  if (source.paused || !source.readyState) return;
  const time = source.currentTime;
  const frame = frameAt(time - least() / 2);
  sound(time);
  if (frame === shownFrame) return;
  shownFrame = frame;
  playAt(frame);
  showEdit(frame);
  showWaiting();
  if (Math.abs(time - shownTime) < (view[1] - view[0]) / NEEDLE_STEPS && Math.abs(time - shownTime) < 0.1) return;
  shownTime = time;
  needle.style.left = share(time);
  clock.textContent = `${seconds(time)} / ${seconds(length())}`;
};
source.addEventListener("pause", () => plays && source.paused && source.readyState && stop()); // paused by the system, for example by a phone call
source.addEventListener("loadstart", () => {
  play.disabled = false;
  if (isConverting(source)) silence();
  showWaiting();
});
source.addEventListener("loadedmetadata", () => {
  if (plays && source.paused) playFrom(Math.max(partStart(), timeOf(draft.frame)));
  showWaiting();
});
source.addEventListener("error", () => {
  if (!isUnplayable(source)) return;
  stop();
  play.disabled = true;
  complain("timeline", text("result.unplayable"));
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
  needle.style.left = share(time + least() / 2);
  clock.textContent = `${seconds(time)} / ${seconds(length())}`;
};
// Mark the part that is drawn.
const showDrawn = debounce(() => {
  const [begin, end] = [frameAt(partStart()), frameAt(partEnd())];
  const steps = [];
  for (let frame = begin; frame < end; frame++) steps.push(isDrawn(frame) ? 1 : 0);
  const colour = (drawn) => (drawn ? "var(--good)" : "transparent");
  const stops = steps.flatMap((drawn, i) =>
    i && drawn === steps[i - 1]
      ? []
      : [
          `${colour(steps[i - 1] ?? drawn)} ${(100 * i) / steps.length}%`,
          `${colour(drawn)} ${(100 * i) / steps.length}%`,
        ],
  );
  const complete = !steps.includes(0);
  drawnPart.hidden = complete || !steps.includes(1);
  layOut(drawnPart, [partStart(), partEnd()]);
  drawnPart.style.backgroundImage = `linear-gradient(90deg, ${stops.join(", ")}, ${colour(steps.at(-1))} 100%)`;
}, 50);
const showMarks = () => {
  const keys = draft.object ? marksOf(draft) : draft.track ? draft.layers : [];
  marks.replaceChildren(
    ...keys.map(({ frame }) => {
      const mark = make("button", {
        type: "button",
        class: "mark",
        "aria-label": text("paint.frame", { frame }),
        title: text("paint.frame", { frame }),
        onclick: () => goTo(frame),
      });
      mark.style.left = share(timeOf(frame + 0.5));
      return mark;
    }),
  );
};
const showPictures = () => {
  if (!facts()) return;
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
export const start = () => {
  track.after(bars.element);
  viewer.after(regions.element);
  editing.append(bars.addButton, regions.button, bars.dropButton);
  showVideo();
  turn();
};
watch(["video"], () => {
  plays = false; // the position in the video before is not kept
  stop();
  showVideo();
});
watch(["start", "end"], () => facts() && (track.querySelector(".handle:active") ? showPart() : look()));
watch(["frame"], showHead);
watch(["layers", "track", "object"], showMarks);
watch(["filmFrames"], showVideo);
