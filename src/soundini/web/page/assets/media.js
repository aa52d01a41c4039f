// Receive videos, sounds, masks and recipes that are dropped, chosen or recorded, and examples.
import { get, post, Problem, upload } from "./api.js";
import {
  addRow,
  change,
  draft,
  facts,
  fieldsOf,
  isGenerated,
  MOST_ROWS,
  NO_EFFECT,
  put,
  replaceDraft,
  rows,
  undo,
  watch,
} from "./draft.js";
import { brief, icon, ICONS, make, makeButton, text } from "./dom.js";
import { generates, isSynthetic, NO_SOUND } from "./effects.js";
import { placeBar } from "./first-bar.js";
import { loadTimes } from "./frames.js";
import { noteGenerated } from "./generated.js";
import { jobs, submit } from "./jobs.js";
import { setBase } from "./layers.js";
import { closing, problemOf } from "./problems.js";
import { allowSounds } from "./audios.js";
import { shelve } from "./shelf.js";
import { spanFor, synthetic } from "./synthetic.js";
import { play, playEdit } from "./playback.js";
import { offer, withdraw } from "./toast.js";

const ACCEPT = {
  video: "video/*,image/*,.heic,.mkv,.mov,.avi,.webm",
  sound: "audio/*,video/*",
  recipe: ".json,video/mp4",
};

const choosers = {};
for (const kind of Object.keys(ACCEPT)) {
  choosers[kind] = make("input", {
    type: "file",
    accept: ACCEPT[kind],
    hidden: true,
    "data-kind": kind,
    tabindex: "-1",
    "aria-hidden": "true",
  });
  choosers[kind].addEventListener("change", () => {
    const [file] = choosers[kind].files;
    allowSounds();
    choosers[kind].value = "";
    if (file) bring(kind, file);
    play.focus(); // so that Space plays, and does not open the chooser again
  });
}
const choose = (kind) => choosers[kind].click();

const pill = (kind) => {
  const name = make("span", { class: "pill-name" });
  const more = make("span", { class: "pill-facts" });
  const bar = make("progress", { max: 1, value: 0, hidden: true, "aria-label": text("drop.sending") });
  const button = makeButton(
    { class: "pill-main", onclick: () => choose(kind) },
    icon(ICONS[kind]),
    make("span", { class: "pill-words" }, name, more),
    bar,
  );
  const problem = problemOf(kind, [kind]);
  const stop = makeButton({ class: "small", hidden: true, onclick: () => claim(kind) }, text("action.cancel"));
  const actions = make("div", { class: "pill-actions" }, stop);
  const element = make("div", { class: "pill", "data-kind": kind }, button, actions, problem);
  const complain = (words) => {
    problem.replaceChildren(words, closing(problem));
    problem.hidden = !words;
    if (words) problem.scrollIntoView({ block: "nearest" });
  };
  const made = { element, button, bar, stop, problem, name, more, actions, complain, sent: "" };
  made.busy = (share, label = "") => {
    bar.hidden = stop.hidden = share === null;
    bar.value = share ?? 0;
    made.sent = share === null ? "" : text("drop.sent", { name: label, percent: Math.floor(100 * share) });
    show();
  };
  return made;
};
const pills = { video: pill("video"), sound: pill("sound") };

// Settings that a new sound starts with.
const NEW_SOUND = { ...NO_EFFECT, offset: 0, points: [], loop: false };
// The picture of some words suits any sound.
const keptWords = ({ description, material, generate } = draft) =>
  description || generate ? { description, material, generate } : {};

// Cancel running uploads of these kinds, because the latest choice counts.
const coming = {};
const claim = (...kinds) => {
  const mine = new AbortController();
  for (const kind of kinds) {
    coming[kind]?.abort();
    coming[kind] = mine;
    pills[kind].busy(null);
  }
  return mine.signal;
};
export const notice = make("p", { class: "notice", role: "status", hidden: true });
let wrong = false; // whether it reports a problem, which the next change removes
const say = (words, ...more) => {
  wrong = false;
  notice.replaceChildren(words, ...more);
  notice.hidden = !words;
};
const sayWrong = (words) => {
  say(words, closing(notice));
  wrong = true;
};
export const sayDropped = (names) => say(text("draft.dropped", { names: names.join(", ") }), closing(notice));
const sayDefect = (error) => {
  say(text("wrong.defect", { error: error.message ?? error }), closing(notice));
  notice.scrollIntoView({ block: "nearest" });
};
addEventListener("error", ({ error }) => error && sayDefect(error));
addEventListener("unhandledrejection", ({ reason }) => sayDefect(reason));
// What was wrong with a file is forgotten when the visitor goes on, but not because another file of the same drop arrives.
watch(null, (names) => {
  if (underway.size || String(names) === "frame" || names.includes("filmFrames")) return;
  for (const { problem } of Object.values(pills)) problem.hidden = true;
  if (wrong) say("");
});

