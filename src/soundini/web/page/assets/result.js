// Show an earlier edit instead of the viewer: first its progress, then source and edit.
import { url } from "./api.js";
import { showSheet } from "./compare.js";
import { draft, watch } from "./draft.js";
import { icon, ICONS, make, makeButton, makeProgress, sentence, text, textOr } from "./dom.js";
import { share } from "./done.js";
import {
  BUSY,
  cancel,
  current,
  fileNameOf,
  phase,
  resume,
  sheetOf,
  show as showJob,
  spread,
  stopping,
  watchJobs,
} from "./jobs.js";
import { drawLive } from "./live.js";
import { restoreForm } from "./restoring.js";
import { player } from "./player.js";

const root = make("div", { class: "result", "aria-live": "off" });
export const element = make("section", {
  class: "panel result-panel",
  tabindex: "-1",
  hidden: true,
  "aria-label": text("step_result"),
});
const narrow = matchMedia("(max-width: 899px)");
let state = "";
let live = {};
const back = makeButton(
  { class: "link", onclick: () => showJob(null) },
  icon(ICONS.back),
  make("span", {}, text("result.back")),
);

// The step is in levels of 255. Of seams, a share alone says little: flames change by a fifth more at some frames.
const SEAM_SHARE = 1.5;
const SEAM_STEP = 6;
const FOLLOWS = 0.5;
const PARTLY = 0.2;
const SETTLE = 700; // milliseconds for which a new button ignores clicks that were meant for the one before

const act = (name, look, work) => {
  const button = makeButton({ class: look, disabled: true, onclick: work }, text(`action.${name}`));
  setTimeout(() => (button.disabled = false), SETTLE);
  return button;
};
const complain = (error) => root.append(make("p", { class: "problem", role: "alert" }, error.message));

const working = () => {
  live = {
    picture: make("canvas", { class: "live", role: "img", "aria-label": text("result.live") }),
    bar: makeProgress(),
    words: make("p", { class: "progress-words", role: "status" }, text("phase.loading")),
    stop: makeButton({ disabled: true, onclick: () => cancel(current().id) }, text("action.cancel")),
    step: -1,
  };
  root.replaceChildren(
    make("div", { class: "live-place" }, live.picture),
    live.bar,
    make("div", { class: "working" }, live.words, live.stop),
  );
};
const progress = async (job) => {
  const stops = stopping.has(job.id);
  live.words.textContent = phase(job);
  live.stop.disabled = stops;
  live.stop.textContent = text(stops ? "job.stopping" : "action.cancel");
  if (job.share) live.bar.value = job.share;
  else live.bar.removeAttribute("value");
  if (live.step === job.step && live.box === Boolean(job.preview_box)) return;
  [live.step, live.box] = [job.step, Boolean(job.preview_box)];
  if (live.drawing) return;
  live.drawing = true;
  const { picture } = live;
  await drawLive(picture, job).catch(reportError);
  picture.dataset.shows = job.preview_box ? "edit" : "source";
  live.drawing = false;
};

const resting = (job) => {
  const words = job.state === "failed" ? text("job.failed", { error: sentence(job.error) }) : text(`job.${job.state}`);
  root.replaceChildren(
    make(
      "div",
      { class: "rest" },
      make("p", { class: job.state === "failed" ? "problem" : "rest-words", role: "status" }, words),
      make(
        "div",
        { class: "row" },
        act("resume", "strong", () => resume(job.id).catch(complain)),
        act("restore", "", () => restoreForm(job.form).catch(complain)),
      ),
    ),
  );
};

const row = (name, value) =>
  make(
    "div",
    {},
    make("dt", {}, text(`summary.${name}`)),
    make("dd", {}, value),
    make("dd", { class: "hint" }, text(`summary.${name}_note`)),
  );
