// Choose where the open bar acts: on an object, on a part of the scene, or where it is painted, and repair that region.
// Meanwhile no edit is shown.
import { change, draft, facts, marksOf, watch } from "./draft.js";
import {
  debounce,
  icon,
  ICONS,
  isFirstClick,
  make,
  makeButton,
  makeTool,
  penOf,
  sentence,
  targetOf,
  text,
} from "./dom.js";
import { castNow, isWorld, watchCast } from "./cast.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import { isRefined, mattes } from "./edit.js";
import * as following from "./following.js";
import { isReady, lacksSketch, shownFilm, sketched } from "./generated.js";
import { watchHeard } from "./heard.js";
import { watchJobs } from "./jobs.js";
import {
  addStroke,
  clear,
  dropPart,
  isCarried,
  isRepair,
  isWanted,
  isWhole,
  layerAt,
  namesIn,
  onlyParts,
  paintLayer,
} from "./layers.js";
import { watchPlan } from "./plan.js";
import { plays, toggle } from "./playback.js";
import { screen } from "./stage.js";
import * as objects from "./objects.js";
import { button as zoomButton, zoomByKey, zoomTo } from "./zoom.js";

const DRAGGED = 8; // pixels from which a press draws a box around an object
const SLOW = 3000; // milliseconds after which the wait for an outline is explained
const EDGE = 2; // pixels of the outline
const SHADE_SIDE = 1280; // most pixels of a side
let tool = "choose";
/** @type {{tool: string, width: number, points: number[][]} | null} while the pointer is down */
let stroke = null;
/** @type {number[] | null} */
let cursor = null;
let byKeys = false;
let notice = ""; // about the last click

const mask = make("canvas", { class: "mask", "aria-hidden": "true" });
const shade = make("canvas", { class: "mask-shade", "aria-hidden": "true" });
const above = make("canvas", {
  class: "above",
  tabindex: "0",
  role: "application",
  "aria-label": text("paint.canvas"),
});

const toolButton = (name, onclick) => makeTool(`paint.${name}`, ICONS[name], { onclick });
const pick = (name) => {
  tool = name;
  redraw();
  showTools();
};
const tools = new Map(
  ["choose", "brush", "eraser", "box", "ellipse"].map((name) => [name, toolButton(name, () => pick(name))]),
);
const size = make("input", {
  type: "range",
  class: "size",
  min: "2",
  max: "60",
  value: "16",
  "aria-label": text("paint.size"),
  title: text("paint.size"),
});
// Remove the repairs or the correction in this frame, or else the region.
const clearButton = toolButton("clear", (event) => {
  if (!isFirstClick(event)) return;
  const repairs = draft.repairs.filter(({ frame }) => frame !== draft.frame);
  const others = marksOf(draft).filter((mark, i) => !i || mark.frame !== draft.frame);
  if (repairs.length < draft.repairs.length) change({ repairs });
  else if (!draft.object) clear(draft.frame);
  else change({ object: others.length < marksOf(draft).length ? others.map((mark) => mark.text).join(";") : "" });
});
const follow = makeButton(
  { class: "small", title: text("mask.track_info"), onclick: () => change({ track: !draft.track }) },
  text("mask.track"),
);
const leave = () => choose(false);
const done = makeButton({ class: "small", onclick: leave });
const toolGroup = make("div", { class: "group" }, ...tools.values());
const hint = make("p", { class: "region-hint", role: "status" });
const chosen = make("div", { class: "row chosen", role: "group", "aria-label": text("part.chosen") });
export const element = make(
  "div",
  { class: "regions", hidden: true },
  make("div", { class: "row said" }, hint, chosen, objects.fates, objects.repairs),
  make(
    "div",
    { class: "row tools", role: "toolbar", "aria-label": text("paint.tools") },
    size,
    follow,
    toolGroup,
    clearButton,
    zoomButton,
    done,
  ),
);
export const button = makeButton(
  {
    class: "small",
    title: text("paint.where_info"),
    onclick: (event) => {
      choose(!choosing);
      if (choosing && !event.detail) above.focus(); // by the keyboard
    },
  },
  icon(ICONS.choose),
  make("span", {}, text("paint.where")),
);
watchChoosing(() => {
  const hadFocus = [element, above].some((part) => part.contains(document.activeElement));
  if (!choosing) zoomTo(1);
  if (!choosing && hadFocus) button.focus({ preventScroll: true });
  if (!choosing) tool = "choose";
  notice = "";
  button.setAttribute("aria-pressed", String(choosing));
  document.body.classList.toggle("is-choosing", choosing);
  element.hidden = mask.hidden = above.hidden = !choosing;
  look();
  showTools();
});

