// Sample a material for some words, or for the sound itself. That is a job, whose result is then played like an effect.
// The first time, the visitor is asked before the server downloads CLIP. The name of a ready material needs neither.
import { orElse, post } from "./api.js";
import { askingFor } from "./asking.js";
import { allowSounds } from "./audios.js";
import * as region from "./choosing.js";
import { change, draft, formOf, lastFrame, marksOf, NO_EFFECT, watch } from "./draft.js";
import { debounce, duration, make, sentence, text } from "./dom.js";
import { isRecording, materials, NO_SOUND, READY } from "./effects.js";
import { BUSY, cancel, find, submit, watchJobs } from "./jobs.js";
import { seenFrame } from "./lane.js";
import { place } from "./layers.js";
import { goTo, playBar } from "./playback.js";
import { complain, problemOf } from "./problems.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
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
const isOpen = () => draft.description !== null && !draft.generate;
const clip = askingFor("clip", () => isOpen() && attempt(sample));
// Nothing above the button changes its height when it is pressed, so it stays under the pointer.
export const beginRow = make("div", { class: "describe-words" }, words, begin);
export const element = make(
  "form",
  { class: "describe", hidden: true, "aria-label": text("describe.title") },
  beginRow,
  make("datalist", { id: "materials" }, ...materials.map((value) => make("option", { value }))),
  hint,
  clip.element,
  problemOf("description", ["description", "material", "sound"]),
);
words.setAttribute("list", "materials");

const typedName = () => materials.find((name) => name === words.value.trim().toLowerCase());
const advice = (job) => {
  if (typedName() && !job) return text("describe.ready");
  if (job?.state === "done") return text("describe.made");
  return price && !job?.eta_seconds ? text("describe.takes", { time: duration(price) }) : "";
};
const show = () => {
  const job = find(draft.material);
  element.hidden = !isOpen();
  begin.disabled = BUSY.includes(job?.state) || isStarting;
  begin.hidden = draft.material === READY && typedName() === draft.description;
  words.placeholder = text(needsWords ? "describe.example" : "describe.or_sound");
  hint.textContent = advice(job);
  hint.hidden = !hint.textContent;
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
const sample = async () => {
  const description = words.value.trim();
  const { video, sound } = draft;
  goTo(marksOf(draft)[0]?.frame ?? seenFrame());
  [awaited] = await submit([{ ...(await formToSample()), description }]);
  const stays = draft.video === video && draft.sound === sound && isOpen();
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
  if (typedName()) return choose(typedName());
  if (needsWords && !words.value.trim())
    return complain("description", text(!draft.sound?.id ? "paper.needs_words" : "describe.needs_words"));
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
  if (!isOpen() || !draft.video) return;
  price = (await post("/price", await formToSample()).catch(orElse({}))).seconds;
  show();
}, SETTLE);
// Choose a description in place of an effect. A ready material plays at once. A synthetic sound belongs to the effect
// that it came with.
export const choose = (material = "", joined = false) => {
  allowSounds();
  const isNew = !isOpen() || (material && (material !== draft.description || draft.material !== READY));
  const silent = isRecording(draft.sound) ? {} : { sound: NO_SOUND, loop: false, offset: 0, points: [] };
  if (isNew) change({ ...NO_EFFECT, ...silent, description: material, material: material && READY }, joined);
  if (material) {
    region.choose(false);
    return playBar();
  }
  element.scrollIntoView({ block: "nearest" });
  return words.focus();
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
  else if (isOpen()) clip.look();
  show();
};
watch(["description", "material", "generate"], showWords);
watch(
  ["description", "generate", "preset", "settings", "video", "start", "end", "span", "filmFrames", "object"],
  prepare,
);
watchJobs(follow);
export const start = () => {
  showWords();
  prepare();
};
