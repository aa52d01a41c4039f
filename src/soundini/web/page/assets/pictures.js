// The pictures of the table of sounds, their names and their samples.
import { get, orElse } from "./api.js";
import { make, text } from "./dom.js";
import { effectOf, soundName } from "./effects.js";

const COLUMNS = 12; // of pictures.webp
export const pictures = await get("/pictures").catch(orElse([]));

export const pictureName = (picture) => (effectOf(picture) ? soundName(picture) : picture || text("plan.nothing"));
export const guessName = ({ name }) => (name === "none" ? text("plan.speech") : soundName(name));
// Say what a passage is taken for, and what is painted for it.
export const arrowOf = ({ shown, is_sure: isSure }) =>
  shown.name ? `${guessName(shown)}${isSure ? "" : "?"} → ${pictureName(shown.picture)}` : `“${shown.picture}”`;
// Show the sample of a picture in an element. Words have none.
export const sampleOf = (picture, element = make("span")) => {
  const place = pictures.findIndex((one) => one.picture === picture);
  const [column, row] = [place % COLUMNS, Math.floor(place / COLUMNS)];
  const lastRow = Math.ceil(pictures.length / COLUMNS) - 1;
  element.className = place < 0 ? "sample" : "sample is-known";
  element.style.backgroundPosition = `${(100 * column) / (COLUMNS - 1)}% ${(100 * row) / lastRow}%`;
  return element;
};
