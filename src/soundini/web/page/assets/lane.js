// The sound of the open bar: the curve of the effect's strength, which can be bent, and the stretch of a long recording that is used.
import { barOf, change, draft, facts, frameAt, isOwn, originOf, placed, soundAt, timeOf, watch } from "./draft.js";
import { draw, make, seconds, text } from "./dom.js";
import { isSynthetic } from "./effects.js";
import { heardOf, watchHeard } from "./heard.js";
import { shareOf } from "./view.js";

const PALE = 0.5; // share of the greatest strength below which a picture shows little
const LOUD = 0.9;
const REACH = 0.07; // share of the bar that one pull bends on either side
const [TOP, HIGH, VIEW] = [4, 33, 40]; // of the curve in its picture
const line = draw("path", { class: "envelope" });
export const curve = draw(
  "svg",
  { class: "curve", viewBox: `0 0 600 ${VIEW}`, preserveAspectRatio: "none", "aria-hidden": "true" },
  line,
);
export const knob = make("div", {
  class: "knob",
  role: "slider",
  tabindex: "0",
  title: text("time.bend"),
  "aria-label": text("time.bend"),
  "aria-valuemin": "0",
  "aria-valuemax": "100",
  hidden: true,
});
/** @type {any} */
let heard = null;
const barSeconds = () => barOf(draft)[1] - barOf(draft)[0];

// Draw a waveform around a middle line.
export const waveform = (peaks, middle) => {
  const most = Math.max(0.05, ...peaks);
  const step = 600 / peaks.length;
  const half = peaks.map((peak) => (0.9 * middle * peak) / most);
  const side = (sign) => half.map((high, i) => `L${(i * step).toFixed(1)} ${(middle + sign * high).toFixed(1)}`);
  return draw("path", { class: "peaks", d: `M0 ${middle}${side(-1).join("")}${side(1).reverse().join("")}Z` });
};

// The whole recording, if only a part of it is heard, with a window that can be moved and a mark at the loudest moment.
const LEAD = 0.3; // seconds shown before the loudest moment
const NEAR = 12; // pixels from that mark within which a click goes there
const recordingWave = draw("svg", { viewBox: "0 0 600 20", preserveAspectRatio: "none", "aria-hidden": "true" });
const recordingWindow = make("div", { class: "recording-window" });
const loudest = make("div", { class: "loudest", title: text("heard.loudest") });
export const recording = make(
  "div",
  {
    class: "recording",
    role: "slider",
    tabindex: "0",
    hidden: true,
    title: text("time.recording"),
    "aria-label": text("time.recording"),
    "aria-valuemin": "0",
  },
  recordingWave,
  recordingWindow,
  loudest,
);
const skipped = () => barOf(draft)[0] - originOf(draft);
// Let the bar begin with a second of its recording.
const beginAt = (second) => {
  const by = skipped() - Math.min(heard.recording_seconds - 0.1, Math.max(0, second));
  const times = draft.times?.map((time) => Number((time + by).toFixed(3))).filter((time) => time >= 0) ?? null;
  change({ ...placed(draft, barOf(draft)[0], draft.span?.[1] ?? null, originOf(draft) + by), times });
};
// Bring the loudest moment of the recording into the bar. The sound is moved, or the bar if the sound is the video's own.
export const toLoudest = () => {
  const begin = Math.max(0, heard.loudest - Math.min(LEAD, barSeconds() / 4));
  if (!isOwn(draft)) return beginAt(begin);
  const [start, end] = [begin, Math.min(facts()?.seconds ?? 0, begin + barSeconds())].map((time) =>
    Number(time.toFixed(2)),
  );
  return change({ span: [start, end], frame: frameAt(begin) });
};
const showRecording = () => {
  const long = heard?.recording_seconds;
  recording.hidden = !heard || isOwn(draft) || isSynthetic(draft.sound) || draft.loop || long < 1.2 * barSeconds();
  if (recording.hidden) return;
  recordingWindow.style.left = shareOf(skipped(), [0, long]);
  recordingWindow.style.width = shareOf(barSeconds(), [0, long]);
  loudest.style.left = shareOf(heard.loudest, [0, long]);
  recording.setAttribute("aria-valuemax", long.toFixed(1));
  recording.setAttribute("aria-valuenow", Math.max(0, skipped()).toFixed(1));
  recording.setAttribute("aria-valuetext", seconds(Math.max(0, skipped())));
};
const moveWindow = ({ clientX }) => {
  const { left, width } = recording.getBoundingClientRect();
  beginAt(((clientX - left) / width) * heard.recording_seconds - barSeconds() / 2);
};
recording.addEventListener("pointerdown", (event) => {
  recording.setPointerCapture(event.pointerId);
  if (Math.abs(event.clientX - loudest.getBoundingClientRect().left) < NEAR) toLoudest();
  else moveWindow(event);
});
recording.addEventListener("pointermove", (event) => recording.hasPointerCapture(event.pointerId) && moveWindow(event));
recording.addEventListener("keydown", (event) => {
  const step = event.shiftKey ? 1 : 0.1;
  const second = { ArrowLeft: skipped() - step, ArrowRight: skipped() + step, Home: 0 }[event.key];
  if (second === undefined) return;
  event.preventDefault();
  beginAt(second);
});

