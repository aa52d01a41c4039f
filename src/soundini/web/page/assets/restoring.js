// Replace the whole draft: by the form of an edit, by an example, by one that was put aside, or by nothing.
import { get, post, Problem } from "./api.js";
import { allowSounds } from "./audios.js";
import { change, draft, fieldsOf, isGenerated, lastFrame, put, replaceDraft, undo, watch } from "./draft.js";
import { text } from "./dom.js";
import { NO_SOUND } from "./effects.js";
import { loadTimes } from "./frames.js";
import { noteGenerated } from "./generated.js";
import { jobs, submit } from "./jobs.js";
import { say, sayWrong } from "./notice.js";
import { playEdit } from "./playback.js";
import { keepReplaced, noteSaved, shelve } from "./shelf.js";
import { offer, tell, withdraw } from "./toast.js";
import { awaited, claim } from "./uploads.js";

const jobFor = (form) => jobs.find((job) => JSON.stringify(job.form) === JSON.stringify(form));
/**
 * Make a form the draft, and return the draft before. Where the form lacks its video or its first sound, that of the draft stays.
 * @param {AbortSignal | null} signal
 */
export const takeForm = async (form, signal) => {
  const video = form.video ? await get(`/files/${form.video}`, signal) : null;
  await loadTimes(video);
  const fields = fieldsOf(form, video);
  const labels = { self: text("sound.own_label"), "": NO_SOUND.label };
  for (const { sound } of [fields, ...fields.others])
    if (sound) sound.label = labels[sound.id] ?? (await get(`/files/${sound.id}`, signal)).label;
  const before = { ...draft };
  change({ ...fields, video: video ?? draft.video, sound: fields.sound ?? draft.sound, waiting: null });
  noteSaved();
  const made = isGenerated(form) && jobFor(form);
  if (made && made.scope === "all") noteGenerated(made.id);
  return before;
};
export const restoreForm = (form, signal = claim("video", "sound")) => {
  const work = takeForm(form, signal).then((before) => keepReplaced(before) && tell(text("took.shelved")));
  awaited(work.catch(() => {})); // the caller reports what is wrong
  return work;
};

export const takeExample = async (name) => {
  allowSounds();
  const signal = claim("video", "sound");
  say("");
  try {
    const asked = await post(`/examples/${name}`, null, signal);
    const form = asked.generate ? { ...asked, film: "example" } : asked; // its result comes with the server
    if (form.film && jobFor(form)?.state !== "done") await submit([form]);
    await restoreForm(form, signal);
    put({ frame: Math.ceil(lastFrame() / 2) }); // all example sounds are heard there
    playEdit();
  } catch (problem) {
    if (!signal.aborted) sayWrong(problem.message);
  }
};

export const startOver = () => {
  claim("video", "sound", "recipe");
  say("");
  if (!draft.video && !draft.sound) return replaceDraft();
  const isKept = shelve();
  replaceDraft();
  return offer(text(isKept ? "toast.shelved" : "toast.anew"), undo);
};
watch(["video", "sound", "layers"], () => [text("toast.anew"), text("toast.shelved")].forEach(withdraw));
// Go on with a draft that was put aside. The current one is put aside in turn.
export const openDraft = async ({ fields }) => {
  const signal = claim("video", "sound");
  await loadTimes(fields.video);
  if (signal.aborted) return;
  say("");
  shelve();
  replaceDraft(fields);
  await lookAfter();
  if (fields.video && !draft.video) sayWrong(text("draft.gone", { name: fields.video.label }));
};

const isGone = async (file) =>
  Boolean(file?.id) &&
  file.id !== "self" &&
  get(`/files/${file.id}`).then(
    () => false,
    (problem) => problem instanceof Problem && problem.status === 404,
  );
// Remove files that the server no longer has.
export const lookAfter = async () => {
  const { video, sound, others } = draft;
  const files = [video, sound, ...others.map((row) => row.sound)];
  const found = await Promise.all(files.map(isGone));
  const gone = files.filter((_, i) => found[i]);
  const kept = draft.others.filter((row) => !gone.includes(row.sound));
  if (kept.length < draft.others.length) put({ others: kept, row: 0 });
  if (gone.includes(draft.video)) put({ video: null, layers: [], object: "", repairs: [], frame: 0 });
  if (gone.includes(draft.sound)) put({ sound: null });
};
