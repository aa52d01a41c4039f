// The viewer: a frame of the video, its edit with a wipe, and the tools that choose a region.
import { url } from "./api.js";
import { change, draft, facts, timeOf, watch } from "./draft.js";
import { debounce, icon, ICONS, make, text } from "./dom.js";
import { hold, isDrawing, pictureOf, watchEdit } from "./edit.js";
import { element as spot } from "./handle.js";
import {
  addItem,
  addKey,
  clear,
  clickAt,
  clickedIn,
  dropItem,
  dropKey,
  isKey,
  layerAt,
  onlyParts,
  paintLayer,
  pictureOfItem,
} from "./layers.js";
import { load } from "./playable.js";
import { wipeOf } from "./wipe.js";
import { button as zoomButton, zoomable, zoomByKey, zoomTo } from "./zoom.js";

const DRAGGED = 6; // pixels from which a press is a stroke and not a click
const AIMED = 40; // pixels that the pointer may move before the tint of what it rested on goes
let tool = "choose";
let pressed = null; // where the press began
let aimed = null; // {place, picture, name}: what a click would choose where the pointer rested
let notice = ""; // about the last click
let stroke = null;
let cursor = null;
let byKeys = false;
let followed = false; // whether the mask was followed through the video
let choosing = false; // whether the tools are shown instead of the edit

export const source = make("video", {
  class: "source",
  loop: true, // at its end it would pause, which cannot be told from a pause by the system
  playsInline: true,
  preload: "auto",
  tabindex: "-1",
  "aria-hidden": "true",
});
export const film = make("video", {
  class: "film",
  playsInline: true,
  preload: "auto",
  muted: true,
  hidden: true,
  tabindex: "-1",
  "aria-label": text("mask.film"),
});
export const drawn = make("img", { class: "drawn", alt: text("mask.film"), draggable: "false", hidden: true });
export const forming = make("canvas", {
  class: "forming",
  role: "img",
  "aria-label": text("result.live"),
  hidden: true,
});
const picture = make("img", { class: "still", alt: "", draggable: "false", hidden: true });
const mask = make("canvas", { class: "mask", "aria-hidden": "true" });
const shade = make("canvas", { class: "mask-shade", "aria-hidden": "true" });
const edited = make("canvas", { class: "edited", role: "img", "aria-label": text("result.edited"), hidden: true });
const above = make("canvas", {
  class: "above",
  tabindex: "0",
  role: "application",
  "aria-label": text("paint.canvas"),
});
export const screen = make("div", { class: "stage" });
const { handle: wipe, line: wipeLine, button: compareButton } = wipeOf(screen);
export { compareButton };
screen.append(source, picture, edited, spot, wipeLine, wipe, forming, film, drawn, mask, shade, above);

// Show the edit of a frame. Until it is drawn, the previous picture stays, or the source plays.
let requested = 0;
let painted = 0;
const showWipe = () => {
  edited.hidden = choosing || !edited.dataset.frame;
  wipe.hidden = wipeLine.hidden = edited.hidden;
};
export const showEdit = async (frame) => {
  const mine = ++requested;
  const jpeg = pictureOf(frame);
  if (!jpeg) {
    painted = mine;
    if (!isDrawing() || !source.paused) delete edited.dataset.frame;
    return showWipe();
  }
  const bitmap = await createImageBitmap(jpeg).catch(() => null);
  if (mine < painted || !bitmap) return bitmap?.close();
  painted = mine;
  if (edited.width !== bitmap.width || edited.height !== bitmap.height)
    [edited.width, edited.height] = [bitmap.width, bitmap.height];
  edited.getContext("2d").drawImage(bitmap, 0, 0);
  bitmap.close();
  edited.dataset.frame = frame;
  return showWipe();
};
watchEdit((frame) => {
  if (source.paused && (frame === null || frame === draft.frame)) showEdit(draft.frame);
});

const tools = {};
const toolButton = (name, path, work, pressed) =>
  make(
    "button",
    {
      type: "button",
      class: "tool",
      title: text(`paint.${name}`),
      "aria-label": text(`paint.${name}`),
      "aria-pressed": pressed,
      onclick: work,
    },
    icon(path),
  );
