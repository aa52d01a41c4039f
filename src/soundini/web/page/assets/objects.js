// Click an object, and choose what happens to it. It becomes the region of its bar, joins that, or is kept from it.
import { orElse, outline, post, roughOutline } from "./api.js";
import { askingFor } from "./asking.js";
import * as cast from "./cast.js";
import { chooseEffect } from "./corrections.js";
import {
  change,
  changeRows,
  draft,
  formOf,
  framesBefore,
  isClick,
  madeFrom,
  marksOf,
  objectOf,
  openRow,
  rows,
  soundRows,
  timeOf,
  watch,
} from "./draft.js";
import { debounce, make, makeButton, penOf, text } from "./dom.js";
import { isStarting, mattes, redraw as drawAgain, watchEdit } from "./edit.js";
import * as following from "./following.js";
import { isPlanned } from "./generated.js";
import { addPart, dropPart, isPlayed, isWanted, isWhole, namesIn, onlyParts, wholeForm } from "./layers.js";
import { SURFACES, surfacesOf } from "./parts.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import * as picker from "./picker.js";
import { passageAt } from "./plan.js";
import { goTo } from "./playback.js";
import { isInStretch, narrowed, stretch } from "./stretch.js";

const KEPT = 12;
const SETTLE = 700; // milliseconds after a change or a frame, in which another may follow
const COMPARED = 256; // pixels of a side at which outlines are compared
const MOSTLY = 0.6;
const outlines = new Map(); // by their requests
export let isRepaired = false; // whether the next click ends the choice
/** @type {{mark: string, frame: number, picture: any, around: string[], within: string[]} | null} what was clicked, until its fate is chosen */
export let picked = null;

// Return the picture of an object in a frame, opaque inside. Null if it is not seen there.
export const outlineOf = (object, at) => {
  const { video, start, end } = narrowed(formOf("all"));
  const request = JSON.stringify({ video, start, end, object, at });
  if (!outlines.has(request)) outlines.set(request, outline(JSON.parse(request)).then(read));
  if (outlines.size > KEPT) outlines.delete(outlines.keys().next().value);
  const found = outlines.get(request);
  found.catch(() => null).then((seen) => seen || outlines.delete(request)); // it may be followed there later
  return found;
};
const read = (bitmap) => {
  const { width, height } = bitmap;
  const picture = Object.assign(make("canvas"), { width, height });
  const pen = penOf(picture, { willReadFrequently: true });
  pen.drawImage(bitmap, 0, 0);
  const pixels = pen.getImageData(0, 0, width, height);
  const { data } = pixels;
  let isSeen = false;
  for (let i = 0; i < data.length; i += 4) {
    data[i + 3] = data[i];
    isSeen ||= data[i] >= 128;
  }
  pen.putImageData(pixels, 0, 0);
  return isSeen ? picture : null;
};
export const pictureAt = async (frame) =>
  objectOf(draft) ? outlineOf(objectOf(draft), frame).catch(orElse(null)) : null;
// Return the fields of a form by which a drawn effect has the region of a passage, or its site. That needs no models.
// The region "background" leaves out only people, while a take is painted behind animals too.
const asDrawn = ({ region, place, sketch }, { settings, keep }) => ({
  keep: region === "background" ? [...keep, "animal"] : keep,
  effect: sketch || "fire",
  settings: [...settings.filter((line) => sketch || !line.startsWith("effect.settings.")), "region.tight=true"],
  ...(region
    ? { region }
    : {
        whole_frame: isWhole() || (["frame", "drawn"].includes(place) && !draft.object && !draft.layers.length),
      }),
});
// Return the picture of all that the open bar changes in a frame, or will once it is generated.
export const regionAt = async (at, signal) => {
  const isOpen = (row, place) => place === draft.row;
  const passage = isPlanned(draft) && passageAt(draft, timeOf(at + 0.5));
  if ((isPlanned(draft) && !passage?.place) || !isInStretch(at)) return null;
  if (cast.isWorld(draft) && passage.place === "world") {
    const { form, followed = [] } = cast.castNow() ?? {};
    return followed.length ? outline({ ...form, at }, true, signal).then(read, orElse(null)) : null;
  }
  const form = await wholeForm("all", passage ? { description: null, generate: false, heardAs: "" } : {}, isOpen);
  return outline(
    { ...narrowed(form), ...(passage && asDrawn(passage, form)), at },
    passage ? takesFine : mattes === "fine",
    signal,
  ).then(read, orElse(null));
};
// Guess the object at a point by its colours. The network takes a while, above all the first time.
export const guess = async (point) =>
  draft.video && roughOutline(draft.video.id, draft.frame, point).then(read, orElse(null));

