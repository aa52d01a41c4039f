// The sound of the open row: its waveform, the curve of the effect's strength, and what is heard. It can be moved sideways, and the
// curve can be bent.
import { change, draft, facts, frameAt, partSeconds, partStart, timeOf, watch } from "./draft.js";
import { draw, make, seconds, text } from "./dom.js";
import { soundName, tinted } from "./effects.js";

const SILENT = 0.02;
const PALE = 0.5; // share of the greatest strength below which a picture shows little
const LOUD = 0.9;
const REACH = 0.07; // share of the part that one pull bends on either side
const GRASP = 14; // pixels from the curve within which the pointer grasps it
const [TOP, HIGH, VIEW] = [2, 36, 40]; // of the curve in its picture
const wave = draw("svg", { class: "wave", viewBox: `0 0 600 ${VIEW}`, preserveAspectRatio: "none", role: "img" });
const ribbon = make("div", { class: "ribbon" });
const slide = make("div", {
  class: "slide",
  role: "slider",
  tabindex: "0",
  title: text("time.slide"),
  "aria-label": text("time.slide"),
});
const knob = make("div", {
  class: "knob",
  role: "slider",
  tabindex: "0",
  title: text("time.bend"),
  "aria-label": text("time.bend"),
  "aria-valuemin": "0",
  "aria-valuemax": "100",
  hidden: true,
});
export const guide = make("audio", { preload: "auto" });
export const element = make("div", { class: "sounding" }, wave, ribbon, slide, knob);

export const own = ({ sound } = draft) => sound?.id === "self" || !sound;
// Return which second of a row's sound is heard at a second of the part, or null.
export const soundAt = (time, row = draft, audio = guide) => {
  if (own(row)) return partStart() + time;
  const since = time - row.offset;
  const lasts = audio.duration || Infinity;
  return since < 0 || (since >= lasts && !row.loop) ? null : since % lasts;
};

// The whole recording, if only a part of it is heard, with a window that can be moved and a mark at the loudest moment.
const LEAD = 0.3; // seconds shown before the loudest moment
const recordingWave = draw("svg", { viewBox: "0 0 600 20", preserveAspectRatio: "none", "aria-hidden": "true" });
const recordingWindow = make("div", { class: "recording-window" });
const loudest = make("button", {
  type: "button",
  class: "loudest",
  title: text("heard.loudest"),
  "aria-label": text("heard.loudest"),
  onclick: () => toLoudest(),
});
export const recording = make(
  "div",
  { class: "recording", hidden: true, title: text("time.recording") },
  recordingWave,
  recordingWindow,
  loudest,
);
// Bring the loudest moment of the recording into the part. The sound is moved, or the part if the sound is the video's own.
export const toLoudest = () => {
  const lead = Math.min(LEAD, partSeconds() / 4);
  const begin = Math.max(0, heard.loudest - lead);
  if (draft.sound.id !== "self") return change({ offset: Number((lead - heard.loudest).toFixed(2)) });
  const end = Math.min(facts().seconds, begin + partSeconds());
  return change({ start: Number(begin.toFixed(2)), end: Number(end.toFixed(2)), frame: frameAt(begin) });
};
const showRecording = () => {
  const long = heard?.recording_seconds;
  recording.hidden = !heard || own() || draft.loop || long < 1.2 * partSeconds();
  if (recording.hidden) return;
  recordingWindow.style.left = `${(-100 * draft.offset) / long}%`;
  recordingWindow.style.width = `${(100 * partSeconds()) / long}%`;
  loudest.style.left = `${(100 * heard.loudest) / long}%`;
};
const moveWindow = (event) => {
  const box = recording.getBoundingClientRect();
  const middle = ((event.clientX - box.left) / box.width) * heard.recording_seconds;
  slideTo(partSeconds() / 2 - middle);
};
recording.addEventListener("pointerdown", (event) => {
  if (event.target === loudest) return;
  recording.setPointerCapture(event.pointerId);
  moveWindow(event);
});
recording.addEventListener("pointermove", (event) => recording.hasPointerCapture(event.pointerId) && moveWindow(event));

