// The stretch of a long video that lies under its bars. Previews read, follow and draw only that, and the source plays around it.
import {
  barOf,
  frameAt,
  framesBefore,
  isClick,
  isInPart,
  lastFrame,
  marksOf,
  partSeconds,
  partStart,
  repairsOf,
  rows,
  timeOf,
} from "./draft.js";

const LONG = 5; // seconds

export const isLong = () => partSeconds() > LONG;
// What was clicked or painted outside of a bar has to be followed from there.
const framesOf = (row) => {
  const [begin, end] = barOf(row);
  const repairs = repairsOf(row).filter(({ mark }) => !mark || isClick(mark));
  const marked = [...marksOf(row), ...repairs, ...(row.track ? row.layers : [])].map(({ frame }) => frame);
  const places = [...row.place.matchAll(/@(\d+)(?![\d.s])/g)].map(([, frame]) => Number(frame));
  return [frameAt(begin, Math.floor), framesBefore(end) - 1, ...marked, ...places];
};
const wholePart = () => [frameAt(partStart()), lastFrame()];
const clamped = (frame, bounds) => Math.min(bounds[1], Math.max(bounds[0], frame));
// Return its first and its last frame.
export const stretch = () => {
  const frames = isLong()
    ? rows().flatMap((row) => ((row.sound || row.object) && isInPart(row) ? framesOf(row) : []))
    : [];
  if (!frames.length) return wholePart();
  return [Math.min(...frames), Math.max(...frames)].map((frame) => clamped(frame, wholePart()));
};
export const stretchSeconds = () => stretch().map((frame, isLast) => timeOf(frame + isLast));
export const isInStretch = (frame) => clamped(frame, stretch()) === frame;
// Return the form of a preview. Its sounds stay where they are, because each begins with its bar.
export const narrowed = (form, [first, last] = stretch()) =>
  String([first, last]) === String(wholePart())
    ? form
    : { ...form, start: String(first), end: String(last + 1), at: clamped(form.at, [first, last]) };
