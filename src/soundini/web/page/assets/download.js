// Download the video, its transparent layer or a picture. Each is made on request, unless it exists already.
import { orElse, post, Problem, url } from "./api.js";
import * as card from "./card.js";
import { draft, facts, fieldsOf, framesBefore, isGenerated, partOf, partSeconds, soundRows, watch } from "./draft.js";
import {
  brief,
  debounce,
  duration,
  isFirstClick,
  make,
  makeButton,
  makeProgress,
  overReload,
  sentence,
  targetOf,
  text,
} from "./dom.js";
import { bell } from "./done.js";
import { mattes } from "./edit.js";
import {
  away,
  BUSY,
  cancel,
  downloads,
  fileNameOf,
  find,
  isSame,
  jobs,
  phase,
  refresh,
  resume,
  show as showJob,
  stopping,
  submit,
  watchJobs,
} from "./jobs.js";
import * as generate from "./generate.js";
import {
  generatedFilm,
  generatedJob,
  isPlanned,
  isReady,
  jobOf,
  outdatedFilm,
  shownFilm,
  sketched,
} from "./generated.js";
import { watchHeard } from "./heard.js";
import { isPlayed, isWanted, wholeForm } from "./layers.js";
import { offer } from "./toast.js";
import { watchPlan } from "./plan.js";
import { planned } from "./planning.js";
import { complain, problemOf } from "./problems.js";
import { arrived, isUnderway } from "./uploads.js";

const MODELS_LOAD = 3000; // milliseconds after which a server that has just started may know the price
const KINDS = {
  film: { scope: "all", layer: null, address: url.download },
  mov: { scope: "all", layer: "mov", address: url.layer },
  webm: { scope: "all", layer: "webm", address: url.layer },
  picture: { scope: "frame", layer: null, address: url.picture },
};
const SETTLE = 700; // milliseconds in which a button that changed ignores clicks that were meant for the one before
let settled = 0;
const pressed = []; // the kinds whose requests are not through yet
const cutOff = overReload("soundini-pressed", () => (isUnderway() ? [] : pressed));
/** @type {string | null} a kind that could not be requested, because the server did not answer */
let asked = null;

const prices = {};
const item = (kind) => {
  prices[kind] = make("span", { class: "price" });
  return makeButton(
    { "data-kind": kind, onclick: () => take(kind) },
    make("span", {}, text(`save.${kind}`)),
    prices[kind],
  );
};
const more = make("summary", { class: "button", "aria-label": text("save.more") }, "⋯");
const menu = make(
  "details",
  { class: "menu" },
  more,
  make("div", { class: "menu-items" }, ...Object.keys(KINDS).map(item)),
);
const sketch = make("small");
const button = makeButton(
  { class: "save", onclick: (event) => isFirstClick(event) && take("film") },
  text("result.download"),
  sketch,
);
const bar = makeProgress();
const words = make("span", { role: "status" });
const stop = makeButton({ class: "small" });
const notify = bell();
const progress = make("div", { class: "making", hidden: true }, bar, words, notify, stop);
const silent = make("p", { class: "warning", role: "status", hidden: true }, text("wrong.away"));
const problem = problemOf("download", null);
const actions = make("div", { class: "actions" }, generate.button, button, menu);
export const element = make("div", { class: "download" }, silent, problem, card.element, actions, progress);
const refuse = (message) => complain("download", message);
addEventListener("pointerdown", (event) => !menu.contains(targetOf(event)) && (menu.open = false));
menu.addEventListener("keydown", (event) => {
  if (event.key !== "Escape") return;
  menu.open = false;
  more.focus();
});

const save = (job, kind, index) => {
  const [warning] = job.summary.warnings;
  offer(
    warning ? text("save.warned", { warning: sentence(warning) }) : text("save.done"),
    () => showJob(job.id),
    "open",
  );
  make("a", {
    href: KINDS[kind].address(job.id, index),
    download: kind === "picture" ? `${fileNameOf(job)}.png` : "",
  }).click();
};
const saveGenerated = (film, kind) => {
  const index = draft.frame - framesBefore(partOf(film.form)[0]);
  save(film, kind, Math.min(Math.max(0, index), film.summary.frames - 1));
};
const isBlank = () => soundRows().every((row) => isPlanned(row) && sketched(row).heardAs === "none");
const needsTake = () =>
  Boolean(outdatedFilm()) || isBlank() || soundRows().some((row) => row.generate && !isReady(sketched(row)));
