// Compare an edit with its source: a handle that wipes across the picture, and a button that shows all of the source.
import { ICONS, make, makeTool, text } from "./dom.js";

const LONG_PRESS = 350; // milliseconds
const NARROW = 8; // percent of the picture below which a side has no room for its label

// Return the handle, its line and the button. They set the picture's `--cut`: the share of it that shows the source.
export const wipeOf = (screen, share = 0) => {
  const handle = make("input", {
    type: "range",
    class: "wipe",
    min: "0",
    max: "100",
    step: "1",
    value: share,
    "aria-label": text("result.wipe"),
  });
  const button = makeTool("result.hold", ICONS.compare);
  let isHeld = false;
  const showSource = (on) => {
    isHeld = on;
    const cut = on ? 100 : Number(handle.value);
    button.setAttribute("aria-pressed", String(on));
    screen.style.setProperty("--cut", `${cut}%`);
    screen.classList.toggle("is-wiped", cut > 0);
    screen.classList.toggle("shows-source", cut >= NARROW);
    screen.classList.toggle("shows-edit", cut <= 100 - NARROW);
  };
  handle.addEventListener("input", () => showSource(false));
  // A click switches between source and edit. A long press shows the source until it ends.
  let pressed = 0;
  button.addEventListener("pointerdown", (event) => {
    pressed = isHeld ? -Infinity : event.timeStamp; // a busy page gets events late
    showSource(true);
  });
  button.addEventListener("click", (event) => {
    if (event.detail === 0) showSource(!isHeld);
    else if (event.timeStamp - pressed > LONG_PRESS) showSource(false);
  });
  showSource(false);
  return { handle, line: make("div", { class: "wipe-line", "aria-hidden": "true" }), button };
};
