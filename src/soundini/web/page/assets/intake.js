// Take in files, however they come and in any order. Say what became of each, and ask for what is missing.
import { get, orElse, Problem } from "./api.js";
import { allowSounds } from "./audios.js";
import { draft, isFull, MOST_ROWS, put, rows, soundRows } from "./draft.js";
import { makeButton, text } from "./dom.js";
import { generates } from "./effects.js";
import { kindOf, mayBeMask } from "./file-kinds.js";
import { loadTimes } from "./frames.js";
import { setBase } from "./layers.js";
import { say } from "./notice.js";
import { playEdit } from "./playback.js";
import { complain } from "./problems.js";
import { applyRecipe, asksOf, needs, readRecipe } from "./recipes.js";
import { keepReplaced } from "./shelf.js";
import { addSound, lacksSound, setSound, setVideo } from "./sources.js";
import { tell } from "./toast.js";
import { awaited, claim, sendAll } from "./uploads.js";

/**
 * The files that came together, and what there is to say about them.
 * @typedef {object} Arrival
 * @property {number} number counts them
 * @property {import("./draft.js").Draft} before the draft that they found
 * @property {Map<string, string>} fates a sentence for each file, by its id
 * @property {string[]} asks sentences about what is missing or went wrong
 * @property {HTMLElement[]} answers
 */

let arrivals = 0;
let latestVideo = 0; // the arrival that brought it; an earlier one may take longer
let lastTurn = Promise.resolve(); // recipes are read in turn, so that none misses a file that arrives meanwhile
/** @type {File[]} */
let pictures = []; // of which the visitor has yet to say whether they are photos or masks

const note = ({ fates }, file, fate) => fates.set(file.id, text(`took.${fate}`, { name: file.label, most: MOST_ROWS }));
const putAside = ({ fates }, fields) => keepReplaced(fields) && fates.set("", text("took.shelved"));
const isSame = async (held, file) =>
  Boolean(held?.id) &&
  held.id !== "self" &&
  (await get(`/files/${held.id}`).catch(orElse(null)))?.sha256 === file.sha256;

const takeSound = async (arrival, file, replaces) => {
  const waiting = draft.waiting && (await readRecipe(draft.waiting).catch(orElse(null)));
  if (waiting && needs(waiting, file)) return undefined; // that recipe gives it its bar
  const twins = (replaces ? [draft] : rows()).filter(({ sound }) => sound?.label === file.label);
  if (await isSame(twins[0]?.sound, file)) return note(arrival, file, "known");
  const isOwnBar = !replaces && !lacksSound();
  if (isOwnBar && isFull()) return note(arrival, file, "no_bar");
  note(arrival, file, isOwnBar ? "bar" : "sound");
  return (isOwnBar ? addSound : setSound)(file);
};
const takeVideo = async (arrival, file) => {
  if (await isSame(draft.video, file)) return note(arrival, file, "known");
  if (arrival.number < latestVideo) return note(arrival, file, "no_video");
  latestVideo = arrival.number;
  note(arrival, file, file.facts.is_photograph ? "photo" : "video");
  if (draft.video) putAside(arrival, draft);
  return setVideo(file);
};
const takeMask = (arrival, file) => {
  if (draft.object) return arrival.asks.push(text("object.no_mask"));
  setBase(draft.frame, file.id);
  return note(arrival, file, "mask");
};
const editFurther = (film) => {
  const onclick = () => {
    if (draft.video) keepReplaced();
    put({ waiting: null });
    say("");
    awaited(setVideo(film));
  };
  return makeButton({ class: "small", onclick }, text("recipe.further"));
};

// Take the last clip and the last recipe, or go on with the recipe that waits. An export is a clip if a recipe was made from it.
const takeEdit = async (arrival, videos, recipeFiles, sounds) => {
  const carriers = [...videos.filter(({ facts }) => facts.has_recipe), ...recipeFiles];
  const refused = (problem) => void arrival.asks.push(problem instanceof Problem ? problem.message : String(problem));
  const read = await Promise.all(carriers.map(({ id }) => readRecipe(id).catch(refused)));
  const waiting = draft.waiting && (await readRecipe(draft.waiting).catch(orElse(null)));
  const isClip = (file) => !carriers.includes(file) || [waiting, ...read].some((one) => one && needs(one, file));
  const clips = videos.filter(isClip);
  const fresh = carriers.findLast((file, i) => read[i] && !clips.includes(file));
  const { before } = arrival;
  const lacked = { video: !before.video, sound: ![before, ...before.others].some(({ sound }) => sound) };
  const isAwaited = waiting && [...clips, ...sounds].some((file) => needs(waiting, file) || lacked[file.kind]);
  const recipe = fresh ? read[carriers.indexOf(fresh)] : isAwaited && waiting;
  const clip = clips.find((file) => recipe && needs(recipe, file)) ?? clips.at(-1);

  for (const file of [...clips, ...carriers]) note(arrival, file, "no_video");
  if (clip && recipe && needs(recipe, clip)) note(arrival, clip, clip.facts.is_photograph ? "photo" : "video");
  else if (clip) await takeVideo(arrival, clip);
  if (!recipe && waiting && !draft.video) arrival.asks.push(...asksOf(waiting));
  if (!recipe) return;
  arrival.asks.push(...(await applyRecipe(recipe)));
  putAside(arrival, before);
  const used = await Promise.all(
    sounds.map((file) => Promise.all(soundRows().map(({ sound }) => isSame(sound, file)))),
  );
  sounds.forEach((file, i) => note(arrival, file, used[i].includes(true) ? "sound" : "not_needed"));
  if (clip && !(await isSame(draft.video, clip))) note(arrival, clip, "not_needed");
  if (fresh) note(arrival, fresh, "edit");
  if (fresh?.facts) arrival.answers.push(editFurther(fresh));
};