const pick = (name) => {
  tool = name;
  screen.classList.toggle("is-choosing", choosing && name === "choose");
  for (const [other, button] of Object.entries(tools)) button.setAttribute("aria-pressed", String(other === name));
};
for (const name of ["choose", "brush", "eraser", "box", "ellipse"])
  tools[name] = toolButton(name, ICONS[name], () => pick(name), String(name === tool));
const size = make("input", {
  type: "range",
  min: "2",
  max: "60",
  value: "16",
  "aria-label": text("paint.size"),
  title: text("paint.size"),
});
const clearButton = toolButton("clear", ICONS.clear, () => clear(draft.frame));
const follow = make(
  "button",
  {
    type: "button",
    class: "tool named",
    "aria-pressed": "false",
    title: text("mask.track_info"),
    "aria-label": text("mask.track"),
    onclick: () => change({ track: !draft.track }),
  },
  icon(ICONS.follow),
  make("span", {}, text("mask.follow")),
);
const keep = make(
  "button",
  {
    type: "button",
    class: "tool named",
    title: text("paint.keep_info"),
    onclick: () => (isKey(draft.frame) ? dropKey(draft.frame) : addKey(draft.frame)),
  },
  icon(ICONS.key),
  make("span", {}, text("paint.key")),
);
const check = make(
  "button",
  { type: "button", class: "tool named", title: text("mask.check_info"), "aria-label": text("mask.check") },
  icon(ICONS.play),
  make("span", {}, text("mask.look")),
);
export const checkButton = check;
const leave = () => {
  choose(false);
  chooseButton.focus();
};
const done = make("button", { type: "button", class: "small strong", onclick: leave }, text("paint.done"));
const bar = make(
  "div",
  { class: "tools", hidden: true, role: "toolbar", "aria-label": text("paint.tools") },
  make("div", { class: "group" }, ...Object.values(tools)),
  make("label", { class: "size" }, size),
  make("div", { class: "group" }, clearButton, zoomButton),
  make("div", { class: "group end" }, follow, keep, check),
  done,
);
export const chooseButton = make(
  "button",
  {
    type: "button",
    class: "small",
    "aria-pressed": "false",
    title: text("paint.where_info"),
    onclick: (event) => {
      choose(!choosing);
      if (choosing && !event.detail) above.focus(); // by the keyboard
    },
  },
  icon(ICONS.choose),
  make("span", {}, text("paint.where")),
);
export const isChoosing = () => choosing;
export const choose = (on) => {
  choosing = on;
  chooseButton.setAttribute("aria-pressed", String(on));
  screen.classList.toggle("is-choosing", on && tool === "choose");
  room.classList.toggle("has-tools", on);
  bar.hidden = mask.hidden = shade.hidden = above.hidden = words.hidden = !on;
  if (!on) {
    film.pause();
    film.hidden = true;
    zoomTo(1);
  }
  hold(on);
  showEdit(draft.frame);
};
const hint = make("p", { class: "stage-hint", "aria-live": "polite" });
const chosen = make("div", {
  class: "chosen",
  role: "group",
  "aria-label": text("part.chosen"),
  "aria-live": "polite",
});

const numbers = ["left", "top", "width", "height"].map((name, place) =>
  make("input", {
    type: "number",
    min: "0",
    max: "100",
    step: "any",
    value: [30, 30, 40, 40][place],
    "aria-label": text(`paint.${name}`),
  }),
);
const drawNumbers = (name) => {
  const [left, top, wide, high] = numbers.map((field) => Number(field.value) / 100);
  const corners = [
    [left, top],
    [left + wide, top + high],
  ].map(([x, y]) => [x * mask.width, y * mask.height]);
  addItem(draft.frame, { tool: name, width: 0, points: corners });
};
export const exact = make(
  "details",
  { class: "exact" },
  make("summary", {}, text("paint.exact")),
  make(
    "div",
    { class: "fields" },
    ...numbers.map((field) => make("label", {}, make("span", {}, field.getAttribute("aria-label")), field)),
    ...["box", "ellipse"].map((name) =>
      make("button", { type: "button", onclick: () => drawNumbers(name) }, text(`paint.draw_${name}`)),
    ),
  ),
);

