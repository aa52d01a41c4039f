// Where an edit acts: lists of things, strokes and shapes. They are drawn on canvases, and uploaded as pictures if
// an edit needs them.
import { upload, url } from "./api.js";
import { change, draft, effectFields, facts, formOf, rows, soundSettings } from "./draft.js";
import { isReady } from "./jobs.js";
import { partsOf, SURFACES, thingOf } from "./parts.js";

export const COLOUR = "#ff5a1f";
const OPAQUE = 250; // private windows of Safari change values that are read from a canvas by up to 3
const bases = new Map();
const files = new Map();
const latest = new WeakMap(); // the latest request for each canvas

const CLICKED = ["part", "thing"];
export const clickedIn = (layer) => (layer?.items ?? []).filter((item) => CLICKED.includes(item.tool));
export const namesIn = (layer) => (layer?.items ?? []).filter((item) => item.tool === "part").map((item) => item.name);
// Return whether only parts of the scene are chosen, such as the sky. They are found in every frame.
export const onlyParts = (layers = draft.layers) =>
  layers.length === 1 &&
  !layers[0].base &&
  layers[0].items.length > 0 &&
  layers[0].items.every((item) => item.tool === "part");

// Return the layer that applies to a frame.
export const layerAt = (frame, layers = draft.layers) => {
  const layer = layers.filter((one) => one.frame <= frame).at(-1) ?? layers[0] ?? null;
  return onlyParts(layers) ? { ...layer, frame, items: layer.items.map((item) => ({ ...item, frame })) } : layer;
};
export const isKey = (frame) => draft.layers.length > 1 && draft.layers.some((layer) => layer.frame === frame);

// Set or remove the layer of a frame. If there is only one layer, it is replaced.
const putLayer = (frame, layer, more = {}) => {
  const others = draft.layers.length < 2 ? [] : draft.layers.filter((other) => other.frame !== frame);
  const layers = [...others, ...(layer ? [{ ...layer, frame }] : [])].sort((one, other) => one.frame - other.frame);
  change({ layers, ...(layers.length ? more : { track: false }) });
};
const isOther = (item, other) => !other || item.name !== other.name || String(item.point) !== String(other.point);
// Add a clicked thing, a stroke or a shape, perhaps in place of a clicked thing. Strokes that correct a thing move with it.
export const addItem = (frame, item, replaced = null) => {
  const held = layerAt(frame);
  const { width, height } = facts();
  const all = {
    tool: "box",
    width: 0,
    points: [
      [0, 0],
      [width, height],
    ],
  };
  const before = held?.items.filter((other) => isOther(other, replaced)) ?? (item.tool === "eraser" ? [all] : []);
  const grown = { base: held?.base ?? null, items: [...before, item] };
  putLayer(
    draft.layers.length < 2 ? (held?.frame ?? frame) : frame,
    grown,
    clickedIn(grown).length ? { track: true } : {},
  );
};
export const dropItem = (frame, dropped) => {
  const held = layerAt(frame);
  const items = held.items.filter((item) => isOther(item, dropped));
  const left = held.base || items.some((item) => item.tool !== "eraser");
  putLayer(held.frame, left ? { ...held, items } : null);
};
// Return what a click at a point of a frame does: the item that it adds, and the one that it drops. The first click takes the smallest
// thing there, the second all that it belongs to, and the third nothing.
export const clickAt = async (frame, point) => {
  const video = draft.video.id;
  const name = (await partsOf(video, frame))?.at(...point) ?? null;
  const there = clickedIn(layerAt(frame));
  const things = await Promise.all(there.map((item) => (item.tool === "thing" ? thingOf(video, item) : null)));
  const drops = there.find((item, i) =>
    item.tool === "part" ? item.name === name : item.frame === frame && things[i]?.covers(point),
  );
  if (drops && !drops.smaller) return { drops };
  const smaller = { tool: "thing", name: null, point, frame, smaller: true };
  if (!drops && (await thingOf(video, smaller))) return { adds: smaller };
  if (SURFACES.includes(name)) return { drops, adds: { tool: "part", name, frame } };
  const whole = { tool: "thing", name, point, frame };
  return { drops, adds: (await thingOf(video, whole)) ? whole : undefined };
};
// Return the picture of a clicked item.
export const pictureOfItem = async (video, item) =>
  item.tool === "thing"
    ? (await thingOf(video, item))?.picture
    : (await partsOf(video, item.frame))?.picture(item.name);
export const addKey = (frame) => {
  const held = layerAt(frame);
  if (!held || draft.layers.some((layer) => layer.frame === frame)) return;
  change({ layers: [...draft.layers, { ...held, frame }].sort((one, other) => one.frame - other.frame), track: true });
};
export const dropKey = (frame) => change({ layers: draft.layers.filter((layer) => layer.frame !== frame) });
export const clear = (frame) => putLayer(layerAt(frame)?.frame, null);
export const setBase = (frame, file) => putLayer(layerAt(frame)?.frame ?? frame, { base: file, items: [] });

