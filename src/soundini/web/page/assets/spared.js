// Lay what was protected in the frame at the playhead over the take at once, as it was filmed, until the repaired take is there.
import { orElse, url } from "./api.js";
import { draft, isClick, watch } from "./draft.js";
import { make, penOf } from "./dom.js";
import { outdatedFilm } from "./generated.js";
import { watchJobs } from "./jobs.js";
import { paintLayer } from "./layers.js";
import { load } from "./live.js";
import { outlineOf } from "./objects.js";
import { screen } from "./stage.js";

const spared = make("canvas", { class: "spared", "aria-hidden": "true", hidden: true });
const shapeOf = async ({ mark, frame, base, items }, video) => {
  if (mark && isClick(mark)) return outlineOf(mark, frame).catch(orElse(null));
  const shape = make("canvas", { width: video.facts.width, height: video.facts.height });
  await paintLayer(shape, video.id, { base, items: items ?? [{ name: mark, frame }] });
  return shape;
};
let sparing = "[]"; // the repairs that it shows
const spare = async () => {
  const isKept = ({ field, frame }) => field === "keep" && frame === draft.frame;
  const kept = draft.repairs.some(isKept) && outdatedFilm() ? draft.repairs.filter(isKept) : [];
  const mine = JSON.stringify(kept);
  if (mine === sparing) return;
  [sparing, spared.hidden] = [mine, true];
  const { video } = draft;
  const source = video && kept.length && (await load(url.frame(video.id, draft.frame)));
  const shapes = source && (await Promise.all(kept.map((one) => shapeOf(one, video))));
  if (!source || mine !== sparing) return;
  const { width, height } = Object.assign(spared, { width: source.width, height: source.height, hidden: false });
  const pen = penOf(spared);
  for (const shape of shapes.filter(Boolean)) pen.drawImage(shape, 0, 0, width, height);
  pen.globalCompositeOperation = "source-in";
  pen.drawImage(source, 0, 0);
};
export const start = () => {
  screen.append(spared);
  watchJobs(spare);
  watch(null, spare);
};
