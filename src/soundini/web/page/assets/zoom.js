// Zoom into the picture with Control and the wheel, a pinch on a touchpad, + and -, or the button. The wheel alone moves it.
// On touch screens, the browser's own pinch does both.
import { ICONS, makeTool } from "./dom.js";

const MOST = 8;
const STEP = 1.5;
let [scale, x, y] = [1, 0, 0];
/** @type {HTMLElement} */
let place;
/** @type {HTMLElement} */
let screen;

export const button = makeTool("paint.zoom", ICONS.zoom, {
  class: "tool zoom",
  "aria-pressed": "false",
  onclick: () => zoomTo(scale >= 4 ? 1 : 2 * scale),
});

// Keep the picture within its place, or centred if it is smaller.
const held = (moved, base, whole, room) =>
  whole <= room ? (room - whole) / 2 - base : Math.min(-base, Math.max(room - whole - base, moved));
const move = (right, down) => {
  const [room, there] = [place.getBoundingClientRect(), screen.getBoundingClientRect()];
  x = scale === 1 ? 0 : held(right, there.left - x - room.left, scale * screen.clientWidth, room.width);
  y = scale === 1 ? 0 : held(down, there.top - y - room.top, scale * screen.clientHeight, room.height);
  screen.style.transform = scale === 1 ? "" : `translate(${x}px, ${y}px) scale(${scale})`;
  button.setAttribute("aria-pressed", String(scale > 1));
};
// Zoom around a point of the window, by default the middle.
export const zoomTo = (wanted, at) => {
  const [room, there] = [place.getBoundingClientRect(), screen.getBoundingClientRect()];
  const [across, down] = at ?? [room.left + room.width / 2, room.top + room.height / 2];
  const next = Math.min(MOST, Math.max(1, wanted));
  const more = next / scale - 1;
  scale = next;
  const [right, below] = [x - (across - there.left) * more, y - (down - there.top) * more];
  screen.style.transform = `translate(${x}px, ${y}px) scale(${scale})`;
  move(right, below);
};
export const zoomByKey = (key) => {
  const factor = { "+": STEP, "=": STEP, "-": 1 / STEP, 0: 0 }[key];
  if (factor !== undefined) zoomTo(scale * factor);
  return factor !== undefined;
};
export const zoomable = (around, picture) => {
  [place, screen] = [around, picture];
  place.addEventListener(
    "wheel",
    (event) => {
      const zooms = event.ctrlKey || event.metaKey;
      if (!zooms && scale === 1) return;
      event.preventDefault();
      if (zooms) zoomTo(scale * Math.exp(-event.deltaY / 200), [event.clientX, event.clientY]);
      else move(x - (event.shiftKey ? event.deltaY : event.deltaX), y - (event.shiftKey ? 0 : event.deltaY));
    },
    { passive: false },
  );
};
