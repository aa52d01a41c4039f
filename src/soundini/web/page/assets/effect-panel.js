// The effects to choose from, each on a frame of the visitor's video, and the settings of the chosen one.
import { url } from "./api.js";
import { change, draft, facts, frameAt, NO_EFFECT, partSeconds, partStart, watch } from "./draft.js";
import { debounce, icon, ICONS, make, text } from "./dom.js";
import * as describe from "./describe.js";
import { isDrawing, watchEdit } from "./edit.js";
import * as effectSettings from "./effect-settings.js";
import { effects, isSynthetic, soundName, tinted } from "./effects.js";
import { takeSynthetic } from "./media.js";
import { isChoosing } from "./stage.js";
import { playEdit } from "./timeline.js";

const SIDE = 256; // pixels of the plain frame that a tile shows at first
const IDLE = 400; // milliseconds without drawing after which pictures are asked for
const tiles = new Map(); // {button, picture, mark, inSight, shows} by the names of their effects
let frame = null; // that they show
let loading = false;

const choose = (name) => {
  if (draft.sound && !isSynthetic(draft.sound))
    return name !== draft.heardAs && change({ ...NO_EFFECT, heardAs: name });
  if (!isChoosing()) playEdit(); // within the click, or Safari would refuse the sound
  return (!draft.sound || name !== draft.heardAs) && takeSynthetic(name);
};
const isChosen = () => Boolean(draft.heardAs) || draft.description !== null;
const asHeard = make(
  "button",
  { type: "button", class: "chip", onclick: () => isChosen() && change(NO_EFFECT) },
  text("heard.as_heard"),
);
const hint = make("p", { class: "hint" });
const grid = make("div", { class: "tiles" });
export const element = make(
  "section",
  { class: "effect-panel", hidden: true, "aria-label": text("effect.title") },
  make("div", { class: "effect-head" }, make("h2", {}, text("effect.title")), hint, asHeard),
  grid,
  effectSettings.element,
  describe.element,
);

// Load one picture after the other, of the tiles in sight, and only while no edit is being drawn.
const loadNext = () => {
  if (loading || isDrawing() || frame === null) return;
  const addressOf = (name) => url.effectPicture(draft.video.id, frame, name);
  const [name, tile] = [...tiles].find(([other, { inSight, shows }]) => inSight && shows !== addressOf(other)) ?? [];
  if (!tile) return;
  const address = (tile.shows = addressOf(name));
  const picture = make("img", { alt: "", draggable: "false" });
  loading = true;
  picture.onload = picture.onerror = () => {
    loading = false;
    if (picture.naturalWidth && tile.shows === address) {
      tile.picture.replaceWith(picture);
      tile.picture = picture;
    }
    loadNext();
  };
  picture.src = address;
};
const loadSoon = debounce(loadNext, IDLE);
const sight = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) tiles.get(target.dataset.effect).inSight = isIntersecting;
  loadSoon();
});

const heardMark = () => make("span", { class: "tile-mark", hidden: true, "aria-hidden": "true" }, icon(ICONS.sound));
const describeMark = heardMark();
const describeTile = make(
  "button",
  { type: "button", class: "describe-tile", "aria-label": text("describe.title"), onclick: () => describe.choose() },
  icon(ICONS.rename),
  text("describe.title"),
  make("span", { class: "hint" }, text("describe.info")),
  describeMark,
);
const addTile = ({ name }) => {
  const picture = make("img", { alt: "", draggable: "false" });
  const mark = heardMark();
  const button = make(
    "button",
    { type: "button", class: "tile", "data-effect": name, onclick: () => choose(name) },
    picture,
    mark,
    make("span", { class: "tile-name" }, soundName(name)),
  );
  tiles.set(name, { button, picture, mark, inSight: false, shows: "" });
  grid.append(tinted(button, name));
  sight.observe(button);
};

let heard = "";
let isUnsure = false;
let isUndrawn = false;
const showChoice = () => {
  const chosen = draft.sound && draft.description === null ? draft.heardAs || heard : "";
  const isOwn = Boolean(draft.sound) && !isSynthetic(draft.sound);
  for (const [name, { button, mark }] of tiles) {
    button.setAttribute("aria-pressed", String(name === chosen));
    mark.hidden = !isOwn || name !== heard;
    button.title = mark.hidden ? soundName(name) : text("effect.heard", { name: soundName(name) });
  }
  describeTile.setAttribute("aria-pressed", String(draft.description !== null));
  describeMark.hidden = !isOwn || !isUndrawn;
  asHeard.hidden = !isOwn;
  asHeard.setAttribute("aria-pressed", String(!isChosen()));
  hint.textContent = isOwn ? "" : text("effect.brings");
  element.classList.toggle("is-asked", isUnsure && !isChosen());
  effectSettings.showSettingsOf(chosen);
};
// Mark the effect that the sound is heard as. If the models are unsure, the panel asks for a choice.
export const markHeard = (name = "", sure = true, undrawn = false) => {
  isUndrawn = undrawn;
  heard = name;
  isUnsure = !sure;
  showChoice();
};
// The tiles show the middle of the part, and keep that frame as long as it is in the part.
const showFrame = () => {
  element.hidden = !facts() || !tiles.size;
  const stays = frame !== null && frame >= frameAt(partStart()) && frame <= frameAt(partStart() + partSeconds());
  if (element.hidden) frame = null;
  if (element.hidden || stays) return;
  frame = frameAt(partStart() + partSeconds() / 2);
  grid.classList.toggle("is-upright", facts().height > facts().width);
  for (const tile of tiles.values()) {
    tile.shows = "";
    tile.picture.className = "is-plain";
    tile.picture.src = url.frame(draft.video.id, frame, SIDE);
  }
  loadSoon();
};
watch(["video"], () => {
  frame = null;
  showFrame();
});
watch(["start", "end"], debounce(showFrame, IDLE));
watch(["sound", "heardAs", "description"], showChoice);
watchEdit(loadSoon);
// Show the effects that these classes of sound name.
export const start = (classes) => {
  effects.filter(({ name }) => classes.includes(name)).forEach(addTile);
  grid.append(describeTile);
  describe.start();
  showFrame();
  showChoice();
};
