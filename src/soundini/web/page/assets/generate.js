// Generate the film by the paper's method. The first time, the visitor is asked before the server downloads the models.
import { get, orElse, post } from "./api.js";
import { askingFor } from "./asking.js";
import { allowSounds } from "./audios.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import { toGenerate } from "./corrections.js";
import { barOf, change, changeRows, draft, facts, frameAt, isOwn, watch } from "./draft.js";
import { debounce, duration, make, makeButton, sentence, text } from "./dom.js";
import { isRecording } from "./effects.js";
import {
  asGenerated,
  fingerprints,
  generatedFilm,
  generatedJob,
  isPlanned,
  mayGenerate,
  noteGenerated,
  outdatedFilm,
  shownFilm,
  triedJob,
} from "./generated.js";
import { answerFor, isSilent } from "./heard.js";
import { BUSY, cancel, find, resume, submit, watchJobs } from "./jobs.js";
import { seenFrame } from "./lane.js";
import { isWanted, wholeForm } from "./layers.js";
import { arrived } from "./media.js";
import * as picker from "./picker.js";
import * as planning from "./planning.js";
import { goTo, playBar } from "./playback.js";
import { complain } from "./problems.js";
import { takes } from "./takes.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
const DOUBLE_CLICK = 500; // and in which a second click would queue another try unasked
let needsWords = true;
let price = {};
let awaited = ""; // the job that was begun here
let before = null; // the film that it is another try of
let isChanged = false; // whether a repair or a strength has changed since a take was asked for
let isPressed = false;
export let isStarting = false; // until the server has the job
const listeners = [];
export const watchStarting = (work) => listeners.push(work);

const [action, time] = [make("span"), make("small")];
export const button = makeButton(
  { class: "generate", title: text("paper.key"), "aria-keyshortcuts": "G", onclick: () => press(generate) },
  action,
  time,
);
export const tryButton = makeButton(
  { class: "trial", title: text("paper.try_info"), onclick: () => press(tryFrame) },
  text("paper.try"),
);
const hint = make("p", { class: "hint" });
export const warnings = make("ul", { class: "warnings", "aria-live": "polite", hidden: true });
let wish = null; // what is done once the models are there
const models = askingFor("recommended", () => {
  planning.start();
  attempt(wish);
});
export const element = make(
  "section",
  { class: "describe is-paper", "aria-label": text("paper.title") },
  hint,
  models.element,
  make(
    "details",
    { class: "hint" },
    make("summary", {}, text("paper.more")),
    make("p", {}, text("paper.differences")),
    make("a", { href: text("paper.address"), target: "_blank", rel: "noreferrer" }, text("paper.name")),
  ),
);

const formToGenerate = () => wholeForm("all", asGenerated(draft), isWanted);
const isTried = () => [...BUSY, "done"].includes(generatedJob()?.state);
const nextSeed = () => 1 + Math.max(draft.seed, ...takes().map(({ form }) => form.seed));
// While a take is being made, the next one waits behind it, and the picture goes on showing the first.
const generate = async () => {
  const job = generatedJob();
  if (job && !isTried() && job.state !== "failed") return resume((awaited = job.id));
  const seed = isTried() ? nextSeed() : draft.seed;
  if (BUSY.includes(job?.state)) return submit([{ ...(await formToGenerate()), seed }]);
  before = generatedFilm();
  prepareRows();
  change({ seed }, true);
  const from = fingerprints();
  [awaited] = await submit([await formToGenerate()]);
  return noteGenerated(awaited, from);
};
// Other recordings join, unless an effect was chosen for them.
const prepareRows = () => {
  toGenerate();
  const joins = (row) => row.description === null && isRecording(row.sound) && (!row.heardAs || isOwn(row));
  changeRows((row) => (joins(row) ? asGenerated(row) : row));
  choose(false);
  goTo(draft.frame);
  isChanged = false;
};
// Following the figures would take longer than sampling the frame, so that is left to the film.
const tryFrame = async () => {
  prepareRows();
  const [first, stop] = barOf(draft).map((time) => frameAt(time));
  if (draft.span && (draft.frame <= first || draft.frame >= stop)) goTo(seenFrame());
  if (triedJob()) return undefined;
  const from = fingerprints();
  const form = await formToGenerate();
  [awaited] = await submit([{ ...form, scope: "frame", settings: [...form.settings, "effect.figures=parsed"] }]);
  return noteGenerated(awaited, from);
};
// The buttons are not disabled meanwhile, since they would lose the focus.
const attempt = async (work) => {
  const start = (on) => {
    isStarting = on;
    listeners.forEach((tell) => tell());
  };
  isPressed = true;
  start(true);
  await work().catch((error) => complain("download", error.message));
  start(false);
  setTimeout(() => (isPressed = false), DOUBLE_CLICK);
};
const press = (work) =>
  isPressed ||
  attempt(async () => {
    allowSounds(); // within the click, so that Safari plays them afterwards
    complain("download", "");
    await arrived(); // a new sound may still be finding its bar
    if (needsWords && !draft.description) return picker.open();
    if (!isWanted(draft)) return complain("download", text("need.bar"));
    const heard = answerFor(draft);
    if (heard?.envelope && isSilent(heard) && !draft.points.length)
      return complain("download", text("heard.silent", { moment: heard.loudest.toFixed(1) }));
    wish = work;
    const isThere = (await get("/clip")).state === "ready" || (await models.need());
    return isThere ? work() : models.element.scrollIntoView({ block: "center" });
  });

const show = () => {
  const isBusy = BUSY.includes(generatedJob()?.state);
  element.hidden = button.hidden = !facts() || !mayGenerate(draft);
  tryButton.hidden = button.hidden || !isPlanned(draft) || isTried() || Boolean(shownFilm());
  action.textContent = text(isTried() ? "paper.again" : outdatedFilm() ? "paper.update" : "paper.make");
  time.textContent = price.seconds && !isBusy ? duration(price.seconds) : "";
  button.classList.toggle("strong", isPlanned(draft) && !isTried());
  hint.textContent = text(generatedFilm() ? "paper.made" : "paper.about");
  const warned = (generatedFilm()?.summary.warnings ?? []).map(sentence);
  warnings.hidden = !warned.length;
  if (warnings.textContent !== warned.join("")) warnings.replaceChildren(...warned.map((one) => make("li", {}, one)));
};
// A repair that needs no new sample is made unasked, in place of the one before.
const repair = () => {
  const earlier = find(awaited);
  if (BUSY.includes(earlier?.state) && earlier.form.seed === draft.seed) cancel(awaited);
  return attempt(generate);
};
let asking = null;
const prepare = debounce(async () => {
  const mine = (asking = {});
  const form = !element.hidden && isWanted(draft) && (await formToGenerate().catch(orElse(null)));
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
    if (job.state === "failed") complain("download", job.error);
    else if (job === generatedFilm()) playBar();
    else if (job === generatedJob() && before) change({ seed: before.form.seed });
    prepare();
  }
  show();
});
