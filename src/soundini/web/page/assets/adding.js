// Add a bar at the playhead.
import { choosing } from "./choosing.js";
import { addRow, barOf, draft, frameAt, isFull, lastFrame, MOST_ROWS, partEnd, partStart, timeOf } from "./draft.js";
import { text } from "./dom.js";
import { frameNow, now } from "./playback.js";
import { complain } from "./problems.js";

const NEW_SECONDS = 3;
const SHORTEST = 0.5; // seconds

// It begins early enough to be seen.
export const addBar = () => {
  const begin = Math.max(partStart(), Math.min(now(), partEnd() - SHORTEST));
  addRow([Number(begin.toFixed(3)), Number((begin + NEW_SECONDS).toFixed(3))]);
};
// Let a tile fill the open bar, or a new one if the playhead is outside it. `fill` is told whether the bar is new.
export const atPlayhead = (fill) => {
  const [begin, end] = barOf(draft);
  const frame = Math.min(lastFrame(), Math.max(frameAt(partStart()), frameNow()));
  if (!draft.sound || choosing || (frame >= frameAt(begin) && timeOf(frame) < end)) return fill(false);
  if (isFull()) return complain("timeline", text("bar.full", { most: MOST_ROWS }));
  addBar();
  return fill(true);
};