const clickAt = (numbers) => `${numbers.map((share) => share.toFixed(4))}@${draft.frame}`;
// Return the name and the picture of the surface at a point of a frame, or null.
const surfaceAt = async (numbers, at) => {
  if (numbers.length !== 2) return null;
  const { video, start, end, preset, settings } = narrowed(formOf("all"), isInStretch(at) ? stretch() : [at, at]);
  const parts = await surfacesOf({ video, start, end, preset, settings, at });
  const mark = parts.at(...numbers);
  return SURFACES.includes(mark) ? { mark, picture: parts.picture(mark) } : null;
};
const alphasOf = (picture) => {
  const pen = penOf(make("canvas", { width: COMPARED, height: COMPARED }), { willReadFrequently: true });
  if (picture) pen.drawImage(picture, 0, 0, COMPARED, COMPARED);
  return pen.getImageData(0, 0, COMPARED, COMPARED).data.filter((_, i) => i % 4 === 3);
};
const liesIn = (inner, outer) =>
  inner.reduce((sum, alpha, i) => sum + Math.min(alpha, outer[i]), 0) >
  MOSTLY * inner.reduce((sum, alpha) => sum + alpha, 0);
// Return the earlier marks around a thing, and those within it. Two clicks on one object give different marks.
const overlapsOf = async ({ mark, picture }, frame) => {
  const marks = [objectOf(draft), ...rows().flatMap((row) => row.repairs.map((one) => one.mark))];
  const [own, around, within] = [alphasOf(picture), [mark], [mark]];
  for (const other of new Set(isClick(mark) ? marks.filter(isClick) : [])) {
    const theirs = alphasOf(await outlineOf(other, frame).catch(orElse(null)));
    if (liesIn(own, theirs)) around.push(other);
    if (liesIn(theirs, own)) within.push(other);
  }
  return { around, within };
};
// Find the object or the surface at a point or in a box of the current frame, and return whether there is any. If the bar has an
// effect, the visitor is asked for its fate.
export const pick = async (numbers) => {
  picked = null;
  const { frame, row } = draft;
  if (!draft.sound || isRepaired || (draft.object && !marksOf(draft).length)) return take(numbers);
  const { video, start, end } = formOf("all");
  const { mark } = await post("/picks", { video, start, end, object: clickAt(numbers) });
  const found = mark ? { mark, picture: await outlineOf(mark, frame) } : await surfaceAt(numbers, frame);
  if (!found) return false;
  const overlaps = await overlapsOf(found, frame);
  if (choosing && draft.frame === frame && draft.row === row) picked = { ...found, ...overlaps, frame };
  return true;
};
// Make it the region of the bar, or correct the bar's object in this frame. Unless the bar has an object, a surface will do.
const take = async (numbers) => {
  const { frame, row } = draft;
  const { video, start, end } = formOf("all");
  const withMark = (mark) => {
    const marks = marksOf(draft).map((old) => (old.frame === frame ? mark : old.text));
    return [...new Set([...marks, mark])];
  };
  const click = clickAt(numbers);
  const object = withMark(click)
    .slice(0, withMark(click).indexOf(click) + 1)
    .join(";");
  const { mark } = await post("/picks", { video, start, end, object });
  const name = mark || draft.object ? null : (await surfaceAt(numbers, frame))?.mark;
  if (draft.video?.id !== video || draft.row !== row) return true;
  if (!mark) {
    if (name) (namesIn(draft.layers[0]).includes(name) ? dropPart : addPart)(frame, name);
    return Boolean(name);
  }
  change({ object: withMark(mark).join(";"), layers: [], track: false, place: "" });
  if (isRepaired) choose(false);
  return true;
};
// Go to where the object of a row gets lost or jumps, seen from its first click, and wait for another click on it.
export const repair = (place, lost) => {
  if (place !== draft.row) openRow(place);
  const [first, stop] = lost.map(framesBefore);
  goTo(marksOf(draft)[0]?.frame >= stop ? stop - 1 : first);
  choose(true);
  isRepaired = true;
};

