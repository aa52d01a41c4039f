// Choose what a passage shows: a picture of the table, a drawn effect, a material, or something in the visitor's own words.
import {
  atPlayhead,
  awaitsPlan,
  chooseAsHeard,
  chooseEffect,
  chooseMaterial,
  choosePicture,
  chooseWords,
  instantOf,
  isOneOfSeveral,
} from "./corrections.js";
import { draft } from "./draft.js";
import { brief, childrenOf, icon, ICONS, make, makeButton, makeTool, text } from "./dom.js";
import { effectOf, effects, generates, isRecording, materialName, materials, soundName } from "./effects.js";
import { isWhole, setWhole } from "./layers.js";
import { pictureName, pictures, sampleOf } from "./pictures.js";
import { watchPlan } from "./plan.js";
import { lookOf, markChosen, tile, tileGroup } from "./tiles.js";

const NOTHING = { picture: "", word: "none", effect: "", classes: [] };
const entries = []; // {button, value, kind, names, words}; the kind is "pictures", "effects", "materials" or "whole"
const title = make("h2", { id: "picker-title" });
const asks = text(generates ? "picker.search" : "picker.search_instant");
const search = make("input", {
  type: "text",
  maxlength: "500",
  autofocus: true,
  placeholder: asks,
  "aria-label": asks,
});
const onlyInstant = makeButton({ class: "chip", hidden: !generates }, text("picker.only_instant"));
const asHeard = makeButton({ class: "chip", onclick: () => take(chooseAsHeard) }, text("heard.as_heard"));
const own = makeButton({ class: "strong", onclick: () => take(chooseWords, search.value.trim()) });
const grid = tileGroup(text("picker.pictures"));
const question = make("p", { class: "warning row", role: "alert", hidden: true });
const about = make("p", { class: "hint", role: "status" });
export const element = make(
  "dialog",
  { class: "picker", "aria-labelledby": title.id, onclick: ({ target }) => target === element && element.close() },
  make(
    "div",
    {},
    make(
      "div",
      { class: "effect-head" },
      title,
      makeTool("action.close", ICONS.close, { onclick: () => element.close() }),
    ),
    make("div", { class: "row" }, search, onlyInstant, asHeard),
    own,
    question,
    grid,
    about,
  ),
);

