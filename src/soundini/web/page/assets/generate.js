// Generate the film by the paper's method. The first time, the visitor is asked before the server downloads the models.
import { get, orElse, post } from "./api.js";
import { askingFor } from "./asking.js";
import { allowSounds } from "./audios.js";
import { castNow, watchCast } from "./cast.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import { toGenerate } from "./corrections.js";
import { change, changeRows, draft, facts, openRow, rows, watch } from "./draft.js";
import { debounce, duration, isFirstClick, make, makeButton, overReload, sentence, text } from "./dom.js";
import {
  asGenerated,
  fingerprints,
  generatedFilm,
  generatedJob,
  isPlanned,
  noteGenerated,
  outdatedFilm,
  sameTake,
} from "./generated.js";
import { answerFor, isSilent } from "./heard.js";
import { BUSY, cancel, downloads, find, resume, submit, watchJobs } from "./jobs.js";
import { formOfRows, isWanted } from "./layers.js";
import * as picker from "./picker.js";
import * as planning from "./planning.js";
import { goTo, playBar } from "./playback.js";
import { complain } from "./problems.js";
import { noteSaved } from "./shelf.js";
import { newTakeLabel, takes } from "./takes.js";
import { arrived, isUnderway } from "./uploads.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
let needsWords = true;
let price = {};
let awaited = ""; // the job that was begun here
/** @type {{form: {seed: number}} | null} the film that it is another try of */
let before = null;
let isChanged = false; // whether a repair or a strength has changed since a take was asked for
export let isStarting = false; // until the server has the job
const wasStarting = overReload("soundini-starting", () => isStarting && !isUnderway());
const listeners = [];
export const watchStarting = (work) => listeners.push(work);

const [action, time] = [make("span"), make("small")];
export const button = makeButton(
  {
    class: "generate",
    title: text("paper.key"),
    "aria-keyshortcuts": "G",
    onclick: (event) => isFirstClick(event) && press(),
  },
  action,
  time,
);
const hint = make("p", { class: "hint" });
export const warnings = make("ul", { class: "warnings", "aria-live": "polite", hidden: true });
const models = askingFor("recommended", () => {
  planning.start();
  attempt(generate);
});
export const element = make("section", { class: "is-paper", "aria-label": text("paper.title") }, hint, models.element);
export const differences = make(
  "details",
  { class: "hint differences" },
  make("summary", {}, text("paper.more")),
  make("p", {}, text("paper.differences")),
  make("a", { href: text("paper.address"), target: "_blank", rel: "noreferrer" }, text("paper.name")),
);

const formToGenerate = () => formOfRows("all", rows().filter(isWanted).map(asGenerated));
const isTried = () => [...BUSY, "done"].includes(generatedJob()?.state);
const nextSeed = () => 1 + Math.max(draft.seed, ...takes().map(({ form }) => form.seed));
// While a take is being made, the next one waits behind it, and the picture goes on showing the first.
const generate = async () => {
  const job = generatedJob();
  if (job && !isTried() && job.state !== "failed") return resume((awaited = job.id));
  const seed = isTried() ? nextSeed() : draft.seed;
  if (BUSY.includes(job?.state)) return submit([{ ...(await formToGenerate()), seed }], newTakeLabel());
  before = generatedFilm();
  prepareRows();
  change({ seed }, true);
  const [from, fields, form] = [fingerprints(), { ...draft }, await formToGenerate()];
  [awaited] = await submit([form], sameTake()?.label ?? newTakeLabel());
  noteSaved(fields);
  return noteGenerated(awaited, from);
};
// A bar for which an instant effect was chosen keeps that.
const prepareRows = () => {
  if (isPlanned(draft)) toGenerate();
  changeRows(asGenerated);
  choose(false);
  goTo(draft.frame);
  isChanged = false;
};
// The button is not disabled meanwhile, since it would lose the focus.
const attempt = async (work) => {
  const start = (on) => {
    isStarting = on;
    listeners.forEach((tell) => tell());
  };
  start(true);
  await work().catch((error) => complain("download", error.message));
  start(false);
};
const press = () =>
  isStarting ||
  attempt(async () => {
    allowSounds(); // within the click, so that Safari plays them afterwards
    complain("download", "");
    await arrived(); // a new sound may still be finding its bar
    await planning.planned(); // the take is named after its pictures
    if (button.hidden) return undefined; // something instant was chosen meanwhile
    if (!isPlanned(draft)) openRow(rows().findIndex(isPlanned));
    if (needsWords && !draft.description) return picker.open();
    if (!isWanted(draft)) return complain("download", text("need.bar"));
    const heard = answerFor(draft);
    if (heard?.envelope && isSilent(heard) && !draft.points.length)
      return complain("download", text("heard.silent", { moment: heard.loudest.toFixed(1) }));
    const isThere = (await get("/clip")).state === "ready" || (await models.need());
    return isThere ? generate() : models.element.scrollIntoView({ block: "center" });
  });
// Press again if a reload has come between the press and the job.
export const goOn = () => wasStarting && press();

const show = () => {
  const isBusy = BUSY.includes(generatedJob()?.state);
  element.hidden = button.hidden = differences.hidden = !facts() || !rows().some(isPlanned);
  action.textContent = text(isTried() ? "paper.again" : outdatedFilm() ? "paper.update" : "paper.make");
  time.textContent = price.seconds && !isBusy ? duration(price.seconds) : "";
  button.classList.toggle("strong", !isTried());
  hint.textContent = text(generatedFilm() ? "paper.made" : "paper.about");
  const warned = (generatedFilm()?.summary.warnings ?? castNow()?.notes ?? []).map(sentence);
  warnings.hidden = !warned.length;
  if (warnings.textContent !== warned.join("")) warnings.replaceChildren(...warned.map((one) => make("li", {}, one)));
};
// A repair that needs no new sample is made unasked, in place of the one before, unless that is to be downloaded.
const repair = () => {
  const earlier = find(awaited);
  if (BUSY.includes(earlier?.state) && earlier.form.seed === draft.seed && !downloads.has(awaited)) cancel(awaited);
  return attempt(generate);
};
/** @type {object | null} */
let asking = null;
const prepare = debounce(async () => {
  const mine = (asking = {});
  const form =
    !element.hidden && rows().filter(isPlanned).some(isWanted) && (await formToGenerate().catch(orElse(null)));
  const seed = isTried() ? nextSeed() : draft.seed;
  const answer = form && (await post("/price", { ...form, seed }).catch(orElse(null)));
  if (asking !== mine) return;
  price = answer || {};
  show();
  if (isChanged && price.is_stored && outdatedFilm() && !generatedJob() && !choosing) repair();
}, SETTLE);
watch(null, (names) => {
  if (String(names) === "frame") return;
  asking = null;
  isChanged ||= names.includes("repairs") || names.includes("strength");
});
watchChoosing(prepare);
watchCast(show);
// Speech and silence have no picture of their own.
export const setNeedsWords = (needs) => {
  needsWords = needs;
  show();
  prepare();
};
watchJobs(() => {
  const job = find(awaited);
  if (job && !BUSY.includes(job.state)) {
    awaited = "";
    if (job === generatedFilm()) playBar();
    else if (job.state !== "failed" && job === generatedJob() && before) change({ seed: before.form.seed });
    prepare();
  }
  show();
});
