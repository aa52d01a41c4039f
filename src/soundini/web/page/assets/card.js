// Say what the open bar shows at the playhead, and where. A click opens the picker, and one on another guess corrects the passage.
import { atPlayhead, awaitsPlan, choosePicture, instantOf } from "./corrections.js";
import { draft, watch } from "./draft.js";
import { brief, childrenOf, icon, ICONS, make, makeButton, text } from "./dom.js";
import { generates, isRecording, materialName, soundName } from "./effects.js";
import { isPlanned } from "./generated.js";
import { watchHeard } from "./heard.js";
import { isWhole, setWhole } from "./layers.js";
import * as picker from "./picker.js";
import { arrowOf, guessName, pictureName, sampleOf } from "./pictures.js";
import { watchPlan } from "./plan.js";
import { lookOf, newLook } from "./tiles.js";

const [sample, look] = [make("span"), newLook()];
const [when, what, where] = [make("span"), make("b"), make("span")];
const action = make("span", { class: "hint" });
const card = makeButton(
  { class: "card", onclick: () => picker.open() },
  sample,
  look,
  make("span", { class: "card-words" }, when, what, where),
  action,
);
const whole = makeButton(
  { class: "whole-frame", title: text("paint.whole_info"), onclick: () => setWhole(!isWhole()) },
  icon(ICONS.world),
  make("span", {}, text("paint.whole")),
);
const question = make("span", { class: "field-name" });
const chips = make("span", { class: "guess-chips" });
const guessed = make("div", { class: "guesses", role: "group", "aria-label": text("heard.title") }, question, chips);
export const element = make("div", { class: "plan" }, card, whole, guessed);

const showInstant = ({ kind, name }) => {
  lookOf(kind, name, "", look);
  what.textContent = (kind === "effects" ? soundName : materialName)(name);
  where.textContent = generates ? `, ${text("plan.instant")}` : "";
};
const showPassage = (passage) => {
  const unknown = draft.description
    ? `“${draft.description}”`
    : text(isPlanned(draft) && draft.sound ? "plan.coming" : "plan.choose");
  sampleOf(passage?.shown.picture, sample);
  what.textContent = passage ? arrowOf(passage) : unknown;
  where.textContent = passage?.place ? `, ${text(`place.${passage.place}`)}` : "";
};
// Buttons stay the same elements while their words change, so that neither a click nor the focus is lost.
const showGuesses = (passage) => {
  const { guesses = [], shown, is_sure: isSure = true } = passage ?? {};
  guessed.hidden = !isRecording(draft.sound) || !guesses.length;
  guessed.classList.toggle("is-unsure", !isSure);
  question.textContent = guessed.hidden ? "" : text(isSure ? "guess.sure" : "guess.unsure");
  while (chips.children.length > guesses.length) chips.lastChild?.remove();
  while (chips.children.length < guesses.length)
    chips.append(makeButton({ class: "chip" }, make("span"), make("span", { class: "hint" })));
  guesses.forEach((guess, i) => {
    const button = chips.children[i];
    const [name, share] = childrenOf(button);
    name.textContent = guessName(guess);
    share.textContent = `${Math.round(100 * guess.share)} %`;
    const ariaPressed = String(guess.picture === shown.picture && guess.name === shown.name);
    Object.assign(button, { title: pictureName(guess.picture), ariaPressed, onclick: () => choosePicture(guess) });
  });
};
export const start = () => {
  const [passages, place] = atPlayhead();
  const [passage, instant] = [awaitsPlan() ? null : passages[place], instantOf(draft)];
  [sample.hidden, look.hidden] = [Boolean(instant), !instant];
  when.textContent =
    passage && passages.length > 1
      ? `${text("scope.part", { from: brief(passage.begin), to: brief(passage.end) })}: `
      : "";
  action.textContent = text(draft.sound ? "plan.change" : "plan.open");
  if (instant) showInstant(instant);
  else showPassage(passage);
  showGuesses(passages[place]);
  whole.ariaPressed = String(isWhole());
  element.ariaBusy = String(awaitsPlan());
};
watch(null, start);
watchPlan(start);
watchHeard(start);