const missing = ({ layer }) => {
  if (!draft.video) return ["video", text("need.video")];
  if (!soundRows().length) return ["sound", text("need.sound")];
  if (needsTake()) return ["download", text("need.generated")];
  if (!soundRows().map(sketched).every(isReady)) return ["download", text("need.picture")];
  if (!soundRows().some(layer ? isWanted : isPlayed)) return ["timeline", text("need.bar")];
  const bad = draft.settings.split("\n").find((line) => line.trim() && !line.includes("="));
  return bad ? ["settings", text("need.settings", { line: bad })] : null;
};
// A generated film is only written again if its part, its bar or its mix has changed.
const cutOf = (form) => {
  const { audio, volume, span, others } = fieldsOf(form, draft.video);
  return String([partOf(form), span, audio, volume, others.map((row) => row.volume)]);
};
const request = async (kind) => {
  if (menu.open) more.focus({ preventScroll: true });
  menu.open = false;
  refuse("");
  try {
    await arrived(); // uploads may still be running
    await planned();
    if (kind === "film" && outdatedFilm() && BUSY.includes(generatedJob()?.state))
      return downloads.set(generatedJob().id, kind);
    const lacks = missing(KINDS[kind]);
    if (lacks) throw new Problem(lacks[1], 0, lacks[0]);
    const { scope, layer } = KINDS[kind];
    const film = !layer && generatedFilm();
    const form = { ...(await wholeForm(scope)), layer, film: film ? film.id : "" };
    if (film && (kind === "picture" || cutOf(form) === cutOf(film.form))) return saveGenerated(film, kind);
    const isAsSeen = ({ summary }) => mattes === "quick" || summary.mattes === "fine"; // their model may have come since
    const made = jobs.find((job) => job.state === "done" && isAsSeen(job) && isSame(job.form, form));
    if (made) return save(made, kind);
    const [id] = await submit([form], generatedFilm()?.label);
    downloads.set(id, kind);
    return show();
  } catch (error) {
    if (!(error instanceof Problem)) return refuse(text("job.failed", { error: sentence(String(error)) }));
    if (error.status || error.field)
      return (error.field !== "description" && complain(error.field, error.message)) || refuse(error.message);
    await refresh(); // reports it until the server is back
    if (away) asked = kind;
    else refuse(error.message);
    return undefined;
  }
};
// One request waits for the other, and then finds its job.
let lastRequest = Promise.resolve();
const take = (kind) => {
  pressed.push(kind);
  lastRequest = lastRequest.then(() => request(kind)).then(() => void pressed.shift());
};
// Ask again for what a reload has cut off.
export const goOn = () => cutOff?.forEach(take);

// Return the job that did not come to its end, if there is one to resume. Of takes that were stopped, only the one that is shown counts.
const unfinished = (newest) => {
  const isTake = newest && isGenerated(newest.form) && newest.form.video === draft.video?.id;
  if (["cancelled", "interrupted", "failed"].includes(generatedJob()?.state)) return generatedJob();
  if (newest?.state === "interrupted" || (newest?.state === "failed" && isTake)) return newest;
  return newest?.state === "cancelled" && !(shownFilm() && isGenerated(newest.form)) ? newest : null;
};
// Show the progress of what is being made, also after the page was reloaded.
const show = () => {
  const isSketch = soundRows().some(isPlanned) && !generatedFilm();
  const isRepairing = outdatedFilm() && BUSY.includes(generatedJob()?.state); // its film is saved once it is there
  button.disabled = menu.inert = isSketch && !isRepairing && needsTake();
  sketch.hidden = !isSketch || Boolean(isRepairing);
  sketch.textContent = text(button.disabled ? "save.later" : "save.sketch");
  button.classList.toggle("strong", soundRows().length > 0 && !isSketch);
  element.hidden = !facts();
  silent.hidden = !away;
  if (asked && !away) {
    const kind = asked;
    asked = null;
    take(kind);
  }
  for (const [id, kind] of downloads) {
    const job = find(id);
    if (!["done", "failed"].includes(job?.state)) continue; // a stopped one may be resumed
    downloads.delete(id);
    if (job.state === "done") save(job, kind);
    if (job.state === "failed")
      complain(job.field, job.error) || refuse(text("job.failed", { error: sentence(job.error) }));
  }
  const made = jobs.filter(({ id, scope }) => scope === "all" || downloads.has(id));
  const own = [generatedJob(), jobOf(draft)].find((job) => BUSY.includes(job?.state));
  const busy = own ?? made.find(({ state }) => state === "running") ?? made.find(({ state }) => state === "queued");
  const job = busy ?? (generate.isStarting ? null : unfinished(made[0]));
  progress.hidden = !job && !generate.isStarting;
  if (progress.hidden) return;
  words.textContent = busy
    ? phase(job)
    : text(job ? `job.${job.state}` : "job.starting", { error: sentence(job?.error ?? "") });
  words.classList.toggle("has-failed", job?.state === "failed");
  if (job?.share) bar.value = job.share;
  else bar.removeAttribute("value");
  bar.hidden = Boolean(job) && !busy;
  [notify.hidden, stop.hidden] = [!busy, !job];
  if (!job) return;
  const action = busy ? "cancel" : "resume";
  if (stop.dataset.action !== action) settled = Date.now() + SETTLE;
  stop.dataset.action = action;
  stop.disabled = stopping.has(job.id) || Date.now() < settled;
  if (Date.now() < settled) setTimeout(show, SETTLE);
  stop.textContent = text(`action.${action}`);
  stop.onclick = () => {
    if (busy) return cancel(job.id);
    // It may have been begun in another tab. What is generated is looked at first.
    if (!downloads.has(job.id) && (job.form.layer || !isGenerated(job.form)))
      downloads.set(job.id, job.form.layer ?? "film");
    return resume(job.id);
  };
};
watchJobs(show);
watchHeard(show);
watchPlan(show);
generate.watchStarting(show);
watch(null, show);

/** @type {AbortController | null} */
let asking = null;
const showPrice = debounce(async () => {
  asking?.abort();
  if (!facts()) return;
  for (const price of Object.values(prices)) price.textContent = "";
  if (!soundRows().map(sketched).every(isReady)) return;
  asking = new AbortController();
  try {
    const { seconds } = await post("/price", await wholeForm("all"), asking.signal);
    if (seconds === null) setTimeout(showPrice, MODELS_LOAD);
    else
      for (const kind of generatedFilm() ? ["mov", "webm"] : ["film"])
        prices[kind].textContent = text("save.price", { length: brief(partSeconds()), time: duration(seconds) });
  } catch (error) {
    orElse()(error); // the download itself reports a refusal
  }
}, 250);
menu.addEventListener("toggle", () => menu.open && showPrice());
export const start = show;
