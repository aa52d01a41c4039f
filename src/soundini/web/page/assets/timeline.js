// The timeline: pictures of the video, its sound, the edited part and the current frame. A short part of a long video fills most of
// it, and a line above shows the whole.
import { url } from "./api.js";
import {
  change,
  draft,
  facts,
  frameAt,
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
import { canMove } from "./handle.js";
import * as hits from "./hits.js";
import { element as sounding, guide, recording } from "./lane.js";
import { isConverting, isUnplayable } from "./playable.js";
import { complain, problemOf } from "./problems.js";
import * as reading from "./reading.js";
import { allowSounds, element as others, silence, sound } from "./rows.js";
import { choose, chooseButton, compareButton, element as viewer, film, screen, showEdit, source } from "./stage.js";

const PICTURES = 14;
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
const track = make(
  "div",
  { class: "track" },
  pictures,
  sounding,
  ...shade,
  marks,
  drawnPart,
  head,
  needle,
  from,
  to,
  hits.element,
);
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
const clock = make("output", { class: "clock" });
const waiting = make("span", { class: "hint", role: "status" });
const field = (name) => make("input", { type: "number", min: "0", step: "0.1", "aria-label": text(`look.${name}`) });
const first = field("start");
const last = field("end");
const all = make("button", { type: "button", class: "small", onclick: () => change({ start: null, end: null }) });
const problem = problemOf("part", ["start", "end", "video"]);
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

const part = make(
  "div",
  { class: "part" },
  make("label", {}, make("span", {}, text("time.from_short")), first),
  make("label", {}, make("span", {}, text("time.to_short")), last),
  make("span", {}, text("unit.seconds")),
  all,
);
const controls = make(
  "div",
  { class: "transport controls" },
  play,
  clock,
  waiting,
  make("div", { class: "end" }, part, compareButton, chooseButton, fullScreen),
);
const theatre = make("div", { class: "theatre" }, viewer, controls);
export const element = make(
  "section",
  { class: "timeline", "aria-label": text("time.title") },
  theatre,
  whole,
  track,
  recording,
  others,
  problem,
  guide,
);

// Beginning and end of the visible timeline, in seconds.
const length = () => facts()?.seconds ?? 1;
let view = [0, 1];
const share = (time) => `${Math.min(100, Math.max(0, (100 * (time - view[0])) / (view[1] - view[0])))}%`;
const look = (everything = false) => {
  const margin = AROUND * partSeconds();
  const zooms = !everything && partSeconds() < ZOOMED * length();
  view = zooms ? [Math.max(0, partStart() - margin), Math.min(length(), partEnd() + margin)] : [0, length()];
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
    const box = track.getBoundingClientRect();
    work(view[0] + ((event.clientX - box.left) / box.width) * (view[1] - view[0]));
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
  if (plays) stop();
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
const showWaiting = () => {
  const isMissing = isDrawing() && !isDrawn(plays ? shownFrame : draft.frame);
  const isDraft = reading.share !== null && soundRows().length > 0;
  const drawing = isDraft
    ? text("time.draft", { percent: Math.floor(100 * reading.share) })
    : isMissing
      ? text("time.drawing")
      : "";
  const words = isConverting(source) ? text("time.converting") : drawing;
  if (waiting.textContent !== words) waiting.textContent = words;
};
const stop = () => {
  if (plays && source.readyState) put({ frame: frameAt(source.currentTime - least() / 2) });
  plays = false;
  cancelAnimationFrame(following);
  rest();
  source.pause();
  silence();
  turn();
  showEdit(draft.frame);
};
export const playEdit = () => {
  if (plays) return;
  complain("part", "");
  allowSounds();
  plays = true;
  choose(false);
  film.hidden = true;
  turn();
  const time = timeOf(draft.frame);
  playFrom(time >= partStart() - 0.001 && time < partEnd() - 2 * least() ? time : partStart());
};
const playFrom = (time) => {
  source.currentTime = time + least() / 4;
  source.play().catch(({ name }) => name === "NotAllowedError" && stop()); // after other errors, a copy is loaded
  cancelAnimationFrame(following);
  follow();
};
export const toggle = () => (plays ? stop() : playEdit());
play.addEventListener("click", toggle);
// An effect is dragged in a frame that stands still.
screen.addEventListener("click", ({ target }) => plays && canMove() && !target.matches(".wipe") && stop());
const now = () => (plays ? source.currentTime - least() / 2 : timeOf(draft.frame));
hits.useClock(now);
reading.watchReading(showWaiting);
watchEdit(() => {
  showWaiting();
  showDrawn();
});
let shownFrame = -1;
let following = 0;
const follow = () => {
  following = requestAnimationFrame(follow);
  const isOutside = source.currentTime >= partEnd() - least() / 2 || source.currentTime < partStart() - least();
  if (isOutside) source.currentTime = partStart() + least() / 4;
  if (source.paused || !source.readyState) return;
  const time = source.currentTime;
  const frame = frameAt(time - least() / 2);
  if (frame !== shownFrame) {
    shownFrame = frame;
    playAt(frame);
    showEdit(frame);
    showWaiting();
  }
  sound(time - partStart());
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
  complain("part", text("result.unplayable"));
});

const showPart = () => {
  const [low, high] = [partStart(), partEnd()];
  shade[0].style.width = share(low);
  shade[1].style.left = share(high);
  from.style.left = sounding.style.left = hits.element.style.left = share(low);
  to.style.left = share(high);
  sounding.style.width = hits.element.style.width = `${(100 * (high - low)) / (view[1] - view[0])}%`;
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
  all.hidden = draft.start === null && draft.end === null;
  all.textContent = text("time.all", { length: seconds(length()) });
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
  drawnPart.style.left = share(partStart());
  drawnPart.style.width = `${(100 * partSeconds()) / (view[1] - view[0])}%`;
  drawnPart.style.backgroundImage = `linear-gradient(90deg, ${stops.join(", ")}, ${colour(steps.at(-1))} 100%)`;
}, 50);
const showMarks = () => {
  const layers = draft.layers.length > 1 ? draft.layers : [];
  marks.replaceChildren(
    ...layers.map(({ frame }) => {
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
  const address = url.strip(draft.video.id, PICTURES, 56, view);
  if (pictures.getAttribute("src") === address) return;
  pictures.hidden = true; // until they are loaded
  pictures.src = address;
};
const showVideo = () => {
  element.hidden = !facts();
  if (facts()) look();
};
pictures.addEventListener("load", () => (pictures.hidden = false));
export const start = () => {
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
watch(["layers"], showMarks);
