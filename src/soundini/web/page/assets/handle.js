// A frame around a fire, an explosion or a bolt. Dragging it moves the effect, and pulling its corner makes it larger.
import { change, draft, watch } from "./draft.js";
import { make, text } from "./dom.js";
import { effectOf, soundName } from "./effects.js";

const KEY_STEPS = [0.02, 0.1]; // shares of the frame by which an arrow key moves it, without and with Shift
const KEY_GROWTH = 1.1;
const INSIDE = 0.04; // share of the frame that is shown of it at least
// As the server says, or as it was moved since.
/** @type {{effect: string, x: number, y: number, box: number[], size: number | null, frame: number} | null} */
let shown = null;
/** @type {{from: {x: number, y: number}, x: number, y: number, grows: boolean} | null} while it is dragged */
let held = null;
let wasDragged = false;
let advice = "object.tip";

const corner = make("div", { class: "spot-corner", title: text("spot.grow") });
const foot = make("div", { class: "spot-foot" });
export const element = make(
  "div",
  { class: "spot", role: "application", tabindex: "0", title: text("spot.move"), hidden: true },
  foot,
  corner,
);
export const hint = make("span", { class: "hint", hidden: true }, text("object.hint"));
export const tip = make("p", { class: "stage-hint stage-tip", hidden: true }); // on the paused picture

const between = (value, least, most) => Math.min(most, Math.max(least, value));
const draw = () => {
  element.hidden = !shown || shown.frame !== draft.frame;
  tip.textContent = text(advice);
  tip.classList.toggle("is-warning", advice === "spot.hidden");
  hint.hidden = tip.hidden = !draft.sound;
  if (!shown || element.hidden) return;
  const { box } = shown;
  const [left, top] = box.slice(0, 2).map((edge) => between(edge, 0, 1 - INSIDE));
  const [right, bottom] = [left, top].map((edge, i) => between(box[2 + i], edge + INSIDE, 1));
  element.style.inset = [top, 1 - right, 1 - bottom, left].map((share) => `${100 * share}%`).join(" ");
  foot.style.left = `${100 * between((shown.x - left) / (right - left), 0, 1)}%`;
  foot.style.top = `${100 * between((shown.y - top) / (bottom - top), 0, 1)}%`;
  corner.hidden = shown.size === null;
  element.setAttribute("aria-label", text("spot.keys", { name: soundName(shown.effect) }));
};
// Both return the fields of the draft that do the same.
const move = (from, right, down) => {
  const [x, y] = [between(from.x + right, 0, 1), between(from.y + down, 0, 1)];
  shown = { ...from, x, y, box: from.box.map((edge, i) => edge + (i % 2 ? y - from.y : x - from.x)) };
  const here = `${x.toFixed(4)},${y.toFixed(4)}@${from.frame}`;
  return { place: [from.other_places, here].filter(Boolean).join(";") };
};
const grow = (from, factor) => {
  const { minimum, maximum } = effectOf(from.effect).settings.find(({ name }) => name === "size");
  const size = Number(between(from.size * factor, Math.max(minimum ?? 0, 0.1), maximum ?? Infinity).toFixed(2));
  const around = (edge, i) => from[i % 2 ? "y" : "x"] + ((edge - from[i % 2 ? "y" : "x"]) * size) / from.size;
  shown = { ...from, size, box: from.box.map(around) };
  return { effectSettings: { ...draft.effectSettings, size } };
};

element.addEventListener("pointerdown", (event) => {
  if (event.button !== 0) return;
  element.setPointerCapture(event.pointerId);
  held = shown && { from: shown, x: event.clientX, y: event.clientY, grows: event.target === corner };
  wasDragged = false;
});
element.addEventListener("pointermove", (event) => {
  if (!held || !event.isPrimary) return;
  const { from, x, y } = held;
  if (!wasDragged && event.clientX === x && event.clientY === y) return;
  const { left, top, width, height } = (element.parentElement ?? element).getBoundingClientRect();
  const reach = (across, down) => Math.hypot(across - left - from.x * width, down - top - from.y * height);
  const fields = held.grows
    ? grow(from, reach(event.clientX, event.clientY) / Math.max(1, reach(x, y)))
    : move(from, (event.clientX - x) / width, (event.clientY - y) / height);
  change(fields, wasDragged);
  wasDragged = true;
  draw();
});
element.addEventListener("lostpointercapture", () => (held = null));
// Any other click goes on to the picture, and asks about the thing there.
element.addEventListener("click", (event) => wasDragged && event.stopPropagation());
element.addEventListener("keydown", (event) => {
  if (!shown) return;
  const far = KEY_STEPS[Number(event.shiftKey)];
  const step = { ArrowLeft: [-far, 0], ArrowRight: [far, 0], ArrowUp: [0, -far], ArrowDown: [0, far] }[event.key];
  const factor = shown.size && { "+": KEY_GROWTH, "=": KEY_GROWTH, "-": 1 / KEY_GROWTH }[event.key];
  if ((!step && !factor) || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  event.stopPropagation();
  change(step ? move(shown, ...step) : grow(shown, factor));
  draw();
});

export const show = (marks) => {
  if (!held) shown = marks.handle;
  if (marks.is_movable) advice = marks.is_hidden ? "spot.hidden" : "spot.hint";
  else advice = "object.tip";
  draw();
};
watch(["frame"], draw);
