// Let the server analyse the sound of each bar, along that bar.
import { post } from "./api.js";
import { barOf, draft, formOf, isInPart, originOf, partBounds, POINTS, soundRows, watch } from "./draft.js";
import { debounce } from "./dom.js";
import { isSynthetic } from "./effects.js";

const SETTLE = 120; // milliseconds after a change, in which another may follow
const KEPT = 40;
const UNSEEN = 0.02; // strength below which no effect is visible
const answers = new Map(); // by their requests: an analysis, an error, or null while it is awaited
const listeners = [];

export const watchHeard = (work) => listeners.push(work);
export const likeliest = (heard) => Object.entries(heard?.mean ?? {})[0] ?? ["", 0];
export const isSilent = (heard) => Math.max(...heard.envelope) <= UNSEEN;
const requestOf = (row) => {
  const { video, sound, preset, times, during, generate, settings } = formOf("all", {}, row);
  const plain = settings.filter((line) => !line.startsWith(POINTS) && !/^(effect|output)\./.test(line));
  return JSON.stringify({
    video,
    sound,
    preset,
    times,
    during,
    generate,
    settings: plain,
    ...partBounds(...barOf(row)),
  });
};
// Return the server's answer for a row, or null. It leaves out the points of the curve, which the page bends itself.
export const answerFor = (row) => (draft.video && row.sound && answers.get(requestOf(row))) || null;
// Return the analysis of a row, or until then the last one of its sound. It begins `since` seconds after the row's origin.
export const heardOf = (row) => {
  const answer = answerFor(row);
  if (answer || !row.sound) return answer instanceof Error ? null : answer;
  return [...answers.values()].findLast((other) => other?.sound === row.sound.id) ?? null;
};
const listen = async (row) => {
  const request = requestOf(row);
  if (!row.sound.id || answers.has(request)) return;
  answers.set(request, null);
  if (answers.size > KEPT) answers.delete(answers.keys().next().value);
  const own = { sound: row.sound.id, since: barOf(row)[0] - originOf(row) };
  const answer = await post(`/heard?kinds=${!isSynthetic(row.sound)}`, JSON.parse(request)).catch((error) => error);
  answers.set(request, answer instanceof Error ? answer : { ...answer, ...own });
  listeners.forEach((work) => work());
  if (answer.status === 0) answers.delete(request); // the server was away
};
export const start = debounce(() => draft.video && soundRows().filter(isInPart).forEach(listen), SETTLE);
watch(null, start);
