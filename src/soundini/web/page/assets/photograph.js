// A photograph becomes a film that lasts until its last sound ends. Moving or trimming a bar does not change that.
import { draft, put, soundRows, watch } from "./draft.js";

const SILENT = 5; // seconds of a film without a sound
const lengths = new Map([["", SILENT]]); // seconds of sounds, by their ids

const fit = () => {
  const longest = draft.video?.facts;
  if (!longest?.is_photograph || !soundRows().every(({ sound }) => lengths.has(sound.id))) return;
  const hasBars = soundRows().some(({ span }) => span);
  const ends = soundRows().map(({ sound, offset, span }) => (span ? 0 : lengths.get(sound.id) + offset));
  if (hasBars) ends.push(draft.filmFrames / longest.frame_rate);
  const seconds = ends.length ? Math.max(...ends) : SILENT;
  const frames = Math.min(longest.frames, Math.max(1, Math.ceil(seconds * longest.frame_rate - 0.001)));
  if (frames === draft.filmFrames) return;
  const inside = (time) => (time !== null && time * longest.frame_rate < frames ? time : null);
  put({
    filmFrames: frames,
    start: inside(draft.start),
    end: inside(draft.end),
    frame: Math.min(draft.frame, frames - 1),
  });
};
export const noteLength = (sound, seconds) => {
  lengths.set(sound, seconds);
  fit();
};
watch(["video", "sound", "others", "offset"], fit);
