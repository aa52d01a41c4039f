// Receive the drawn frames of the edit. Playing never waits for them: if they come too slowly, they are drawn smaller, and then
// fewer. After a change, the old frames stay, marked as such, until new ones replace them.
import { Problem, streamFrames, TRY_AGAIN } from "./api.js";
import { choosing, watchChoosing } from "./choosing.js";
import { draft, facts, frameRate, madeFrom, soundRows, watch } from "./draft.js";
import { debounce } from "./dom.js";
import * as following from "./following.js";
import { shownFilm, sketched } from "./generated.js";
import { watchJobs } from "./jobs.js";
import { isPlayed, wholeForm } from "./layers.js";
import { watchPlan } from "./plan.js";
import { complain, showRefusal } from "./problems.js";
import { share, watchReading } from "./reading.js";
import { isInStretch, narrowed, stretch } from "./stretch.js";

// From fine to coarse: the most pixels of a side, every how many frames one is drawn, and roughly what that costs.
const LEVELS = [
  { side: 800, step: 1, cost: 1 },
  { side: 480, step: 1, cost: 0.8 },
  { side: 320, step: 1, cost: 0.7 },
  { side: 320, step: 2, cost: 0.3 },
  { side: 240, step: 2, cost: 0.25 },
  { side: 240, step: 3, cost: 0.2 },
  { side: 240, step: 5, cost: 0.15 },
];
const SHARP = 0;
const SMOOTH = 4; // the coarsest level that does not judder. Drafts are no finer, which leaves time for reading the video
const WARMING = 3000; // milliseconds for which a stream is given time before it may judder
const SPARE = 1.2; // factor by which drawing should be faster than playing
const MEASURED = [500, 1500]; // least and most milliseconds over which its speed is measured
const BURST = 60; // milliseconds within which frames arrive that were drawn together
const LEAD = 0.08; // seconds by which drawing begins ahead, besides the time that its first frame takes
const LATENCY_GROWTH = 3; // most factor at a time: the first wait is spent on reading the video, which is done once
const LEAST_LATENCY = 0.15; // seconds
const RESERVE = 1; // seconds of drawn frames with which nothing needs to change
const SHORT_PART = 4; // seconds; a shorter one comes round before drawing could catch up with it
const LONG_PART = 15; // seconds; of a longer one, only what is played is drawn
const AHEAD = [10, 30]; // least and most seconds that are drawn ahead of what plays
const KEPT = 60; // seconds before and after it of which pictures are kept
const LARGE = 1e6; // pixels of a video that begins to play at the second level
const STILL_FRAMES = 6; // drawn frames of it while nothing plays
const SETTLE = 50; // milliseconds after a change, in which another may follow
const REFINE = 500; // and without a frame, after which the fine mattes are asked for
const MAX_FAILURES = 5; // until something is changed
const pictures = new Map(); // {jpeg, level, isOld} by the number of the frame in the video
const unknown = new Set(); // frames that were drawn before an object was followed there
const listeners = [];
/** @type {{abort: AbortController, level: number, arrivals: number[], last: number} | null} */
let stream = null;
let pending = false; // whether drawing starts in a moment
let exhausted = false; // whether the server has no more frames for these settings
/** @type {number | null} the frame that plays */
let playing = null;
let level = SHARP; // at which drawing kept up last
let latency = LEAST_LATENCY; // seconds until the first frame of a stream
let retry = 0;
let failures = 0;
/** @type {AbortController | null} aborts the drawing with fine mattes; it stays once that is over */
let refining = null;
export let mattes = "quick"; // then "fine", or "failed" if no fine frames came

const firstFrame = () => stretch()[0];
const frameCount = () => stretch()[1] + 1 - firstFrame();
const length = () => frameCount() / frameRate(); // seconds
// Outside the stretch under the bars, its beginning is what comes next.
const drawnFor = (frame) => (isInStretch(frame) ? frame : firstFrame());

export const isRefined = () => length() <= LONG_PART; // whether the preview gets the fine mattes of its download
const readyRows = () => soundRows().filter(isPlayed).map(sketched);
const hasEdit = () => readyRows().some(({ heardAs }) => heardAs !== "none") || shownFilm() !== null;
// Return the picture of a frame. While playing, the last one before it stands in for one that is missing.
export const pictureOf = (frame) => {
  if (!isInStretch(frame)) return null;
  for (let back = 0, most = playing === null ? 1 : frameCount(); back < most; back++) {
    const picture = pictures.get(back ? after(frame, most - back) : frame);
    if (picture) return picture;
  }
  return null;
};
export const isDrawn = (frame) => pictures.get(frame)?.isOld === false;
const isSharp = (frame) => isDrawn(frame) && pictures.get(frame).level === SHARP;
export const watchEdit = (work) => listeners.push(work);
const report = (frame) => listeners.forEach((work) => work(frame));
export const isDrawing = () => pending || stream !== null;
// Return whether the first frame of the edit is still to come.
export const isStarting = () => choosing || pending || stream?.arrivals.length === 0;
// Return whether the visitor waits for frames, or for an outline.
export const isBehind = () =>
  choosing ||
  (isDrawing() &&
    countFrom(playing ?? drawnFor(draft.frame), isDrawn) <
      Math.min(frameCount(), playing === null ? 1 : RESERVE * frameRate()));