const own = makeButton(
  {
    class: "small",
    "aria-pressed": "false",
    onclick: () => {
      claim("sound");
      awaited(setSound({ id: "self", label: text("sound.own_label") }));
      pills.sound.complain("");
    },
  },
  text("sound.own"),
);
const record = makeButton(
  { class: "small", hidden: !(navigator.mediaDevices && window.MediaRecorder) },
  icon(ICONS.record),
);
const nameRecord = (key) => {
  record.title = text(key);
  record.setAttribute("aria-label", text(key));
};
nameRecord("sound.record");
pills.sound.actions.append(own, record);
let recorder = null;
record.addEventListener("click", async () => {
  if (recorder) return recorder.stop();
  let stream;
  try {
    // Browsers filter for speech, and rain and wind are the noise that they remove.
    const audio = { echoCancellation: false, noiseSuppression: false, autoGainControl: false };
    stream = await navigator.mediaDevices.getUserMedia({ audio });
  } catch {
    return pills.sound.complain(text("sound.no_microphone"));
  }
  const parts = [];
  recorder = new MediaRecorder(stream);
  recorder.ondataavailable = (event) => parts.push(event.data);
  recorder.onstop = () => {
    for (const heard of stream.getTracks()) heard.stop();
    const file = new File(parts, text("sound.recording"), { type: recorder.mimeType });
    recorder = null;
    nameRecord("sound.record");
    record.classList.remove("is-on");
    bring("sound", file);
  };
  recorder.start();
  nameRecord("sound.stop");
  record.classList.add("is-on");
});

// Speech is kept under the new sound, unless only the video's own or none was asked for.
const audioOfNewVideo = () => (["guide", "mix"].includes(draft.audio) ? "auto" : draft.audio);
// A new video keeps the sounds and settings, but not the masks.
// A video that was made here restores its settings, unless the visitor wants to edit it further.
const took = {
  video: (file, signal = null) => {
    if (file.facts.has_recipe && signal) return restore(file.id, signal, file);
    const anywhere = { layers: [], track: false, object: "", repairs: [], offset: 0, place: "", times: null };
    const hasSound = ({ sound }) => sound?.id !== "self" || file.facts.has_sound;
    const stays = ({ sound, span }) => sound && sound.id !== "self" && !(span?.[0] >= file.facts.seconds);
    const others = draft.others.filter(stays).map((row) => ({ ...row, ...anywhere }));
    change({
      video: file,
      audio: audioOfNewVideo(),
      ...anywhere,
      span: stays(draft) ? draft.span : null,
      frame: 0,
      start: null,
      end: null,
      others,
      row: Math.min(draft.row, others.length),
      ...(hasSound(draft) ? {} : { sound: null }),
    });
    return Promise.all(rows().map((_, place) => placeBar(place)));
  },
  sound: (file) => setSound(file),
  bar: (file) => {
    const isNew = !lacksSound();
    if (isNew) addRow();
    return setSound(file, isNew);
  },
};
const setSound = ({ id, label }, joined) => {
  change({ sound: { id, label }, ...NEW_SOUND, ...keptWords() }, joined);
  return placeBar(draft.row);
};
const lacksSound = () => !draft.sound || (!draft.sound.id && (draft.generate || !draft.description));
// Take a sound that the server synthesises for an effect.
export const takeSynthetic = async (name) => {
  const signal = claim("sound");
  const { row } = draft;
  try {
    const fields = await synthetic(name, { ...draft, times: null, span: spanFor(name, draft) }, signal);
    pills.sound.complain("");
    if (draft.row === row) change({ ...NEW_SOUND, ...fields, heardAs: name });
  } catch (problem) {
    if (!signal.aborted) pills.sound.complain(problem.message);
  }
};
// Refuse files that are too large or too long before they are uploaded.
const LARGE = 2 ** 24; // bytes; smaller files are uploaded without a check
const lengthOf = (kind, file) =>
  new Promise((resolve) => {
    const address = URL.createObjectURL(file);
    const done = (length) => {
      URL.revokeObjectURL(address);
      resolve(Number.isFinite(length) ? length : 0);
    };
    const film = make(kind === "video" ? "video" : "audio", {
      preload: "metadata",
      onloadedmetadata: () => done(film.duration),
      onerror: () => done(0),
    });
    setTimeout(done, 2000, 0);
    film.src = address;
  });
