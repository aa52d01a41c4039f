// Let the server follow the objects of each bar, one after the other, while the visitor goes on working.
import { Problem, streamLines } from "./api.js";
import { choosing, watchChoosing } from "./choosing.js";
import {
  draft,
  facts,
  formOf,
  isClick,
  marksOf,
  objectOf,
  partEnd,
  partStart,
  repairsOf,
  rows,
  timeOf,
  watch,
} from "./draft.js";
import { debounce } from "./dom.js";
import { shownFilm } from "./generated.js";
import { complain } from "./problems.js";
import { narrowed } from "./stretch.js";

const SETTLE = 100; // milliseconds after a change, in which another may follow
const known = new Map(); // {share, followed, lost, jumps}, as the server says, by their requests
const listeners = [];
/** @type {{request: string, abort: AbortController} | null} */
let asking = null;

export const watchFollowing = (work) => listeners.push(work);
const requestOf = (object) => {
  const { video, start, end } = narrowed(formOf("all"));
  return JSON.stringify({ video, start, end, object });
};
// The repair of a take follows its objects itself. Doing so here as well would double that work.
const repairsToShow = (row) => (row.repairs.length && (choosing || !shownFilm()) ? repairsOf(row) : []);
const objectsOf = (row) =>
  [objectOf(row), ...repairsToShow(row).map(({ mark }) => isClick(mark) && mark)].filter(Boolean);
const unfinished = () =>
  [draft, ...draft.others].flatMap(objectsOf).filter((object) => known.get(requestOf(object))?.share !== 1);
// Return the share of the following that is done, or null if there is nothing to do.
export const share = () => (unfinished().length ? (known.get(requestOf(unfinished()[0]))?.share ?? 0) : null);
// Return whether there are objects, and all of them are followed.
export const isDone = () => share() === null && rows().flatMap(objectsOf).length > 0;
// Return a function that tells of a frame whether it is known by now where all objects are in it. Repairs show once
// all of them are followed.
export const knownNow = () => {
  const isOpen = (row) => objectsOf(row).some((object) => unfinished().includes(object));
  if (rows().some((row) => row.repairs.length) && rows().some(isOpen)) return () => false;
  const each = unfinished().map((object) => [
    ...marksOf({ object }).flatMap(({ text, frame }) => (text.endsWith(`@${frame}`) ? [[frame, frame + 1]] : [])),
    ...(known.get(requestOf(object))?.followed ?? []),
  ]);
  return (frame) => each.every((runs) => runs.some(([first, stop]) => first <= frame && frame < stop));
};
// Return the stretches of seconds in which the object of a row is not followed yet, is lost, and may be a look-alike.
export const stateOf = (row) => {
  if (!objectOf(row)) return { waiting: [], jumps: [], lost: row.object ? [[partStart(), partEnd()]] : [] };
  const { followed = [], lost = [], jumps = [], share: done } = known.get(requestOf(objectOf(row))) ?? {};
  const edges = done === 1 ? [] : [partStart(), ...followed.flat().map(timeOf), partEnd()];
  const waiting = edges.flatMap((edge, i) => (i % 2 || edges[i + 1] <= edge ? [] : [[edge, edges[i + 1]]]));
  const seconds = (frames) => frames.map(timeOf);
  return { waiting, lost: lost.map(seconds), jumps: jumps.map(seconds) };
};

export const start = debounce(async () => {
  const wanted = facts() ? unfinished().map(requestOf) : [];
  if (asking && wanted.includes(asking.request)) return;
  asking?.abort.abort();
  const mine = (asking = wanted.length ? { request: wanted[0], abort: new AbortController() } : null);
  if (!mine) return;
  const take = (state) => {
    known.set(mine.request, state);
    listeners.forEach((work) => work());
  };
  const forget = () => known.clear(); // as a server does that is restarted
  try {
    await streamLines("/followings", JSON.parse(mine.request), take, mine.abort.signal, forget);
  } catch (error) {
    if (error instanceof Problem) complain("masks", error.message);
    else if (error.name !== "AbortError") reportError(error);
  }
  if (asking !== mine) return;
  asking = null;
  take({ followed: [], lost: [], ...known.get(mine.request), share: 1 }); // playing reports what is wrong
  start();
}, SETTLE);
// Follow all objects again, because the server has got a better way to.
export const again = () => {
  asking?.abort.abort();
  asking = null;
  known.clear();
  start();
};
watchChoosing(start);
watch(null, (names) => String(names) !== "frame" && start());
