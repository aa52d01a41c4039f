// Keys as in a video editor: Space or K plays and pauses, J and L move by a second, I and O set the ends of the bar, arrows move by a
// frame, M adds a marker, and G generates.
import { setEdge } from "./bars.js";
import { draft, facts, frameAt, timeOf } from "./draft.js";
import { targetOf } from "./dom.js";
import * as generate from "./generate.js";
import { addHere } from "./hits.js";
import { frameNow, goTo, now, toggle } from "./playback.js";

const leap = (way) => goTo(draft.frame + (frameAt(timeOf(draft.frame) + way) - draft.frame || way));
const WORK = {
  " ": toggle,
  k: toggle,
  m: addHere,
  g: () => generate.button.hidden || generate.button.click(),
  j: () => leap(-1),
  l: () => leap(1),
  i: () => setEdge("begin", now()),
  o: () => setEdge("end", timeOf(frameNow() + 1)),
  arrowleft: () => goTo(draft.frame - 1),
  arrowright: () => goTo(draft.frame + 1),
};
// Browsers count any focus as visible once a key is down, so ask when it arrives.
/** @type {Element | null} */
let reached = null;
addEventListener("focusin", (event) => (reached = targetOf(event).closest(":focus-visible")));
addEventListener("pointerdown", () => (reached = null));
// Fields need all of these keys, sliders the arrows, and buttons that were reached with the keyboard need Space.
const isTaken = (target, key) => {
  if (target.closest("dialog")) return true;
  if (target.matches("input[type=range], [role=slider]")) return key.startsWith("arrow");
  return target.matches("input, textarea, select, canvas") || (key === " " && target === reached);
};

addEventListener("keydown", (event) => {
  const key = event.key.toLowerCase();
  const work = WORK[key];
  if (!work || !facts() || event.ctrlKey || event.metaKey || event.altKey || isTaken(event.target, key)) return;
  event.preventDefault();
  if (key !== "g" || !event.repeat) work();
});
