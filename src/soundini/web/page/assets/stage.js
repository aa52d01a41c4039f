// The viewer: a frame of the video, and its edit with a wipe.
import { url } from "./api.js";
import { barOf, draft, timeOf, watch } from "./draft.js";
import { debounce, make, penOf, text } from "./dom.js";
import { isDrawing, pictureOf, watchEdit } from "./edit.js";
import { generatedFilm } from "./generated.js";
import { element as spot, tip } from "./handle.js";
import { finished, forming } from "./live.js";
import { load } from "./playable.js";
import { wipeOf } from "./wipe.js";
import { zoomable, zoomTo } from "./zoom.js";

export const source = make("video", {
  class: "source",
  loop: true, // at its end it would pause, which cannot be told from a pause by the system
  playsInline: true,
  preload: "auto",
  tabindex: "-1",
  "aria-hidden": "true",
});
const picture = make("img", { class: "still", alt: "", draggable: "false", hidden: true });
const edited = make("canvas", { class: "edited", role: "img", "aria-label": text("result.edited"), hidden: true });
export const screen = make("div", { class: "stage" });
const { handle: wipe, line: wipeLine, button: compareButton } = wipeOf(screen);
export { compareButton };
screen.append(source, picture, edited, spot, wipeLine, wipe, forming);

// Show the edit of a frame. Until it is drawn, its previous picture stays, dimmed, or the source is seen.
let requested = 0;
let painted = 0;
/** @type {{jpeg: Blob, isOld: boolean} | null} the picture on the canvas */
let shown = null;
const showWipe = () => {
  edited.hidden = wipe.hidden = wipeLine.hidden = !edited.dataset.frame;
  screen.classList.toggle("is-stale", !edited.hidden && Boolean(shown?.isOld));
};
export const showEdit = async (frame) => {
  const mine = ++requested;
  const isOutside = ([begin, end]) => timeOf(frame + 0.5) < begin || timeOf(frame + 0.5) >= end;
  const isCut = !draft.others.length && isOutside(barOf(draft)) && generatedFilm();
  const drawn = isCut ? null : (finished.get(frame) ?? pictureOf(frame));
  if (!drawn) {
    painted = mine;
    if (!isDrawing() || !source.paused || edited.dataset.frame !== String(frame)) delete edited.dataset.frame;
    return showWipe();
  }
  const bitmap = drawn.jpeg === shown?.jpeg ? null : await createImageBitmap(drawn.jpeg).catch(() => null);
  if (mine < painted || (!bitmap && drawn.jpeg !== shown?.jpeg)) return bitmap?.close();
  painted = mine;
  shown = drawn;
  if (bitmap && (edited.width !== bitmap.width || edited.height !== bitmap.height))
    [edited.width, edited.height] = [bitmap.width, bitmap.height];
  if (bitmap) penOf(edited).drawImage(bitmap, 0, 0);
  bitmap?.close();
  edited.dataset.frame = frame;
  return showWipe();
};
watchEdit((frame) => {
  if (frame === null) showWipe();
  if (source.paused && (frame === null || frame === draft.frame)) showEdit(draft.frame);
});

// Load the exact frame from the server. Until it is there, the browser's own video shows it.
const exactFrame = debounce(() => {
  if (!draft.video || !source.paused) return;
  const wanted = url.frame(draft.video.id, draft.frame);
  picture.alt = text("paint.picture", { frame: draft.frame });
  if (picture.getAttribute("src") === wanted) picture.hidden = !picture.complete;
  else picture.src = wanted;
}, 120);
const isOfFrame = () => picture.getAttribute("src") === url.frame(draft.video?.id, draft.frame);
picture.addEventListener("load", () => (picture.hidden = !source.paused || !isOfFrame()));
for (const event of ["seeking", "seeked", "emptied"])
  source.addEventListener(event, () => source.classList.toggle("is-seeking", source.seeking));
const showFrame = () => {
  if (!draft.video) return;
  if (source.paused) {
    const time = timeOf(draft.frame + 0.5);
    if (source.readyState > 0 && Math.abs(source.currentTime - time) > 0.001) source.currentTime = time;
    if (!isOfFrame()) picture.hidden = true;
    showEdit(draft.frame);
  } else picture.hidden = true;
  exactFrame();
};
source.addEventListener("loadeddata", showFrame);
source.addEventListener("play", showFrame);

const showVideo = () => {
  const { video } = draft;
  element.hidden = !video;
  if (!video) return load(source);
  screen.style.setProperty("--ratio", String(video.facts.width / video.facts.height));
  if (load(source, video.id, video.facts.is_photograph)) {
    picture.hidden = true;
    picture.removeAttribute("src");
    delete edited.dataset.frame;
    zoomTo(1);
  }
  return showFrame();
};

// What the picture still lacks.
export const status = make("p", { class: "stage-status", role: "status" });
const question = make("p", { class: "stage-hint stage-question", role: "status", hidden: true });
// Ask something on the picture, or nothing.
export const ask = (asked, ...answers) => {
  question.replaceChildren(asked, ...answers);
  question.hidden = !asked;
};
const room = make("div", { class: "stage-place" }, screen, status, tip, question);
export const element = make("section", { class: "canvas", "aria-label": text("step_picture") }, room);
zoomable(room, screen);
watch(["video"], showVideo);
watch(["video", "frame", "span"], showFrame);
for (const event of ["play", "pause"])
  source.addEventListener(event, () => screen.classList.toggle("is-playing", !source.paused));
export const start = showVideo;