const refuseExcess = async (kind, file) => {
  if (file.size < LARGE) return;
  const limits = await get("/limits");
  const [size, length] = [limits[`${kind}_mib`], limits[`${kind}_seconds`]];
  const refuse = (what, most) => {
    const raised = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname)
      ? text("limit.raise", { setting: `--set ${kind}_${what}=${2 * most}` })
      : "";
    throw new Problem(`${text(`limit.${what}`, { name: file.name, most })} ${raised}`.trim(), 0);
  };
  if (file.size > size * 2 ** 20) refuse("mib", size);
  if ((await lengthOf(kind, file)) > length) refuse("seconds", length);
};

const underway = new Set();
export const arrived = () => Promise.all(underway);
const awaited = (begun) => {
  const work = begun.finally(() => underway.delete(work));
  underway.add(work);
};
const bring = (kind, file) => awaited(send(kind, file));
const send = async (use, file) => {
  const kind = use === "bar" ? "sound" : use;
  if (kind === "picture" && !(await isMask(file))) return askAbout(file);
  if (kind === "recipe" || kind === "mask" || kind === "picture") return open(kind, file);
  const shown = pills[kind];
  const signal = claim(kind);
  if (wrong) say("");
  shown.complain("");
  shown.busy(0, file.name);
  shown.element.scrollIntoView({ block: "nearest" });
  try {
    const { waiting } = draft;
    await refuseExcess(kind, file);
    if (signal.aborted) return undefined;
    const stored = await upload(
      kind,
      file,
      file.name,
      (share) => signal.aborted || shown.busy(share, file.name),
      signal,
    );
    if (kind === "video") await loadTimes(stored);
    if (signal.aborted) return undefined;
    await took[use](stored, signal);
    if (waiting && waiting === draft.waiting) await restore(waiting, signal);
    if (generates && draft.video && draft.sound?.id) playEdit();
  } catch (problem) {
    if (!signal.aborted) shown.complain(problem.message);
  }
  return signal.aborted ? undefined : shown.busy(null);
};
// Return whether a picture is a mask: black and white, or partly transparent.
const MASK_SIDE = 64;
const isMask = async (file) => {
  const picture = await createImageBitmap(file).catch(() => null);
  // Few browsers read HEIC and TIFF. Of other files, the server says what is wrong.
  if (!picture) return !/hei[cf]|tiff/.test(file.type);
  const canvas = make("canvas", {});
  [canvas.width, canvas.height] = [MASK_SIDE, MASK_SIDE];
  const pen = canvas.getContext("2d", { willReadFrequently: true });
  pen.imageSmoothingEnabled = false;
  pen.drawImage(picture, 0, 0, MASK_SIDE, MASK_SIDE);
  const { data } = pen.getImageData(0, 0, MASK_SIDE, MASK_SIDE);
  let plain = 0;
  for (let i = 0; i < data.length; i += 4) {
    const [least, most] = [Math.min(...data.slice(i, i + 3)), Math.max(...data.slice(i, i + 3))];
    plain += data[i + 3] < 128 || most < 32 || least > 223;
  }
  return plain > 0.8 * MASK_SIDE ** 2;
};
const askAbout = (file) => {
  const use = makeButton({ class: "small", onclick: () => open("mask", file) }, text("photo.mask"));
  const edit = () => {
    say("");
    bring("video", file);
  };
  const asFilm = makeButton({ class: "small", onclick: edit }, text("photo.film"));
  const leave = makeButton({ class: "small", onclick: () => say("") }, text("photo.leave"));
  say(text("photo.asked", { name: file.name }), asFilm, use, leave);
};
const open = async (kind, file) => {
  say("");
  try {
    const stored = await upload(kind === "recipe" ? kind : "mask", file, file.name);
    if (kind === "recipe") await restore(stored.id, new AbortController().signal);
    else if (draft.object) sayWrong(text("object.no_mask"));
    else setBase(draft.frame, stored.id);
  } catch (problem) {
    sayWrong(problem.message);
  }
};

