// The settings of the whole film. The most important ones are always visible.
import { change, draft, INSTANT, presetOf, rows, watch } from "./draft.js";
import { make, text } from "./dom.js";
import { volumeField } from "./effect-settings.js";
import { asGenerated } from "./generated.js";
import { videoPill } from "./media.js";
import { problemOf } from "./problems.js";

const shows = [];
const field = (name, input, info) =>
  make(
    "label",
    { class: "field" },
    make("span", { class: "field-name" }, text(`look.${name}`)),
    input,
    info ? make("span", { class: "hint" }, text(`look.${name}_info`)) : null,
  );
const choice = (name, label, values, words) => {
  const group = make("div", { class: "segments", role: "radiogroup", "aria-label": text(label) });
  const shown = () => {
    const known = values.includes(draft[name]) ? values : [...values, draft[name]];
    group.replaceChildren(
      ...known.map((value) => {
        const input = make("input", {
          type: "radio",
          name: `choice-${name}`,
          value,
          onchange: () => change({ [name]: value }),
        });
        input.checked = draft[name] === value;
        return make("label", {}, input, make("span", {}, words(value)));
      }),
    );
  };
  shows.push([
    name,
    () =>
      group.querySelector(`input[value="${CSS.escape(draft[name])}"]`)
        ? group.querySelectorAll("input").forEach((input) => (input.checked = input.value === draft[name]))
        : shown(),
  ]);
  return make("div", { class: "field" }, make("span", { class: "field-name" }, text(label)), group);
};
const plain = (name, attributes, read) => {
  const input = make(attributes.type === "area" ? "textarea" : "input", attributes);
  input.addEventListener("change", () => change({ [name]: read(input.value) }));
  shows.push([name, () => (input.value = draft[name])]);
  return input;
};
const number = (other, low, high) => (entered) => {
  const value = Number(entered);
  return entered === "" || Number.isNaN(value) ? other : Math.min(high, Math.max(low, value));
};
const preset = (name) => text(`preset.${name}`);

const loop = make("input", { type: "checkbox", onchange: () => change({ loop: loop.checked }) });
shows.push(["loop", () => (loop.checked = draft.loop)]);
const audio = make("select", { onchange: () => change({ audio: audio.value }) });
const showAudio = () => {
  const values = new Set(["auto", "mix", "guide", "source", "none", draft.audio]);
  audio.replaceChildren(...[...values].map((value) => make("option", { value }, text(`audio.${value}`))));
  audio.value = draft.audio;
};
shows.push(["audio", showAudio]);

const quality = choice("preset", "look.preset", INSTANT, preset);
quality.title = text("look.preset_info");

const more = make(
  "details",
  { class: "more" },
  make("summary", {}, text("look.more")),
  make(
    "div",
    { class: "fields" },
    field(
      "seed",
      plain("seed", { type: "number", min: "0", step: "1" }, (entered) =>
        Math.round(number(0, 0, Number.MAX_SAFE_INTEGER)(entered)),
      ),
      true,
    ),
    field(
      "feather",
      plain("feather", { type: "number", min: "0", max: "1", step: "0.05" }, (entered) =>
        entered === "" ? "" : String(number(0, 0, 1)(entered)),
      ),
      true,
    ),
    field("dilate", plain("dilate", { type: "number", min: "-512", max: "512", step: "1" }, number(0, -512, 512))),
    volumeField,
    make("label", { class: "field check" }, loop, make("span", {}, text("look.loop"))),
  ),
  field(
    "settings",
    plain(
      "settings",
      { type: "area", rows: "3", spellcheck: "false", placeholder: text("look.settings_hint") },
      (entered) => entered,
    ),
  ),
  problemOf("settings", ["settings", "preset", "strength", "dilate", "feather", "seed"], () => (more.open = true)),
);

export const element = make(
  "section",
  { class: "panel how", "aria-label": text("step_look") },
  videoPill,
  make("div", { class: "fields" }, quality, field("audio", audio)),
  more,
);
for (const [name, show] of shows) watch([name], show);
const appear = () => {
  element.hidden = !draft.video;
  quality.hidden = presetOf(rows().map(asGenerated)) !== draft.preset; // the paper's method has only one
};
watch(null, appear);
export const start = () => {
  appear();
  for (const [, show] of shows) show();
};
