// Buttons with a picture, and pictures that show a look on a frame of the visitor's video.
import { url } from "./api.js";
import { draft, facts, frameAt, partSeconds, partStart, watch } from "./draft.js";
import { childrenOf, debounce, make, makeButton, targetOf } from "./dom.js";
import { isBehind, watchEdit } from "./edit.js";

const SIDE = 256; // pixels of the plain frame that a tile shows at first
const IDLE = 200; // milliseconds after which pictures are asked for
const tiles = new Map(); // {kind, name, setting, inSight, shows} by the elements that hold their pictures
/** @type {number | null} that they show */
let frame = null;
let loading = false;

// Load one picture after the other, of the tiles in sight, styles first, unless the edit needs the server.
const loadNext = () => {
  const { video } = draft;
  if (loading || !video || frame === null) return undefined;
  const addressOf = ({ kind, name, setting }) => url.tilePicture(video.id, frame, `${kind}/${name}`, setting);
  const wanted = [...tiles].filter(([, one]) => one.inSight && one.shows !== addressOf(one));
  const [holder, tile] = wanted.find(([, one]) => one.setting) ?? wanted[0] ?? [];
  if (!holder) return undefined;
  if (isBehind()) return loadSoon();
  const address = (tile.shows = addressOf(tile));
  const picture = make("img", { alt: "", draggable: "false" });
  loading = true;
  picture.onload = picture.onerror = () => {
    loading = false;
    if (picture.naturalWidth && tile.shows === address) holder.firstChild.replaceWith(picture);
    loadNext();
  };
  picture.src = address;
  return undefined;
};
const loadSoon = debounce(loadNext, IDLE);
const sight = new IntersectionObserver((entries) => {
  for (const { target, isIntersecting } of entries) tiles.get(target).inSight = isIntersecting;
  loadSoon();
});
const showPlain = (holder) => {
  tiles.get(holder).shows = "";
  if (!draft.video || frame === null) return;
  Object.assign(holder.firstChild, { className: "is-plain", src: url.frame(draft.video.id, frame, SIDE) });
};

export const tile = (name, picture, onclick) =>
  makeButton({ class: "tile", onclick }, picture, make("span", { class: "tile-name" }, name));
export const newLook = () => make("span", { class: "look" }, make("img", { alt: "", draggable: "false" }));
// Show one of the "effects", perhaps with a setting such as `style=neon`, or one of the "materials" in an element, and return that.
export const lookOf = (kind, name, setting = "", holder = newLook()) => {
  const before = tiles.get(holder);
  if (before?.kind === kind && before.name === name) return holder;
  tiles.set(holder, Object.assign(before ?? {}, { kind, name, setting }));
  showPlain(holder);
  sight.observe(holder);
  loadSoon();
  return holder;
};
// Return a place for tiles. It is one stop of the tab key, and arrows move within it.
export const tileGroup = (label) => {
  const group = make("div", { class: "tiles", role: "toolbar", "aria-label": label });
  group.addEventListener("keydown", (event) => {
    const all = childrenOf(group);
    const across = all.filter(({ offsetTop }) => offsetTop === all[0].offsetTop).length;
    const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -across, ArrowDown: across }[event.key];
    if (!step) return;
    event.preventDefault();
    event.stopPropagation();
    all[all.indexOf(targetOf(event)) + step]?.focus();
  });
  return group;
};
// Mark the tiles of a group that are chosen.
export const markChosen = (group, isChosen) => {
  const all = childrenOf(group);
  const stop = all.find(isChosen) ?? all[0];
  for (const button of all) {
    button.setAttribute("aria-pressed", String(isChosen(button)));
    button.tabIndex = button === stop ? 0 : -1;
  }
};

// The tiles show the middle of the part that a video had at first.
export const start = () => {
  frame = facts() ? frameAt(partStart() + partSeconds() / 2) : null;
  const { width = 0, height = 0 } = facts() ?? {};
  document.body.classList.toggle("is-upright", height > width);
  for (const holder of tiles.keys()) showPlain(holder);
  loadSoon();
};
watch(["video"], start);
watchEdit((drawn) => drawn === null && loadSoon());
