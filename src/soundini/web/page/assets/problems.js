// Show each problem next to its field until the field is changed.
import { orElse, Problem } from "./api.js";
import { watch } from "./draft.js";
import { icon, ICONS, make, makeButton, sentence, text } from "./dom.js";

const places = new Map();
const OF = {
  masks: ["box", "ellipse", "whole_frame", "region", "object", "track"],
  timeline: ["at", "scope", "during", "start", "end"],
  settings: ["preset", "strength", "dilate", "feather", "seed", "method"],
  heard: ["heard_as"],
};
const placeOf = (field) => Object.keys(OF).find((name) => OF[name].includes(field)) ?? field;

export const closing = (line) =>
  makeButton(
    { class: "tool close", "aria-label": text("action.close"), onclick: () => (line.hidden = true) },
    icon(ICONS.close),
  );
// Make the line for problems with a field. Changing one of `fields` hides it, and `open` unfolds its surroundings.
export const problemOf = (name, fields, open = () => {}) => {
  const line = make("p", { class: "problem", role: "alert", hidden: true, "data-about": name });
  places.set(name, { line, open });
  watch(fields, () => (line.hidden = true));
  return line;
};

// Show a problem and scroll to it. Returns false if the field is not on the page.
export const complain = (field, words) => {
  const place = places.get(placeOf(field));
  if (!place) return false;
  place.open();
  place.line.replaceChildren(sentence(words), closing(place.line));
  place.line.hidden = !words;
  if (words) place.line.scrollIntoView({ block: "nearest" });
  return true;
};
// Show what the server refused beside its field, or else in another place. Other errors are handled as by `orElse`.
export const showRefusal = (place) => (error) => {
  if (error instanceof Problem && error.status) complain(error.field, error.message) || complain(place, error.message);
  orElse()(error);
};
