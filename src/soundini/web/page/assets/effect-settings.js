// Controls for an effect's own settings, built from its declaration.
import { change, draft, watch } from "./draft.js";
import { make, sentence, text } from "./dom.js";
import { effectOf, soundName, tinted } from "./effects.js";

const GROWTH = { density: 1, size: 0.6 }; // powers of a strength above 1
const SLIDER_STEPS = 50; // at least so many, each a power of ten

// Return an input for a setting, and functions that read and write its value.
const controlFor = ({ kind, minimum: min, maximum: max, choices }) => {
  if (kind === "boolean") {
    const input = make("input", { type: "checkbox" });
    return [input, () => input.checked, (value) => (input.checked = value)];
  }
  if (kind === "choice") {
    const input = make("select", {}, ...choices.map((choice) => make("option", {}, String(choice))));
    return [input, () => choices[input.selectedIndex], (value) => (input.selectedIndex = choices.indexOf(value))];
  }
  const isNumber = kind === "number" || kind === "integer";
  const slides = isNumber && min !== null && max !== null;
  const fine = slides ? 10 ** Math.floor(Math.log10((max - min) / SLIDER_STEPS)) : "any";
  const limits = { type: slides ? "range" : "number", min, max, step: kind === "integer" ? 1 : fine };
  const input = make("input", isNumber ? limits : { type: kind });
  const read = () => (input.value === "" ? null : isNumber ? Number(input.value) : input.value);
  return [input, read, (value) => (input.value = value ?? "")];
};

// Return the element of a setting, and a function that shows the draft's value in it.
const fieldFor = (setting) => {
  const { name, description } = setting;
  const [input, read, write] = controlFor(setting);
  const label = sentence(`${name.replaceAll("_", " ")} `).trim();
  const number = input.type === "range" ? make("span", { class: "hint" }) : null;
  input.setAttribute("aria-label", label);
  input.addEventListener(number ? "input" : "change", () => {
    const effectSettings = { ...draft.effectSettings, [name]: read() };
    if ([null, setting.default].includes(read())) delete effectSettings[name];
    change({ effectSettings });
  });
  const show = () => {
    const value = draft.effectSettings[name] ?? setting.default;
    write(value);
    if (number) number.textContent = value;
  };
  const title = make("span", { class: "field-name" }, label, number);
  return [make("label", { class: "field", title: description }, title, input), show];
};

let shown;
let controls = [];
const summary = make("summary", {});
const fields = make("div", { class: "fields" });
const reset = make(
  "button",
  { type: "button", class: "small", onclick: () => change({ effectSettings: {}, place: "" }) },
  text("effect.reset"),
);
export const element = make("details", { class: "more effect-settings", hidden: true, open: true }, summary, fields);

// A loud sound has all of its effect at a strength of 1. So the effect's density or size rises with a greater strength, unless the
// visitor has set it. Return the settings for another strength.
export const settingsAt = (strength) => {
  const declared = effectOf(shown)?.settings ?? [];
  const setting = Object.keys(GROWTH)
    .map((name) => declared.find((one) => one.name === name && one.kind === "number"))
    .find(Boolean);
  if (!setting?.default) return draft.effectSettings;
  const grown = (factor) => setting.default * Math.max(1, factor) ** GROWTH[setting.name];
  const valueAt = (factor) =>
    factor > 1 ? Number(Math.min(grown(factor), setting.maximum ?? Infinity).toFixed(2)) : undefined;
  const { [setting.name]: value, ...others } = draft.effectSettings;
  if (value !== undefined && value !== valueAt(draft.strength)) return draft.effectSettings;
  return strength > 1 ? { ...others, [setting.name]: valueAt(strength) } : others;
};
const showValues = () => {
  for (const [, show] of controls) show();
  reset.disabled = !Object.keys(draft.effectSettings).length && !draft.place;
};
export const showSettingsOf = (name) => {
  if (name === shown) return;
  shown = name;
  controls = (effectOf(name)?.settings ?? []).map(fieldFor);
  summary.textContent = text("effect.settings", { name: soundName(name) });
  fields.replaceChildren(...controls.map(([field]) => field), reset);
  tinted(element, name).hidden = !controls.length;
  showValues();
};
watch(["effectSettings", "place"], showValues);