// The stretch is played over and over, so its first frame follows its last.
const after = (frame, count) => firstFrame() + ((Math.max(0, frame - firstFrame()) + Math.ceil(count)) % frameCount());
const countFrom = (frame, has) => {
  const [first, all] = [firstFrame(), frameCount()];
  let count = 0;
  while (count < all && has(first + ((Math.max(0, frame - first) + count) % all))) count += 1;
  return count;
};
const stop = () => {
  pending = false;
  clearTimeout(retry);
  stream?.abort.abort();
  stream = null;
};
const isDraft = () => share !== null;
const mayRest = () =>
  playing === null &&
  (length() > LONG_PART || isDraft() || following.share() !== null) &&
  (stream?.arrivals.length ?? 0) >= STILL_FRAMES;

// A frame also stands for those that are left out after it.
const keep = (number, jpeg, itsLevel) => {
  for (let frame = number; frame < number + LEVELS[itsLevel].step; frame++)
    if (!isDrawn(frame) || pictures.get(frame).level >= itsLevel)
      pictures.set(frame, { jpeg, level: itsLevel, isOld: false });
};
const drawFrom = async (frame, itsLevel) => {
  stop();
  if (!facts() || !hasEdit() || choosing) return report(null);
  const asked = performance.now();
  const mine = { abort: new AbortController(), level: itsLevel, arrivals: /** @type {number[]} */ ([]), last: frame };
  stream = mine;
  report(null);
  const wasKnown = following.knownNow();
  const take = (number, jpeg) => {
    if (stream !== mine) return;
    const waited = (performance.now() - asked) / 1000;
    if (!mine.arrivals.length) latency = Math.max(LEAST_LATENCY, Math.min(waited, LATENCY_GROWTH * latency));
    mine.arrivals.push(performance.now());
    mine.last = number;
    keep(number, jpeg, itsLevel);
    for (let frame = number; frame < number + LEVELS[itsLevel].step; frame++) if (!wasKnown(frame)) unknown.add(frame);
    if (mayRest()) stop();
    report(number);
  };
  try {
    const film = shownFilm();
    const form = film?.form ?? (await wholeForm("all"));
    const how = { ...LEVELS[itsLevel], job: film?.id };
    const at = drawnFor(frame);
    // A server that was restarted has to find the objects again, which a draft would not wait for.
    const asDraft = Boolean(film) || !following.isDone();
    if (stream === mine) await streamFrames({ ...narrowed(form), at }, how, asDraft, take, mine.abort.signal);
    if (stream === mine)
      exhausted =
        length() > 2 * KEPT ? !mine.arrivals.length : itsLevel === SHARP || countFrom(at, isDrawn) < frameCount();
  } catch (error) {
    if (error.name === "AbortError" || stream !== mine) return undefined;
    exhausted = true;
    if (!(error instanceof Problem)) reportError(error);
    else if (!error.status && failures++ < MAX_FAILURES) retry = setTimeout(drawFrom, TRY_AGAIN, frame, itsLevel);
    else complain(error.field, error.message) || complain("heard", error.message);
  }
  if (stream !== mine) return undefined;
  stream = null;
  if (exhausted) for (const [number, { isOld }] of pictures) if (isOld) pictures.delete(number);
  return report(null);
};

