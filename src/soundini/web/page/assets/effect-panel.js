// What the open bar can be: an effect, a material, or whatever is described.
import { atPlayhead } from "./adding.js";
import { choosing } from "./choosing.js";
import { change, draft, facts, NO_EFFECT, watch } from "./draft.js";
import { icon, ICONS, make, makeButton, text } from "./dom.js";
import * as describe from "./describe.js";
import { showSettingsOf } from "./effect-settings.js";
import { effects, generates, isRecording, soundName } from "./effects.js";
import { isPlanned, sketched } from "./generated.js";
import { takeSynthetic } from "./media.js";
import { effectTile, markChosen, tile, tileGroup } from "./tiles.js";
import { watchPlan } from "./plan.js";
import { playBar } from "./playback.js";

const MATERIALS = ["gold", "marble", "water", "ice"];

// `joined` makes it one step of the history with the bar that was added for it.
export const chooseEffect = (name, joined = false) => {
  const isOther = name !== draft.heardAs || draft.generate;
  if (isRecording(draft.sound)) return isOther && change({ ...NO_EFFECT, heardAs: name });
  if (!choosing) playBar(); // within the click, or Safari would refuse the sound
  return (!draft.sound || isOther) && takeSynthetic(name, joined);
};
const isChosen = () => Boolean(draft.heardAs) || draft.description !== null;
const asHeard = makeButton({ class: "chip", onclick: () => isChosen() && change(NO_EFFECT) }, text("heard.as_heard"));
const hint = make("p", { class: "hint" });
const grid = tileGroup(text("effect.title"));
const described = (words) => () => atPlayhead((joined) => describe.choose(words, joined));
export const element = make(
  "section",
  { class: "effect-panel", hidden: true, "aria-label": text("effect.title") },
  make(
    "div",
    { class: "effect-head" },
    make("h2", {}, text(generates ? "effect.instant" : "effect.title")),
    hint,
    asHeard,
  ),
  grid,
  describe.element,
);

const add = (button, data) => {
  Object.assign(button.dataset, data);
  button.append(make("span", { class: "tile-mark", hidden: true }, icon(ICONS.sound)));
  grid.append(button);
};

let heard = "";
let isUnsure = false;
let isUndrawn = false;
let marked = null; // the tile that was chosen last
const show = () => {
  element.hidden = !facts() || !grid.children.length;
  const chosen = draft.sound && draft.description === null ? sketched(draft).heardAs || heard : "";
  const material = draft.description === null || MATERIALS.includes(draft.description) ? draft.description : "";
  const isOwn = isRecording(draft.sound);
  markChosen(grid, ({ dataset }) => !isPlanned(draft) && (dataset.effect === chosen || dataset.material === material));
  for (const button of grid.children) {
    const { effect, material: words } = button.dataset;
    button.lastChild.hidden = !isOwn || (isUndrawn ? words !== "" : effect !== heard);
    button.title = button.lastChild.hidden ? "" : text("effect.heard");
  }
  const pressed = grid.querySelector("[aria-pressed=true]");
  if (pressed && pressed !== marked && grid.scrollWidth > grid.clientWidth)
    grid.scrollTo({ left: pressed.offsetLeft - (grid.clientWidth - pressed.clientWidth) / 2, behavior: "smooth" });
  marked = pressed;
  asHeard.hidden = !isOwn || (isPlanned(draft) && !draft.heardAs && !draft.description);
  asHeard.setAttribute("aria-pressed", String(!isChosen()));
  hint.textContent = isOwn ? "" : text("effect.brings");
  element.classList.toggle("is-asked", (isUnsure && !isChosen()) || (!draft.sound && Boolean(draft.span)));
  showSettingsOf(chosen);
};
// Mark the effect that the sound is heard as. If the models are unsure, the panel asks for a choice.
export const markHeard = (name, sure, undrawn) => {
  [heard, isUnsure, isUndrawn] = [name, !sure, undrawn];
  show();
};
watch(["video"], show);
watchPlan(show);
// Show the effects that these classes of sound name.
export const start = (classes) => {
  for (const { name } of effects.filter((effect) => classes.includes(effect.name)))
    add(
      effectTile(soundName(name), () => atPlayhead((joined) => chooseEffect(name, joined)), name),
      { effect: name },
    );
  for (const material of MATERIALS)
    add(effectTile(text(`material.${material}`), described(material), material, "", "materials"), { material });
  add(tile(text("describe.title"), make("span", { class: "swatch" }, icon(ICONS.rename)), described("")), {
    material: "",
  });
  describe.start();
  show();
};
