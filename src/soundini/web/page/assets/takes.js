// The films that were generated from this video, under the player. A click brings one back with its settings.
import { url } from "./api.js";
import { diffusionOf, draft, watch } from "./draft.js";
import { make, makeButton, text } from "./dom.js";
import { generatedJob } from "./generated.js";
import { jobs, percentOf, titleOf, watchJobs } from "./jobs.js";
import { restoreForm } from "./media.js";
import { playBar } from "./playback.js";
import { complain } from "./problems.js";

export const element = make("div", { class: "takes", role: "group", "aria-label": text("take.title"), hidden: true });
const isTake = ({ form }) =>
  diffusionOf(form) &&
  form.scope === "all" &&
  form.video === draft.video?.id &&
  !form.layer &&
  ["", "example"].includes(form.film);
const unrepaired = (name, value) => (["keep", "add", "strength", "at"].includes(name) ? undefined : value);
// A repaired take keeps its place. Of its films, the one that is shown counts, or else the latest.
export const takes = () => {
  const found = new Map();
  for (const job of jobs.filter(isTake).toReversed()) {
    const key = JSON.stringify(job.form, unrepaired);
    const earlier = found.get(key);
    const stays = earlier === generatedJob() || (earlier?.state === "done" && job.state === "cancelled");
    if (!earlier || !stays) found.set(key, job);
  }
  return [...found.values()];
};

const open = (job) => restoreForm(job.form).then(playBar, (error) => complain("download", error.message));
const buttonOf = (job) =>
  [...element.children].find(({ value }) => value === job.id) ??
  makeButton({ class: "chip", value: job.id, onclick: () => open(job) }, make("img", { alt: "" }), make("span"));
const show = () => {
  const buttons = takes().map((job, i) => {
    const button = buttonOf(job);
    const picture = job.state === "done" ? url.thumbnail(job.id) : url.frame(job.form.video, job.form.at, 160);
    if (button.firstChild.getAttribute("src") !== picture) button.firstChild.src = picture;
    const state = job.state === "running" ? `${percentOf(job)} %` : job.state !== "done" && text(`state.${job.state}`);
    button.lastChild.textContent = [text("take.one", { number: i + 1 }), state].filter(Boolean).join(" · ");
    return Object.assign(button, { title: titleOf(job), ariaPressed: String(job === generatedJob()) });
  });
  if (buttons.length !== element.children.length || buttons.some(({ isConnected }) => !isConnected))
    element.replaceChildren(...buttons);
  element.hidden = !buttons.length;
};
watchJobs(show);
watch(null, show);
