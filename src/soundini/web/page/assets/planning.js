// Ask the server for the plan of each row: at once for its pictures, and then for their places in this video.
import { orElse, post } from "./api.js";
import { draft, formOf, isInPart, soundRows, watch } from "./draft.js";
import { debounce } from "./dom.js";
import { isPlanned } from "./generated.js";
import { place } from "./layers.js";
import { keyOf, notePlan } from "./plan.js";
import * as reading from "./reading.js";
import { narrowed } from "./stretch.js";

const SETTLE = 120; // milliseconds after a change, in which another may follow
const asked = new Map(); // promises by the keys of plans, and by whether they are drafts

const ask = (row, isDraft) => {
  const key = keyOf(row);
  const work = async () => {
    const form = formOf("all", await place({ ...row, repairs: [] }), row);
    const passages = await post(`/plan?draft=${isDraft}`, narrowed(form));
    notePlan(key, row, passages);
    return passages.length > 0;
  };
  const name = isDraft + key;
  if (!asked.has(name)) {
    asked.set(name, work().catch(orElse(false))); // listening reports what is wrong
    asked.get(name).then((isKnown) => isKnown || asked.delete(name));
  }
  return asked.get(name);
};
const wanted = () =>
  draft.video ? soundRows().filter((row) => isPlanned(row) && isInPart(row) && (row.sound.id || row.description)) : [];
// Wait until the pictures of all rows are known.
export const planned = () => Promise.all(wanted().map((row) => ask(row, true)));
export const start = debounce(async () => {
  await planned();
  if (reading.share === null) for (const row of wanted()) if (await ask(row, true)) ask(row, false);
}, SETTLE);
watch(null, (names) => String(names) !== "frame" && start());
reading.watchReading((isNew) => isNew && start());
