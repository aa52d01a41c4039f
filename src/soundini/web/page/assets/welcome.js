// The first view: an edit over its source, a place to drop a video, and examples.
import { get, url } from "./api.js";
import { facts, watch } from "./draft.js";
import { icon, ICONS, make, makeButton, text } from "./dom.js";
import { generates, soundName, tinted } from "./effects.js";
import { first } from "./media.js";
import { play } from "./playback.js";
import { player } from "./player.js";
import { takeExample } from "./restoring.js";

const WIPED = 35; // percent of the film that show the source
const WAYS = { material: "example.material", paper: "paper.title" }; // the examples that are no effects
const SHOWN = 8; // they fill two rows
const showcase = make("div", { class: "showcase", hidden: true });
const examples = make("div", { class: "examples" });
const offered = make(
  "div",
  { class: "try" },
  make("h2", {}, text("example.title")),
  make("p", { class: "hint" }, text("example.hint")),
  examples,
);
export const element = make(
  "section",
  { class: "welcome", "aria-label": text("video.title") },
  make("div", { class: "opening" }, showcase, first),
  offered,
);

const cardOf = (name) => {
  const onclick = async () => {
    card.disabled = true;
    await takeExample(name);
    card.disabled = false;
  };
  const label = make("span", {}, name in WAYS ? text(WAYS[name]) : soundName(name));
  const card = makeButton({ class: "example", onclick }, icon(ICONS.sound), label);
  return tinted(card, name);
};
// The film takes the place of its picture once it can be seen.
const playShowcase = (name) => {
  const [screen] = player(url.exampleFilm(name, "source"), url.exampleFilm(name, "edit"), true, WIPED);
  for (const film of screen.querySelectorAll("video")) {
    film.muted = true;
    film.addEventListener("loadedmetadata", () => film.play().catch(() => {}), { once: true });
  }
  showcase.append(screen);
};
// A new server draws one thing after the other. The large picture comes first, and its film, which takes longest, last.
let visits = 0;
const showExamples = async () => {
  const mine = ++visits;
  const all = (await get("/examples").catch(() => [])).map(({ name }) => name);
  const [shown, ...others] = generates
    ? all.toSorted((one, other) => Number(other === "paper") - Number(one === "paper"))
    : all;
  const names = shown
    ? [shown, ...others.sort((one, other) => Number(other in WAYS) - Number(one in WAYS))].slice(0, SHOWN)
    : [];
  examples.replaceChildren(...names.map(cardOf));
  offered.hidden = showcase.hidden = !shown;
  showcase.replaceChildren(make("p", { class: "hint", role: "status" }, text("example.drawing")));
  for (const [i, name] of names.entries()) {
    const picture = make("img", { src: url.examplePicture(name), alt: "" });
    await picture.decode().catch(() => {});
    if (facts() || mine !== visits) return;
    if (!picture.naturalWidth) continue;
    examples.children[i].firstChild?.replaceWith(picture);
    if (!i) showcase.replaceChildren(picture.cloneNode());
  }
  if (shown) playShowcase(shown);
};
export const start = () => {
  const hadFocus = element.contains(document.activeElement);
  element.hidden = Boolean(facts());
  if (!facts()) return showExamples();
  showcase.replaceChildren(); // stops its films
  return hadFocus && play.focus();
};
watch(["video"], start);
