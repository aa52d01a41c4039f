// Show what the models hear.
import { get, post } from "./api.js";
import { change, draft, formOf, frameAt, partStart, POINTS, put, watch } from "./draft.js";
import { debounce, make, text } from "./dom.js";
import * as describe from "./describe.js";
import * as panel from "./effect-panel.js";
import { heardEffects, isSynthetic, soundName } from "./effects.js";
import { noteLength } from "./photograph.js";
import { complain, problemOf } from "./problems.js";
import { seenFrame, showHeard, toLoudest } from "./lane.js";
import * as marks from "./marks.js";
import { ask } from "./stage.js";
import { lacking } from "./suits.js";

const SILENT = 0.003; // largest sample
const UNSEEN = 0.02; // strength below which no effect is visible
export let classes = [];
let asking = null;
let kept = null; // the last analysis

const said = make("span", {});
const advice = make("span", { class: "hint" });
const line = make("p", { class: "heard-line", role: "status" }, said, advice);
const until = make("span", {});
const problem = problemOf("heard", ["heardAs", "sound"]);
const repeat = make(
  "button",
  { type: "button", class: "small", onclick: () => change({ loop: true }) },
  text("look.loop"),
);
const short = make("p", { class: "warning", hidden: true }, until, repeat);
const words = make("input", {
  type: "text",
  maxlength: "500",
  placeholder: text("heard.text_info"),
  "aria-label": text("heard.text"),
});
words.addEventListener("change", () => change({ words: words.value.trim() }));
const inWords = make("label", { class: "in-words", hidden: true }, make("span", {}, text("heard.text")), words);
const where = make("span", {});
const useLoudest = make(
  "button",
  {
    type: "button",
    class: "small",
    onclick: () => {
      fresh = true;
      toLoudest();
    },
  },
  text("heard.use_loudest"),
);
const silent = make("p", { class: "warning", hidden: true }, where, useLoudest);
export const element = make(
  "section",
  { class: "heard", hidden: true, "aria-label": text("heard.title") },
  line,
  marks.element,
  silent,
  short,
  inWords,
  problem,
);

const toDescribe = make(
  "button",
  { type: "button", class: "small strong", onclick: () => describe.choose() },
  text("describe.title"),
);

const likeliest = (heard) => Object.entries(heard.mean)[0] ?? ["", 0];
const show = (heard) => {
  const [name, share] = likeliest(heard);
  const meant = classes.includes(draft.heardAs);
  panel.markHeard(name, heard.sure, Boolean(heard.undrawn));
  describe.setNeedsWords((name === "none" && !heard.undrawn) || isSynthetic(draft.sound));
  said.textContent =
    meant || draft.description
      ? text("heard.now", { name: draft.description || soundName(draft.heardAs) })
      : name
        ? text("heard.is", { name: heard.undrawn || soundName(name), share: Math.round(100 * share) })
        : "";
  silent.hidden = Math.max(...heard.envelope) > UNSEEN;
  where.textContent = text("heard.silent", { moment: heard.loudest.toFixed(1) });
  const last = heard.peaks.findLastIndex((level) => level > SILENT);
  const ends = (heard.seconds * (last + 1)) / heard.peaks.length;
  if (draft.heardAs || draft.description !== null) ask("");
  else if (heard.undrawn) ask(text("heard.undrawn", { name: heard.undrawn }), toDescribe);
  else ask(heard.sure ? "" : text("heard.unsure"));
  short.hidden = !silent.hidden || draft.loop || heard.seconds - ends <= Math.max(0.3, 0.1 * heard.seconds);
  until.textContent = text("heard.short", { until: ends.toFixed(1), seconds: heard.seconds.toFixed(1) });
};

// Say which parts of a picture the sound needs.
const advise = debounce(async () => {
  const name = draft.heardAs || (kept && likeliest(kept)[0]);
  const needs = draft.sound && name && draft.description === null ? await lacking(name) : [];
  advice.textContent = needs.length
    ? text("heard.suits", { parts: needs.map((part) => text(`part.${part}`)).join(", ") })
    : "";
}, 500);

// Move to a loud moment of a new sound, so that the first picture shows an effect.
let fresh = true;
const standWhereLoud = () => {
  if (fresh && draft.frame === frameAt(partStart()) && seenFrame() !== draft.frame) put({ frame: seenFrame() });
  fresh = false;
};

const hear = debounce(async () => {
  asking?.abort();
  if (!draft.video || !draft.sound) {
    element.hidden = true;
    return showHeard(null);
  }
  element.hidden = false;
  asking = new AbortController();
  element.setAttribute("aria-busy", "true");
  try {
    const form = formOf("all");
    const settings = form.settings.filter((line) => !line.startsWith(POINTS)); // the page bends the curve itself
    const heard = await post("/heard", { ...form, settings, heard_as: "" }, asking.signal);
    problem.hidden = true;
    element.removeAttribute("aria-busy");
    showHeard(heard);
    kept = heard;
    heardEffects.set(form.sound, likeliest(heard)[0]);
    noteLength(form.sound, heard.recording_seconds);
    show(heard);
    standWhereLoud();
    advise();
  } catch (error) {
    if (error.name === "AbortError") return undefined;
    element.removeAttribute("aria-busy");
    showHeard(null);
    kept = null;
    said.textContent = advice.textContent = "";
    ask("");
    short.hidden = silent.hidden = true;
    if (!["start", "end", "settings"].includes(error.field)) complain("heard", error.message);
  }
  return undefined;
}, 200);

watch(["video", "sound"], (names) => (fresh = !names.includes("others")));
watch(["video", "layers", "heardAs", "description"], advise);
watch(["sound"], () => {
  kept = null;
  showHeard(null);
  panel.markHeard();
  said.textContent = text("heard.listening");
  advice.textContent = "";
  ask("");
  short.hidden = silent.hidden = true;
});
watch(["video", "sound", "start", "end", "settings", "loop", "offset", "preset", "times", "description"], hear);
watch(["heardAs", "description"], () => {
  if (!kept) return;
  showHeard(kept);
  show(kept);
});
watch(["words"], () => (words.value = draft.words));
export const start = async () => {
  classes = (await get("/sound-classes").catch(() => [])).filter((name) => name !== "none");
  inWords.hidden = classes.length > 0;
  words.value = draft.words;
  panel.start(classes);
  marks.start();
  hear();
};
