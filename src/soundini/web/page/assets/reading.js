// The server takes a while to read a long part. Until it has, edits are drafts, in which the camera is taken to stand still.
import { orElse, streamFrames, streamLines } from "./api.js";
import { draft, facts, formOf, rows, soundRows, watch } from "./draft.js";
import { debounce } from "./dom.js";
import { effects, generates } from "./effects.js";
import { showRefusal } from "./problems.js";
import { isLong, narrowed, stretch } from "./stretch.js";

const SETTLE = 100; // milliseconds after a change of the stretch, in which another may follow
const SMALLEST = { side: 64, step: 1 };
const listeners = [];
/** @type {AbortController | null} */
let asking = null;
/** @type {number | null} of the part that is read; null if it is quick to read, or done */
export let share = null;

// Call `work` when more is read, with true in the end if there were drafts.
export const watchReading = (work) => listeners.push(work);
// Let the server prepare its first draft while an effect is being chosen.
const prepareDraft = (form) => {
  const first = new AbortController();
  const asked = { ...form, effect: effects[0].name };
  streamFrames(asked, SMALLEST, true, () => first.abort(), first.signal).catch(orElse());
};
// Little of a long clip is generated, so it is not read before its bar is known.
const awaitsBar = () => generates && isLong() && !rows().some(({ sound, object }) => sound || object);
const read = debounce(async (mine) => {
  if (!facts() || asking !== mine || awaitsBar()) return;
  const { video, start, end } = narrowed(formOf("all"));
  // The stream of a stored video goes on after it is read, while the server makes small frames of it.
  let isRead = false;
  const take = (done) => {
    if (isRead || asking !== mine) return;
    isRead = done === 1;
    if (!isRead && share === null && !soundRows().length && effects.length) prepareDraft({ video, start, end });
    const hadDrafts = isRead && share !== null;
    share = isRead ? null : done;
    listeners.forEach((work) => work(hadDrafts));
  };
  await streamLines("/readings?problems=true", { video, start, end }, take, mine.signal).catch(showRefusal("timeline"));
  take(1);
}, SETTLE);
let part = "";
export const start = () => {
  const now = String([draft.video?.id, stretch(), awaitsBar()]);
  if (now === part) return;
  part = now;
  asking?.abort();
  asking = new AbortController();
  share = null;
  read(asking);
};
watch(null, start);
