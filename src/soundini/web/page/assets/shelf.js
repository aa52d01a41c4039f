// The drafts that were put aside. All tabs of a browser share them. One that is deleted lies in the bin for a week.
import { draft } from "./draft.js";
import { soundName } from "./effects.js";
import { FORMAT, migrated } from "./migration.js";

const STORE = "soundini-shelf";
const WEEK = 7 * 24 * 3600 * 1000; // milliseconds
const listeners = [];
const report = () => listeners.forEach((work) => work());
export const watchShelf = (work) => listeners.push(work);
addEventListener("storage", ({ key }) => key === STORE && report());

/** @returns {{time: number, fields: any, binned?: number}[]} the newest first */
const entries = () =>
  JSON.parse(localStorage.getItem(STORE) ?? "[]").filter(({ binned }) => !binned || Date.now() < binned + WEEK);
export const shelved = () => entries().filter(({ binned }) => !binned);
export const binnedDrafts = () => entries().filter(({ binned }) => binned);
export const nameOfDraft = ({ fields }) => {
  const bars = [fields, ...fields.others]
    .filter(({ sound }) => sound)
    .map(
      ({ description, heardAs, sound }) => description || (/^\w+$/.test(heardAs) ? soundName(heardAs) : sound.label),
    );
  return [bars.join(" + "), fields.video?.label].filter(Boolean).join(" · ");
};
const contentOf = (fields) => JSON.stringify({ ...fields, frame: 0, waiting: null });
const store = (all) => {
  try {
    localStorage.setItem(STORE, JSON.stringify(all));
  } catch {
    return false; // the storage is full
  }
  report();
  return true;
};
const keep = (entry) =>
  store([entry, ...entries().filter(({ fields }) => contentOf(fields) !== contentOf(entry.fields))]);
const hasWork = (fields) => [fields, ...fields.others].some((row) => row.sound || row.object || row.layers.length);
// Keep a draft unless it is empty, by default the current one, and return whether it is kept.
export const shelve = (fields = draft) =>
  (Boolean(fields.video) || hasWork(fields)) && keep({ time: Date.now(), fields });
const saved = new Set(); // the drafts that a take, a recipe or an example brings back as they are
export const noteSaved = (fields = draft) => saved.add(contentOf(fields));
// Keep a draft that something else replaces, unless nothing of it would be lost. Return whether it is kept.
export const keepReplaced = (fields = draft) => hasWork(fields) && !saved.has(contentOf(fields)) && shelve(fields);
export const binDraft = (entry) => keep({ ...entry, binned: Date.now() });
export const restoreDraft = ({ time, fields }) => keep({ time, fields });
export const forgetBinnedDrafts = () => store(shelved());

if (entries().some(({ fields }) => !(fields.format >= FORMAT)))
  store(await Promise.all(entries().map(async (entry) => ({ ...entry, fields: await migrated(entry.fields, STORE) }))));
