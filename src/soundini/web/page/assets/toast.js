// Tell for a few seconds what was done, and offer to undo or to open it.
import { make, makeButton, text } from "./dom.js";

const SECONDS_TO_THINK = 7;
export const element = make("div", { class: "toast", role: "status", hidden: true });
let end = () => {};
let about = "";
let since = 0;

// Return when the current offer was made, or 0.
export const offered = () => (element.hidden ? 0 : since);
export const takeBack = () => element.querySelector("button").click();
// End an offer that no longer makes sense.
export const withdraw = (words) => !element.hidden && about === words && end();
// Say what was done, and offer to undo it. `commit` is called when the time is over.
export const offer = (words, undo, commit = () => {}, action = "undo") => {
  end();
  const close = (work) => () => {
    clearTimeout(timer);
    end = () => {};
    element.hidden = true;
    work();
  };
  const timer = setTimeout(() => end(), 1000 * SECONDS_TO_THINK);
  end = close(commit);
  since = action === "undo" ? Date.now() : 0;
  about = words;
  element.replaceChildren(words, makeButton({ class: "link", onclick: close(undo) }, text(`action.${action}`)));
  element.hidden = false;
};
