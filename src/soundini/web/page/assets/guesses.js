// Show beside "Generate" what it will paint and where, and what else the passage at the playhead may be. One click corrects it.
import { atPlayhead, choosePicture } from "./corrections.js";
import { draft, frameAt, openRow, rows, watch } from "./draft.js";
import { brief, make, makeButton, text } from "./dom.js";
import { isRecording } from "./effects.js";
import { isPlanned, mayGenerate } from "./generated.js";
import * as picker from "./picker.js";
import { arrowOf, guessName, pictureName, sampleOf } from "./pictures.js";
import { planOf, watchPlan } from "./plan.js";
import { goTo } from "./playback.js";

const lines = make("div", { class: "plan", role: "group", "aria-label": text("plan.title") });
const question = make("span", { class: "field-name" });
const chips = make("span", { class: "guess-chips" });
export const element = make(
  "div",
  { class: "guesses", role: "group", "aria-label": text("heard.title") },
  question,
  chips,
);
export const all = make("div", { class: "planned", hidden: true }, lines, element);

// Buttons stay the same elements while their words change, so that neither a click nor the focus is lost.
const fit = (parent, count, create) => {
  while (parent.children.length > count) parent.lastChild.remove();
  while (parent.children.length < count) parent.append(create());
  return [...parent.children];
};
const newLine = () =>
  makeButton(
    {},
    make("span"),
    make("span", { class: "plan-words" }),
    make("span", { class: "hint" }, text("plan.change")),
  );
const showLine = (button, { row, passage, isChosen }, isTimed) => {
  const [sample, words] = button.children;
  const when = isTimed && `${text("scope.part", { from: brief(passage.begin), to: brief(passage.end) })}: `;
  const where = passage?.place && `, ${text(`place.${passage.place}`)}`;
  const unknown = draft.description ? `“${draft.description}”` : text(draft.sound?.id ? "plan.coming" : "plan.choose");
  sampleOf(passage?.shown.picture, sample);
  words.replaceChildren(when || "", make("b", {}, passage ? arrowOf(passage) : unknown), where || "");
  button.ariaCurrent = String(isChosen);
  button.onclick = () => {
    if (row !== draft.row) openRow(row);
    if (!isChosen) goTo(frameAt((passage.begin + passage.end) / 2, Math.floor));
    picker.open();
  };
};
const showLines = ([own, place]) => {
  const entries = rows().flatMap((one, row) => {
    const passages = row === draft.row ? own : (isPlanned(one) && planOf(one)) || [];
    return passages.map((passage, i) => ({ row, passage, isChosen: row === draft.row && i === place }));
  });
  const told = entries.filter(({ passage, isChosen }) => isChosen || passage.shown.picture);
  const shown = own.length
    ? told.sort((a, b) => a.passage.begin - b.passage.begin)
    : [{ row: draft.row, isChosen: true }];
  fit(lines, shown.length, newLine).forEach((button, i) =>
    showLine(button, shown[i], own.length && entries.length > 1),
  );
};
const newChip = () => makeButton({ class: "chip" }, make("span"), make("span", { class: "hint" }));
const showGuesses = ([passages, place]) => {
  const { guesses = [], shown, is_sure: isSure = true } = passages[place] ?? {};
  element.hidden = !isRecording(draft.sound) || !guesses.length;
  element.classList.toggle("is-unsure", !isSure);
  question.textContent = element.hidden ? "" : text(isSure ? "guess.sure" : "guess.unsure");
  fit(chips, guesses.length, newChip).forEach((button, i) => {
    const guess = guesses[i];
    button.firstChild.textContent = guessName(guess);
    button.lastChild.textContent = `${Math.round(100 * guess.share)} %`;
    const ariaPressed = String(guess.picture === shown.picture && guess.name === shown.name);
    Object.assign(button, { title: pictureName(guess.picture), ariaPressed, onclick: () => choosePicture(guess) });
  });
};
export const start = () => {
  all.hidden = !draft.video || !mayGenerate(draft);
  showLines(atPlayhead());
  showGuesses(atPlayhead());
};
watch(null, start);
watchPlan(start);
