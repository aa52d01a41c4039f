// The switch between the two forms of diffusion, with the time that each takes, and how they differ from the paper.
import { change, draft } from "./draft.js";
import { duration, make, text } from "./dom.js";

export const FORMS = ["keyframes", "pipeline"];
const times = FORMS.map(() => make("small"));
const inputs = FORMS.map((value) =>
  make("input", { type: "radio", name: "diffusion", onchange: () => change({ diffusion: value }) }),
);
const about = make("p", { class: "hint" });
export const element = make(
  "div",
  { class: "diffusion" },
  make(
    "div",
    { class: "segments", role: "radiogroup", "aria-label": text("paper.title") },
    ...FORMS.map((name, i) => make("label", {}, inputs[i], make("span", {}, text(`diffusion.${name}`), times[i]))),
  ),
  about,
);
export const differences = make(
  "details",
  { class: "hint" },
  make("summary", {}, text("paper.differs")),
  make("p", {}, text("paper.differences")),
  make("a", { href: text("paper.address"), target: "_blank", rel: "noreferrer" }, text("paper.name")),
);
// `prices` are the seconds of each form, as far as they are known.
export const show = (prices) => {
  element.hidden = differences.hidden = !draft.generate;
  about.textContent = text(`diffusion.${draft.diffusion}_info`);
  FORMS.forEach((name, i) => {
    inputs[i].checked = name === draft.diffusion;
    times[i].textContent = prices[i] ? duration(prices[i]) : text("paper.minutes");
  });
};