// Darken everything outside the mask, and draw a white edge around it. A tint would look like fire.
const darken = () => {
  const pen = penOf(shade);
  const { width, height } = shade;
  const edge = (EDGE * width) / (shade.clientWidth || width);
  for (let turn = 0; turn < 8; turn++)
    pen.drawImage(mask, edge * Math.cos((turn * Math.PI) / 4), edge * Math.sin((turn * Math.PI) / 4), width, height);
  pen.globalCompositeOperation = "source-in";
  pen.fillStyle = "#fff";
  pen.fillRect(0, 0, width, height);
  pen.globalCompositeOperation = "destination-over";
  pen.fillStyle = "rgb(12 10 8 / 50%)";
  pen.fillRect(0, 0, width, height);
  pen.globalCompositeOperation = "destination-out";
  pen.drawImage(mask, 0, 0, width, height);
  pen.globalCompositeOperation = "source-over";
};
let guessed = null; // the rough outline that shows while the server looks for the exact one
let drawings = 0;
let isOutlined = false;
// The region stays in sight until there is an edit to show in it.
const showsEdit = () => shownFilm() || (isReady(sketched(draft)) && !lacksSketch(draft));
const isShaded = () => Boolean(draft.video) && (choosing || !draft.sound || !showsEdit());
const placesItself = () => !draft.object && !draft.layers.length && draft.description === null;
/** @type {{picture: HTMLCanvasElement, items: object[], world: number | null} | null} the region as the server found it, and the strokes since */
let found = null;
/** @type {AbortController | null} aborts the request that is no longer needed */
let looking = null;
export let isLooking = false;
const listeners = [];
export const watchLooking = (work) => listeners.push(work);
const setLooking = (on) => {
  isLooking = on;
  listeners.forEach((work) => work());
};
// Ask the server for the region, unless it is only painted.
const look = async () => {
  looking?.abort();
  const { signal } = (looking = new AbortController());
  redraw();
  const isAutomatic = !draft.object && !draft.layers.length;
  const isFine = onlyParts() && !isWhole() && mattes === "fine"; // the parts that the page knows are the quick ones
  const isWished = choosing || (lacksSketch(draft) && isRefined());
  const isKnownThere = draft.repairs.length || isWorld(draft);
  const isAsked = isWanted(draft) && (isKnownThere || (isWished && (isAutomatic || isFine || isCarried())));
  setLooking(isShaded() && !found);
  const picture = isShaded() && (await (isAsked ? objects.regionAt : objects.pictureAt)(draft.frame, signal));
  if (signal.aborted) return;
  setLooking(false);
  // After a repair, a world's outline takes a while. Meanwhile the last one of this frame stays.
  const world = isShaded() && isWorld(draft) ? draft.frame : null;
  const isAwaited = world !== null && found?.world === world && castNow()?.share !== 1;
  if (!isAwaited) found = picture ? { picture, items: [], world } : null;
  redraw();
};
const lookSoon = debounce(look, 150);
const redraw = async () => {
  const mine = ++drawings;
  shade.hidden = !isShaded();
  const picture = objects.picked?.picture ?? guessed;
  const painting = stroke?.tool === "choose" ? null : stroke;
  const begins = placesItself() && tool !== "choose" && !isRepair(tool);
  const layer = picture ? { picture } : (!begins && found) || layerAt(draft.frame);
  await paintLayer(mask, draft.video?.id, layer, painting);
  if (mine !== drawings) return;
  isOutlined = Boolean(found) && !picture;
  penOf(shade).clearRect(0, 0, shade.width, shade.height);
  if (painting || layer) darken();
  showTools();
};
const brushWidth = () => (Number(size.value) / 100) * Math.min(mask.width, mask.height);
const paints = () => ["brush", "eraser"].includes(tool);
// Draw the pointer, and the box that it is pulling around an object.
const aim = () => {
  const pen = penOf(above);
  pen.clearRect(0, 0, above.width, above.height);
  if (!cursor) return;
  const [x, y] = cursor;
  const unit = above.width / (above.getBoundingClientRect().width || above.width);
  pen.beginPath();
  if (paints()) pen.arc(x, y, brushWidth() / 2, 0, 2 * Math.PI);
  if (stroke?.tool === "choose") pen.rect(x, y, stroke.points[0][0] - x, stroke.points[0][1] - y);
  if (byKeys) {
    pen.rect(x - 9 * unit, y, 18 * unit, 0);
    pen.rect(x, y - 9 * unit, 0, 18 * unit);
  }
  for (const [strokeStyle, thick] of Object.entries({ "#000": 3, "#fff": 1.5 }))
    Object.assign(pen, { strokeStyle, lineWidth: thick * unit }).stroke();
};
const say = (words) => {
  notice = words;
  screen.classList.toggle("is-looking", [text("object.looking"), text("object.loading")].includes(words));
  showTools();
};
const click = async (first, last) => {
  const [from, to] = [first, last].map(([x, y]) => [x / mask.width, y / mask.height]);
  const isBox = from.every((share, i) => Math.abs(to[i] - share) * above.clientWidth > DRAGGED);
  const box = [...from.map((share, i) => Math.min(share, to[i])), ...from.map((share, i) => Math.abs(to[i] - share))];
  say(text("object.looking"));
  const slow = setTimeout(() => notice === text("object.looking") && say(text("object.loading")), SLOW);
  let isFound = false;
  const show = (object) => {
    guessed = isFound ? null : object;
    redraw();
  };
  if (!isBox) objects.guess(from).then(show);
  try {
    say((await objects.pick(isBox ? box : from)) ? "" : text(draft.object ? "object.none" : "part.none"));
  } catch (error) {
    say(sentence(error.message));
  }
  clearTimeout(slow);
  isFound = true;
  show();
};
const begin = (place) => {
  stroke = { tool, width: Math.round(brushWidth()), points: [place] };
  if (tool !== "choose") redraw();
};
const finish = () => {
  const item = stroke;
  stroke = null;
  if (item?.tool === "choose") click(item.points[0], item.points.at(-1));
  else if (item) {
    if (isRepair(item.tool)) found?.items.push(item);
    else found = null;
    addStroke(draft.frame, item);
  }
  aim();
};
const inside = (place) => place.map((at, i) => Math.min(Math.max(Math.round(at), 0), i ? mask.height : mask.width));
const at = ({ clientX, clientY }) => {
  const { left, top, width, height } = screen.getBoundingClientRect();
  return inside([((clientX - left) / width) * mask.width, ((clientY - top) / height) * mask.height]);
};
const moveTo = (place) => {
  cursor = place;
  stroke?.points.push(place);
  if (stroke && tool !== "choose") redraw();
  aim();
};
above.addEventListener("pointerdown", (event) => {
  if (event.button !== 0 || !event.isPrimary) return;
  above.setPointerCapture(event.pointerId);
  begin(at(event));
});
above.addEventListener("pointermove", (event) => {
  byKeys = false;
  if (event.isPrimary) moveTo(at(event));
});
above.addEventListener("pointerup", finish);
// A click pauses, and one on the paused edit asks what should happen to the thing there.
screen.addEventListener("click", (event) => {
  if (targetOf(event).closest(".wipe, .above")) return;
  if (plays || !draft.sound) return void toggle();
  const place = at(event);
  choose(true);
  click(place, place);
});
// Two fingers scroll and zoom, and do not paint.
above.addEventListener("pointercancel", () => {
  stroke = null;
  redraw();
});
for (const event of ["pointerleave", "blur"])
  above.addEventListener(event, () => {
    cursor = null;
    if (event === "blur") finish();
    aim();
  });
