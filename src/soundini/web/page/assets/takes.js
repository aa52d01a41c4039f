// The films that were generated from this video, under the player. A click brings one back with its settings.
import { url } from "./api.js";
import { draft, isGenerated, soundRows, watch } from "./draft.js";
import { childrenOf, make, makeButton, text } from "./dom.js";
import { generatedJob, isPlanned } from "./generated.js";
import { find, jobs, percentOf, takeNameOf, titleOf, watchJobs } from "./jobs.js";
import { restoreForm } from "./restoring.js";
import { pictureName } from "./pictures.js";
import { planOf } from "./plan.js";
import { playBar } from "./playback.js";
import { complain } from "./problems.js";

const LONGEST = 60; // characters of the pictures in a name

export const element = make("div", { class: "takes", role: "group", "aria-label": text("take.title"), hidden: true });
const isTake = ({ form }) =>
  isGenerated(form) &&
  form.scope === "all" &&
  form.video === draft.video?.id &&
  !form.layer &&
  ["", "example"].includes(form.film);
const unrepaired = (name, value) => (["keep", "add", "strength", "at"].includes(name) ? undefined : value);
const keyOf = (job) => JSON.stringify(job.form, unrepaired);
// Return the jobs that share the name of one: the repairs of a take, and what was cut from those.
export const filmsOf = (job) => {
  const origin = (one) => find(one.form.film) ?? one;
  return isGenerated(job.form) ? jobs.filter((other) => keyOf(origin(other)) === keyOf(origin(job))) : [job];
};
// A repaired take keeps its place. Of its films, the one that is shown counts, or else the latest.
export const takes = () => {
  const found = new Map();
  for (const job of jobs.filter(isTake).toReversed()) {
    const key = keyOf(job);
    const earlier = found.get(key);
    const stays = earlier === generatedJob() || (earlier?.state === "done" && job.state === "cancelled");
    if (!earlier || !stays) found.set(key, job);
  }
  return [...found.values()];
};
// Takes that were stored without a name are counted, unless the visitor has renamed them.
const nameOf = (job, place) =>
  takeNameOf(job) ?? (job.label.includes(" + ") ? text("take.one", { number: place + 1 }) : job.label);
// Name the next take by its number and its pictures. Of "a meadow with daisies", the name has "meadow".
export const newTakeLabel = () => {
  const numbers = takes().map((job) => Number(takeNameOf(job)?.match(/\d+/) ?? 0));
  const phrases = soundRows()
    .filter(isPlanned)
    .flatMap((row) => row.description || (planOf(row) ?? []).flatMap(({ shown }) => shown.picture || []));
  const short = phrases.map((phrase) => pictureName(phrase).replace(/^(an?|the) |(,| with ).*/g, ""));
  const shown = [...new Set(short)]
    .join(", ")
    .replace(/[+/\\]/g, " ")
    .slice(0, LONGEST)
    .trim();
  const number = 1 + Math.max(numbers.length, ...numbers);
  return `${draft.video?.label} + ${text("take.one", { number })} · ${shown || text("paper.title")}`;
};

const open = (job) => restoreForm(job.form).then(playBar, (error) => complain("download", error.message));
const buttonOf = (job) =>
  childrenOf(element).find((button) => button.getAttribute("value") === job.id) ??
  makeButton({ class: "chip", value: job.id, onclick: () => open(job) }, make("img", { alt: "" }), make("span"));
const show = () => {
  const buttons = takes().map((job, i) => {
    const button = buttonOf(job);
    const picture = job.state === "done" ? url.thumbnail(job.id) : url.frame(job.form.video, job.form.at, 160);
    const [image, name] = childrenOf(button);
    if (image.getAttribute("src") !== picture) image.setAttribute("src", picture);
    const state = job.state === "running" ? `${percentOf(job)} %` : job.state !== "done" && text(`state.${job.state}`);
    name.textContent = [nameOf(job, i), state].filter(Boolean).join(" · ");
    return Object.assign(button, { title: titleOf(job), ariaPressed: String(job === generatedJob()) });
  });
  if (buttons.length !== element.children.length || buttons.some(({ isConnected }) => !isConnected))
    element.replaceChildren(...buttons);
  element.hidden = !buttons.length;
};
watchJobs(show);
watch(null, show);
