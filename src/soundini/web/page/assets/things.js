// Click a thing, and choose what happens to it. Clicks on other frames correct it there.
import { outline, roughOutline } from "./api.js";
import { askingFor } from "./asking.js";
import { change, draft, facts, formOf, marksOf, objectOf, openRow, watch } from "./draft.js";
import { make, text } from "./dom.js";
import * as describe from "./describe.js";
import { redraw as drawAgain } from "./edit.js";
import { chooseEffect } from "./effect-panel.js";
import * as following from "./following.js";
import { addPart, dropPart, namesIn } from "./layers.js";
import { partsOf, SURFACES } from "./parts.js";
import { choose, leave } from "./regions.js";
import { goTo } from "./timeline.js";

const KEPT = 12;
const outlines = new Map(); // by their requests
let isRepaired = false; // whether the next click ends the choice

// Return the picture of a thing in a frame, opaque inside, and its box in shares of the frame. Null if it is not seen there.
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
  let [left, top, right, bottom] = [width, height, 0, 0];
  for (let i = 0; i < width * height; i++) {
    data[4 * i + 3] = data[4 * i];
    if (data[4 * i] < 128) continue;
    const [x, y] = [i % width, Math.floor(i / width)];
    [left, top, right, bottom] = [Math.min(left, x), Math.min(top, y), Math.max(right, x + 1), y + 1];
  }
  pen.putImageData(pixels, 0, 0);
  return right ? { picture, box: [left / width, top / height, (right - left) / width, (bottom - top) / height] } : null;
};
export const pictureAt = async (frame) =>
  objectOf(draft) ? (await outlineOf(objectOf(draft), frame).catch(() => null))?.picture : null;
// Guess the thing at a point by its colours. The network takes a while, above all the first time.
export const guess = (point) => roughOutline(draft.video.id, draft.frame, point).then(read, () => null);

const markOf = (numbers, frame) => `${numbers.map((share) => share.toFixed(4))}@${frame}`;
// Take the thing at a point or in a box of the current frame, or else the part of the scene there. Returns whether there was any.
export const take = async (numbers) => {
  const { video, frame, row } = draft;
  const [thing, parts] = await Promise.all([outlineOf(markOf(numbers, frame), frame), partsOf(video.id, frame)]);
  if (draft.video !== video || draft.row !== row) return true;
  const others = marksOf(draft).filter((mark) => mark.frame !== frame);
  const name = numbers.length === 2 && !others.length ? parts?.at(...numbers) : null;
  if (!thing && SURFACES.includes(name)) (namesIn(draft.layers[0]).includes(name) ? dropPart : addPart)(frame, name);
  if (!thing) return SURFACES.includes(name);
  // Beside other marks, a point would add to what is followed. A box names it anew.
  const object = [...others.map((mark) => mark.text), markOf(others.length ? thing.box : numbers, frame)].join(";");
  change({ object, layers: [], track: false, place: "" });
  if (isRepaired) leave();
  return true;
};
// Go to where the thing of a row gets lost, seen from its first click, and wait for another click on it.
export const repair = (place, lost) => {
  if (place !== draft.row) openRow(place);
  const [first, stop] = lost.map((time) => Math.round(time * facts().frame_rate));
  goTo(marksOf(draft)[0]?.frame >= stop ? stop - 1 : first);
  choose(true);
  isRepaired = true;
};

const fate = (name, work) => {
  const onclick = () => {
    leave();
    work();
  };
  return make("button", { type: "button", class: "small strong", onclick }, text(`thing.${name}`));
};
export const fates = make(
  "div",
  { class: "row fates", role: "group", "aria-label": text("thing.fate") },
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
export const prepare = () => {
  isRepaired = false;
  if (!wasAsked) sam.need();
  wasAsked = true;
};
watch(["video"], () => outlines.clear());
