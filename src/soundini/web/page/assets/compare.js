// Show one frame with several sounds, variants or strengths side by side. A click on a picture takes over its settings.
import { url } from "./api.js";
import { change, draft, effectSettingsIn, NO_EFFECT, rows, watch } from "./draft.js";
import { make, makeButton, sentence, text, textOr } from "./dom.js";
import { effects, soundName } from "./effects.js";
import { isPlanned } from "./generated.js";
import { classes } from "./hearing.js";
import { BUSY, cancel, percentOf, stopping, submit } from "./jobs.js";
import { isPlayed, wholeForm } from "./layers.js";
import { restoreForm } from "./restoring.js";
import { complain } from "./problems.js";

const MOST_SOUNDS = 6;
const KINDS = {
  sounds: () =>
    effects
      .filter(({ name }) => classes.includes(name))
      .slice(0, MOST_SOUNDS)
      .map(({ name }) => ({ ...NO_EFFECT, heardAs: name })),
  seeds: ({ seed }) => [0, 1, 2, 3].map((more) => ({ seed: seed + more })),
  strengths: () => [0.5, 1, 1.5, 2].map((strength) => ({ strength })),
};
const soundsOf = (form) => [form, ...(form.also ?? [])];
const strengthOf = ({ form }) => soundsOf(form).reduce((sum, { strength }) => sum + strength, 0);
const inOrder = (one, other) => strengthOf(one) - strengthOf(other) || one.form.seed - other.form.seed;
// Differences by which the pictures of a sheet may be labelled.
const DIFFERENCES = {
  sound: (job) => job.label.split(" + ").at(-1),
  heard_as: ({ form }) =>
    soundsOf(form)
      .map(({ heard_as: name }) => (name ? soundName(name) : text("heard.as_heard")))
      .join(", "),
  preset: ({ form }) => textOr(`preset.${form.preset}`, form.preset),
  strength: ({ form }) =>
    soundsOf(form)
      .map(({ strength }) => `× ${strength}`)
      .join(", "),
  seed: ({ form }) => text("jobs.seed", { seed: form.seed }),
};

// Request all pictures of a kind. They are only drawn, which takes a second each.
const compare = async (kind) => {
  const forms = [];
  for (const { seed = draft.seed, ...changes } of KINDS[kind](draft))
    forms.push({
      ...(await wholeForm("frame", changes)),
      seed,
      method: "drawn",
    });
  await submit(forms);
};
const option = (kind) =>
  makeButton(
    {
      class: "small",
      onclick: () => compare(kind).catch((error) => complain(error.field || "settings", error.message)),
    },
    text(`result.${kind}`),
  );
export const element = make(
  "section",
  { class: "compare row", "aria-label": text("result.compare") },
  make("span", { class: "hint" }, text("result.compare")),
  ...Object.keys(KINDS).map(option),
);
const appear = () =>
  (element.hidden = !draft.video || !isPlayed(draft) || draft.description !== null || rows().some(isPlanned));
watch(null, appear);
export const start = appear;

// Take over the settings of a picture. If it was made from other files, take over all of its form.
const take = (job) => {
  const { form } = job;
  const sounds = soundsOf(form);
  const isOther =
    draft.video?.id !== form.video ||
    String(
      rows()
        .filter(isPlayed)
        .map(({ sound }) => sound.id),
    ) !== String(sounds.map(({ sound }) => sound));
  if (isOther) return restoreForm(form);
  const { heard_as: heardAs, strength, settings } = sounds[draft.others.slice(0, draft.row).filter(isPlayed).length];
  return change({ heardAs, strength, effectSettings: effectSettingsIn(settings), seed: form.seed });
};
const figure = (job) => {
  const picture = make("img", { alt: "" });
  const badge = make("span", { class: "badge" });
  const words = make("span", { class: "figure-words" });
  return {
    element: makeButton({ class: "figure", onclick: () => take(job) }, picture, badge, words),
    picture,
    badge,
    words,
  };
};
const figures = new Map();
const grid = make("div", { class: "sheet" });
const hint = make("p", { class: "hint", role: "status" });
let busy = [];
const stop = makeButton({ onclick: () => cancel(...busy.map(({ id }) => id)) }, text("action.cancel"));
const foot = make("div", { class: "working" }, hint, stop);

export const showSheet = (root, sheet) => {
  if (grid.parentElement !== root) root.replaceChildren(grid, foot);
  const jobs = sheet.toReversed().sort(inOrder);
  const apart = Object.keys(DIFFERENCES).filter(
    (name) => new Set(jobs.map(({ form }) => String(soundsOf(form).map((one) => one[name])))).size > 1,
  );
  for (const job of jobs) if (!figures.has(job.id)) figures.set(job.id, figure(job));
  const shown = jobs.map((job) => {
    const { element, picture, badge, words } = figures.get(job.id);
    const wanted = job.state === "done" ? url.thumbnail(job.id, 360) : url.frame(job.form.video, job.form.at, 480);
    if (picture.getAttribute("src") !== wanted) picture.src = wanted;
    element.dataset.state = job.state;
    badge.hidden = job.state === "done";
    badge.className = `badge is-${job.state}`;
    badge.textContent = job.state === "running" ? `${percentOf(job)} %` : text(`state.${job.state}`);
    words.textContent = apart.map((name) => DIFFERENCES[name](job)).join(" · ") || job.label;
    return element;
  });
  if (shown.some((element, place) => grid.children[place] !== element) || grid.children.length !== shown.length)
    grid.replaceChildren(...shown);
  busy = jobs.filter((job) => BUSY.includes(job.state));
  hint.textContent = sentence(jobs.find(({ error }) => error)?.error ?? "") || text("result.pick");
  stop.hidden = !busy.length;
  stop.disabled = busy.every(({ id }) => stopping.has(id));
};
