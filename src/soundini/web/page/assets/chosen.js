// Ask the server which region diffusion takes if none is marked, so that it is seen before the wait.
import { orElse, post } from "./api.js";
import { draft, formOf, frameAt, partStart } from "./draft.js";
import { debounce, text } from "./dom.js";
import { NAMES } from "./parts.js";
import * as reading from "./reading.js";

const SETTLE = 500; // milliseconds after a change, in which another may follow
const FIGURES = ["person", "animal", "vehicle"];
const PARTS = { subject: FIGURES, background: [...NAMES.filter((name) => name !== "person"), "other"] };
const listeners = [];
let asked = "";
let regions = []; // their names, for each frame of the part

export const watchChosen = (work) => listeners.push(work);
const take = (found) => {
  regions = found;
  listeners.forEach((work) => work());
};
const ask = debounce(async (request) => {
  const found = request ? await post("/regions", JSON.parse(request)).catch(orElse([])) : []; // generating reports what is wrong
  if (asked === request) take(found);
}, SETTLE);
// Find the region for these words, or forget it if they are null.
export const findFor = (description) => {
  const isOpen = description !== null && draft.video && !draft.object && !draft.layers.length && reading.share === null;
  const request = isOpen ? JSON.stringify({ ...formOf("all"), description, at: 0, seed: 0, strength: 1 }) : "";
  if (request === asked) return;
  asked = request;
  take([]);
  ask(request);
};

const namesAt = (frame) => {
  const region = regions[Math.min(Math.max(0, frame - frameAt(partStart())), regions.length - 1)];
  return region ? region.split(",") : [];
};
// Return the region in a frame in words, and as a layer. Both are empty until it is known.
export const wordsAt = (frame) =>
  namesAt(frame)
    .map((name) => text(`part.${name}`))
    .join(", ");
export const layerAt = (frame) => {
  const items = namesAt(frame).flatMap((name) => PARTS[name] ?? [name]);
  return items.length ? { items: items.map((name) => ({ tool: "part", name, frame })) } : null;
};
