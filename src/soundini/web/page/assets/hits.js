// The hits or beats that the effect follows, as markers on its bar. They can be moved, added and deleted.
import { barOf, change, draft, frameAt, framesBefore, partEnd, timeOf, watch } from "./draft.js";
import { childrenOf, ICONS, make, makeTool, seconds, targetOf, text } from "./dom.js";
import { refit } from "./synthetic.js";
import { now } from "./playback.js";
import { shareOf, timeAt, watchView } from "./view.js";

const DRAGGED = 3; // pixels from which a press moves a marker
const SAME = 0.002; // seconds
/** @type {number[] | null} the times that the server follows; null if the effect has no hits */
let used = null;
let isCurrent = false; // whether they are those of the draft
/** @type {number | null} time of the marker that Delete removes */
let chosen = null;
export const element = make("div", { class: "hits", role: "group", "aria-label": text("hit.title"), hidden: true });

const isSame = (time, other) => other !== null && Math.abs(time - other) < SAME;
const allTimes = () => draft.times ?? used ?? [];
const inBar = () => allTimes().filter((time) => time > barOf(draft)[0] - SAME && time < barOf(draft)[1]);
// A hit is at the beginning of a frame of the bar.
const snapped = (time) => {
  const [first, stop] = barOf(draft).map(framesBefore);
  const frame = Math.min(stop - 1, Math.max(first, frameAt(time)));
  return Math.ceil(1000 * timeOf(frame) - 1e-6) / 1000;
};
// Replace a time by another. Either may be null.
const replace = (old, time) => {
  const others = allTimes().filter((other) => !isSame(other, old) && !isSame(other, time));
  chosen = time;
  change({ times: [...others, ...(time === null ? [] : [time])].sort((one, other) => one - other) });
  refit();
};
const focusChosen = () =>
  (childrenOf(element).find(({ tabIndex }) => tabIndex === 0) ?? addButton).focus({ preventScroll: true });
const add = (time) => used && replace(null, snapped(time));
const drop = (time) => {
  const before = inBar();
  const place = before.findIndex((other) => isSame(other, time));
  replace(time, null);
  chosen = before[place + 1] ?? before[place - 1] ?? null;
  showMarkers();
  focusChosen();
};
const put = (marker, time) => (marker.style.left = shareOf(time));

/** @type {{marker: Element, x: number, isDragged: boolean} | null} */
let pressed = null;
const timeOfMarker = (marker) => Number(marker.getAttribute("aria-valuenow"));
element.addEventListener("pointerdown", (event) => {
  if (event.button !== 0 || event.target === element) return;
  targetOf(event).setPointerCapture(event.pointerId);
  pressed = { marker: targetOf(event), x: event.clientX, isDragged: false };
});
element.addEventListener("pointermove", (event) => {
  if (!pressed) return;
  pressed.isDragged ||= Math.abs(event.clientX - pressed.x) > DRAGGED;
  if (pressed.isDragged) put(pressed.marker, snapped(timeAt(event, element)));
});
const letGo = (event) => {
  if (!pressed) return;
  const { marker, isDragged } = pressed;
  pressed = null;
  chosen = timeOfMarker(marker);
  if (isDragged && event.type === "pointerup") replace(chosen, snapped(timeAt(event, element)));
  showMarkers();
  focusChosen();
};
for (const end of ["pointerup", "pointercancel"]) element.addEventListener(end, letGo);
element.addEventListener("dblclick", ({ target }) => target !== element && drop(timeOfMarker(target)));
export const addAt = (event) => add(timeAt(event, element));
element.addEventListener("keydown", (event) => {
  const time = timeOfMarker(event.target);
  const step = (way) => (event.shiftKey ? time + way : timeOf(frameAt(time) + way));
  const moved = { ArrowLeft: step(-1), ArrowRight: step(1) }[event.key];
  const neighbour = { ArrowUp: targetOf(event).previousSibling, ArrowDown: targetOf(event).nextSibling }[event.key];
  if (moved !== undefined) replace(time, snapped(moved));
  else if (neighbour !== undefined) chosen = timeOfMarker(neighbour ?? event.target);
  else if (["Delete", "Backspace"].includes(event.key)) drop(time);
  else return;
  event.preventDefault();
  showMarkers();
  focusChosen();
});

const tool = (name, path, work) => makeTool(`hit.${name}`, path, { onclick: work });
export const addHere = () => add(now());
const addButton = tool("add", ICONS.add, addHere);
const dropButton = tool("drop", ICONS.clear, () => drop(chosen));
const resetButton = tool("reset", ICONS.undo, () => {
  change({ times: null });
  refit(true);
});
export const tools = make(
  "div",
  { class: "hit-tools", hidden: true },
  make("span", { class: "hint" }, text("hit.title")),
  addButton,
  dropButton,
  resetButton,
);

const newMarker = () =>
  make("div", { class: "hit", role: "slider", "aria-label": text("hit.one"), "aria-valuemin": "0" });
// The elements stay, so that the focus does.
const showMarkers = () => {
  element.hidden = tools.hidden = used === null;
  if (pressed || used === null) return;
  const times = inBar();
  while (element.children.length > times.length) element.lastChild?.remove();
  while (element.children.length < times.length) element.append(newMarker());
  const place = times.findIndex((time) => isSame(time, chosen));
  times.forEach((time, i) => {
    const marker = childrenOf(element)[i];
    const isLeftOut = isCurrent && !used?.some((other) => isSame(other, time));
    put(marker, time);
    marker.tabIndex = i === Math.max(0, place) ? 0 : -1;
    marker.title = text(isLeftOut ? "hit.too_soon" : "hit.help");
    marker.classList.toggle("is-chosen", i === place);
    marker.classList.toggle("is-left-out", isLeftOut);
    marker.setAttribute("aria-valuemax", partEnd().toFixed(3));
    marker.setAttribute("aria-valuenow", String(time));
    marker.setAttribute("aria-valuetext", seconds(time));
  });
  dropButton.disabled = place < 0;
  resetButton.disabled = draft.times === null;
};
let detected = null;
export const show = (marks) => {
  ({ times: used, detected } = marks);
  isCurrent = true;
  showMarkers();
};
watchView(showMarkers);
watch(["times", "start", "end", "span", "offset"], () => {
  isCurrent = false;
  if (draft.times === null) used = detected && [];
  showMarkers();
});