const brushWidth = () => (Number(size.value) / 100) * Math.min(mask.width, mask.height);
// Darken everything outside the mask, and draw a white edge around it. A tint would look like fire.
const EDGE = 1.5; // pixels
const SHADE_SIDE = 1280; // most pixels of a side
const darken = () => {
  const pen = shade.getContext("2d");
  const [width, height] = [shade.width, shade.height];
  pen.globalCompositeOperation = "source-over";
  pen.clearRect(0, 0, width, height);
  if (!layerAt(draft.frame) && !stroke) return;
  for (let turn = 0; turn < 8; turn++)
    pen.drawImage(mask, EDGE * Math.cos((turn * Math.PI) / 4), EDGE * Math.sin((turn * Math.PI) / 4), width, height);
  pen.globalCompositeOperation = "source-in";
  pen.fillStyle = "#fff";
  pen.fillRect(0, 0, width, height);
  pen.globalCompositeOperation = "destination-over";
  pen.fillStyle = "rgb(12 10 8 / 62%)";
  pen.fillRect(0, 0, width, height);
  pen.globalCompositeOperation = "destination-out";
  pen.drawImage(mask, 0, 0, width, height);
};
// Draw the mask. Parts of the scene are not known while the video plays.
const redraw = async () => {
  const hidden = onlyParts() && !source.paused;
  await paintLayer(mask, draft.video?.id, hidden ? null : layerAt(draft.frame), stroke);
  if (hidden) shade.getContext("2d").clearRect(0, 0, shade.width, shade.height);
  else darken();
};
const redrawSoon = debounce(redraw, 150);
const aim = () => {
  const pen = above.getContext("2d");
  pen.clearRect(0, 0, above.width, above.height);
  if (!cursor) return;
  const unit = above.width / (above.getBoundingClientRect().width || above.width);
  if (tool === "choose") point(pen, unit);
  for (const [colour, thick] of [
    ["#000", 3],
    ["#fff", 1.5],
  ]) {
    pen.strokeStyle = colour;
    pen.lineWidth = thick * unit;
    pen.beginPath();
    if (tool === "brush" || tool === "eraser") pen.arc(cursor[0], cursor[1], brushWidth() / 2, 0, 2 * Math.PI);
    if (byKeys || tool === "box" || tool === "ellipse")
      for (const [dx, dy] of [
        [1, 0],
        [0, 1],
      ]) {
        pen.moveTo(cursor[0] - 9 * dx * unit, cursor[1] - 9 * dy * unit);
        pen.lineTo(cursor[0] + 9 * dx * unit, cursor[1] + 9 * dy * unit);
      }
    pen.stroke();
  }
};
const shareOf = ([x, y]) => [x / mask.width, y / mask.height].map((share) => Math.min(1, Math.max(0, share)));
// Tint what a click would choose, and write its name next to the pointer.
const point = (pen, unit) => {
  if (!aimed || Math.hypot(cursor[0] - aimed.place[0], cursor[1] - aimed.place[1]) > AIMED * unit) return;
  pen.globalAlpha = 0.3;
  pen.drawImage(aimed.picture, 0, 0, above.width, above.height);
  pen.globalAlpha = 1;
  const { name } = aimed;
  if (!name) return;
  pen.font = `600 ${14 * unit}px system-ui, sans-serif`;
  const words = text(`part.${name}`);
  const left = Math.min(cursor[0] + 14 * unit, above.width - pen.measureText(words).width - 8 * unit);
  const top = Math.max(cursor[1] - 10 * unit, 18 * unit);
  pen.lineJoin = "round";
  pen.lineWidth = 4 * unit;
  pen.strokeStyle = "#14100c";
  pen.strokeText(words, left, top);
  pen.fillStyle = "#fff";
  pen.fillText(words, left, top);
};
const look = debounce(async () => {
  const [place, { video, frame }] = [cursor, draft];
  if (!place || tool !== "choose" || !source.paused) return;
  const { adds } = await clickAt(frame, shareOf(place));
  const picture = adds && (await pictureOfItem(video.id, adds));
  if (cursor !== place || draft.video !== video || draft.frame !== frame) return;
  aimed = picture ? { place, picture, name: adds.name } : null;
  aim();
}, 100);
const click = async (place) => {
  const { video, frame } = draft;
  notice = text("loading");
  showTools();
  const { adds, drops } = await clickAt(frame, shareOf(place));
  if (draft.video?.id !== video.id) return;
  if (adds) addItem(frame, adds, drops);
  else if (drops) dropItem(frame, drops);
  notice = adds?.smaller ? text("part.more") : adds || drops ? "" : text("part.none");
  showTools();
};
const begin = (place) => {
  stroke = { tool, width: Math.round(brushWidth()), points: [place] };
  redraw();
};
const finish = () => {
  if (!stroke) return;
  const item = stroke;
  stroke = null;
  addItem(draft.frame, item);
};
const at = (event) => {
  const place = above.getBoundingClientRect();
  return [
    ((event.clientX - place.left) / place.width) * mask.width,
    ((event.clientY - place.top) / place.height) * mask.height,
  ].map(Math.round);
};
above.addEventListener("pointerdown", (event) => {
  if (event.button !== 0 || !event.isPrimary) return;
  above.setPointerCapture(event.pointerId);
  byKeys = false;
  if (tool === "choose") pressed = { place: at(event), x: event.clientX, y: event.clientY };
  else begin(at(event));
});
above.addEventListener("pointermove", (event) => {
  if (!event.isPrimary) return;
  cursor = at(event);
  byKeys = false;
  if (pressed && Math.hypot(event.clientX - pressed.x, event.clientY - pressed.y) > DRAGGED) {
    pick("brush"); // dragging paints
    begin(pressed.place);
    pressed = null;
  }
  look();
  if (stroke) {
    stroke.points.push(cursor);
    redraw();
  }
  aim();
});
above.addEventListener("pointerup", () => {
  if (pressed) click(pressed.place);
  pressed = null;
  finish();
});
// Two fingers scroll and zoom, and do not paint.
above.addEventListener("pointercancel", () => {
  pressed = stroke = null;
  redraw();
});
above.addEventListener("pointerleave", () => {
  cursor = null;
  aim();
});
above.addEventListener("blur", () => {
  finish();
  cursor = null;
  aim();
});
above.addEventListener("keydown", (event) => {
  const far = Math.max(1, Math.round((event.shiftKey ? 0.1 : 0.02) * Math.min(mask.width, mask.height)));
  const steps = { ArrowLeft: [-far, 0], ArrowRight: [far, 0], ArrowUp: [0, -far], ArrowDown: [0, far] };
  const middle = [mask.width / 2, mask.height / 2].map(Math.round);
  if (event.key in steps) {
    cursor = (cursor ?? middle).map((v, i) =>
      Math.min(Math.max(v + steps[event.key][i], 0), i ? mask.height : mask.width),
    );
    if (stroke) stroke.points.push(cursor);
  } else if (event.key === " " || event.key === "Enter") {
    cursor = cursor ?? middle;
    if (tool === "choose") click(cursor);
    else if (stroke) finish();
    else begin(cursor);
  } else if (event.key === "Escape" && stroke) stroke = null;
  else if (event.key === "Escape") return leave();
  else if (event.ctrlKey || event.metaKey || !zoomByKey(event.key)) return;
  event.preventDefault();
  byKeys = true;
  look();
  redraw();
  aim();
});
size.addEventListener("input", aim);
// Load the exact frame from the server. Until it is there, the browser's own video shows it.
const exactFrame = debounce(() => {
  if (!draft.video || !source.paused) return;
  const wanted = url.frame(draft.video.id, draft.frame);
  picture.alt = text("paint.picture", { frame: draft.frame });
  if (picture.getAttribute("src") === wanted) picture.hidden = false;
  else picture.src = wanted;
}, 120);
picture.addEventListener("load", () => (picture.hidden = !source.paused));
const showFrame = () => {
  if (!draft.video) return;
  if (source.paused) {
    const time = timeOf(draft.frame + 0.5);
    if (source.readyState > 0 && Math.abs(source.currentTime - time) > 0.001) source.currentTime = time;
    if (picture.getAttribute("src") !== url.frame(draft.video.id, draft.frame)) picture.hidden = source.readyState > 1;
    showEdit(draft.frame);
  } else picture.hidden = true;
  exactFrame();
};
source.addEventListener("loadeddata", showFrame);

