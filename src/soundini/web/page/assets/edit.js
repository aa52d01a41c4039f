// Receive the drawn frames of the edit, in order from the current frame on. They are kept until a setting changes.
import { streamFrames } from "./api.js";
import { draft, facts, frameAt, lastFrame, partSeconds, partStart, soundRows, watch } from "./draft.js";
import { debounce } from "./dom.js";
import { wholeForm } from "./layers.js";
import { complain } from "./problems.js";

const LONG_PART = 15; // seconds; of a longer one, only what is played is drawn
const STILL_FRAMES = 6; // drawn frames of it while nothing plays
const MAX_WAIT = 3000; // milliseconds after which a piece is played, even if it has to wait again
const PIECE = 1; // seconds
const BURST = 60; // milliseconds between frames that were drawn together
const TRY_AGAIN = 3000;
const MAX_FAILURES = 20; // until something is changed
const pictures = new Map(); // by the number of the frame in the video
const listeners = [];
let stream = null; // {abort, received, began, last, rate}
let pending = false; // whether something changed, and drawing starts in a moment
let held = false; // while a region is chosen
let plays = false;
let retry = 0;
let failures = 0;

export const pictureOf = (frame) => pictures.get(frame) ?? null;
export const watchEdit = (work) => listeners.push(work);
const report = (frame) => listeners.forEach((work) => work(frame));
export const isDrawing = () => pending || stream !== null;

const firstFrame = () => frameAt(partStart());
const missingFrom = (frame) => {
  let next = frame;
  while (next <= lastFrame() && pictures.has(next)) next += 1;
  return next;
};
const stop = () => {
  pending = false;
  clearTimeout(retry);
  stream?.abort.abort();
  stream = null;
};
const mayRest = () => !plays && partSeconds() > LONG_PART && stream.received >= STILL_FRAMES;

// Measure how many frames a second arrive.
const measure = (mine) => {
  const now = performance.now();
  if (now - mine.last > BURST) {
    if (mine.received > 1) mine.rate = (1000 * mine.received) / (now - mine.began);
    else [mine.received, mine.began] = [0, now]; // a single first frame may come long before the others
  }
  mine.received += 1;
  mine.last = now;
};
// Draw the edit from a frame on.
export const drawFrom = async (frame) => {
  stop();
  if (!facts() || !soundRows().length || held) return;
  const mine = { abort: new AbortController(), received: 0, began: 0, last: -BURST, rate: 0 };
  stream = mine;
  report(null);
  const take = (number, picture) => {
    if (stream !== mine) return;
    measure(mine);
    pictures.set(number, picture);
    report(number);
    if (mayRest()) stop();
  };
  try {
    const form = await wholeForm("all");
    const at = Math.min(lastFrame(), Math.max(firstFrame(), frame));
    if (stream === mine) await streamFrames({ ...form, at }, take, mine.abort.signal);
  } catch (error) {
    if (error.name === "AbortError" || stream !== mine) return;
    if (error.status) complain(error.field, error.message) || complain("heard", error.message);
    else if (failures++ < MAX_FAILURES) retry = setTimeout(drawFrom, TRY_AGAIN, frame); // the server is away
  }
  if (stream !== mine) return;
  stream = null;
  report(null);
};

// Return whether the frames from this one on will arrive at least as fast as they are played.
const isEnough = (frame) => {
  const next = missingFrom(frame);
  if (next > lastFrame()) return true;
  return (
    Boolean(stream?.rate) && (lastFrame() + 1 - next) / stream.rate <= (lastFrame() + 1 - frame) / facts().frame_rate
  );
};
// Wait until the edit can be played from a frame on.
export const enough = (frame) =>
  new Promise((resolve) => {
    plays = true;
    if (!stream && missingFrom(frame) <= lastFrame()) drawFrom(missingFrom(frame));
    const asked = performance.now();
    const look = () => {
      const waited = performance.now() - asked > MAX_WAIT && missingFrom(frame) >= frame + PIECE * facts().frame_rate;
      if (!plays || !stream || waited || isEnough(frame)) resolve();
      else setTimeout(look, 40);
    };
    look();
  });
export const rest = () => {
  plays = false;
};
export const hold = (wanted) => {
  held = wanted;
  if (held) stop();
  else drawSoon();
};

const drawSoon = debounce(() => {
  pending = false;
  if (!pictures.has(draft.frame) && !(plays && stream)) drawFrom(draft.frame);
  else report(null);
}, 250);
// Draw all frames again after a change of the edit. Opening another row changes nothing.
const SHARED = ["preset", "start", "end", "feather", "dilate", "seed", "words", "settings"];
const madeFrom = () => JSON.stringify([draft.video?.id, soundRows(), SHARED.map((name) => draft[name])]);
let drawnFrom = madeFrom();
watch(null, (names) => {
  if (names.every((name) => name === "frame")) return;
  const now = madeFrom();
  if (now === drawnFrom) return;
  drawnFrom = now;
  stop();
  pictures.clear();
  failures = 0;
  pending = Boolean(facts() && soundRows().length && !held);
  report(null);
  drawSoon();
});
watch(["frame"], () => !plays && drawSoon());
export const start = drawSoon;
