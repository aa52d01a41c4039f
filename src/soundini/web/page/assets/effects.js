// The effects that the server can draw, as they are declared. Other packages may add some. And the ready materials,
// and whether it has the paper's method.
import { get, orElse } from "./api.js";
import { language, text, textOr } from "./dom.js";

export const [effects, materials, generates] = await Promise.all(
  Object.entries({ effects: [], "materials?aliases=false": [], generates: false }).map(([name, none]) =>
    get(`/${name}`).catch(orElse(none)),
  ),
);
export const READY = "ready"; // the material of a row whose description is one of these
export const effectOf = (name) => effects.find((effect) => effect.name === name);

// Return the label of a kind of sound, which need not have an effect.
export const soundName = (name) => {
  const labels = effectOf(name)?.labels;
  return labels?.[language] ?? labels?.en ?? (name === "none" ? text("heard.other") : name);
};

export const materialName = (name) => textOr(`material.${name}`, name);

// Give an element the colour of an effect, and return it.
export const tinted = (element, name) => {
  const color = effectOf(name)?.color;
  element.classList.toggle("tinted", Boolean(color));
  element.style.setProperty("--effect", color ?? "");
  return element;
};

export const isSynthetic = (sound) => Boolean(sound?.label.endsWith("(synthetic).wav"));
export const isRecording = (sound) => Boolean(sound?.id) && !isSynthetic(sound);
export const NO_SOUND = { id: "", label: text("sound.none") }; // of a bar that has only words
// A synthetic sound has nothing to play once all of its hits are deleted.
export const isMute = ({ sound, heardAs, times }) => isSynthetic(sound) && Boolean(heardAs) && times?.length === 0;
