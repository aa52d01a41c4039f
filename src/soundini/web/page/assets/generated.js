// Diffusion makes the whole film in one job. Remember which job was made from which draft, so that undoing finds it again.
import { draft, madeFrom, partEnd, partOf, partStart, soundRows, timeOf } from "./draft.js";
import { generates, isRecording, READY } from "./effects.js";
import { find, notify } from "./jobs.js";
import { passageAt, planOf, timelineOf } from "./plan.js";

const STORE = "soundini-generated";
const KEPT = 100;
const stored = () => JSON.parse(localStorage.getItem(STORE) ?? "[]");
let made = stored(); // [fingerprint, id of the job, fingerprint without repairs and strengths]

const CLOSE = 0.001; // seconds
const SIZED = ["fire", "explosion", "thunderstorm"]; // the effects whose sites a take uses

// The mix of the sounds and the part are left out: a download changes them without sampling.
const hashOf = (rows) =>
  [...madeFrom(rows)].reduce((hash, sign) => (Math.imul(hash, 65599) + (sign.codePointAt(0) ?? 0)) | 0, 0);
export const fingerprints = () => [
  hashOf(soundRows()),
  hashOf(soundRows().map((row) => ({ ...row, repairs: [], strength: 1 }))),
];
export const noteGenerated = (id, [exact, loose] = fingerprints()) => {
  made = [...stored(), [exact, id, loose]].slice(-KEPT);
  try {
    localStorage.setItem(STORE, JSON.stringify(made));
  } catch {
    // the storage is full
  }
  notify();
};
const holdsPart = ({ form }) => partOf(form)[0] <= partStart() + CLOSE && partOf(form)[1] >= partEnd() - CLOSE;
const lastJob = (isWanted, isLoose = false) => {
  if (!draft.video || !soundRows().some(({ generate }) => generate)) return null;
  const [exact, loose] = fingerprints();
  const jobs = made.map((one) => (isLoose ? one[2] === loose : one[0] === exact) && find(one[1]));
  return jobs.findLast((job) => job && holdsPart(job) && isWanted(job)) ?? null;
};
// Return the job that generates the pictures of the draft as it is now, or null.
export const generatedJob = () => lastJob(({ scope }) => scope === "all");
export const generatedFilm = () => (generatedJob()?.state === "done" ? generatedJob() : null);
// Return the take that has been repaired or given another strength since. It plays until the new film is there.
export const outdatedFilm = () =>
  generatedFilm() ? null : lastJob(({ scope, state }) => scope === "all" && state === "done", true);
// Return the latest job of the take that the draft is, or is a repair of.
export const sameTake = () => lastJob(({ scope }) => scope === "all", true);
export const shownFilm = () => generatedFilm() ?? outdatedFilm();
// Return the job that samples the description of a row, or null.
export const jobOf = (row) => (row.generate ? generatedJob() : find(row.material));
// Return whether a row can be played: its effect is drawn, or the picture of its description is made.
export const isReady = (row) => row.description === null || row.material === READY || jobOf(row)?.state === "done";
// Return whether a row waits for the paper's method. One for which an effect was chosen shows that effect.
export const isPlanned = (row) =>
  row.generate || (generates && row.description === null && !row.heardAs && isRecording(row.sound));
// Return whether the result of a row depends on a setting of its effect. Of a sampled picture, only the size can be set.
export const heeds = (row, setting) => {
  const shown = isPlanned(row) && planOf(row)?.filter(({ place }) => place);
  if (!shown || shown.every(({ place }) => place === "drawn")) return true;
  return setting === "size" && (Boolean(row.description) || shown.some(({ sketch }) => SIZED.includes(sketch)));
};
export const heededSettings = (row) =>
  Object.fromEntries(Object.entries(row.effectSettings).filter(([name]) => heeds(row, name)));
// A drawn effect would keep the old scenery and everybody in it, so a world shows its outline instead.
const sketchOf = (passage) => (passage?.place === "world" ? "" : passage?.sketch);
// Until a sound is generated, drawn effects with the same subjects stand in for it. Words have none, nor have most pictures.
export const sketched = (row) => {
  if (!isPlanned(row) || row.description || (row.generate && isReady(row))) return row;
  const passages = planOf(row) ?? [];
  const effects = passages.map((passage) => sketchOf(passage) || "none");
  const heardAs = timelineOf(row, passages, effects);
  return { ...row, description: null, generate: false, heardAs, effectSettings: heededSettings(row) };
};
export const asGenerated = (row) =>
  isPlanned(row)
    ? { ...row, description: row.description ?? "", generate: true, effectSettings: heededSettings(row) }
    : row;
// Return whether a row has nothing to show in a frame until it is generated.
export const lacksSketch = (row, frame = draft.frame) =>
  isPlanned(row) && !shownFilm() && Boolean(row.description || !sketchOf(passageAt(row, timeOf(frame + 0.5))));