// Restore the settings of a recipe, and ask for files that are missing.
const restore = async (recipe, signal, film = null) => {
  const { form, left_out: missing, names } = await get(`/files/${recipe}/form`, signal);
  await restoreForm(form, signal);
  const files = ["video", "sound", "mask"].filter((name) => missing.includes(name));
  put({ waiting: files.includes("video") || files.includes("sound") ? recipe : null });
  const settings = missing.filter((name) => !files.includes(name));
  const notes = files
    .filter((name) => name !== "mask" || !files.includes("video"))
    .map((name) =>
      text(`missing.${name === "video" && draft.video ? "another" : name}`, {
        name: names[name] || text(`missing.its_${name}`),
      }),
    );
  if (settings.length) notes.push(text("missing.settings", { names: settings.join(", ") }));
  if (!film) return say(notes.join(" "));
  const further = makeButton(
    {
      class: "small",
      onclick: () => {
        put({ waiting: null });
        say("");
        took.video(film);
      },
    },
    text("recipe.further"),
  );
  return say([text("recipe.inside", { name: film.label }), ...notes].join(" "), further);
};
const jobFor = (form) => jobs.find((job) => JSON.stringify(job.form) === JSON.stringify(form));
export const restoreForm = async (form, signal = claim("video", "sound")) => {
  const video = form.video ? await get(`/files/${form.video}`, signal) : null;
  await loadTimes(video);
  const fields = fieldsOf(form, video);
  const labels = { self: text("sound.own_label"), "": NO_SOUND.label };
  for (const { sound } of [fields, ...fields.others])
    if (sound) sound.label = labels[sound.id] ?? (await get(`/files/${sound.id}`, signal)).label;
  change({ ...fields, video: video ?? draft.video, sound: fields.sound ?? draft.sound });
  const made = isGenerated(form) && jobFor(form);
  if (made?.scope === "all") noteGenerated(made.id);
};

export const startOver = () => {
  claim("video", "sound");
  say("");
  if (!draft.video && !draft.sound) return replaceDraft();
  const isKept = shelve();
  replaceDraft();
  return offer(text(isKept ? "toast.shelved" : "toast.anew"), undo);
};
// Go on with a draft that was put aside. The current one is put aside in turn.
export const openDraft = async ({ fields }) => {
  const signal = claim("video", "sound");
  await loadTimes(fields.video);
  if (signal.aborted) return;
  shelve();
  replaceDraft(fields);
  await lookAfter();
  if (!draft.video) sayWrong(text("draft.gone", { name: fields.video.label }));
};

// Remove files that the server no longer has.
export const lookAfter = async () => {
  const here = await Promise.all(
    draft.others.map(
      ({ sound }) =>
        !sound?.id || sound.id === "self" || get(`/files/${sound.id}`).catch(({ status }) => status !== 404),
    ),
  );
  if (here.includes(false)) put({ others: draft.others.filter((row, i) => here[i]), row: 0 });
  for (const [kind, left] of [
    ["video", { video: null, layers: [], object: "", repairs: [], frame: 0 }],
    ["sound", { sound: null }],
  ]) {
    const held = draft[kind];
    if (!held?.id || held.id === "self") continue;
    try {
      await get(`/files/${held.id}`);
    } catch (problem) {
      if (problem instanceof Problem && problem.status === 404) put(left);
    }
  }
};

