// Describe it: a picture is sampled for some words, or for the sound itself. That is a job, whose material is then played like an
// effect. The first time, the server needs CLIP, and the visitor is asked before it is downloaded.
import { post } from "./api.js";
import { askingFor } from "./asking.js";
import { change, draft, formOf, lastFrame, marksOf, NO_EFFECT, watch } from "./draft.js";
import { duration, make, sentence, text } from "./dom.js";
import { BUSY, cancel, find, isReady, phase, stopping, submit, watchJobs } from "./jobs.js";
import { seenFrame } from "./lane.js";
import { place } from "./layers.js";
import { drawLive } from "./live.js";
import { takeSynthetic } from "./media.js";
import { complain, problemOf } from "./problems.js";
import { allowSounds } from "./audios.js";
import { forming } from "./stage.js";
import { goTo, playBar } from "./timeline.js";

const PLAIN_SOUND = "snow_wind"; // the effect whose synthetic sound is brought if there is none
const SAMPLED = 8; // frames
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
const clip = askingFor("clip", () => draft.description !== null && attempt(sample));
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
  clip.element,
  progress,
  problem,
);

const busyJob = () => (BUSY.includes(find(draft.material)?.state) ? find(draft.material) : null);
const show = () => {
  element.hidden = draft.description === null;
  const job = element.hidden ? null : busyJob();
  begin.disabled = Boolean(job) || isStarting;
  words.placeholder = text(needsWords ? "describe.example" : "describe.or_sound");
  const isMade = find(draft.material)?.state === "done";
  hint.textContent = isMade ? text("describe.made") : price ? text("describe.takes", { time: duration(price) }) : "";
  hint.hidden = Boolean(job?.eta_seconds) || !hint.textContent;
  progress.hidden = !job;
  if (job?.step) bar.value = job.step / job.steps;
  else bar.removeAttribute("value");
  if (job) doing.textContent = phase(job);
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
    complain("description", error.message);
  }
  show();
};
// A material for a thing is sampled where that was clicked, with the loudest moment of the sound. So nothing waits for its following.
const formToSample = async () => {
  const [mark] = marksOf(draft);
  if (!mark) return { ...formOf("eight", await place()), material: "" };
  const form = formOf("eight", { object: mark.text }, { ...draft, span: null, offset: 0, points: [], times: null });
  const part = { start: String(mark.frame), end: String(Math.min(mark.frame + SAMPLED, lastFrame() + 1)) };
  return {
    ...form,
    ...part,
    at: mark.frame,
    material: "",
    settings: [...form.settings, `sound.loudest_at="${mark.frame}"`],
  };
};
let awaited = ""; // the job that was begun here
const sample = async () => {
  const description = words.value.trim();
  const { video, sound } = draft;
  goTo(marksOf(draft)[0]?.frame ?? seenFrame());
  [awaited] = await submit([{ ...(await formToSample()), description }]);
  const stays = draft.video === video && draft.sound === sound && draft.description !== null;
  if (!stays) return cancel(awaited);
  change({ description, material: awaited });
  return follow();
};
const follow = () => {
  const job = find(draft.material);
  if (job?.id === awaited && !BUSY.includes(job.state)) {
    awaited = "";
    if (job.state === "done") playBar();
    if (job.state === "failed") complain("description", sentence(job.error));
  }
  show();
};
const makePicture = async () => {
  complain("description", "");
  if (needsWords && !words.value.trim()) return complain("description", text("describe.needs_words"));
  isStarting = true;
  show();
  const isThere = await clip.need();
  if (isThere) await attempt(sample);
  isStarting = false;
  show();
  return isThere ? progress.scrollIntoView({ block: "nearest" }) : clip.agree.focus();
};
element.addEventListener("submit", (event) => {
  event.preventDefault();
  allowSounds(); // within the click, so that Safari plays them afterwards
  makePicture();
});
stop.addEventListener("click", () => attempt(() => cancel(draft.material)));

const prepare = async () => {
  if (draft.description === null || !draft.video) return;
  clip.look();
  price = (await post("/price", await formToSample()).catch(() => null))?.seconds ?? null;
  show();
};
// Choose a description in place of an effect. The picture of a material is made at once.
export const choose = async (material = "") => {
  allowSounds();
  const isNew = draft.description !== material;
  if (!draft.sound) await takeSynthetic(PLAIN_SOUND, { heardAs: "", description: material });
  else if (draft.description === null || (material && isNew)) change({ ...NO_EFFECT, description: material });
  element.scrollIntoView({ block: "nearest" });
  if (!material) words.focus();
  else if (isNew || !(busyJob() || isReady(draft))) makePicture();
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