// Load an uploaded mask. If it has no alpha, its white area counts.
const baseOf = (file) => {
  if (!bases.has(file)) {
    bases.set(
      file,
      new Promise((resolve) => {
        const image = new Image();
        image.onload = () => {
          const canvas = document.createElement("canvas");
          [canvas.width, canvas.height] = [image.naturalWidth, image.naturalHeight];
          const pen = canvas.getContext("2d", { willReadFrequently: true });
          pen.drawImage(image, 0, 0);
          const picture = pen.getImageData(0, 0, canvas.width, canvas.height);
          const { data } = picture;
          let opaque = true;
          for (let i = 3; i < data.length && opaque; i += 4) opaque = data[i] >= OPAQUE;
          for (let i = 0; i < data.length; i += 4) {
            if (opaque) data[i + 3] = data[i];
            [data[i], data[i + 1], data[i + 2]] = [255, 90, 31];
          }
          pen.putImageData(picture, 0, 0);
          resolve(canvas);
        };
        image.onerror = () => resolve(null);
        image.src = url.content(file);
      }),
    );
  }
  return bases.get(file);
};

const trace = (pen, item) => {
  pen.globalCompositeOperation = item.tool === "eraser" ? "destination-out" : "source-over";
  pen.fillStyle = pen.strokeStyle = COLOUR;
  const [first] = item.points;
  const last = item.points.at(-1);
  pen.beginPath();
  if (item.tool === "box")
    pen.rect(
      Math.min(first[0], last[0]),
      Math.min(first[1], last[1]),
      Math.abs(last[0] - first[0]),
      Math.abs(last[1] - first[1]),
    );
  else if (item.tool === "ellipse")
    pen.ellipse(
      (first[0] + last[0]) / 2,
      (first[1] + last[1]) / 2,
      Math.abs(last[0] - first[0]) / 2,
      Math.abs(last[1] - first[1]) / 2,
      0,
      0,
      2 * Math.PI,
    );
  else {
    pen.lineWidth = item.width;
    pen.lineCap = pen.lineJoin = "round";
    pen.moveTo(...first);
    for (const point of item.points) pen.lineTo(...point);
    if (item.points.length === 1) pen.lineTo(first[0] + 0.01, first[1]);
    return pen.stroke();
  }
  return pen.fill();
};

// Draw a layer, and an unfinished stroke, on a canvas.
export const paintLayer = async (canvas, video, layer, stroke = null) => {
  const mine = {};
  latest.set(canvas, mine);
  const items = [...(layer?.items ?? []), ...(stroke ? [stroke] : [])];
  const base = layer?.base ? await baseOf(layer.base) : null;
  const pictures = await Promise.all(items.map((item) => CLICKED.includes(item.tool) && pictureOfItem(video, item)));
  if (latest.get(canvas) !== mine) return;
  const pen = canvas.getContext("2d");
  pen.globalCompositeOperation = "source-over";
  pen.clearRect(0, 0, canvas.width, canvas.height);
  if (base) pen.drawImage(base, 0, 0, canvas.width, canvas.height);
  items.forEach((item, i) => {
    if (!CLICKED.includes(item.tool)) return trace(pen, item);
    pen.globalCompositeOperation = "source-over";
    return pictures[i] && pen.drawImage(pictures[i], 0, 0, canvas.width, canvas.height);
  });
};

const fileOf = async (layer) => {
  if (layer.base && !layer.items.length) return layer.base;
  const { width, height } = facts();
  const key = JSON.stringify([draft.video.id, layer.base, layer.items]);
  if (!files.has(key)) {
    const canvas = document.createElement("canvas");
    [canvas.width, canvas.height] = [width, height];
    await paintLayer(canvas, draft.video.id, layer);
    // White on black: the server would warn of a mask that is partly transparent.
    const pen = canvas.getContext("2d");
    for (const [operation, colour] of [
      ["source-in", "#fff"],
      ["destination-over", "#000"],
    ]) {
      Object.assign(pen, { globalCompositeOperation: operation, fillStyle: colour });
      pen.fillRect(0, 0, width, height);
    }
    const blob = await new Promise((done) => canvas.toBlob(done, "image/png"));
    files.set(key, (await upload("mask", blob, `mask-${layer.frame}.png`)).id);
  }
  return files.get(key);
};

// Return the fields of a form for a row's place. Masks are uploaded once.
export const place = async ({ layers, track } = draft) => {
  if (onlyParts(layers)) return { region: namesIn(layers[0]).join(",") };
  const masks = [];
  for (const layer of layers) masks.push({ frame: layer.frame, file: await fileOf(layer) });
  return masks.length ? { masks, track } : {};
};
// Return the form of the edit by all sounds that can be played. `changes` apply to the open row.
export const wholeForm = async (scope, changes = {}) => {
  const all = rows().map((row, i) => (i === draft.row ? { ...row, ...changes } : row));
  const [first = draft, ...others] = all.filter((row) => row.sound && isReady(row));
  const also = [];
  for (const row of others) {
    const { masks = [], region = null, track = null } = await place(row);
    also.push({
      sound: row.sound.id,
      masks,
      region,
      track,
      strength: row.strength,
      ...effectFields(row),
      settings: soundSettings(row),
    });
  }
  return { ...formOf(scope, await place(first), first), also };
};
