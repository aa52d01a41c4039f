// Sample a picture for some words, or for the sound itself. That is a job. It makes a material, which is then played like an effect,
// or it generates the film by diffusion. The first time, the visitor is asked before the server downloads CLIP.
// The name of a ready material needs neither.
import { orElse, post, url } from "./api.js";
import { askingFor } from "./asking.js";
import { allowSounds } from "./audios.js";
import * as region from "./choosing.js";
import * as chosen from "./chosen.js";
import * as diffusion from "./diffusion.js";
import { change, draft, formOf, lastFrame, marksOf, NO_EFFECT, presetOf, watch } from "./draft.js";
import { debounce, duration, make, sentence, text } from "./dom.js";
import { isRecording, materials, NO_SOUND, READY } from "./effects.js";
import { fingerprint, generatedFilm, generatedJob, isReady, jobOf, noteGenerated } from "./generated.js";
import * as guesses from "./guesses.js";
import { BUSY, cancel, find, submit, watchJobs } from "./jobs.js";
import { seenFrame } from "./lane.js";
import { isWanted, place, wholeForm } from "./layers.js";
import { drawLive } from "./live.js";
import { goTo, playBar } from "./playback.js";
import { complain, problemOf } from "./problems.js";
import { watchReading } from "./reading.js";
import { forming } from "./stage.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
const SAMPLED = 8; // frames
let isStarting = false;
let needsWords = false;
let prices = []; // seconds of a material, or of each form of diffusion

const words = make("input", {
  type: "text",
  maxlength: "500",
  enterkeyhint: "go",
  "aria-label": text("describe.words"),
});
const begin = make("button", { type: "submit", class: "strong" });
const hint = make("p", { class: "hint" });
const clip = askingFor("clip", () => draft.description !== null && attempt(sample));
// Nothing above the button changes its height when it is pressed, so it stays under the pointer.
export const beginRow = make("div", { class: "describe-words" }, words, begin);
const problem = problemOf("description", ["description", "material", "sound"]);
export const element = make(
  "form",
  { class: "describe", hidden: true },
  guesses.element,
  diffusion.element,
  beginRow,
  make("datalist", { id: "materials" }, ...materials.map((value) => make("option", { value }))),
  hint,
  clip.element,
  problem,
  diffusion.differences,
);

