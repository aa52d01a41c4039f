// Tell for a few seconds what was done, and offer to undo or to open it.
import { make, makeButton, text } from "./dom.js";

const SECONDS_TO_THINK = 7;
export const element = make("div", { class: "toast", role: "status", hidden: true });
let timer = 0;
let about = "";
let since = 0;

const end = () => (element.hidden = true);
// Return when the current offer to undo was made, or 0.
export const offered = () => (element.hidden ? 0 : since);
export const takeBack = () => element.querySelector("button")?.click();
// End an offer that no longer makes sense.
export const withdraw = (words) => about === words && end();
export const tell = (words) => {
  clearTimeout(timer);
  timer = setTimeout(end, 1000 * SECONDS_TO_THINK);
  [about, since] = [words, 0];
  element.replaceChildren(words);
  element.hidden = false;
};
// Tell something with a button, which is named by the text of an action.
export const offer = (words, work, action = "undo") => {
  tell(words);
  if (action === "undo") since = Date.now();
  const onclick = () => {
    end();
    work();
  };
  element.append(makeButton({ class: "link", onclick }, text(`action.${action}`)));
};
