// Say what the models hear in the open bar.
import { Problem } from "./api.js";
import { get } from "./api.js";
import { chooseEffect } from "./corrections.js";
import {
  barOf,
  change,
  draft,
  frameAt,
  isOwn,
  MOST_ROWS,
  partStart,
  put,
  soundRows,
  splitRow,
  watch,
} from "./draft.js";
import { debounce, make, makeButton, text } from "./dom.js";
import { effectOf, generates, isSynthetic, soundName } from "./effects.js";
import * as generate from "./generate.js";
import { isPlanned } from "./generated.js";
import { answerFor, heardOf, isSilent, likeliest, watchHeard } from "./heard.js";
import { seenFrame, toLoudest } from "./lane.js";
import * as marks from "./marks.js";
import { noteLength } from "./photograph.js";
import * as picker from "./picker.js";
import { complain, problemOf } from "./problems.js";
import { ask } from "./stage.js";
import { lacking } from "./suits.js";

const SILENT = 0.003; // largest sample
const NOTICED = 0.15; // share from which a further effect is named
const LEAST = 0.01; // share of a guess that is offered
const ALL = 0.9; // share of a bar from which one stretch is all of it
export let classes = [];
let isFresh = true; // whether the sound is new

const said = make("span", {});
const advice = make("span", { class: "hint" });
const problem = problemOf("heard", ["heardAs", "sound"]);
const remedy = (key, onclick) => {
  const words = make("span", {});
  const button = makeButton({ class: "small", onclick }, text(key));
  return [make("p", { class: "warning", hidden: true }, words, button), words];
};
const [short, until] = remedy("look.loop", () => change({ loop: true }));
const [silent, where] = remedy("heard.use_loudest", () => {
  isFresh = true;
  toLoudest();
});
const words = make("input", { type: "text", maxlength: "500", placeholder: text("heard.text_info") });
words.addEventListener("change", () => change({ words: words.value.trim() }));
const inWords = make("label", { class: "in-words", hidden: true }, make("span", {}, text("heard.text")), words);
// A button that takes one of the guesses. It stays the same element, so that it keeps the focus while the page changes.
const guessButton = () => makeButton({ class: "small", onclick: ({ target }) => chooseEffect(target.value) });
const answers = [guessButton(), guessButton()];
const instead = guessButton();
const offer = (button, name, label) => Object.assign(button, { hidden: !name, value: name ?? "", textContent: label });
export const element = make(
  "section",
  { class: "heard", hidden: true, "aria-label": text("heard.title") },
  make("p", { class: "heard-line", role: "status" }, said, advice),
  instead,
  marks.element,
  silent,
  short,
  inWords,
  problem,
);
const toPicker = makeButton({ class: "small strong", onclick: () => picker.open() }, text("plan.open"));

const say = (heard) => {
  const [name, share] = likeliest(heard);
  const isOpen = !generates && draft.description === null; // otherwise the card says it
  const named = (key, words, share) => text(key, { name: words, share: Math.round(100 * share) });
  const others = Object.entries(heard?.mean ?? {}).filter(([one, share], i) => i && share >= NOTICED && effectOf(one));
  const more = others.map(([one, share]) => named("heard.also", soundName(one), share)).join("");
  const undrawn = heard?.undrawn && Object.entries(heard.guesses).find(([one]) => !effectOf(one));
  const is = name && named("heard.is", ...(undrawn || [soundName(name), share])) + more;
  const line = !isOpen || draft.heardAs ? "" : heard ? is : draft.sound?.id ? text("heard.listening") : "";
  if (said.textContent !== line) said.textContent = line;
  const offered = Object.keys(heard?.mean ?? {}).filter((one) => effectOf(one) && heard.mean[one] >= LEAST);
  const next = isOpen ? offered.find((one) => one !== (draft.heardAs || name)) : undefined;
  offer(instead, next, next && text("heard.instead", { name: soundName(next) }));
  answers.forEach((button, i) => offer(button, offered[i], offered[i] && soundName(offered[i])));
  if (!heard || draft.heardAs || !isOpen) ask("");
  else if (heard.undrawn) ask(text("heard.undrawn", { name: heard.undrawn }), toPicker);
  else if (heard.sure) ask("");
  else if (name === "none") ask(text("heard.unsure"), toPicker);
  else ask(text("guess.unsure"), make("span", { class: "answers" }, ...answers));
};
const warn = (heard) => {
  silent.hidden = short.hidden = true;
  if (!heard || isSynthetic(draft.sound)) return;
  silent.hidden = !isSilent(heard) && !heard.opens_quietly;
  where.textContent = text("heard.silent", { moment: heard.loudest.toFixed(1) });
  const ends = (heard.seconds * (heard.peaks.findLastIndex((level) => level > SILENT) + 1)) / heard.peaks.length;
  short.hidden = !silent.hidden || draft.loop || heard.seconds - ends <= Math.max(0.3, 0.1 * heard.seconds);
  until.textContent = text("heard.short", { until: ends.toFixed(1), seconds: heard.seconds.toFixed(1) });
};
// Say which parts of a picture the sound needs.
const advise = debounce(async () => {
  const name = draft.heardAs || likeliest(heardOf(draft))[0];
  const needs = draft.sound && name && draft.description === null && !isPlanned(draft) ? await lacking(name) : [];
  const parts = needs.map((part) => text(`part.${part}`)).join(", ");
  advice.textContent = parts && `${said.textContent && " · "}${text("heard.suits", { parts })}`;
}, 500);

// Where nothing is generated, each stretch that is heard in the video's own sound becomes a bar. With
// other sounds, a loud moment is shown first.
const welcome = ({ stretches, seconds }) => {
  const [begin] = barOf(draft);
  const isPlain = !generates && isOwn(draft) && !draft.heardAs && draft.description === null;
  const found = isPlain ? stretches.slice(0, MOST_ROWS - draft.others.length) : [];
  isFresh = false;
  if (found.length && found[0][1] - found[0][0] < ALL * seconds)
    splitRow(
      found.map(([from, to, heardAs]) => ({
        heardAs,
        span: [from, to].map((time) => Number((begin + time).toFixed(3))),
      })),
    );
  else if (draft.frame === frameAt(partStart()) && seenFrame() !== draft.frame) put({ frame: seenFrame() });
};
const show = () => {
  const answer = answerFor(draft);
  const heard = heardOf(draft);
  element.hidden = !draft.video;
  element.ariaBusy = String(Boolean(draft.sound?.id) && !answer);
  const isSpeech = likeliest(heard)[0] === "none" && !heard.undrawn;
  generate.setNeedsWords((isSpeech && !draft.heardAs) || !draft.sound?.id);
  say(heard);
  warn(answer && heard);
  advise();
};
watch(["video", "sound"], (names) => (isFresh = !names.includes("others")));
watch(null, (names) => String(names) !== "frame" && show());
watchHeard(() => {
  const answer = answerFor(draft);
  show();
  if (answer instanceof Error) {
    said.textContent = "";
    if (!(answer instanceof Problem && ["start", "end", "settings"].includes(answer.field)))
      complain("heard", answer.message);
  } else if (answer && isFresh) welcome(answer);
  for (const heard of soundRows().map(heardOf)) if (heard) noteLength(heard.sound, heard.recording_seconds);
});
watch(["words"], () => (words.value = draft.words));
export const start = async () => {
  classes = (await get("/sound-classes").catch(() => [])).filter((name) => name !== "none");
  inWords.hidden = classes.length > 0;
  words.value = draft.words;
  isFresh = !draft.sound;
  picker.start(classes);
  marks.start();
  show();
};