const showTools = () => {
  const key = isKey(draft.frame);
  const layer = layerAt(draft.frame);
  clearButton.disabled = !layer;
  follow.setAttribute("aria-pressed", String(draft.track));
  follow.disabled = !layer || onlyParts();
  keep.disabled = !layer || onlyParts() || (draft.layers.length < 2 && layer.frame === draft.frame);
  keep.setAttribute("aria-pressed", String(key));
  keep.setAttribute("aria-label", text(key ? "paint.drop" : "paint.keep"));
  check.disabled = !layer;
  const unseen =
    draft.track && layer && !onlyParts() && !followed && !draft.layers.some(({ frame }) => frame === draft.frame);
  screen.classList.toggle("is-unseen", Boolean(unseen));
  chooseButton.classList.toggle("is-set", Boolean(layer));
  const clicked = clickedIn(layer);
  const shownItems = JSON.stringify(clicked);
  if (chosen.dataset.items !== shownItems) {
    chosen.dataset.items = shownItems;
    chosen.replaceChildren(
      ...clicked.map((item) => {
        const name = text(item.tool === "part" ? `part.${item.name}` : `thing.${item.name ?? "other"}`);
        return make(
          "button",
          {
            type: "button",
            class: "chip",
            "aria-label": text("part.drop", { name }),
            onclick: () => {
              dropItem(draft.frame, item);
              above.focus();
            },
          },
          make("span", {}, name),
          icon(ICONS.close),
        );
      }),
    );
  }
  hint.textContent = notice || (!layer ? text("paint.help") : unseen ? text("mask.unseen") : "");
  hint.hidden = !hint.textContent;
};
export const setFollowed = (known) => {
  followed = known;
  screen.classList.toggle("is-followed", known);
  showTools();
};
const showVideo = () => {
  const known = facts();
  element.hidden = !known;
  if (!known) return load(source);
  for (const canvas of [mask, above])
    if (canvas.width !== known.width || canvas.height !== known.height)
      [canvas.width, canvas.height] = [known.width, known.height];
  const smaller = Math.min(1, SHADE_SIDE / Math.max(known.width, known.height));
  [shade.width, shade.height] = [known.width, known.height].map((side) => Math.round(side * smaller));
  screen.style.setProperty("--ratio", known.width / known.height);
  if (load(source, draft.video.id, known.is_photograph)) {
    picture.hidden = true;
    picture.removeAttribute("src");
    delete edited.dataset.frame;
    zoomTo(1);
  }
  return showFrame();
};

const words = make("div", { class: "stage-words" }, hint, chosen);
const question = make("p", { class: "stage-hint stage-question", role: "status", hidden: true });
// Ask something on the picture, or nothing.
export const ask = (asked, ...answers) => {
  question.replaceChildren(asked, ...answers);
  question.hidden = !asked;
};
const room = make("div", { class: "stage-place" }, bar, screen, words, question);
export const element = make("section", { class: "canvas", "aria-label": text("step_mask") }, room);
zoomable(room, screen);
watch(["video"], showVideo);
watch(["video", "frame"], showFrame);
watch(["video", "frame", "layers", "track"], (names) => {
  notice = "";
  aimed = null;
  aim();
  if (onlyParts() && !names.includes("layers")) redrawSoon();
  else redraw();
  showTools();
});
for (const event of ["play", "pause"])
  source.addEventListener(event, () => {
    screen.classList.toggle("is-playing", !source.paused);
    redraw();
  });
export const start = () => {
  showVideo();
  redraw();
  showTools();
  choose(false);
};
