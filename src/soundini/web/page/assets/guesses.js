// Show beside "Generate" what the sound is heard as. One click corrects it.
import { change, draft } from "./draft.js";
import { make, makeButton, text } from "./dom.js";
import { effects, isRecording, soundName } from "./effects.js";
import { mayGenerate } from "./generated.js";

export const LEAST = 0.01; // share of a guess that is offered
const question = make("span", { class: "field-name" });
const chips = make("span", { class: "guess-chips" });
const others = make(
  "select",
  { "aria-label": text("guess.other"), onchange: () => change({ heardAs: others.value }) },
  make("option", { value: "", hidden: true }, text("guess.other")),
  ...effects.map(({ name }) => make("option", { value: name }, soundName(name))),
);
export const element = make(
  "div",
  { class: "guesses", role: "group", "aria-label": text("heard.title"), hidden: true },
  question,
  chips,
  others,
);

// A guess keeps its button when a later analysis changes its share, so that neither a click nor the focus is lost.
const chip = (name, share) => {
  const button =
    [...chips.children].find(({ value }) => value === name) ??
    makeButton(
      { class: "chip", value: name, onclick: () => change({ heardAs: name }) },
      make("span", {}, soundName(name)),
      make("span", { class: "hint" }),
    );
  button.lastChild.textContent = share ? `${Math.round(100 * share)} %` : "";
  button.lastChild.hidden = !share;
  return button;
};
const list = (guesses) => {
  const buttons = guesses.map((guess) => chip(...guess));
  if (buttons.length === chips.children.length && buttons.every((button, i) => button === chips.children[i])) return;
  const focused = buttons.find((button) => button === document.activeElement);
  chips.replaceChildren(...buttons);
  focused?.focus({ preventScroll: true });
};
// `heard` is the analysis of the open row, or null. Speech shows none of the guesses.
export const show = (heard, isSpeech) => {
  element.hidden = !mayGenerate(draft) || !isRecording(draft.sound) || Boolean(draft.description);
  const guesses = Object.entries(heard?.guesses ?? {}).filter(([, share]) => share >= LEAST);
  const chosen = draft.heardAs || (isSpeech ? "" : guesses[0]?.[0]);
  if (chosen && !guesses.some(([name]) => name === chosen)) guesses.splice(2, 1, [chosen, 0]);
  list(guesses);
  for (const button of chips.children) button.setAttribute("aria-pressed", String(button.value === chosen));
  const isUnsure = heard?.sure === false && !draft.heardAs;
  element.classList.toggle("is-unsure", isUnsure);
  question.textContent = text(isUnsure ? "guess.unsure" : heard || chosen ? "guess.sure" : "heard.listening");
  if (document.activeElement !== others) others.value = ""; // arrow keys go on from the last choice
};