const busyJob = () => (BUSY.includes(jobOf(draft)?.state) ? jobOf(draft) : null);
// Return whether these words were tried with this seed.
const isTried = () => words.value.trim() === draft.description && (generatedJob()?.state ?? "failed") !== "failed";
const typedName = () => !draft.generate && materials.find((name) => name === words.value.trim().toLowerCase());
const advice = () => {
  if (typedName() && !jobOf(draft)) return text("describe.ready");
  if (jobOf(draft)?.state === "done") return text(draft.generate ? "paper.made" : "describe.made");
  const [price] = prices;
  if (!draft.generate) return price && !busyJob()?.eta_seconds ? text("describe.takes", { time: duration(price) }) : "";
  if (draft.object || draft.layers.length) return "";
  const parts = chosen.wordsAt(draft.frame);
  return text(parts ? "paper.chosen" : "paper.where", { parts });
};
const show = () => {
  element.hidden = draft.description === null;
  element.ariaLabel = text(draft.generate ? "paper.title" : "describe.title");
  const job = element.hidden ? null : busyJob();
  begin.disabled = (Boolean(job) && !draft.generate) || isStarting;
  const action = text(!draft.generate ? "describe.make" : isTried() ? "paper.again" : "paper.make");
  if (begin.textContent !== action) begin.textContent = action;
  begin.hidden = draft.material === READY && typedName() === draft.description;
  diffusion.show(prices);
  element.classList.toggle("is-paper", draft.generate);
  words.setAttribute("list", draft.generate ? "" : "materials");
  words.placeholder = text(needsWords ? "describe.example" : "describe.or_sound");
  hint.textContent = element.hidden ? "" : advice();
  hint.hidden = !hint.textContent;
  showForming(job);
  const isAwaited = draft.generate && !isReady(draft) && (!needsWords || words.value.trim());
  chosen.findFor(isAwaited ? words.value.trim() : null);
};
// Show the picture as it forms, over the frame.
let shownStep = "";
let isPainting = false;
const showForming = async (job) => {
  if (!job?.preview_box) forming.hidden = true;
  if (!job?.preview_box || isPainting || shownStep === url.preview(job)) return;
  shownStep = url.preview(job);
  isPainting = true;
  await drawLive(forming, job).catch(reportError);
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
// A material for an object is sampled where that was clicked, with the loudest moment of the sound. So nothing waits for its following.
const formToSample = async () => {
  const [mark] = marksOf(draft);
  if (!mark) return { ...formOf("eight"), ...(await place()), material: "" };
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
let generating = ""; // and the last one of diffusion, which the next one stops
const generate = async (description) => {
  if (!isWanted(draft)) return complain("description", text("need.bar"));
  const earlier = busyJob() ?? find(generating);
  change(isTried() ? { seed: draft.seed + 1 } : { description });
  region.choose(false);
  goTo(draft.frame);
  const from = fingerprint();
  [generating] = await submit([await wholeForm("all", {}, isWanted)]);
  awaited = generating;
  noteGenerated(generating, from);
  return BUSY.includes(earlier?.state) && cancel(earlier.id);
};
const sample = async () => {
  const description = words.value.trim();
  if (draft.generate) return generate(description);
  const { video, sound } = draft;
  goTo(marksOf(draft)[0]?.frame ?? seenFrame());
  [awaited] = await submit([{ ...(await formToSample()), description }]);
  const stays = draft.video === video && draft.sound === sound && draft.description !== null && !draft.generate;
  if (!stays) return cancel(awaited);
  change({ description, material: awaited });
  return follow();
};
const follow = () => {
  const job = jobOf(draft);
  if (job?.id === awaited && !BUSY.includes(job.state)) {
    awaited = "";
    if (job.state === "done") playBar();
    if (job.state === "failed") complain("description", sentence(job.error));
  }
  show();
};
const makePicture = async () => {
  complain("description", "");
  if (typedName()) return choose(typedName());
  if (needsWords && !words.value.trim())
    return complain(
      "description",
      text(draft.generate || !draft.sound?.id ? "paper.needs_words" : "describe.needs_words"),
    );
  isStarting = true;
  show();
  const isThere = await clip.need();
  if (isThere) await attempt(sample);
  isStarting = false;
  show();
  return isThere || clip.agree.focus();
};
element.addEventListener("submit", (event) => {
  event.preventDefault();
  allowSounds(); // within the click, so that Safari plays them afterwards
  makePicture();
});
words.addEventListener("input", show);

const prepare = debounce(async () => {
  if (draft.description === null || !draft.video) return;
  const form = draft.generate ? wholeForm("all", {}, isWanted) : formToSample();
  const presets = draft.generate ? diffusion.FORMS.map((name) => presetOf([draft], name)) : [draft.preset];
  const ask = async (preset) => (await post("/price", { ...(await form), preset })).seconds;
  prices = await Promise.all(presets.map((preset) => ask(preset).catch(orElse(null))));
  show();
}, SETTLE);
// Choose a description in place of an effect. A ready material plays at once. A synthetic sound belongs to the effect
// that it came with, and stays only to guide diffusion, which also keeps what the sound is said to be.
export const choose = (material = "", generate = false, joined = false) => {
  allowSounds();
  const isNew =
    draft.description === null ||
    generate !== draft.generate ||
    (material && (material !== draft.description || draft.material !== READY));
  const keepsSound = generate ? draft.sound : isRecording(draft.sound);
  const silent = keepsSound ? {} : { sound: NO_SOUND, loop: false, offset: 0, points: [] };
  const described = { description: material, material: material && READY, generate };
  if (isNew) change({ ...NO_EFFECT, ...silent, ...described, heardAs: generate ? draft.heardAs : "" }, joined);
  if (material) {
    region.choose(false);
    return playBar();
  }
  element.scrollIntoView({ block: "nearest" });
  return (generate && !needsWords ? begin : words).focus();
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
  if (draft.material === READY) clip.element.hidden = true;
  else if (draft.description !== null) clip.look();
  show();
};
watch(["description", "material"], showWords);
watch(["description", "preset", "settings", "video", "start", "end", "span", "filmFrames", "object"], prepare);
// Keyframes whose region was repaired are made again at once. Their surfaces are not sampled again.
let film = null;
const remake = debounce(() => {
  if (region.choosing) return;
  if (film && draft.generate && !generatedJob() && fingerprint({ repairs: film.repairs }) === film.from) makePicture();
  film = draft.diffusion === "keyframes" && generatedFilm() && { from: fingerprint(), repairs: draft.repairs };
}, 0);
watch(null, remake);
watchJobs(remake);
region.watchChoosing(remake);
watch(["generate"], () => (prices = []));
watch(["frame", "diffusion"], show);
chosen.watchChosen(show);
watchReading(show);
watchJobs(follow);
export const start = () => {
  showWords();
  prepare();
};
