// Let the server follow whom a world keeps, so that the visitor sees them, and its warnings, before generating.
import { orElse, streamLines } from "./api.js";
import { choosing, watchChoosing } from "./choosing.js";
import { draft, madeFrom, watch } from "./draft.js";
import { debounce } from "./dom.js";
import * as following from "./following.js";
import { asGenerated, generatedJob, isPlanned, shownFilm } from "./generated.js";
import { BUSY, watchJobs } from "./jobs.js";
import { formOfRows, isWanted, isWhole } from "./layers.js";
import { planOf, watchPlan } from "./plan.js";

const SETTLE = 200; // milliseconds after a change, in which another may follow
/** @type {{key: string, abort: AbortController, form?: object, share: number, followed: number[][], notes: string[]} | null} */
let latest = null;
const listeners = [];

export const watchCast = (work) => listeners.push(work);
export const isWorld = (row) => isWhole(row) && isPlanned(row) && planOf(row)?.some(({ place }) => place === "world");
// Return the rows of the take, a world first, or none if it has no world. The other rows change what is followed.
const worldRows = () => {
  const all = [draft, ...draft.others].filter(isWanted);
  const world = all.find(isWorld);
  return world ? [...new Set([world, ...all])].map((row) => ({ ...asGenerated(row), strength: 1 })) : [];
};
const keyNow = () => String([madeFrom(worldRows()), draft.start, draft.end]);
// Return what the server has said about the world of the draft as it is now, or null.
export const castNow = () => (latest?.key === keyNow() ? latest : null);
// A take follows its cast itself, and has its own warnings. Objects that were clicked come first.
const isNeeded = () =>
  worldRows().length > 0 &&
  following.share() === null &&
  !BUSY.includes(generatedJob()?.state) &&
  (choosing || !shownFilm());

export const forget = () => {
  latest?.abort.abort();
  latest = null;
  listeners.forEach((work) => work());
};
export const start = debounce(async () => {
  if (castNow() && (isNeeded() || castNow()?.followed.length)) return;
  if (latest) forget();
  if (!isNeeded()) return;
  const mine = (latest = { key: keyNow(), abort: new AbortController(), share: 0, followed: [], notes: [] });
  const take = (state) => {
    Object.assign(mine, state);
    listeners.forEach((work) => work());
  };
  const ask = (form) => {
    take({ form });
    return streamLines("/followings", form, take, mine.abort.signal);
  };
  await formOfRows("all", worldRows()).then(ask).catch(orElse()); // generating reports what is wrong
  if (mine.share < 1) take({ share: 1 });
}, SETTLE);
watch(null, (names) => String(names) !== "frame" && start());
for (const watchOther of [watchPlan, watchJobs, watchChoosing, following.watchFollowing]) watchOther(start);
