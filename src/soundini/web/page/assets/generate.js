// Generate the film by the paper's method. The first time, the visitor is asked before the server downloads the models.
import { get, orElse, post } from "./api.js";
import { askingFor } from "./asking.js";
import { allowSounds } from "./audios.js";
import { choose } from "./choosing.js";
import { change, changeRows, diffusionNow, draft, facts, isOwn, partSeconds } from "./draft.js";
import { brief, debounce, duration, make, makeButton, text } from "./dom.js";
import { isRecording, NO_SOUND } from "./effects.js";
import {
  asGenerated,
  fingerprint,
  generatedFilm,
  generatedJob,
  lacksSketch,
  mayGenerate,
  noteGenerated,
} from "./generated.js";
import { answerFor, isSilent } from "./heard.js";
import { BUSY, find, resume, submit, watchJobs } from "./jobs.js";
import { isWanted, wholeForm } from "./layers.js";
import { goTo, playBar } from "./playback.js";
import { complain } from "./problems.js";
import { takes } from "./takes.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
const DOUBLE_CLICK = 500; // and in which a second click would queue another try unasked
let needsWords = true;
let price = null; // seconds
let awaited = ""; // the job that was begun here
let before = null; // the film that it is another try of

const [action, time] = [make("span"), make("small")];
export const button = makeButton({ class: "generate", onclick: () => press() }, action, time);
const words = make("input", { type: "text", maxlength: "500", "aria-label": text("heard.text") });
words.addEventListener("change", () => describe(words.value.trim()));
const [hint, part] = [make("p", { class: "hint" }), make("span")];
const all = makeButton({ class: "small", onclick: () => change({ start: null, end: null }) }, text("paper.all"));
export const selected = make("p", { class: "hint row" }, part, all);
const models = askingFor("recommended", () => attempt(generate));
export const element = make(
  "section",
  { class: "describe is-paper", "aria-label": text("paper.title") },
  hint,
  models.element,
  make(
    "details",
    { class: "hint" },
    make("summary", {}, text("paper.more")),
    words,
    make("p", {}, text("paper.differences")),
    make("a", { href: text("paper.address"), target: "_blank", rel: "noreferrer" }, text("paper.name")),
  ),
);

const describe = (description) =>
  change({ diffusion: diffusionNow(), description, generate: true, sound: draft.sound ?? NO_SOUND });
const formToGenerate = () => wholeForm("all", asGenerated(draft), isWanted);
const isTried = () => [...BUSY, "done"].includes(generatedJob()?.state);
// While a take is being made, the next one waits behind it, and the picture goes on showing the first.
const generate = async () => {
  const job = generatedJob();
  if (job && !isTried() && job.state !== "failed") return resume((awaited = job.id));
  const seed = isTried() ? 1 + Math.max(draft.seed, ...takes().map(({ form }) => form.seed)) : draft.seed;
  if (BUSY.includes(job?.state)) return submit([{ ...(await formToGenerate()), seed }]);
  before = generatedFilm();
  describe(draft.description ?? "");
  change({ seed }, true);
  // Other recordings join, unless an effect was chosen for them.
  const joins = (row) => row.description === null && isRecording(row.sound) && (!row.heardAs || isOwn(row));
  changeRows((row) => (joins(row) ? asGenerated(row) : row));
  choose(false);
  goTo(draft.frame);
  const from = fingerprint();
  [awaited] = await submit([await formToGenerate()]);
  return noteGenerated(awaited, from);
};
const attempt = async (work) => {
  button.disabled = true;
  await work().catch((error) => complain("download", error.message));
  setTimeout(() => (button.disabled = false), DOUBLE_CLICK);
};
const press = () =>
  attempt(async () => {
    allowSounds(); // within the click, so that Safari plays them afterwards
    complain("download", "");
    if (needsWords && !draft.description) {
      words.parentElement.open = true;
      return complain("download", text("paper.needs_words"));
    }
    if (!isWanted(draft)) return complain("download", text("need.bar"));
    const heard = answerFor(draft);
    if (heard?.envelope && isSilent(heard) && !draft.points.length)
      return complain("download", text("heard.silent", { moment: heard.loudest.toFixed(1) }));
    const isThere = (await get("/clip")).state === "ready" || (await models.need());
    return isThere ? generate() : models.element.scrollIntoView({ block: "center" });
  });

const show = () => {
  element.hidden = button.hidden = !facts() || !mayGenerate(draft);
  action.textContent = text(isTried() ? "paper.again" : "paper.make");
  time.textContent = price ? duration(price) : "";
  button.classList.toggle("strong", Boolean(draft.sound) && !isTried());
  if (document.activeElement !== words) words.value = draft.generate ? draft.description : "";
  words.placeholder = text(needsWords ? "describe.example" : "describe.or_sound");
  selected.hidden = element.hidden || (draft.start === null && draft.end === null);
  part.textContent = text("paper.part", { part: brief(partSeconds()), whole: brief(facts()?.seconds ?? 0) });
  hint.textContent = text(generatedFilm() ? "paper.made" : lacksSketch(draft) ? "paper.unsketched" : "paper.about");
};
const prepare = debounce(async () => {
  const form = !element.hidden && isWanted(draft) && (await formToGenerate().catch(orElse(null)));
  price = form && (await post("/price", form).catch(orElse({}))).seconds;
  show();
}, SETTLE);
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
