// Where an edit acts: lists of parts of the scene, strokes and shapes. They are drawn on canvases, and uploaded as pictures if
// an edit needs them.
import { upload, url } from "./api.js";
import {
  change,
  draft,
  effectFields,
  facts,
  formOf,
  isInPart,
  objectOf,
  presetOf,
  repairsOf,
  rows,
  soundSettings,
  WHOLE,
} from "./draft.js";
import { penOf } from "./dom.js";
import { isMute } from "./effects.js";
import { generatedFilm, isReady, sketched } from "./generated.js";
import { partsOf } from "./parts.js";

const COLOUR = "#ff5a1f";
const OPAQUE = 250; // private windows of Safari change values that are read from a canvas by up to 3
const bases = new Map();
const files = new Map();
const latest = new WeakMap(); // the latest request for each canvas

export const namesIn = (layer) => (layer?.items ?? []).filter((item) => item.tool === "part").map((item) => item.name);
// Return whether only parts of the scene are chosen, such as the sky. They are found in every frame.
export const onlyParts = (layers = draft.layers) =>
  layers.length === 1 &&
  !layers[0].base &&
  layers[0].items.length > 0 &&
  layers[0].items.every((item) => item.tool === "part");

export const isWhole = (row = draft) => !row.object && namesIn(row.layers[0]).includes(WHOLE);
export const WHOLE_LAYERS = [{ frame: 0, base: null, items: [{ tool: "part", name: WHOLE, frame: 0 }] }];
export const setWhole = (isOn) => change({ object: "", track: false, layers: isOn ? WHOLE_LAYERS : [] });

// Return the layer that applies to a frame.
export const layerAt = (frame, layers = draft.layers) => {
  const layer = layers.filter((one) => one.frame <= frame).at(-1) ?? layers[0] ?? null;
  return onlyParts(layers) ? { ...layer, frame, items: layer.items.map((item) => ({ ...item, frame })) } : layer;
};

// Set or remove the layer of a frame.
const putLayer = (frame, layer, track = draft.track) => {
  const others = draft.layers.filter((other) => other.frame !== frame);
  const layers = [...others, ...(layer ? [{ ...layer, frame }] : [])].sort((one, other) => one.frame - other.frame);
  change({ layers, track: track && layers.length > 0 });
};
// Add a part of the scene, a stroke or a shape. A mask that follows the motion gets a keyframe where it is painted again.
const addItem = (frame, item) => {
  const held = layerAt(frame);
  const isKey = draft.track && held?.frame !== frame && item.tool !== "eraser";
  const before = isKey || isWhole() ? [] : (held?.items ?? []);
  const at = draft.track || draft.layers.length > 1 ? frame : (draft.layers[0]?.frame ?? frame);
  const follows = held ? draft.track : item.tool === "brush" && !facts()?.is_photograph;
  putLayer(at, { base: isKey ? null : (held?.base ?? null), items: [...before, item] }, follows);
};
// Return whether the painted mask has been carried to the frame at the playhead, so that only the server knows where it is.
export const isCarried = () =>
  Boolean(draft.sound) && draft.track && draft.layers.every(({ frame }) => frame !== draft.frame);
// Return whether a stroke repairs the region. Otherwise it is painted on the mask, or begins one.
export const isRepair = (tool) => {
  if (draft.object || onlyParts()) return true;
  if (draft.layers.length) return isCarried() && ["brush", "eraser"].includes(tool);
  return tool === "eraser" || (tool === "brush" && draft.description !== null);
};
// A repair also takes back what the other tool did in its frame.
export const addStroke = (frame, item) => {
  if (!isRepair(item.tool)) return addItem(frame, item);
  const field = item.tool === "eraser" ? "keep" : "add";
  const isHere = (one) => one.items && one.frame === frame;
  const isNew = !draft.repairs.some((one) => isHere(one) && one.field === field);
  const all = [...draft.repairs, ...(isNew ? [{ field, frame, base: null, items: [] }] : [])];
  const drawn = (one) => ({ ...one, items: [...one.items, { ...item, erases: one.field !== field }] });
  return change({ repairs: all.map((one) => (isHere(one) ? drawn(one) : one)) });
};
export const addPart = (frame, name) => addItem(frame, { tool: "part", name, frame });
const storedAt = (frame) => (onlyParts() ? draft.layers[0] : layerAt(frame));
export const dropPart = (frame, name) => {
  const held = storedAt(frame);
  const items = held.items.filter((item) => item.name !== name);
  const left = held.base || items.some((item) => item.tool !== "eraser");
  putLayer(held.frame, left ? { ...held, items } : null);
};
export const clear = (frame) => putLayer(storedAt(frame)?.frame, null);
export const setBase = (frame, file) => putLayer(storedAt(frame)?.frame ?? frame, { base: file, items: [] });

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
          const pen = penOf(canvas, { willReadFrequently: true });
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
  pen.globalCompositeOperation = (item.erases ?? item.tool === "eraser") ? "destination-out" : "source-over";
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
export const paintLayer = async (canvas, video, layer, stroke) => {
  const mine = {};
  latest.set(canvas, mine);
  const items = [...(layer?.items ?? []), ...(stroke ? [stroke] : [])];
  const base = layer?.base ? await baseOf(layer.base) : layer?.picture;
  const pictures = await Promise.all(
    items.map(async ({ name, frame }) => name && name !== WHOLE && (await partsOf(video, frame))?.picture(name)),
  );
  if (latest.get(canvas) !== mine) return;
  const pen = penOf(canvas);
  pen.globalCompositeOperation = "source-over";
  pen.clearRect(0, 0, canvas.width, canvas.height);
  if (base) pen.drawImage(base, 0, 0, canvas.width, canvas.height);
  items.forEach((item, i) => {
    if (item.points) return trace(pen, item);
    pen.globalCompositeOperation = "source-over";
    if (item.name === WHOLE) return pen.fillRect(0, 0, canvas.width, canvas.height);
    return pictures[i] && pen.drawImage(pictures[i], 0, 0, canvas.width, canvas.height);
  });
  pen.globalCompositeOperation = "source-over";
};