const take = (choose, what) => {
  element.close();
  choose(what);
};
// A material would replace the other passages too, so that is asked first.
const takeMaterial = (name) => {
  if (!isOneOfSeveral()) return take(chooseMaterial, name);
  const yes = makeButton({ class: "small", onclick: () => take(chooseMaterial, name) }, text("picker.whole_bar"));
  question.replaceChildren(text("picker.replaces", { name: materialName(name) }), yes);
  question.hidden = false;
  return yes.focus();
};
const wordsOf = (typed) => typed.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
// The first of its names is shown. It is also found by the others, and by the classes of sound that bring it.
const add = (kind, value, names, classes, choose) => {
  const isInstant = kind !== "pictures";
  const button = tile(names[0], isInstant ? lookOf(kind, value) : sampleOf(value), choose);
  if (isInstant && generates) button.append(make("span", { class: "instant" }, text("picker.instant")));
  Object.assign(button, { value, title: classes.join("; ") }).dataset.kind = kind;
  entries.push({ button, value, kind, names, words: wordsOf([...names, ...classes].join()) });
};
// The whole frame is found only by its names. If the bar shows nothing yet, that is asked next.
const takeWhole = () => {
  setWhole(true);
  if (draft.sound) return element.close();
  search.value = "";
  list();
  return search.focus();
};
const whole = tile(text("paint.whole"), make("span", { class: "sample" }, icon(ICONS.world)), takeWhole);
const wholeNames = text("picker.whole_names").split(", ");
whole.title = text("paint.whole_info");
entries.push({ button: whole, value: null, kind: "whole", names: wholeNames, words: wordsOf(wholeNames.join()) });
// Each typed word has to begin a word of an entry. Whole words count more, and a whole name most.
const fitOf = ({ names, words }) => {
  const typed = wordsOf(search.value);
  const stems = typed.map((word) => word.replace(/(?<=...)s$/, ""));
  if (!stems.every((stem) => words.some((word) => word.startsWith(stem)))) return 0;
  const isExact = typed.every((word, i) => words.includes(word) || words.includes(stems[i]));
  return 1 + isExact + names.includes(typed.join(" "));
};
const isChosen = ({ kind, value }) => {
  const [passages, place] = atPlayhead();
  const instant = instantOf(draft);
  if (instant) return kind === instant.kind && value === instant.name;
  return kind !== "materials" && value === passages[place]?.shown.picture;
};
// The likeliest guesses come first. Without a recording the effects do, since they bring a sound.
const list = () => {
  const [passages, place] = atPlayhead();
  const hasRecording = isRecording(draft.sound);
  const isOffered = ({ kind, value }) =>
    kind === "whole"
      ? wordsOf(search.value).length > 0
      : kind !== "pictures" || (onlyInstant.ariaPressed === "false" && Boolean(value || hasRecording));
  const shareOf = ({ kind, value }) =>
    hasRecording
      ? (kind !== "materials" && passages[place]?.guesses.find(({ picture }) => picture === value)?.share) || 0
      : Number(kind === "effects");
  const found = entries.filter((one) => isOffered(one) && fitOf(one));
  const replacesAll = ({ kind }) => Number(kind === "materials" && isOneOfSeveral([passages, place]));
  found.sort((a, b) => replacesAll(a) - replacesAll(b) || fitOf(b) - fitOf(a) || shareOf(b) - shareOf(a));
  grid.replaceChildren(...found.map(({ button }) => button));
  markChosen(grid, (button) =>
    button === whole ? isWhole() : isChosen({ kind: button.dataset.kind, value: button.value }),
  );
  question.hidden = true;
  own.hidden = !generates || !search.value.trim();
  own.classList.toggle("strong", !found.length);
  own.textContent = text("picker.own", { words: search.value.trim() });
  about.textContent = text(!found.length ? "picker.none" : generates ? "picker.about" : "picker.about_instant");
};
search.addEventListener("input", list);
search.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || !search.value.trim()) return;
  event.preventDefault(); // it would press the button that gets the focus
  if (grid.children.length) childrenOf(grid)[0].focus();
  else if (generates) own.click();
});
onlyInstant.addEventListener("click", () => {
  onlyInstant.ariaPressed = String(onlyInstant.ariaPressed === "false");
  list();
});
const showTitle = () => {
  const [passages, place] = atPlayhead();
  const { begin, end } = passages[place] ?? {};
  title.textContent =
    passages.length > 1 && !awaitsPlan()
      ? text("picker.passage", { from: brief(begin), to: brief(end) })
      : text("picker.title");
};
watchPlan(() => element.open && showTitle());
export const open = () => {
  showTitle();
  search.value = (!instantOf(draft) && !entries.some(isChosen) && draft.description) || "";
  onlyInstant.ariaPressed = "false";
  asHeard.hidden = !isRecording(draft.sound) || !(draft.heardAs || draft.description);
  list();
  element.showModal();
  grid.scrollTop = 0;
  search.select();
};
// Offer the effects that these classes of sound name. A picture of the table that is drawn is offered once, as its effect.
export const start = (classes) => {
  const drawn = effects.map(({ name }) => name).filter((name) => classes.includes(name));
  for (const one of generates ? [...pictures, NOTHING] : []) {
    const names = [pictureName(one.picture), one.word, ...(effectOf(one.effect) ? [soundName(one.effect)] : [])];
    if (!drawn.includes(one.picture)) add("pictures", one.picture, names, one.classes, () => take(choosePicture, one));
  }
  for (const name of drawn) {
    const alike = pictures.filter(({ picture, effect }) => [picture, effect].includes(name));
    const names = [soundName(name), name, ...alike.flatMap(({ picture, word }) => [picture, word])];
    add(
      "effects",
      name,
      names,
      alike.flatMap((one) => one.classes),
      () => take(chooseEffect, name),
    );
  }
  for (const name of materials) add("materials", name, [materialName(name), name], [], () => takeMaterial(name));
  if (element.open) list();
};