// Sort files by the kinds as which they are uploaded. A picture that could be either is kept for a question.
const sorted = async (files, meant) => {
  /** @type {Record<string, File[]>} */
  const of = { video: [], sound: [], recipe: [], picture: [], mask: [] };
  for (const file of files) of[kindOf(file)].push(file);
  if (meant === "sound" && files.length === 1) of.sound.push(...of.video.splice(0));
  for (const file of of.picture) {
    const hasPlace = !of.video.length && (!draft.video || meant === "video");
    if (meant === "mask") of.mask.push(file);
    else if (meant === "photo" || (hasPlace && !(await mayBeMask(file)))) of.video.push(file);
    else pictures.push(file);
  }
  return of;
};
const askAboutPicture = ({ asks, answers }) => {
  const [file] = pictures;
  const answer = (meant) => {
    const onclick = () => {
      pictures = pictures.filter((other) => other !== file);
      takeIn(meant === "leave" ? [] : [file], meant);
    };
    return makeButton({ class: "small", onclick }, text(`picture.${meant}`));
  };
  asks.push(text("picture.asked", { name: file.name }));
  answers.push(...["photo", "mask", "leave"].map(answer));
};
const report = (arrival) => {
  const { fates, asks, answers } = arrival;
  if (pictures.length) askAboutPicture(arrival);
  else if (!draft.video && !draft.waiting && (draft.sound || draft.layers.length)) asks.push(text("missing.clip"));
  const done = [...fates.values()];
  if (asks.length || answers.length) return say([...done, ...asks].join(" "), ...answers);
  say("");
  return done.length && tell([...done, ...(draft.sound ? [] : [text("missing.effect")])].join(" "));
};

const receive = async (files, meant) => {
  /** @type {Arrival} */
  const arrival = { number: ++arrivals, before: { ...draft }, fates: new Map(), asks: [], answers: [] };
  const of = await sorted(files, meant);
  if (of[meant]?.length) claim(meant);
  for (const kind of ["video", "sound"]) if (of[kind].length) complain(kind, "");
  let count = 0;
  const [videos, sounds, recipes, masks] = await Promise.all([
    sendAll("video", of.video, loadTimes),
    sendAll("sound", of.sound, (file) => takeSound(arrival, file, meant === "sound" && !count++)),
    sendAll("recipe", of.recipe, () => {}),
    sendAll("mask", of.mask, (file) => takeMask(arrival, file)),
  ]);
  const turn = lastTurn.then(() => takeEdit(arrival, videos.stored, recipes.stored, sounds.stored));
  await (lastTurn = turn.catch((problem) => void arrival.asks.push(orElse(problem.message)(problem))));
  arrival.asks.push(...recipes.problems, ...masks.problems);
  if (arrival.fates.size || arrival.asks.length || of.picture.length || !files.length) report(arrival);
  if (videos.problems.length) complain("video", videos.problems.join(" "));
  if (sounds.problems.length) complain("sound", sounds.problems.join(" "));
  if (generates && draft.sound?.id && videos.stored.length + sounds.stored.length) playEdit();
};
/**
 * @param {Iterable<File>} files
 * @param {string} meant "video" or "sound" if they came by that field, where they replace what it holds; or the answer
 *   about a picture
 */
export const takeIn = (files, meant = "") => {
  allowSounds();
  awaited(receive([...files], meant));
};

let over = 0;
addEventListener("dragenter", () => document.body.classList.toggle("is-over", ++over > 0));
addEventListener("dragleave", () => document.body.classList.toggle("is-over", (over = Math.max(0, over - 1)) > 0));
addEventListener("dragover", (event) => event.preventDefault());
addEventListener("drop", (event) => {
  event.preventDefault();
  over = 0;
  document.body.classList.remove("is-over");
  const field = event.target instanceof Element ? event.target.closest(".pill") : null;
  if (event.dataTransfer?.files.length) takeIn(event.dataTransfer.files, field?.getAttribute("data-kind") ?? "");
});
