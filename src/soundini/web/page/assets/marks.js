// Ask the server when the open row's effect hits and where it stands, for the markers on the timeline and the handle on the picture.
import { orElse, post, queryOf } from "./api.js";
import { draft, facts, timeOf, watch } from "./draft.js";
import { debounce, make } from "./dom.js";
import { isStarting } from "./edit.js";
import * as following from "./following.js";
import { isPlanned, sketched } from "./generated.js";
import * as handle from "./handle.js";
import * as hits from "./hits.js";
import { isPlayed, isWanted, wholeForm } from "./layers.js";
import { finer } from "./objects.js";
import { passageAt, planOf, watchPlan } from "./plan.js";
import { watchReading } from "./reading.js";
import { source } from "./stage.js";
import { narrowed } from "./stretch.js";

const SETTLE = 250; // milliseconds after a change, in which another may follow
const NONE = { times: null, detected: null, is_movable: false, handle: null };
export const element = make("div", { class: "mark-tools" }, finer, handle.hint, hits.tools);
/** @type {AbortController | null} */
let asking = null;
let shownOf = ""; // the effect whose marks are shown

const show = (marks) => {
  hits.show(marks);
  // A fire has no handle in a passage that shows something else.
  const passage = isPlanned(draft) && planOf(draft)?.length > 1 && passageAt(draft, timeOf(draft.frame + 0.5));
  handle.show(passage && passage.sketch !== marks.handle?.effect ? NONE : marks);
};
const ask = debounce(async (mine) => {
  if (asking !== mine) return;
  if (isStarting()) return ask(mine); // the server would follow a mask through the video before it draws
  const isDrawn = (row) => isPlayed(row) && !row.generate;
  const counts = draft.generate ? (row) => row.generate && isWanted(row) : isDrawn;
  const sound = draft.others.slice(0, draft.row).filter(counts).length;
  const asked = queryOf({ sound, handle: source.paused, draft: true });
  // Playing reports what is wrong.
  const marks = await wholeForm("all", draft.generate ? {} : sketched(draft), counts)
    .then((form) => post(`/marks?${asked}`, narrowed(form), mine.signal))
    .catch(orElse(NONE));
  if (asking !== mine) return;
  show(marks);
  element.ariaBusy = "false";
}, SETTLE);
const refresh = () => {
  asking?.abort();
  asking = null;
  const hasEffect = facts() && (draft.generate ? isWanted(draft) : isPlayed(draft) && draft.description === null);
  const about = String([
    draft.video?.id,
    draft.sound?.label,
    draft.heardAs,
    draft.row,
    draft.generate,
    draft.description,
  ]);
  if (!hasEffect || about !== shownOf) show(NONE);
  shownOf = about;
  element.ariaBusy = String(Boolean(hasEffect));
  if (hasEffect) ask((asking = new AbortController()));
};
watch(null, refresh);
watchPlan(refresh);
watchReading((isNew) => isNew && refresh());
following.watchFollowing(() => following.share() === null && refresh()); // an effect steps aside for what is kept
source.addEventListener("pause", () => refresh());
export const start = refresh;