above.addEventListener("keydown", (event) => {
  const far = Math.max(1, (event.shiftKey ? 0.1 : 0.02) * Math.min(mask.width, mask.height));
  const step = { ArrowLeft: [-far, 0], ArrowRight: [far, 0], ArrowUp: [0, -far], ArrowDown: [0, far] }[event.key];
  const here = cursor ?? inside([mask.width / 2, mask.height / 2]);
  if (step) moveTo(inside(here.map((place, i) => place + step[i])));
  else if (event.key === " " || event.key === "Enter") {
    cursor = here;
    if (tool === "choose") click(here, here);
    else if (stroke) finish();
    else begin(here);
  } else if (event.key === "Escape" && stroke) {
    stroke = null;
    redraw();
  } else if (event.key === "Escape") return leave();
  else if (event.ctrlKey || event.metaKey || !zoomByKey(event.key)) return undefined;
  event.preventDefault();
  byKeys = true;
  return aim();
});
size.addEventListener("input", aim);

const chip = (name) =>
  makeButton(
    {
      class: "chip",
      "aria-label": text("part.drop", { name: text(`part.${name}`) }),
      onclick: () => {
        dropPart(draft.frame, name);
        above.focus();
      },
    },
    make("span", {}, text(`part.${name}`)),
    icon(ICONS.close),
  );