// Guess the kind of a dropped file. A single video that is dropped on the sound's field is used as a sound.
const SOUNDS = /\.(aac|ac3|aiff?|amr|caf|flac|m4a|mka|mp3|oga|ogg|opus|wav|wma)$/i;
const guess = (file, event) => {
  if (/\.json$/i.test(file.name)) return "recipe";
  if (file.type.startsWith("image/")) {
    const hasVideo = [...event.dataTransfer.files].some(({ type }) => type.startsWith("video/"));
    return draft.video && !hasVideo ? "picture" : hasVideo ? null : "video";
  }
  if (file.type.startsWith("audio/") || (!file.type && SOUNDS.test(file.name))) return "sound";
  return event.dataTransfer.files.length === 1 && event.target.closest?.("[data-kind=sound]") ? "sound" : "video";
};
// Each sound gets a row of its own, but for one that is dropped on the sound of the open row.
const bringSounds = async (files, replaces) => {
  for (const file of files) {
    bring(replaces && file === files[0] ? "sound" : "bar", file);
    await arrived();
  }
};
let over = 0;
addEventListener("dragenter", () => document.body.classList.toggle("is-over", ++over > 0));
addEventListener("dragleave", () => document.body.classList.toggle("is-over", (over = Math.max(0, over - 1)) > 0));
addEventListener("dragover", (event) => event.preventDefault());
addEventListener("drop", (event) => {
  event.preventDefault();
  over = 0;
  document.body.classList.remove("is-over");
  const files = [...event.dataTransfer.files].map((file) => [guess(file, event), file]);
  const of = (wanted) => files.filter(([kind]) => kind === wanted).map(([, file]) => file);
  const replaces = Boolean(event.target.closest?.("[data-kind=sound]"));
  const most = Math.max(0, MOST_ROWS - draft.others.length - !(replaces || lacksSound()));
  const unused = [...of("video").slice(0, -1), ...of("sound").slice(most)];
  if (unused.length) say(text("drop.unused", { most: MOST_ROWS, names: unused.map(({ name }) => name).join(", ") }));
  bringSounds(of("sound").slice(0, most), replaces);
  for (const [kind, file] of files) {
    if (kind === "sound" || unused.includes(file)) continue;
    if (kind) bring(kind, file);
    else sayWrong(text("drop.unknown", { name: file.name }));
  }
});

export const takeExample = async (name) => {
  allowSounds();
  const signal = claim("video", "sound");
  try {
    const asked = await post(`/examples/${name}`, null, signal);
    const form = asked.generate ? { ...asked, film: "example" } : asked; // its result comes with the server
    if (form.film && jobFor(form)?.state !== "done") await submit([form]);
    await restoreForm(form, signal);
    put({ frame: Math.floor(facts().frames / 2) }); // all example sounds are heard there
    playEdit();
  } catch (problem) {
    if (!signal.aborted) sayWrong(problem.message);
  }
};
watch(["video", "sound", "layers"], () => [text("toast.anew"), text("toast.shelved")].forEach(withdraw));
const dropTitle = make("strong", {});
const dropHere = makeButton(
  { class: "drop-here", onclick: () => choose("video") },
  icon(ICONS.video),
  dropTitle,
  make("span", {}, text("video.hint")),
);
export const first = make("div", { class: "first" }, dropHere);
export const recipeButton = makeButton(
  { class: "link opens-recipe", title: text("recipe.hint"), onclick: () => choose("recipe") },
  icon(ICONS.recipe),
  make("span", {}, text("recipe.title")),
);

const show = () => {
  const known = facts();
  pills.video.element.hidden = !known;
  (known ? pills.video.actions : first).append(pills.video.stop); // also of the first video
  (known ? pills.video.element : first).append(pills.video.problem);
  (known ? pills.video.button : dropHere).append(pills.video.bar);
  dropTitle.textContent = pills.video.sent || text("video.title");
  pills.video.name.textContent = draft.video?.label ?? text("video.title");
  pills.video.more.textContent =
    pills.video.sent ||
    (known
      ? text(known.is_photograph ? "photo.facts" : "video.facts", {
          width: known.width,
          height: known.height,
          seconds: brief(known.seconds),
          sound: text(known.has_sound ? "video.with_sound" : "video.without_sound"),
        })
      : "");
  pills.video.button.title = text("video.other");
  pills.sound.name.textContent = draft.sound?.label ?? text("sound.title");
  pills.sound.more.textContent =
    pills.sound.sent ||
    text(
      isSynthetic(draft.sound) || draft.sound?.id === ""
        ? "sound.synthetic"
        : draft.sound
          ? "sound.other"
          : "sound.hint",
    );
  pills.sound.element.classList.toggle("is-held", Boolean(draft.sound));
  own.hidden = !known?.has_sound;
  own.setAttribute("aria-pressed", String(draft.sound?.id === "self"));
  document.body.classList.toggle("has-video", Boolean(known));
};
watch(["video", "sound", "others", "filmFrames"], show);
export const videoPill = pills.video.element;
export const element = make(
  "section",
  { class: "media", "aria-label": text("step_media") },
  pills.sound.element,
  ...Object.values(choosers),
);
export const start = show;
