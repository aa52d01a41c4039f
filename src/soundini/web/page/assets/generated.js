// Diffusion makes the whole film in one job. Remember which job was made from which draft, so that undoing finds it again.
import { draft, madeFrom, partEnd, partOf, partStart, remember, rows, soundRows, watch } from "./draft.js";
import { READY } from "./effects.js";
import { find, notify, watchJobs } from "./jobs.js";

const STORE = "soundini-generated";
const LAST = "soundini-last-film";
const KEPT = 100;
const stored = () => JSON.parse(localStorage.getItem(STORE) ?? "[]");
let made = stored(); // [fingerprint, id of the job]

const CLOSE = 0.001; // seconds

// The mix of the sounds and the part are left out: a download changes them without sampling.
// `changes` apply to the open row.
export const fingerprint = (changes = {}) =>
  [
    ...madeFrom(
      rows()
        .with(draft.row, { ...draft, ...changes })
        .filter((row) => row.sound),
    ),
  ].reduce((hash, sign) => (Math.imul(hash, 65599) + sign.codePointAt(0)) | 0, 0);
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
// Return the film that was shown last, if the draft has changed since. It stays in sight until another is generated.
export const outdatedFilm = () => {
  const last = find(sessionStorage.getItem(LAST) ?? localStorage.getItem(LAST));
  const isWanted = last?.form.video === draft.video?.id && soundRows().some(({ generate }) => generate);
  return isWanted && !generatedFilm() ? last : null;
};
export const shownFilm = () => generatedFilm() ?? outdatedFilm();
const noteShown = (names = []) => {
  const film = generatedFilm();
  if (film || names.includes("video")) remember(LAST, film?.id ?? "");
};
watch(null, noteShown);
watchJobs(noteShown);
// Return the job that samples the description of a row, or null.
export const jobOf = (row) => (row.generate ? generatedJob() : find(row.material));
// Return whether a row can be played: its effect is drawn, or the picture of its description is made.
export const isReady = (row) => row.description === null || row.material === READY || jobOf(row)?.state === "done";