const fileOf = async (layer) => {
  const { video } = draft;
  if (!video) return layer.base;
  const { width, height } = video.facts;
  const base = layer.base && (await baseOf(layer.base));
  // A mask of another size is stretched over the video, as it is shown.
  const fits = !base || (base.width === width && base.height === height);
  if (layer.base && fits && !layer.items.length) return layer.base;
  const key = JSON.stringify([video.id, layer.base, layer.items]);
  if (!files.has(key)) {
    const canvas = document.createElement("canvas");
    [canvas.width, canvas.height] = [width, height];
    await paintLayer(canvas, video.id, layer);
    const pen = penOf(canvas);
    if (layer.field && !pen.getImageData(0, 0, width, height).data.some(Boolean)) return null; // all was taken back
    // White on black: the server would warn of a mask that is partly transparent.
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

const regionOf = async (row) => {
  const { layers, track } = row;
  if (objectOf(row)) return { object: objectOf(row) };
  if (isWhole(row)) return { whole_frame: true };
  if (onlyParts(layers)) return { region: namesIn(layers[0]).join(",") };
  const masks = [];
  for (const layer of layers) masks.push({ frame: layer.frame, file: await fileOf(layer) });
  return masks.length ? { masks, track } : {};
};
// Return the fields of a form for a row's place. Masks are uploaded once.
export const place = async (row = draft) => {
  /** @type {Record<string, any>} */
  const fields = { ...(await regionOf(row)), add: [], keep: [] };
  for (const one of repairsOf(row)) {
    const file = !one.mark && (await fileOf(one));
    if (one.mark || file) fields[one.field].push(one.mark ?? { frame: one.frame, file });
  }
  return fields;
};
// Return whether a row is in the edit.
export const isWanted = (row) => Boolean(row.sound) && isInPart(row) && Boolean(!row.object || objectOf(row));
// A generated film keeps its object, even if the frame in which that was clicked is trimmed away.
export const isPlayed = (row) =>
  isReady(sketched(row)) && (isWanted(row) || Boolean(row.sound && isInPart(row) && generatedFilm()));
const withoutSound = (row) => (isMute(row) ? { sound: "", effect: row.heardAs, heard_as: "" } : {});
// Return the form of the edit as it is played, or of the rows that count. `changes` apply to the open row.
export const wholeForm = (scope, changes = {}, counts) => {
  const all = rows().map((row, i) => (i === draft.row ? { ...row, ...changes } : row));
  return formOfRows(scope, counts ? all.filter(counts) : all.filter(isPlayed).map(sketched));
};
/** @returns {Promise<any>} */
export const formOfRows = async (scope, [first = draft, ...others]) => {
  const preset = presetOf([first, ...others]);
  const form = { ...formOf(scope, {}, first), ...withoutSound(first), preset }; // the draft may be gone once its masks are uploaded
  const also = [];
  for (const row of others) {
    also.push({
      sound: row.sound.id,
      ...(await place(row)),
      strength: row.strength,
      ...effectFields(row),
      settings: soundSettings(row),
      ...withoutSound(row),
    });
  }
  // A click keeps its thing from all rows, and the server hands those of the first on.
  const where = await place(first);
  const isShared = (item) => !item.file && ![where.object, where.region, ...where.keep].includes(item);
  where.keep.push(...new Set(also.flatMap(({ keep }) => keep).filter(isShared)));
  return { ...where, ...form, also };
};
