// Show the passages of a sound on its bar, each with its picture and its guesses. The borders between them can be dragged.
import { borderAt, moveBorder } from "./corrections.js";
import { make, seconds, text } from "./dom.js";
import { isRecording } from "./effects.js";
import { isPlanned } from "./generated.js";
import { arrowOf, guessName } from "./pictures.js";
import { planOf } from "./plan.js";
import { layOut, shareOf } from "./view.js";

export const passagesOf = (row) => (isPlanned(row) && isRecording(row.sound) && planOf(row, true)) || [];

const newBorder = (place, now) => {
  const border = make("div", { class: "border", role: "slider", tabindex: "0", "aria-label": text("plan.border") });
  /** @type {number | null} while it is dragged */
  let time = null;
  border.addEventListener("pointerdown", (event) => border.setPointerCapture(event.pointerId));
  border.addEventListener("pointermove", (event) => {
    if (!border.hasPointerCapture(event.pointerId)) return;
    const { left, width } = (border.parentElement ?? border).getBoundingClientRect();
    const [begin, end] = now.extent;
    time = borderAt(now.passages, place, begin + ((event.clientX - left) / width) * (end - begin));
    border.style.left = shareOf(time, now.extent);
  });
  border.addEventListener("lostpointercapture", () => {
    if (time !== null) moveBorder(place, time);
    time = null;
  });
  border.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key] * (event.shiftKey ? 1 : 0.1);
    if (!step) return;
    event.preventDefault();
    moveBorder(place, now.passages[place].begin + step);
  });
  return border;
};
const labelOf = (passage, isChosen) => {
  const guesses = passage.guesses.map((guess) => `${guessName(guess)} ${Math.round(100 * guess.share)} %`);
  const words = [make("b", {}, arrowOf(passage)), make("small", {}, guesses.join(" · "))];
  return make("div", { class: isChosen ? "passage is-chosen" : "passage" }, ...words);
};
// Return an element for a bar, and a function that fills it. Only the open bar has a chosen passage, and borders to drag.
export const newPassages = () => {
  const labels = make("div", { "aria-hidden": "true" });
  const element = make("div", { class: "passages" }, labels);
  const borders = [];
  const now = {};
  const fill = (passages, extent, chosen) => {
    Object.assign(now, { passages, extent });
    const laid = (one, i) => layOut(labelOf(one, i === chosen && passages.length > 1), [one.begin, one.end], extent);
    labels.replaceChildren(...passages.map(laid));
    const count = chosen === null ? 0 : Math.max(0, passages.length - 1);
    while (borders.length > count) borders.pop().remove();
    while (borders.length < count) borders.push(element.appendChild(newBorder(borders.length + 1, now)));
    borders.forEach((border, i) => {
      const [ariaValueMin, ariaValueNow, ariaValueMax] = [
        passages[i].begin,
        passages[i + 1].begin,
        passages[i + 1].end,
      ];
      Object.assign(border, { ariaValueMin, ariaValueNow, ariaValueMax, ariaValueText: seconds(ariaValueNow) });
      border.style.left = shareOf(ariaValueNow, extent);
    });
  };
  return { element, fill };
};