const verdicts = (summary) => {
  const names = [];
  if (typeof summary.follows === "number")
    names.push(summary.follows >= FOLLOWS ? "follows" : summary.follows >= PARTLY ? "partly" : "apart");
  if (typeof summary.seam_step === "number")
    names.push(summary.seams <= SEAM_SHARE || summary.seam_step <= SEAM_STEP ? "seamless" : "seams");
  return names.map((name) => make("span", { class: `verdict is-${name}` }, text(`verdict.${name}`)));
};
const details = (job) => {
  const { summary } = job;
  const acted = summary.acted.map((name) => textOr(`loss.${name}`, name)).join(", ");
  const figures = [
    ...(typeof summary.follows === "number" ? [row("follows", summary.follows.toFixed(2))] : []),
    ...(summary.losses.sound === undefined ? [] : [row("semantic", summary.losses.sound.toFixed(3))]),
    ...(typeof summary.seam_step === "number"
      ? [row("seams", `× ${summary.seams.toFixed(2)}, ${summary.seam_step.toFixed(1)}`)]
      : []),
    ...(acted ? [row("acted", acted)] : []),
    row("cost", text("summary.cost_value", { seconds: summary.seconds.toFixed(1), frames: summary.frames })),
    row("seed", String(job.form.seed)),
  ];
  return make(
    "details",
    { class: "more" },
    make("summary", {}, text("result.details")),
    make("div", { class: "row" }, ...verdicts(summary)),
    make("dl", { class: "figures" }, ...figures),
  );
};
const done = (job) => {
  const link = (address, name, look, path, label = "") =>
    make(
      "a",
      { href: address, download: label, class: `button ${look}`, "aria-label": text(`result.${name}`) },
      icon(path),
      make("span", {}, text(`result.${name}`)),
    );
  const { warnings } = job.summary;
  const one = job.summary.frames === 1;
  const [screen, transport, problem] = player(url.source(job.id), url.video(job.id), one);
  if (sheetOf(job).length > 1)
    transport.append(makeButton({ class: "small", onclick: () => showJob(job.id, true) }, text("result.sheet")));
  root.replaceChildren(
    screen,
    transport,
    problem,
    make(
      "div",
      { class: "row" },
      one
        ? link(url.picture(job.id), "download", "strong", ICONS.download, `${fileNameOf(job)}.png`)
        : link(url.download(job.id), "download", "strong", ICONS.download),
      share(job, one),
      job.form.layer && job.scope === "all" ? link(url.layer(job.id), "layer", "", ICONS.download) : "",
      link(url.recipe(job.id), "recipe", "recipe", ICONS.recipe),
      act("restore", "", () => restoreForm(job.form).catch(complain)),
    ),
    warnings.length
      ? make("ul", { class: "warnings" }, ...warnings.map((words) => make("li", {}, sentence(words))))
      : "",
    details(job),
  );
};

const show = () => {
  const job = current();
  const opened = element.hidden && job;
  element.hidden = !job;
  document.body.classList.toggle("shows-result", Boolean(job));
  if (!job) {
    state = "";
    return root.replaceChildren(); // which also stops the films
  }
  const sheet = spread ? sheetOf(job) : [];
  if (sheet.length > 1) {
    state = "sheet";
    return showSheet(root, sheet);
  }
  const busy = BUSY.includes(job.state);
  const kind = `${job.id} ${busy ? "busy" : job.state}`;
  if (kind !== state) {
    state = kind;
    if (busy) {
      working();
      live.stop.disabled = false;
    } else if (job.state === "done") done(job);
    else resting(job);
  }
  if (opened && narrow.matches) element.scrollIntoView({ block: "start" }); // the list is far below
  return busy ? progress(job) : undefined;
};
element.append(back, root);
// Return to the viewer when a setting changes.
watch(
  null,
  (names) => draft.video && current() && names.some((name) => !["frame", "waiting"].includes(name)) && showJob(null),
);
export const start = () => show();
watchJobs(show);
