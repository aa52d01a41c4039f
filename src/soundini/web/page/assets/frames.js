// Convert between frames and seconds. Phones and screen recorders space their frames unevenly.
import { get } from "./api.js";

const known = new Map(); // when each frame begins and the last one ends, by the ids of videos; empty for even ones

export const loadTimes = async (video) => {
  if (!video || known.has(video.id)) return;
  const times = await get(`/files/${video.id}/times`).catch(() => null); // playing reports what is wrong
  if (times) known.set(video.id, times);
};
export const rateOf = (video) => video?.facts.frame_rate ?? 25;
// In both, 2.5 is the middle of frame 2.
export const toSeconds = (video, frame) => {
  const times = known.get(video?.id);
  if (!times?.length) return frame / rateOf(video);
  const whole = Math.min(times.length - 2, Math.max(0, Math.floor(frame)));
  return times[whole] + (frame - whole) * (times[whole + 1] - times[whole]);
};
export const toFrames = (video, time) => {
  const times = known.get(video?.id);
  if (!times?.length) return time * rateOf(video);
  let [low, high] = [0, times.length - 1];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    [low, high] = times[middle] <= time ? [middle, high] : [low, middle];
  }
  return Math.max(0, low + (time - times[low]) / (times[high] - times[low] || 1));
};
