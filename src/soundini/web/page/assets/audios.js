// Play the sound of each bar along with the video.
import { barOf, draft, isOwn, levelOf, MOST_ROWS, rows, soundAt, soundRows, watch } from "./draft.js";
import { icon, ICONS, make, makeButton, text } from "./dom.js";
import { isMute } from "./effects.js";
import { answerFor } from "./heard.js";
import { load } from "./playable.js";
import { complain } from "./problems.js";
import { screen, source } from "./stage.js";

const FAR = 0.25; // seconds by which a sound may be off
export const audios = Array.from({ length: MOST_ROWS }, () => make("audio", { preload: "auto" })); // one for each row
let refused = false;
let isMuted = false; // only while playing: the download keeps its sound
const mute = makeButton({ class: "tool mute", "aria-label": text("time.mute") });
const setMuted = (on) => {
  isMuted = on;
  for (const audio of audios) audio.muted = on;
  mute.setAttribute("aria-pressed", String(on));
  mute.replaceChildren(icon(on ? ICONS.muted : ICONS.speaker));
};
mute.addEventListener("click", () => setMuted(!isMuted));
setMuted(false);
screen.after(mute);

/** @type {AudioContext | null} */
let context = null;
const faders = new Map(); // by element; its own volume ends at 1, and phones ignore it
const faderOf = (element) => {
  if (!faders.has(element)) {
    context ??= new AudioContext();
    const fader = new GainNode(context);
    context.createMediaElementSource(element).connect(fader).connect(context.destination);
    faders.set(element, fader);
  }
  return faders.get(element);
};
const setLevel = (element, level) => {
  if (level !== 1 || faders.has(element)) faderOf(element).gain.value = level;
};
// Return the factor by which the sound of a row ducks under the video's talk, at a second of the video.
const duckingAt = (time, row) => {
  const corners = (["auto", "synthetic"].includes(draft.audio) && answerFor(row)?.ducking) || [];
  const since = time - barOf(row)[0];
  const next = corners.findIndex(([second]) => second > since);
  if (next < 1) return 1;
  const [[begin, from], [end, to]] = corners.slice(next - 1);
  return 10 ** ((from + ((to - from) * (since - begin)) / (end - begin)) / 20);
};

export const silence = () => audios.forEach((audio) => audio.pause());
// Safari lets an element make a sound only after it was played within a click.
export const allowSounds = () => {
  refused = false;
  if (navigator.userActivation?.isActive) (context ??= new AudioContext()).resume();
  for (const element of [source, ...audios].filter(({ paused }) => paused)) {
    element.play().catch(() => {});
    element.pause();
  }
};
const refuse = ({ name }) => {
  if (name !== "NotAllowedError") return;
  refused = true;
  complain("timeline", text("time.refused"));
};
const playAt = (audio, due) => {
  if (due === null || refused || audio.error) return audio.pause();
  if (audio.paused || Math.abs(audio.currentTime - due) > FAR) audio.currentTime = due;
  if (audio.paused) audio.play().catch(refuse);
  return undefined;
};
// Play the sounds of the result from a second of the video on. The video plays its own.
export const sound = (time) => {
  const each = rows();
  const hasNew = !["source", "none"].includes(draft.audio);
  const hasOwn = !["guide", "none"].includes(draft.audio) || (hasNew && soundRows().some(isOwn));
  const first = each.find((row) => row.sound);
  const own = hasNew && each.find((row) => isOwn(row) && soundAt(time, row, Infinity) !== null);
  setLevel(source, own ? levelOf(own, own === first) : 1);
  audios.forEach((audio, i) => {
    const isHeard = hasNew && each[i]?.sound?.id && !isOwn(each[i]) && !isMute(each[i]);
    if (isHeard) setLevel(audio, levelOf(each[i], each[i] === first) * duckingAt(time, each[i]));
    playAt(audio, isHeard ? soundAt(time, each[i], audio.duration) : null);
  });
  const isReplaced = soundRows().some((row) => row.sound.id || !hasNew);
  source.muted = isMuted || (isReplaced && !hasOwn);
};
export const start = () => {
  const each = rows();
  audios.forEach((audio, i) => load(audio, each[i]?.sound && !isOwn(each[i]) ? each[i].sound.id : null));
};
watch(["sound", "others", "row"], start);