const advice = (layer) => {
  if (objects.picked) return text("object.fate");
  if (objects.isRepaired && isOutlined) return text("object.check");
  if (isWorld(draft) && !isOutlined) return text("paint.whole_info");
  if (isOutlined && draft.sound && (tool === "choose" || isRepair(tool))) return text("paint.repair");
  if (draft.object && isOutlined) return text("object.fate");
  if (draft.object) return text(following.knownNow()(draft.frame) ? "object.again" : "object.not_yet");
  if (!layer) return text(tool === "choose" ? "paint.help" : "paint.place");
  return draft.track && !onlyParts() && layer.frame !== draft.frame ? text("mask.unseen") : "";
};
const showTools = () => {
  const layer = layerAt(draft.frame);
  toolGroup.hidden = Boolean(objects.picked || (draft.object && !draft.sound)); // the fates take its place
  if (toolGroup.hidden) tool = "choose";
  done.textContent = text(objects.picked ? "action.cancel" : "paint.done");
  objects.repairs.hidden = !objects.picked;
  objects.adding.hidden = placesItself();
  for (const [name, toolsButton] of tools) toolsButton.setAttribute("aria-pressed", String(name === tool));
  screen.classList.toggle("is-painting", choosing && tool !== "choose");
  size.hidden = !paints();
  clearButton.disabled = !layer && !draft.object && draft.repairs.every(({ frame }) => frame !== draft.frame);
  follow.setAttribute("aria-pressed", String(draft.track));
  follow.hidden = !layer || onlyParts();
  button.classList.toggle("is-set", (!clearButton.disabled && !isWhole()) || draft.repairs.length > 0);
  objects.fates.hidden = !isOutlined || !draft.object || Boolean(draft.sound) || objects.isRepaired || Boolean(notice);
  const names = namesIn(layer);
  if (chosen.dataset.names !== String(names)) chosen.replaceChildren(...names.map(chip));
  chosen.dataset.names = String(names);
  chosen.hidden = !names.length;
  const words = notice || advice(layer);
  if (hint.textContent !== words) hint.textContent = words;
};
const showVideo = () => {
  const { width, height } = facts() ?? { width: 1, height: 1 };
  const smaller = Math.min(1, SHADE_SIDE / Math.max(width, height));
  for (const canvas of [mask, above]) Object.assign(canvas, { width, height });
  Object.assign(shade, { width: Math.round(width * smaller), height: Math.round(height * smaller) });
  found = null;
  choose(false);
};
watch(["video"], showVideo);
watch(["frame", "layers", "track", "object", "repairs", "sound", "heardAs", "description"], (names) => {
  notice = "";
  showTools();
  if (String(names) === "frame") lookSoon();
  else look();
});
const followEdit = () => shade.hidden === isShaded() && look();
watch(null, followEdit);
watchJobs(followEdit);
watchHeard(followEdit);
watchPlan(look);
watchCast(() => castNow()?.share === 1 && look());
objects.watchMattes(look);
following.watchFollowing(
  () => isShaded() && (!isOutlined || draft.repairs.length) && following.knownNow()(draft.frame) && lookSoon(),
);
export const start = () => {
  element.append(objects.asking);
  screen.append(mask, shade, above);
  showVideo();
};
