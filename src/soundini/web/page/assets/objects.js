// Click an object, and choose what happens to it. Clicks on other frames correct it there.
import { outline, post, roughOutline } from "./api.js";
import { askingFor } from "./asking.js";
import { change, draft, formOf, framesBefore, marksOf, objectOf, openRow, watch } from "./draft.js";
import { make, text } from "./dom.js";
import * as describe from "./describe.js";
import { redraw as drawAgain } from "./edit.js";
import { chooseEffect } from "./effect-panel.js";
import * as following from "./following.js";
import { addPart, dropPart, namesIn } from "./layers.js";
import { partsOf, SURFACES } from "./parts.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import { goTo } from "./playback.js";

const KEPT = 12;
const outlines = new Map(); // by their requests
export let isRepaired = false; // whether the next click ends the choice

// Return the picture of an object in a frame, opaque inside. Null if it is not seen there.
const outlineOf = (object, at) => {
  const { video, start, end } = formOf("all");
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
  const pen = picture.getContext("2d", { willReadFrequently: true });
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
  objectOf(draft) ? outlineOf(objectOf(draft), frame).catch(() => null) : null;
// Guess the object at a point by its colours. The network takes a while, above all the first time.
export const guess = (point) => roughOutline(draft.video.id, draft.frame, point).then(read, () => null);

// Take the object at a point or in a box of the current frame. Unless the bar has an object, a part of the scene will do.
// Returns whether there was any.
export const take = async (numbers) => {
  const { frame, row } = draft;
  const { video, start, end } = formOf("all");
  const withMark = (mark) => {
    const marks = marksOf(draft).map((old) => (old.frame === frame ? mark : old.text));
    return [...new Set([...marks, mark])];
  };
  const click = `${numbers.map((share) => share.toFixed(4))}@${frame}`;
  const object = withMark(click)
    .slice(0, withMark(click).indexOf(click) + 1)
    .join(";");
  const [{ mark }, parts] = await Promise.all([post("/picks", { video, start, end, object }), partsOf(video, frame)]);
  if (draft.video?.id !== video || draft.row !== row) return true;
  if (!mark) {
    const name = numbers.length === 2 && !draft.object ? parts?.at(...numbers) : null;
    if (SURFACES.includes(name)) (namesIn(draft.layers[0]).includes(name) ? dropPart : addPart)(frame, name);
    return SURFACES.includes(name);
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

const fate = (name, work) => {
  const onclick = () => {
    choose(false);
    work();
  };
  return make("button", { type: "button", class: "small strong", onclick }, text(`object.${name}`));
};
export const fates = make(
  "div",
  { class: "row fates", role: "group", "aria-label": text("object.fate") },
  fate("burns", () => chooseEffect("fire")),
  fate("glows", () => chooseEffect("music")),
  fate("turns", () => describe.choose()),
);
const sam = askingFor("sam", () => {
  outlines.clear();
  following.again();
  drawAgain();
});
export const { element: asking } = sam;
let wasAsked = false;
// The server loads its network while the visitor aims.
watchChoosing(() => {
  if (!choosing) return;
  isRepaired = false;
  if (!wasAsked) sam.need();
  wasAsked = true;
});
watch(["video"], () => outlines.clear());