const fate = (name, work, title) => {
  const onclick = () => {
    const thing = picked;
    choose(false);
    work(thing);
  };
  return makeButton({ class: "small strong", title, onclick }, text(`object.${name}`));
};
const group = (...buttons) =>
  make("div", { class: "row fates", role: "group", "aria-label": text("object.fate") }, ...buttons);
export const fates = group(
  fate("burns", () => chooseEffect("fire")),
  fate("glows", () => chooseEffect("music")),
  fate("turns", () => picker.open()),
);
// The later choice wins, so each takes back the earlier ones that would undo it. A thing that is kept is kept from all rows.
const release = ({ around }) =>
  changeRows((row) => ({
    ...row,
    repairs: row.repairs.filter(({ field, mark }) => field !== "keep" || !around.includes(mark)),
  }));
const stays = ({ mark, frame, within }) =>
  change({
    repairs: [...draft.repairs.filter((one) => !within.includes(one.mark)), { field: "keep", frame, mark }],
    ...(within.includes(objectOf(draft)) && { object: "" }),
    ...(onlyParts() && String(namesIn(draft.layers[0])) === mark && { layers: [] }),
  });
const joins = (thing) => {
  const { mark, frame } = thing;
  change({ repairs: [...draft.repairs.filter((one) => one.mark !== mark), { field: "add", frame, mark }] });
  release(thing);
};
const alone = (thing) => {
  const { mark, frame } = thing;
  const region = SURFACES.includes(mark)
    ? { object: "", layers: [{ frame, base: null, items: [{ tool: "part", name: mark, frame }] }] }
    : { object: mark, layers: [] };
  change({ ...region, track: false, place: "", repairs: draft.repairs.filter(({ field }) => field !== "add") });
  release(thing);
};
export const adding = fate("joins", joins, text("object.joins_info"));
export const repairs = group(
  fate("stays", stays, text("object.stays_info")),
  adding,
  fate("alone", alone, text("object.alone_info")),
);
const sam = askingFor("sam", () => {
  finer.hidden = true;
  askedFor = "";
  outlines.clear();
  cast.forget();
  following.again();
  cast.start();
  drawAgain();
});
export const { element: asking } = sam;
let wasAsked = false;
// Offer the models for an edit that would take fine mattes.
const offerModels = () => {
  wasAsked = false;
  choose(true);
};
export const finer = makeButton({ class: "link", hidden: true, onclick: offerModels }, text("mattes.missing"));
let askedFor = "";
export let takesFine = false; // whether the download takes fine mattes
const listeners = [];
export const watchMattes = (work) => listeners.push(work);
const askForMattes = async (isEarly = false) => {
  const edit = madeFrom(soundRows());
  if (edit === askedFor || (isStarting() && !isEarly)) return;
  askedFor = edit;
  const counts = (row) => isPlayed(row) || (row.generate && isWanted(row));
  const asked = draft.video && soundRows().some(counts) && wholeForm("all", {}, counts);
  const taken = asked && (await asked.then((form) => post("/mattes", narrowed(form))).catch(orElse()));
  if (edit !== askedFor) return;
  const before = takesFine;
  [finer.hidden, takesFine] = [taken !== "missing", taken === "fine"];
  if (takesFine !== before) listeners.forEach((work) => work());
};
const askSoon = debounce(askForMattes, SETTLE);
watchEdit((frame) => (frame === null ? askSoon() : askForMattes()));
watch(null, () => askSoon());
// A new effect has its answer with its first frame, unless the server would follow a mask before it draws that.
watch(["sound", "heardAs", "description"], () => askForMattes(!soundRows().some(({ track }) => track)));
// The server loads its network while the visitor aims.
watch(["frame", "row", "video"], () => (picked = null));
watchChoosing(() => {
  picked = null;
  if (!choosing) return;
  isRepaired = false;
  if (!wasAsked) sam.need();
  wasAsked = true;
});
watch(["video"], () => outlines.clear());
