// Controls for an effect's own settings, built from its declaration.
import { change, draft, watch } from "./draft.js";
import { make, makeButton, sentence, text, textOr } from "./dom.js";
import { effectOf, soundName, tinted } from "./effects.js";
import { heededSettings, heeds, sketched } from "./generated.js";
import { heardOf, likeliest, watchHeard } from "./heard.js";
import { watchPlan } from "./plan.js";
import { lookOf, markChosen, tile, tileGroup } from "./tiles.js";

const GROWTH = { density: 1, size: 0.6 }; // powers of a strength above 1
const SLIDER_STEPS = 50; // at least so many, each a power of ten

/**
 * Return an input for a setting, and functions that read and write its value.
 * @returns {[HTMLInputElement | HTMLSelectElement, () => any, (value: any) => void]}
 */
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

// The styles of an effect are tiles. A click on the chosen one leaves the choice to the effect again.
const styles = new Map(); // by the names of effects, so that their pictures stay
const stylesFor = (effect, { choices, default: usual }) => {
  const choose = (style) => {
    const { style: before, ...others } = draft.effectSettings;
    change({ effectSettings: [before, usual].includes(style) ? others : { ...others, style } });
  };
  const shown = choices.filter((style) => style !== "auto");
  if (!styles.has(effect)) {
    const tileOf = (style) =>
      tile(textOr(`style.${style}`, style), lookOf("effects", effect, `style=${style}`), () => choose(style));
    styles.set(effect, tileGroup(text("effect.styles")));
    styles.get(effect).append(...shown.map(tileOf));
  }
  const group = styles.get(effect);
  const isChosen = (one) => shown[[...group.children].indexOf(one)] === (draft.effectSettings.style ?? usual);
  return [group, () => markChosen(group, isChosen)];
};

let shown;
let offered = ""; // the effect and the settings that have controls
let controls = [];
const reset = makeButton(
  { class: "link", onclick: () => change({ effectSettings: {}, place: "" }) },
  text("effect.reset"),
);
const title = make("h2", {});
export const styleTiles = make("div", { class: "styles" });
const fields = make("div", { class: "fields" });
const strength = make("input", {
  type: "range",
  min: "0.25",
  max: "2",
  step: "0.05",
  "aria-label": text("look.strength"),
});
const factor = make("span", { class: "hint" });
const strengthField = make(
  "label",
  { class: "field" },
  make("span", { class: "field-name" }, text("look.strength"), factor),
  strength,
);
let isSlid = false; // one pull of the slider is one step of the history
strength.addEventListener("input", () => {
  change({ strength: Number(strength.value), effectSettings: settingsAt(Number(strength.value)) }, isSlid);
  isSlid = true;
});
strength.addEventListener("change", () => (isSlid = false));
const volume = make("input", { type: "range", min: "-40", max: "30", step: "1", "aria-label": text("look.volume") });
const decibels = make("span", { class: "hint" });
export const volumeField = make(
  "label",
  { class: "field" },
  make("span", { class: "field-name" }, text("look.volume"), decibels),
  volume,
);
volume.addEventListener("input", () =>
  change({ volume: volume.value === volume.min ? 0 : Number((10 ** (volume.valueAsNumber / 20)).toPrecision(3)) }),
);
export const element = make(
  "section",
  { class: "effect-settings", hidden: true, "aria-label": text("step_effect") },
  make("div", { class: "effect-head" }, title, reset),
  fields,
);

// A loud sound has all of its effect at a strength of 1. So the effect's density or size rises with a greater strength, unless the
// visitor has set it. Return the settings for another strength.
const settingsAt = (strength) => {
  const declared = effectOf(shown)?.settings ?? [];
  const setting = Object.keys(GROWTH)
    .map((name) => declared.find((one) => one.name === name && one.kind === "number"))
    .find(Boolean);
  if (!setting?.default || !heeds(draft, setting.name)) return draft.effectSettings;
  const grown = (factor) => setting.default * Math.max(1, factor) ** GROWTH[setting.name];
  const valueAt = (factor) =>
    factor > 1 ? Number(Math.min(grown(factor), setting.maximum ?? Infinity).toFixed(2)) : undefined;
  const { [setting.name]: value, ...others } = draft.effectSettings;
  if (value !== undefined && value !== valueAt(draft.strength)) return draft.effectSettings;
  return strength > 1 ? { ...others, [setting.name]: valueAt(strength) } : others;
};
const showValues = () => {
  for (const [, show] of controls) show();
  strength.valueAsNumber = draft.strength;
  factor.textContent = `× ${draft.strength}`;
  const level = Math.round(20 * Math.log10(draft.volume));
  volume.valueAsNumber = Math.max(Number(volume.min), level);
  decibels.textContent = draft.volume ? `${level > 0 ? "+" : ""}${level} dB` : text("result.mute");
  volumeField.hidden = !draft.sound?.id;
  reset.hidden = !Object.keys(heededSettings(draft)).length && !draft.place;
  element.hidden = styleTiles.hidden = !draft.video || !draft.sound;
};
// A sketch has only those settings of its effect that its take will have too.
export const start = () => {
  const name = draft.sound && draft.description === null ? sketched(draft).heardAs || likeliest(heardOf(draft))[0] : "";
  const declared = (effectOf(name)?.settings ?? []).filter((setting) => heeds(draft, setting.name));
  const wanted = String([name, declared.map((setting) => setting.name)]);
  if (wanted !== offered) {
    [shown, offered] = [name, wanted];
    const isStyle = (setting) => setting.name === "style" && setting.kind === "choice";
    const own = [
      declared.filter(isStyle).map((setting) => stylesFor(name, setting)),
      declared.filter((setting) => !isStyle(setting)).map(fieldFor),
    ];
    controls = own.flat();
    const [tiles, others] = own.map((some) => some.map(([field]) => field));
    title.textContent = effectOf(name) ? text("effect.settings", { name: soundName(name) }) : text("step_effect");
    styleTiles.replaceChildren(...tiles);
    fields.replaceChildren(strengthField, ...others);
    tinted(element, name);
  }
  showValues();
};
watch(null, (names) => String(names) !== "frame" && start());
watchHeard(start);
watchPlan(start);