// Move the sound along the video.
const slideTo = (offset) => {
  const most = partSeconds() - 0.1;
  const fewest = 0.1 - (Number.isFinite(guide.duration) ? guide.duration : 3600);
  const moved = Number(Math.min(most, Math.max(fewest, offset)).toFixed(2));
  const times = draft.times
    ?.map((time) => Number((time + moved - draft.offset).toFixed(3)))
    .filter((time) => time >= 0);
  change({ offset: moved, times: times ?? null });
};
let slid = null; // where a drag began
const shift = (pixels) => element.style.setProperty("--slid", `${pixels}px`);
slide.addEventListener("pointerdown", (event) => {
  slide.setPointerCapture(event.pointerId);
  slid = event.clientX;
});
slide.addEventListener("pointermove", (event) => slid !== null && shift(event.clientX - slid));
slide.addEventListener("pointerup", (event) => {
  const moved = event.clientX - (slid ?? event.clientX);
  slid = null;
  if (Math.abs(moved) > 2) slideTo(draft.offset + (moved / element.clientWidth) * partSeconds());
  else shift(0);
});
slide.addEventListener("pointercancel", () => {
  slid = null;
  shift(0);
});
slide.addEventListener("keydown", (event) => {
  const step = event.shiftKey ? 1 : 0.1;
  const moved = { ArrowLeft: draft.offset - step, ArrowRight: draft.offset + step, Home: 0 }[event.key];
  if (moved === undefined) return;
  event.preventDefault();
  slideTo(moved);
});
const showSlide = () => {
  slide.hidden = own();
  slide.setAttribute("aria-valuenow", String(draft.offset));
  slide.setAttribute("aria-valuetext", seconds(draft.offset));
};

// The curve is the strength of the sound plus changes made by hand, which are interpolated between points.
let heard = null;
let pulled = null; // the points while the curve is being bent
let place = null; // second of the part at which the curve is grasped; null for the current frame
const points = () => pulled ?? draft.points;
const addedAt = (time, among = points()) => {
  const next = among.findIndex(([at]) => at >= time);
  if (time === null || next < 0 || (next === 0 && among[0][0] > time)) return 0;
  const [[begin, low], [end, high]] = [among[Math.max(0, next - 1)], among[next]];
  return end === begin ? high : low + ((high - low) * (time - begin)) / (end - begin);
};
const plainAt = (time) =>
  heard.envelope[
    Math.min(heard.envelope.length - 1, Math.max(0, Math.floor((time / heard.seconds) * heard.envelope.length)))
  ];
const within = (level) => Math.min(1, Math.max(0, level));
export const strengthAt = (time) => within(plainAt(time) + addedAt(soundAt(time)));
// Return a frame in which the effect is well seen: the current one, or else the first loud one.
export const seenFrame = () => {
  const strengths = heard?.times.map(strengthAt) ?? [];
  const most = Math.max(0, ...strengths);
  if (!most || strengthAt(stands()) >= PALE * most) return draft.frame;
  return frameAt(partStart() + heard.times[strengths.findIndex((level) => level > LOUD * most)]);
};
const heightOf = (level) => TOP + HIGH * (1 - level);

const pull = (time, level) => {
  const at = soundAt(time);
  if (at === null) return;
  const added = within(level) - plainAt(time);
  const reach = Math.max(0.1, REACH * partSeconds());
  const near = draft.points.find(([other, value]) => value && Math.abs(other - at) < reach / 2);
  const others = draft.points.filter((point) => point !== near);
  const edges = near
    ? []
    : [at - reach, at + reach].filter(
        (edge, after) => !others.some(([other]) => (after ? other > at && other <= edge : other < at && other >= edge)),
      );
  const anchors = edges.map((edge) => (edge < 0 ? [0, added * (1 - at / reach)] : [edge, addedAt(edge, others)]));
  const all = [...others, ...anchors, [near ? near[0] : at, Math.abs(added) < 0.03 ? 0 : added]].map((point) =>
    point.map((value) => Number(value.toFixed(3))),
  );
  all.sort((one, other) => one[0] - other[0]);
  const apart = all.filter(([begin], i) => !i || begin > all[i - 1][0]);
  pulled = apart.filter(([, value], i) => value || apart[i - 1]?.[1] || apart[i + 1]?.[1]);
  drawLine();
};
const letGo = () => {
  if (pulled) change({ points: pulled });
  pulled = null;
};
const levelOf = (event) => {
  const box = wave.getBoundingClientRect();
  return 1 - (((event.clientY - box.top) / box.height) * VIEW - TOP) / HIGH;
};
const stands = () => Math.min(partSeconds(), Math.max(0, timeOf(draft.frame + 0.5) - partStart()));
const hover = (event) => {
  if (!heard) return;
  const box = wave.getBoundingClientRect();
  const time = ((event.clientX - box.left) / box.width) * heard.seconds;
  const away = Math.abs(event.clientY - box.top - (heightOf(strengthAt(time)) / VIEW) * box.height);
  const beside = (Math.abs(time - stands()) / heard.seconds) * box.width > GRASP / 2;
  place = away < GRASP && beside ? time : null;
  showKnob();
};
knob.addEventListener("pointerdown", (event) => {
  if (event.button !== 0) return;
  event.preventDefault();
  knob.setPointerCapture(event.pointerId);
  place ??= stands();
});
knob.addEventListener("pointermove", (event) => knob.hasPointerCapture(event.pointerId) && pull(place, levelOf(event)));
element.addEventListener("pointermove", (event) => event.pointerType === "mouse" && !event.buttons && hover(event));
for (const end of ["pointerup", "pointercancel"]) knob.addEventListener(end, letGo);
element.addEventListener("pointerleave", () => {
  if (pulled) return;
  place = null;
  showKnob();
});
knob.addEventListener("keydown", (event) => {
  const step = { ArrowUp: 0.1, ArrowRight: 0.1, ArrowDown: -0.1, ArrowLeft: -0.1 }[event.key];
  if (!step) return;
  event.preventDefault();
  place = null;
  pull(stands(), strengthAt(stands()) + step);
  letGo();
});
const showKnob = () => {
  const time = place ?? stands();
  knob.hidden = !heard || soundAt(time) === null;
  if (knob.hidden) return;
  const level = strengthAt(time);
  knob.style.left = `clamp(16px, ${(100 * time) / heard.seconds}%, calc(100% - 16px))`;
  knob.style.top = `${(heightOf(level) / VIEW) * wave.clientHeight}px`;
  knob.setAttribute("aria-valuenow", String(Math.round(100 * level)));
  knob.setAttribute("aria-valuetext", `${Math.round(100 * level)} %`);
};
const line = draw("path", { class: "envelope" });
const drawLine = () => {
  if (!heard) return;
  line.setAttribute(
    "d",
    heard.times
      .map(
        (time, i) =>
          `${i ? "L" : "M"}${((600 * time) / heard.seconds).toFixed(1)} ${heightOf(strengthAt(time)).toFixed(1)}`,
      )
      .join(""),
  );
  showKnob();
};

