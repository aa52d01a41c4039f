// Give uploads to <video> and <audio>. If the browser cannot play one, the server makes a copy that it can.
import { url } from "./api.js";

const files = new WeakMap(); // the id of each element's file

const isCopy = (element) => element.getAttribute("src") === url.playable(files.get(element));
export const isConverting = (element) => isCopy(element) && !element.readyState && !element.error;
export const isUnplayable = (element) => isCopy(element) && Boolean(element.error);

const takeCopy = ({ target }) => {
  if (files.get(target) && !isCopy(target)) target.src = url.playable(files.get(target));
};
// Load a file, or none, and return whether it is another than before. Of a photograph, only the copy plays.
/** @param {string | null} file */
export const load = (element, file = null, isPhotograph = false) => {
  if (!files.has(element)) {
    element.addEventListener("error", takeCopy);
    // Of a video with an unknown codec, browsers play the sound alone.
    element.addEventListener("loadeddata", (event) => element.videoWidth === 0 && takeCopy(event));
  } else if (files.get(element) === file) return false;
  files.set(element, file);
  if (file) element.src = isPhotograph ? url.playable(file) : url.content(file);
  else element.removeAttribute("src");
  return true;
};
