// What "Generate" will paint for each passage of a row's sound, and where. planning.js asks the server for it.
import { barOf, draft, formOf, originOf, POINTS } from "./draft.js";
import { heardOf } from "./heard.js";

const KEPT = 40;
const SHORTEST = 0.05; // seconds
const plans = new Map(); // {about, passages} by their keys
const listeners = [];

export const watchPlan = (work) => listeners.push(work);
const aboutOf = (row) => JSON.stringify([row.sound.id, row.heardAs, row.description || ""]);
// Return all that the plan of a row depends on.
export const keyOf = (row) => {
  const { video, start, end, during, settings } = formOf("all", {}, row);
  const read = settings.filter((line) => !line.startsWith(POINTS) && !/^(effect|output|sound\.volume)/.test(line));
  return JSON.stringify([aboutOf(row), video, start, end, during, read, row.object, row.layers]);
};
export const isAwaited = (row) => !plans.has(keyOf(row));
export const notePlan = (key, row, passages) => {
  plans.delete(key);
  plans.set(key, { about: aboutOf(row), sound: row.sound.id, passages });
  if (plans.size > KEPT) plans.delete(plans.keys().next().value);
  listeners.forEach((work) => work());
};
const roundOf = (row) => (row.loop && heardOf(row)?.recording_seconds) || Infinity;
// A picture that was chosen beside the guesses does not rename the sound.
const withHeardName = (passage) => {
  const { shown, guesses } = passage;
  const isGuess = !shown.name || !guesses.length || guesses.some(({ picture }) => picture === shown.picture);
  return isGuess ? passage : { ...passage, shown: { ...shown, name: guesses[0].name } };
};
// Return the passages of a row within its bar, or null. Of a sound that repeats, these are of its first round.
// While a plan is awaited, the last one with the same choices stands in, or with `isLoose` any of the same sound.
export const planOf = (row, isLoose = false) => {
  if (!draft.video || !row.sound) return null;
  const suits = ({ about, sound }) => (isLoose ? sound === row.sound.id : about === aboutOf(row));
  const plan = plans.get(keyOf(row)) ?? [...plans.values()].findLast(suits);
  const [first, last] = barOf(row);
  const stop = Math.min(last, first + roundOf(row));
  const within = (one) => ({ ...one, begin: Math.max(one.begin, first), end: Math.min(one.end, stop) });
  return (
    plan?.passages
      .map(within)
      .map(row.heardAs ? withHeardName : (one) => one)
      .filter(({ begin, end }) => end - begin > SHORTEST) ?? null
  );
};
// Return the place in some passages of the one that is heard at a second of the video, or of the nearest.
export const placeAt = (row, passages, time) => {
  const [first] = barOf(row);
  const then = first + ((time - first) % roundOf(row));
  return Math.max(
    0,
    passages.findLastIndex(({ begin }) => begin <= then),
  );
};
export const passageAt = (row, time) => planOf(row)?.[placeAt(row, planOf(row), time)] ?? null;
// Write a word for each passage as a value of `heard_as`, which counts the seconds of the sound.
export const timelineOf = (row, passages, words) => {
  if (new Set(words).size < 2) return words[0] ?? "none";
  const secondOf = ({ begin }) => Number((Math.max(0, begin - originOf(row)) % roundOf(row)).toFixed(2));
  const parts = [...new Map(passages.map((one, i) => [secondOf(one), words[i]]))].sort(([a], [b]) => a - b);
  const opening = row.loop && parts[0][0] ? [[0, parts.at(-1)?.[1]]] : [];
  return [...opening, ...parts].map(([second, word], i) => `${i && second}s:${word}`).join();
};
