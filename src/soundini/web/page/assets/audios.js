// Play the sound of each bar along with the video.
import { draft, isOwn, levelOf, MOST_ROWS, rows, soundAt, soundRows, watch } from "./draft.js";
import { icon, ICONS, make, makeButton, text } from "./dom.js";
import { isMute } from "./effects.js";
import { heardOf } from "./heard.js";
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

// As in media/output_sound.py: a sound pauses below this level, or below this share of its highest, for so many seconds.
// If it then goes on, the pause must last for a lull.
const [INAUDIBLE, FADED, PAUSE, LULL] = [0.001, 0.01, 0.25, 2];
const CREST = 4; // ratio of the peaks of a noise to its level
const SOON = 0.1; // seconds after which the meter shows a sound
let context = null;
const faders = new Map(); // by element; its own volume ends at 1, and phones ignore it
const faderOf = (element) => {
  if (!faders.has(element)) {
    context ??= new AudioContext();
    const [fader, meter] = [new GainNode(context), new AnalyserNode(context)];
    context.createMediaElementSource(element).connect(fader).connect(meter).connect(context.destination);
    faders.set(element, { gain: fader.gain, meter, heardAt: -Infinity });
  }
  return faders.get(element);
};
const setLevel = (element, level) => {
  if (level !== 1 || faders.has(element)) faderOf(element).gain.value = level;
};
let highest = 0;
// Return whether the waveform of a row's recording rises again within some seconds of one of its own.
const goesOn = (row, from, seconds) => {
  const { recording = [], recording_seconds: lasts } = heardOf(row) ?? {};
  const least = Math.max(CREST * INAUDIBLE, FADED * Math.max(...recording));
  return recording.some((peak, i) => {
    const ahead = (i * lasts) / recording.length - from;
    const due = ahead < 0 && row.loop ? ahead + lasts : ahead;
    return peak >= least && due >= 0 && due < seconds;
  });
};
const pauses = (audio, row) => {
  if (audio.paused) return true;
  const fader = faderOf(audio);
  const samples = new Float32Array(fader.meter.fftSize);
  fader.meter.getFloatTimeDomainData(samples);
  const level = Math.hypot(...samples) / Math.sqrt(samples.length);
  highest = Math.max(highest, level);
  const least = INAUDIBLE * (highest >= INAUDIBLE ? Math.min(1, fader.gain.value) : 1);
  if (level >= Math.max(least, FADED * highest)) fader.heardAt = context.currentTime;
  const quiet = context.currentTime - fader.heardAt;
  return quiet >= PAUSE && !goesOn(row, audio.currentTime - SOON, LULL - quiet);
};
watch(["sound", "others", "volume"], () => (highest = 0));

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
  const hasOwn = ["source", "mix"].includes(draft.audio) || (hasNew && soundRows().some(isOwn));
  const first = each.find((row) => row.sound);
  const own = hasNew && each.find((row) => isOwn(row) && soundAt(time, row, Infinity) !== null);
  setLevel(source, own ? levelOf(own, own === first) : 1);
  audios.forEach((audio, i) => {
    const isHeard = hasNew && each[i]?.sound?.id && !isOwn(each[i]) && !isMute(each[i]);
    if (isHeard) setLevel(audio, levelOf(each[i], each[i] === first));
    playAt(audio, isHeard ? soundAt(time, each[i], audio.duration) : null);
  });
  const fillsPause =
    ["auto", "synthetic"].includes(draft.audio) && audios.map((audio, i) => pauses(audio, each[i])).every(Boolean);
  const isReplaced = soundRows().some((row) => row.sound.id || !hasNew);
  source.muted = isMuted || (isReplaced && !hasOwn && !fillsPause);
};
export const start = () => {
  const each = rows();
  audios.forEach((audio, i) => load(audio, each[i]?.sound && !isOwn(each[i]) ? each[i].sound.id : null));
};
watch(["sound", "others", "row"], start);