// The curve is the strength of the sound plus changes made by hand, which are interpolated between points. Its times count from
// the beginning of what was heard.
/** @type {number[][] | null} the points while the curve is being bent */
let pulled = null;
const begins = () => originOf(draft) + heard.since;
const inSound = (time) => soundAt(begins() + time, draft, heard.recording_seconds);
const addedAt = (time, among = pulled ?? draft.points) => {
  const next = among.findIndex(([at]) => at >= time);
  if (time === null || next < 0 || (next === 0 && among[0][0] > time)) return 0;
  const [[begin, low], [end, high]] = [among[Math.max(0, next - 1)], among[next]];
  return end === begin ? high : low + ((high - low) * (time - begin)) / (end - begin);
};
const plainAt = (time) => heard.envelope[Math.floor((time / heard.seconds) * heard.envelope.length)] ?? 0;
const within = (level) => Math.min(1, Math.max(0, level));
const strengthAt = (time) => within(plainAt(time) + addedAt(inSound(time)));
const stands = () => timeOf(draft.frame + 0.5) - begins();
// Return a frame in which the effect is well seen: the current one, or else the first loud one.
export const seenFrame = () => {
  const strengths = heard?.times.map(strengthAt) ?? [];
  const most = Math.max(0, ...strengths);
  if (!most || strengthAt(stands()) >= PALE * most) return draft.frame;
  return frameAt(begins() + heard.times[strengths.findIndex((level) => level > LOUD * most)]);
};
const heightOf = (level) => TOP + HIGH * (1 - level);

const pull = (time, level) => {
  const at = inSound(time);
  if (at === null) return;
  const added = within(level) - plainAt(time);
  const reach = Math.max(0.1, REACH * barSeconds());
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
  const box = curve.getBoundingClientRect();
  return 1 - (((event.clientY - box.top) / box.height) * VIEW - TOP) / HIGH;
};
knob.addEventListener("pointerdown", (event) => {
  if (event.button !== 0) return;
  event.preventDefault();
  knob.setPointerCapture(event.pointerId);
});
knob.addEventListener(
  "pointermove",
  (event) => knob.hasPointerCapture(event.pointerId) && pull(stands(), levelOf(event)),
);
for (const end of ["pointerup", "pointercancel"]) knob.addEventListener(end, letGo);
knob.addEventListener("keydown", (event) => {
  const step = { ArrowUp: 0.1, ArrowRight: 0.1, ArrowDown: -0.1, ArrowLeft: -0.1 }[event.key];
  if (!step) return;
  event.preventDefault();
  pull(stands(), strengthAt(stands()) + step);
  letGo();
});
const showKnob = () => {
  const time = heard && stands();
  knob.hidden = !heard || inSound(time) === null;
  if (knob.hidden) return;
  const level = strengthAt(time);
  knob.style.left = `clamp(18px, ${shareOf(begins() + time, barOf(draft))}, calc(100% - 18px))`;
  knob.style.top = `${(100 * heightOf(level)) / VIEW}%`;
  knob.setAttribute("aria-valuenow", String(Math.round(100 * level)));
  knob.setAttribute("aria-valuetext", `${Math.round(100 * level)} %`);
};
const drawLine = () => {
  const point = (time) => `${((600 * time) / heard.seconds).toFixed(1)} ${heightOf(strengthAt(time)).toFixed(1)}`;
  line.setAttribute("d", heard ? `M${heard.times.map(point).join("L")}` : "");
  showKnob();
};
const show = (names = []) => {
  if (String(names) === "frame") return showKnob();
  const before = heard;
  heard = heardOf(draft);
  if (heard && heard !== before) recordingWave.replaceChildren(waveform(heard.recording, 10));
  showRecording();
  return drawLine();
};
watch(null, show);
watchHeard(() => pulled || show());
