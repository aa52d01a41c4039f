// Find sounds whose effect needs something that the picture does not show.
import { draft } from "./draft.js";
import { make } from "./dom.js";
import { effectOf } from "./effects.js";
import { isWhole, layerAt, namesIn, onlyParts, paintLayer } from "./layers.js";
import { NAMES, partsOf } from "./parts.js";

const LEAST = 0.03; // least share of the region that must show it

// Return the names of parts that a sound needs, if the region has none of them.
export const lacking = async (name) => {
  const needs = effectOf(name)?.needs.filter((need) => NAMES.includes(need)) ?? [];
  if (!needs.length || !draft.video || draft.object || isWhole()) return [];
  const { video, frame } = draft;
  const layer = layerAt(frame);
  if (onlyParts()) return namesIn(layer).some((part) => needs.includes(part)) ? [] : needs;
  const parts = await partsOf(video.id, frame);
  const mask = layer && make("canvas", { width: video.facts.width, height: video.facts.height });
  if (mask) await paintLayer(mask, video.id, layer);
  return !parts || parts.share(needs, mask) >= LEAST ? [] : needs;
};
