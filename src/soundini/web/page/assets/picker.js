// Choose what a passage shows: any picture of the table, or one in the visitor's own words.
import { atPlayhead, choosePicture, chooseWords } from "./corrections.js";
import { draft } from "./draft.js";
import { brief, ICONS, make, makeButton, makeTool, text } from "./dom.js";
import { isRecording } from "./effects.js";
import { pictureName, pictures, sampleOf } from "./pictures.js";
import { markChosen, tile, tileGroup } from "./tiles.js";

const NOTHING = { picture: "", word: "none", classes: [] };
const title = make("h2", { id: "picker-title" });
const search = make("input", {
  type: "text",
  maxlength: "500",
  autofocus: true,
  placeholder: text("picker.search"),
  "aria-label": text("picker.search"),
  oninput: () => list(),
});
const own = makeButton({ class: "strong", onclick: () => take(chooseWords, search.value.trim()) });
const grid = tileGroup(text("picker.pictures"));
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
    search,
    own,
    grid,
    make("p", { class: "hint" }, text("picker.about")),
  ),
);

const take = (choose, what) => {
  element.close();
  choose(what);
};
const tileOf = (one) => {
  const button = tile(pictureName(one.picture), sampleOf(one.picture), () => take(choosePicture, one));
  return Object.assign(button, { value: one.picture, title: one.classes.join("; ") });
};
// Each typed word has to begin a word of the picture, or of a sound that brings it. The likeliest guesses come first.
const list = () => {
  const wordsOf = (typed) => typed.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  const fits = ({ picture, classes }) => {
    const known = wordsOf([picture, pictureName(picture), ...classes].join());
    return wordsOf(search.value).every((word) => known.some((one) => one.startsWith(word.replace(/(?<=...)s$/, ""))));
  };
  const [passages, place] = atPlayhead();
  const shareOf = ({ picture }) => passages[place]?.guesses.find((guess) => guess.picture === picture)?.share ?? 0;
  const found = [...pictures, ...(isRecording(draft.sound) ? [NOTHING] : [])].filter(fits);
  grid.replaceChildren(...found.sort((a, b) => shareOf(b) - shareOf(a)).map(tileOf));
  markChosen(grid, ({ value }) => value === passages[place]?.shown.picture);
  own.hidden = !search.value.trim();
  own.classList.toggle("strong", !grid.children.length);
  own.textContent = text("picker.own", { words: search.value.trim() });
};
search.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || own.hidden) return;
  event.preventDefault(); // it would press the button that gets the focus
  if (grid.children.length) grid.firstChild.focus();
  else own.click();
});
export const open = () => {
  const [passages, place] = atPlayhead();
  const { begin, end } = passages[place] ?? {};
  title.textContent =
    passages.length > 1 ? text("picker.passage", { from: brief(begin), to: brief(end) }) : text("describe.words");
  search.value = draft.description ?? "";
  list();
  element.showModal();
  search.select();
};
