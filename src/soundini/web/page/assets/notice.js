// The line above the picture that asks for something, or says what went wrong.
import { watch } from "./draft.js";
import { make, text } from "./dom.js";
import { closing } from "./problems.js";
import { isUnderway } from "./uploads.js";

export const element = make("p", { class: "notice", role: "status", hidden: true });
let isWrong = false; // whether it reports a problem, which the next change removes

// Show some words with the buttons that answer them. Without words, the line goes.
export const say = (words, ...answers) => {
  isWrong = false;
  element.replaceChildren(make("span", {}, words), ...answers, closing(element));
  element.hidden = !words;
  if (words) element.scrollIntoView({ block: "nearest" });
};
export const sayWrong = (words) => {
  say(words);
  isWrong = true;
};
const sayDefect = (error) => say(text("wrong.defect", { error: error.message ?? error }));
addEventListener("error", ({ error }) => error && sayDefect(error));
addEventListener("unhandledrejection", ({ reason }) => sayDefect(reason));

// Call `work` when the visitor goes on, but not because another file of the same drop arrives.
export const watchGoingOn = (work) =>
  watch(null, (names) => isUnderway() || String(names) === "frame" || names.includes("filmFrames") || work());
watchGoingOn(() => isWrong && say(""));
