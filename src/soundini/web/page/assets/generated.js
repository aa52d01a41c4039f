// Diffusion makes the whole film in one job. Remember which job was made from which draft, so that undoing finds it again.
import { draft, madeFrom, partEnd, partOf, partStart, soundRows } from "./draft.js";
import { effectOf, generates, READY } from "./effects.js";
import { heardOf } from "./heard.js";
import { find, notify } from "./jobs.js";

const STORE = "soundini-generated";
const KEPT = 100;
const stored = () => JSON.parse(localStorage.getItem(STORE) ?? "[]");
let made = stored(); // [fingerprint, id of the job]

const CLOSE = 0.001; // seconds

// The mix of the sounds and the part are left out: a download changes them without sampling.
export const fingerprint = () =>
  [...madeFrom(soundRows())].reduce((hash, sign) => (Math.imul(hash, 65599) + sign.codePointAt(0)) | 0, 0);
export const noteGenerated = (id, from = fingerprint()) => {
  made = [...stored(), [from, id]].slice(-KEPT);
  try {
    localStorage.setItem(STORE, JSON.stringify(made));
  } catch {
    // the storage is full
  }
  notify();
};
const holdsPart = ({ form }) => partOf(form)[0] <= partStart() + CLOSE && partOf(form)[1] >= partEnd() - CLOSE;
// Return the job that generates the pictures of the draft as it is now, or null.
export const generatedJob = () => {
  if (!draft.video || !soundRows().some(({ generate }) => generate)) return null;
  const now = fingerprint();
  return made.map(([from, id]) => from === now && find(id)).findLast((job) => job && holdsPart(job)) ?? null;
};
export const generatedFilm = () => (generatedJob()?.state === "done" ? generatedJob() : null);
// Return the job that samples the description of a row, or null.
export const jobOf = (row) => (row.generate ? generatedJob() : find(row.material));
// Return whether a row can be played: its effect is drawn, or the picture of its description is made.
export const isReady = (row) => row.description === null || row.material === READY || jobOf(row)?.state === "done";
// Until a sound is generated, its drawn effect stands in for it. Words have none.
export const sketched = (row) =>
  row.generate && !row.description && !isReady(row) ? { ...row, description: null, generate: false } : row;
export const asGenerated = (row) => ({ ...row, description: row.description ?? "", generate: true });
// Return whether a row is one for the paper's method, and no material.
export const mayGenerate = (row) => row.generate || (generates && row.description === null);
// Return whether a row has nothing to show until it is generated. Most sounds have no drawn effect.
export const lacksSketch = (row) =>
  mayGenerate(row) &&
  !generatedFilm() &&
  Boolean(row.description || (row.heardAs ? !effectOf(row.heardAs) : heardOf(row)?.undrawn));