// Return how many times faster than playing the frames arrive, or null if that is not known yet.
const speedOf = ({ arrivals, level: itsLevel }) => {
  const now = performance.now();
  const span = Math.min(MEASURED[1], now - (arrivals[0] ?? now));
  const count = arrivals.filter((time) => time >= now - span && time > arrivals[0] + BURST).length;
  if (span < MEASURED[count ? 0 : 1]) return null;
  return (1000 * count * LEVELS[itsLevel].step) / span / frameRate();
};
const levelFor = (speed, measuredAt) => {
  const found = LEVELS.findIndex(({ cost }) => (speed * LEVELS[measuredAt].cost) / cost >= SPARE);
  return found < 0 ? LEVELS.length - 1 : found;
};
const forgetFar = (frame) => {
  if (length() <= 2 * KEPT) return;
  for (const number of pictures.keys()) {
    const apart = Math.abs(number - frame);
    if (Math.min(apart, frameCount() - apart) > KEPT * frameRate()) pictures.delete(number);
  }
};
// Keep drawing ahead of the frame that plays. Once all frames are there, draw them sharp.
export const playAt = (seen) => {
  const frame = (playing = drawnFor(seen));
  if (seen % Math.round(frameRate()) === 0) forgetFar(frame);
  if (pending || exhausted || !hasEdit()) return undefined;
  const ready = countFrom(frame, isDrawn);
  const lead = frame === seen ? (latency + LEAD) * frameRate() : 0;
  if (ready === frameCount()) {
    if (!stream && !isDraft() && following.share() === null && countFrom(frame, isSharp) < ready)
      drawFrom(after(frame, lead), SHARP);
    return undefined;
  }
  const drawAhead = () => drawFrom(after(frame, Math.max(ready, lead)), isDraft() ? Math.max(level, SMOOTH) : level);
  const [least, most] = AHEAD.map((seconds) => (length() > KEPT ? seconds * frameRate() : Infinity));
  if (!stream) return ready < least ? drawAhead() : undefined;
  if (ready > most) return stop();
  const speed = speedOf(stream);
  if (speed === null) return undefined;
  const isWarm = performance.now() - stream.arrivals[0] > WARMING;
  if (ready > RESERVE * frameRate()) {
    // Juddering gets another try, since the server may have been busy with something else.
    const finer = stream.level > SMOOTH ? stream.level - 1 : levelFor(speed, stream.level);
    if (!isWarm || finer >= stream.level || (isDraft() && finer < SMOOTH)) return undefined;
    level = finer;
    return drawAhead();
  }
  if (ready > lead / 2 && stream.level >= SMOOTH) return undefined;
  level = Math.min(levelFor(speed, stream.level), Math.max(SMOOTH, stream.level + Number(isWarm)));
  const isSlow = speed < 1 && level > stream.level;
  const isAhead = (stream.last - frame + frameCount()) % frameCount() < lead + RESERVE * frameRate();
  const isLost = !ready && !isAhead && length() > SHORT_PART;
  return isSlow || isLost ? drawAhead() : undefined;
};
const showMattes = (state) => {
  mattes = state;
  report(null);
};
// Draw a short edit once more with the fine mattes of its download, if it has any, and show all of these frames at once.
const refine = debounce(async () => {
  const isBusy = isDrawing() || choosing || isDraft() || following.share() !== null;
  if (refining || isBusy || !pictures.size || shownFilm() || !isRefined()) return;
  const { signal } = (refining = new AbortController());
  const fine = new Map();
  const take = (number, jpeg) => fine.set(number, { jpeg, level: SHARP, isOld: false });
  const how = { ...LEVELS[SHARP], fine: true };
  await streamFrames(narrowed(await wholeForm("all")), how, true, take, signal).catch(showRefusal("heard"));
  if (signal.aborted) return;
  if (fine.size < frameCount()) return showMattes("failed");
  stop();
  for (const [number, picture] of fine) pictures.set(number, picture);
  showMattes("fine");
}, REFINE);
watchEdit(refine);
// Sharpen the frame at which playing stopped.
export const rest = () => {
  if (playing !== null) drawSoon();
  playing = null;
};
watchChoosing(() => (choosing ? stop() : drawSoon()));

const drawSoon = debounce(() => {
  pending = false;
  if (playing === null && !isSharp(drawnFor(draft.frame))) drawFrom(draft.frame, SHARP);
  else if (playing === null && stream && stream.level !== SHARP) stop();
  report(null);
}, SETTLE);
// Draw all frames again after a change of the edit.
const shownEdit = () => (shownFilm()?.id ?? madeFrom(readyRows())) + stretch();
let drawnFrom = shownEdit();
const firstLevel = () => {
  const { width = 0, height = 0 } = facts() ?? {};
  return width * height > LARGE ? SHARP + 1 : SHARP;
};
const drawAgain = (names = []) => {
  stop();
  if (names.includes("video")) level = firstLevel();
  for (const picture of pictures.values()) picture.isOld = true;
  if (playing === null || names.includes("video") || !hasEdit()) pictures.clear();
  unknown.clear();
  refining?.abort();
  [refining, mattes] = [null, "quick"];
  failures = 0;
  exhausted = false;
  pending = Boolean(facts() && hasEdit() && !choosing);
  report(null);
  drawSoon();
};
const drawIfChanged = (names) => {
  if (String(names) === "frame" || shownEdit() === drawnFrom) return;
  drawnFrom = shownEdit();
  drawAgain(names);
};
watch(null, drawIfChanged);
watchJobs(drawIfChanged);
watchPlan(drawIfChanged);
watchReading((isNew) => {
  if (!isNew) return;
  if (playing === null) level = firstLevel();
  latency = LEAST_LATENCY;
  drawAgain();
});
// Frames to which an object has been followed since they were drawn are drawn again.
following.watchFollowing(() => {
  const stale = [...unknown].filter(following.knownNow());
  const isSeen = stale.includes(draft.frame) && playing === null;
  const isDone = following.share() === null && (stale.length > 0 || stream !== null || failures > 0);
  if (!isSeen && !isDone && stale.length < frameRate()) return;
  stop();
  for (const frame of stale) {
    unknown.delete(frame);
    pictures.delete(frame);
  }
  exhausted = false;
  drawSoon();
});
export const redraw = () => drawAgain();
watch(["frame"], () => playing === null && drawSoon());
export const start = drawSoon;
