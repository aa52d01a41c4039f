// The drafts that were put aside by starting over. All tabs of a browser share them.
import { draft } from "./draft.js";
import { FORMAT, migrated } from "./migration.js";

const STORE = "soundini-shelf";
const listeners = [];
const report = () => listeners.forEach((work) => work());
export const watchShelf = (work) => listeners.push(work);
addEventListener("storage", ({ key }) => key === STORE && report());

// Return [{time, fields}], the newest first.
export const shelved = () => JSON.parse(localStorage.getItem(STORE) ?? "[]");
const contentOf = (fields) => JSON.stringify({ ...fields, frame: 0 });
const without = ({ fields }) => shelved().filter((other) => contentOf(other.fields) !== contentOf(fields));
const store = (all) => {
  try {
    localStorage.setItem(STORE, JSON.stringify(all));
  } catch {
    return false; // the storage is full
  }
  report();
  return true;
};
// Keep a draft that has a video, by default the current one, and return whether it is kept.
export const shelve = (entry = { time: Date.now(), fields: draft }) =>
  Boolean(entry.fields.video) && store([entry, ...without(entry)]);
export const discard = (entry) => store(without(entry));

if (shelved().some(({ fields }) => !(fields.format >= FORMAT)))
  store(await Promise.all(shelved().map(async (entry) => ({ ...entry, fields: await migrated(entry.fields, STORE) }))));