// Draw a waveform around a middle line.
export const waveform = (peaks, middle) => {
  const most = Math.max(0.05, ...peaks);
  const step = 600 / peaks.length;
  const half = peaks.map((peak) => (0.9 * middle * peak) / most);
  const upper = half.map((high, i) => `L${(i * step).toFixed(1)} ${(middle - high).toFixed(1)}`).join("");
  const lower = half
    .map((high, i) => `L${(i * step).toFixed(1)} ${(middle + high).toFixed(1)}`)
    .reverse()
    .join("");
  return draw("path", { class: "peaks", d: `M0 ${middle}${upper}${lower}Z` });
};
// Show an analysis of the sound, which does not include changes made by hand.
export const showHeard = (analysed) => {
  heard = analysed;
  shift(0);
  wave.replaceChildren();
  ribbon.replaceChildren();
  showKnob();
  showRecording();
  if (!heard) return;
  recordingWave.replaceChildren(waveform(heard.recording, 10));
  wave.append(waveform(heard.peaks, 20), line);
  drawLine();
  const pieces = [];
  const described = draft.description === null ? "" : draft.description || text("describe.title");
  const chosen = /^\w+$/.test(draft.heardAs) ? draft.heardAs : described;
  heard.classes.forEach(([time, named], i) => {
    const name = plainAt(time) < SILENT ? "" : chosen || Object.keys(named)[0];
    const before = i ? (heard.classes[i - 1][0] + time) / 2 : 0;
    const after = i + 1 < heard.classes.length ? (time + heard.classes[i + 1][0]) / 2 : heard.seconds;
    if (pieces.at(-1)?.name === name) pieces.at(-1).end = after;
    else pieces.push({ name, start: before, end: after });
  });
  for (const { name, start, end } of pieces) {
    const piece = make(
      "span",
      { class: name ? null : "of-nothing", title: name ? soundName(name) : "" },
      name ? soundName(name) : "",
    );
    piece.style.width = `${(100 * (end - start)) / heard.seconds}%`;
    ribbon.append(tinted(piece, name));
  }
  const said = pieces
    .filter(({ name }) => name)
    .map(({ name, start, end }) =>
      text("heard.at", { from: start.toFixed(1), to: end.toFixed(1), name: soundName(name) }),
    );
  wave.setAttribute(
    "aria-label",
    text("heard.alt", { seconds: heard.seconds.toFixed(1), classes: said.join("; ") || text("heard.nothing") }),
  );
};
watch(["offset", "sound"], showSlide);
watch(["offset", "loop", "start", "end"], showRecording);
watch(["points", "offset"], drawLine);
watch(["frame"], showKnob);
showSlide();
