// Describe it: a picture is sampled for some words, or for the sound itself. That is a job, whose material is then played like an
// effect. The first time, the server needs CLIP, and the visitor is asked before it is downloaded.
import { get, post, remove } from "./api.js";
import { change, draft, formOf, NO_EFFECT, watch } from "./draft.js";
import { duration, make, sentence, text } from "./dom.js";
import { BUSY, cancel, find, phase, stopping, submit, watchJobs } from "./jobs.js";
import { seenFrame } from "./lane.js";
import { place } from "./layers.js";
import { drawLive } from "./live.js";
import { takeSynthetic } from "./media.js";
import { complain, problemOf } from "./problems.js";
import { allowSounds } from "./rows.js";
import { forming } from "./stage.js";
import { goTo, playEdit } from "./timeline.js";

const LOOK_AGAIN = 500; // milliseconds between two looks at the download
const PLAIN_SOUND = "snow_wind"; // the effect whose synthetic sound is brought if there is none
let clip = null; // what the server says of CLIP
let isAsked = false; // whether the visitor is being asked about the download
let isWaiting = false; // whether the picture is made once CLIP has arrived
let isStarting = false;
let needsWords = false;
let price = null; // seconds

const words = make("input", {
  type: "text",
  maxlength: "500",
  enterkeyhint: "go",
  "aria-label": text("describe.words"),
});
const begin = make("button", { type: "submit", class: "strong" }, text("describe.make"));
const hint = make("p", { class: "hint" });
const question = make("p", { role: "status" });
const agree = make("button", { type: "button", class: "small strong" }, text("describe.yes"));
const decline = make("button", { type: "button", class: "small" }, text("describe.no"));
const asking = make("div", { class: "asking", hidden: true }, question, make("div", { class: "row" }, agree, decline));
const bar = make("progress", { max: 1, "aria-label": text("result.progress") });
const doing = make("span", { role: "status" });
const stop = make("button", { type: "button", class: "small" }, text("action.cancel"));
const progress = make("div", { class: "describing", hidden: true }, bar, doing, stop);
const problem = problemOf("description", ["description", "material", "sound"]);
export const element = make(
  "form",
  { class: "describe", hidden: true, "aria-label": text("describe.title") },
  make("div", { class: "describe-words" }, words, begin),
  hint,
  asking,
  progress,
  problem,
);

const busyJob = () => (BUSY.includes(find(draft.material)?.state) ? find(draft.material) : null);
const megabytes = (share = 1) => Math.round((share * clip.bytes) / 1e6);
const show = () => {
  element.hidden = draft.description === null;
  const job = element.hidden ? null : busyJob();
  const downloads = clip?.state === "downloading";
  begin.disabled = Boolean(job) || downloads || isStarting;
  words.placeholder = text(needsWords ? "describe.example" : "describe.or_sound");
  const isMade = find(draft.material)?.state === "done";
  hint.textContent = isMade ? text("describe.made") : price ? text("describe.takes", { time: duration(price) }) : "";
  hint.hidden = Boolean(job) || !hint.textContent;
  asking.hidden = !isAsked;
  if (isAsked) question.textContent = text("describe.ask", { ...clip, size: megabytes() });
  progress.hidden = !job && !downloads;
  const share = job ? job.step / job.steps : clip?.share;
  if (share) bar.value = share;
  else bar.removeAttribute("value");
  if (job) doing.textContent = phase(job);
  else if (downloads) doing.textContent = text("describe.arrived", { have: megabytes(clip.share), size: megabytes() });
  stop.disabled = stopping.has(job?.id);
  showForming(job);
};
// Show the picture as it forms, over the frame.
let shownStep = "";
let isPainting = false;
const showForming = async (job) => {
  if (!job?.preview_box) forming.hidden = true;
  if (!job?.preview_box || isPainting || shownStep === `${job.id} ${job.step}`) return;
  shownStep = `${job.id} ${job.step}`;
  isPainting = true;
  await drawLive(forming, job).catch(() => {});
  isPainting = false;
  forming.hidden = busyJob()?.id !== job.id;
};

// Do something that the server may refuse, and say so if it does.
const attempt = async (work) => {
  try {
    await work();
  } catch (error) {
    isWaiting = false;
    complain("description", error.message);
  }
  show();
};
const look = async () => {
  clip = await get("/clip");
  if (clip.state === "forbidden") complain("description", text("describe.forbidden"));
  if (clip.state === "downloading") return setTimeout(attempt, LOOK_AGAIN, look);
  if (!isWaiting) return undefined;
  isWaiting = false;
  if (clip.state === "failed") complain("description", text("describe.failed"));
  return clip.state === "ready" && draft.description !== null ? sample() : undefined;
};
let awaited = ""; // the job that was begun here
const sample = async () => {
  const description = words.value.trim();
  const { video, sound } = draft;
  goTo(seenFrame());
  [awaited] = await submit([{ ...formOf("eight", await place()), description, material: "" }]);
  const stays = draft.video === video && draft.sound === sound && draft.description !== null;
  if (!stays) return cancel(awaited);
  change({ description, material: awaited });
  return follow();
};
const follow = () => {
  const job = find(draft.material);
  if (job?.id === awaited && !BUSY.includes(job.state)) {
    awaited = "";
    if (job.state === "done") playEdit();
    if (job.state === "failed") complain("description", sentence(job.error));
  }
  show();
};
element.addEventListener("submit", async (event) => {
  event.preventDefault();
  complain("description", "");
  if (needsWords && !words.value.trim()) return complain("description", text("describe.needs_words"));
  allowSounds(); // within the click, so that Safari plays them afterwards
  isStarting = true;
  show();
  await attempt(async () => {
    await look();
    isAsked = ["missing", "failed"].includes(clip.state);
    isWaiting = clip.state === "downloading";
    if (clip.state === "ready") await sample();
  });
  isStarting = false;
  show();
  return isAsked ? agree.focus() : progress.scrollIntoView({ block: "nearest" });
});
const answer = (isYes) => {
  isAsked = false;
  isWaiting = isYes;
  words.focus();
  return isYes ? attempt(() => post("/clip/download").then(look)) : show();
};
agree.addEventListener("click", () => answer(true));
decline.addEventListener("click", () => answer(false));
stop.addEventListener("click", () => {
  isWaiting = false;
  attempt(() => (busyJob() ? cancel(draft.material) : remove("/clip/download")));
});

const prepare = async () => {
  if (draft.description === null || !draft.video) return;
  attempt(look);
  const asked = { ...formOf("eight"), material: "" };
  price = (await post("/price", asked).catch(() => null))?.seconds ?? null;
  show();
};
// Choose a description in place of an effect.
export const choose = async () => {
  if (!draft.sound) await takeSynthetic(PLAIN_SOUND, { heardAs: "", description: "" });
  else if (draft.description === null) change({ ...NO_EFFECT, description: "" });
  words.focus();
  element.scrollIntoView({ block: "nearest" });
};
// Speech and silence have no picture of their own.
export const setNeedsWords = (needs) => {
  needsWords = needs;
  show();
};
// A picture that is left behind is not made any further.
let before = draft.material;
const showWords = (names = []) => {
  const isLeft = before !== draft.material && !names.includes("row") && BUSY.includes(find(before)?.state);
  if (isLeft) cancel(before);
  before = draft.material;
  isAsked = false;
  words.value = draft.description ?? "";
  show();
};
watch(["description", "material"], showWords);
watch(["description", "preset", "settings"], prepare);
watchJobs(follow);
export const start = () => {
  showWords();
  prepare();
};
