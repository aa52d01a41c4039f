// Play the sound of each bar along with the video.
import { draft, isOwn, MOST_ROWS, rows, soundAt, soundRows, watch } from "./draft.js";
import { make, text } from "./dom.js";
import { isMute } from "./effects.js";
import { load } from "./playable.js";
import { complain } from "./problems.js";
import { source } from "./stage.js";

const FAR = 0.25; // seconds by which a sound may be off
export const audios = Array.from({ length: MOST_ROWS }, () => make("audio", { preload: "auto" })); // one for each row
let refused = false;

export const silence = () => audios.forEach((audio) => audio.pause());
// Safari lets an element make a sound only after it was played within a click.
export const allowSounds = () => {
  refused = false;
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
  audios.forEach((audio, i) => {
    const isHeard = hasNew && each[i]?.sound?.id && !isOwn(each[i]) && !isMute(each[i]);
    playAt(audio, isHeard ? soundAt(time, each[i], audio.duration) : null);
  });
  const fillsPause = ["auto", "synthetic"].includes(draft.audio) && audios.every(({ paused }) => paused);
  const isReplaced = soundRows().some((row) => row.sound.id || !hasNew);
  source.muted = isReplaced && !hasOwn && !fillsPause;
};
export const start = () => {
  const each = rows();
  audios.forEach((audio, i) => load(audio, each[i]?.sound && !isOwn(each[i]) ? each[i].sound.id : null));
};
watch(["sound", "others", "row"], start);
