// The fields that show the video and the sound of the open row, and by which files are chosen.
import { draft, facts, watch } from "./draft.js";
import { brief, icon, ICONS, make, makeButton, text } from "./dom.js";
import { isSynthetic } from "./effects.js";
import { takeIn } from "./intake.js";
import { watchGoingOn } from "./notice.js";
import { play } from "./playback.js";
import { problemOf } from "./problems.js";
import * as recorder from "./recorder.js";
import { setSound } from "./sources.js";
import { awaited, claim, sendingOf, watchSending } from "./uploads.js";

const ACCEPT = {
  video: "video/*,image/*,audio/*,.heic,.mkv,.mov,.avi,.webm,.json",
  sound: "audio/*,video/*",
  recipe: ".json,video/*,audio/*",
};

const chooserOf = (kind) => {
  const chooser = make("input", {
    type: "file",
    accept: ACCEPT[kind],
    multiple: true,
    hidden: true,
    "data-kind": kind,
    tabindex: "-1",
    "aria-hidden": "true",
  });
  chooser.addEventListener("change", () => {
    if (chooser.files?.length) takeIn(chooser.files, kind);
    chooser.value = "";
    play.focus(); // so that Space plays, and does not open the chooser again
  });
  return chooser;
};
const choosers = { video: chooserOf("video"), sound: chooserOf("sound"), recipe: chooserOf("recipe") };
const choose = (kind) => choosers[kind].click();

const pill = (kind) => {
  const name = make("span", { class: "pill-name" });
  const more = make("span", { class: "pill-facts" });
  const bar = make("progress", { max: 1, value: 0, hidden: true, "aria-label": text("drop.sending") });
  const button = makeButton(
    { class: "pill-main", onclick: () => choose(kind) },
    icon(ICONS[kind]),
    make("span", { class: "pill-words" }, name, more),
    bar,
  );
  const problem = problemOf(kind, [kind]);
  watchGoingOn(() => (problem.hidden = true));
  const stop = makeButton({ class: "small", hidden: true, onclick: () => claim(kind) }, text("action.cancel"));
  const actions = make("div", { class: "pill-actions" }, stop);
  const element = make("div", { class: "pill", "data-kind": kind }, button, actions, problem);
  // Show how far an upload is, and return that in words.
  const showSending = () => {
    const sending = sendingOf(kind);
    if (sending && bar.hidden) element.scrollIntoView({ block: "nearest" });
    bar.hidden = stop.hidden = !sending;
    bar.value = sending?.share ?? 0;
    return sending ? text("drop.sent", { name: sending.name, percent: Math.floor(100 * sending.share) }) : "";
  };
  return { element, button, bar, stop, problem, name, more, actions, showSending };
};
const [video, sound] = [pill("video"), pill("sound")];

const takeOwn = () => {
  claim("sound");
  awaited(setSound({ id: "self", label: text("sound.own_label") }));
};
const own = makeButton({ class: "small", "aria-pressed": "false", onclick: takeOwn }, text("sound.own"));
sound.actions.append(own, recorder.button);

const dropTitle = make("strong", {});
const dropHere = makeButton(
  { class: "drop-here", onclick: () => choose("video") },
  icon(ICONS.video),
  dropTitle,
  make("span", {}, text("video.hint")),
);
export const first = make("div", { class: "first" }, dropHere);
export const recipeButton = makeButton(
  { class: "link opens-recipe", title: text("recipe.hint"), onclick: () => choose("recipe") },
  icon(ICONS.recipe),
  make("span", {}, text("recipe.title")),
);

const inWords = (known) =>
  text(known.is_photograph ? "photo.facts" : "video.facts", {
    width: known.width,
    height: known.height,
    seconds: brief(known.seconds),
    sound: text(known.has_sound ? "video.with_sound" : "video.without_sound"),
  });
const showVideo = () => {
  const [known, sent] = [facts(), video.showSending()];
  const homes = known ? [video.actions, video.element, video.button] : [first, first, dropHere];
  [video.stop, video.problem, video.bar].forEach((part, i) => part.parentElement !== homes[i] && homes[i].append(part));
  video.element.hidden = !known;
  dropTitle.textContent = sent || text("video.title");
  video.name.textContent = draft.video?.label ?? text("video.title");
  video.more.textContent = sent || (known ? inWords(known) : "");
  video.button.title = text("video.other");
  own.hidden = !known?.has_sound;
  document.body.classList.toggle("has-video", Boolean(known));
};
const showSound = () => {
  const isMadeUp = isSynthetic(draft.sound) || draft.sound?.id === "";
  const hint = isMadeUp ? "sound.synthetic" : draft.sound ? "sound.other" : "sound.hint";
  sound.name.textContent = draft.sound?.label ?? text("sound.title");
  sound.more.textContent = sound.showSending() || text(hint);
  sound.element.classList.toggle("is-held", Boolean(draft.sound));
  own.setAttribute("aria-pressed", String(draft.sound?.id === "self"));
};
export const start = () => {
  showVideo();
  showSound();
};
watch(["video", "sound", "others", "filmFrames"], start);
watchSending(start);
export const videoPill = video.element;
export const element = make(
  "section",
  { class: "media", "aria-label": text("step_media") },
  sound.element,
  ...Object.values(choosers),
);
