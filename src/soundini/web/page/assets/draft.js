// The current choices, and their history. Each tab has its own draft and keeps it after a reload. A new tab starts with the latest one.
import { loadTimes, rateOf, toFrames, toSeconds } from "./frames.js";
import { FORMAT, migrated } from "./migration.js";

const STORE = "soundini-draft";
/**
 * @typedef {object} Facts
 * @property {number} width
 * @property {number} height
 * @property {number} frames
 * @property {number} frame_rate
 * @property {number} seconds
 * @property {boolean} has_sound
 * @property {boolean} is_photograph
 *
 * @typedef {{id: string, label: string}} Sound
 * @typedef {typeof NOTHING} Draft
 */
// Until there is a video, the draft holds sounds, masks and settings, and has neither frames nor seconds.
const NOTHING = {
  format: FORMAT,
  video: /** @type {{id: string, label: string, facts: Facts} | null} */ (null),
  sound: /** @type {Sound | null} */ (null), // the id is "self" for the video's own, and empty for words alone
  filmFrames: 125, // of a photograph's film
  frame: 0,
  span: /** @type {[number, number | null] | null} */ (null), // [begin, end] of the bar, in seconds of the video; its end may be null; null for all of the part
  object: "", // the marks of an object that is followed
  layers: /** @type {{frame: number, base: string | null, items: any[]}[]} */ ([]), // parts of the scene and painted strokes, by frame; without them or an object, the effect finds its place
  track: false,
  repairs: /** @type {any[]} */ ([]), // what is added to the region, or kept from it: {field, frame, mark} for a click, {field, frame, base, items} for strokes
  preset: "fast",
  strength: 1,
  audio: "auto",
  volume: 1, // factor on the level of the sound
  loop: false,
  offset: 0, // seconds by which the sound begins after its bar; below 0 its beginning is left out
  points: /** @type {number[][]} */ ([]), // [second of the sound, change of the strength there]: the bent curve
  start: /** @type {number | null} */ (null), // seconds of the part to which a stored draft or a recipe trimmed the video
  end: /** @type {number | null} */ (null),
  feather: "",
  dilate: 0,
  seed: 0,
  heardAs: "",
  effectSettings: {}, // those of the effect's own that are changed, by name
  place: "", // where the effect stands, as the setting effect.place
  times: /** @type {number[] | null} */ (null), // seconds of the video at which it hits; null for those that are heard
  description: /** @type {string | null} */ (null), // words for a picture that is sampled in place of an effect; if they are empty, it shows the sound
  material: "", // the job that samples it, or "ready"
  generate: false, // whether the paper's method samples the frames for it, and no material
  words: "",
  settings: "",
  others: /** @type {any[]} */ ([]), // the rows that are not open
  row: 0, // place of the open row among them
  waiting: /** @type {string | null} */ (null), // a recipe that was opened before its files were there
};

// A row is a bar of the timeline: a sound, when and where it acts, and how. The fields of the open row are the draft's own.
const ROW = [
  ...["sound", "volume", "loop", "offset", "points", "strength", "span", "object", "repairs"],
  ...["layers", "track", "heardAs", "effectSettings", "place", "times", "description", "material", "generate"],
];
// What a row holds of its effect, before one is chosen.
export const NO_EFFECT = {
  heardAs: "",
  effectSettings: {},
  place: "",
  times: null,
  description: null,
  material: "",
  generate: false,
};
// Stands for the whole frame among the parts of the scene. It is never chosen beside another.
export const WHOLE = "whole";
export const MOST_ROWS = 8;
const rowOf = (fields) => Object.fromEntries(ROW.map((name) => [name, fields[name]]));

const HISTORY = "soundini-history";
// [{before, names, time}]: the values that each change replaced, the latest last
const [past, undone] = JSON.parse(sessionStorage.getItem(HISTORY) ?? "[[], []]");
sessionStorage.removeItem(HISTORY); // the draft may need its room
addEventListener("pagehide", () => {
  try {
    sessionStorage.setItem(HISTORY, JSON.stringify([past, undone]));
  } catch {
    // the storage is full
  }
});
const TOGETHER = 1000; // milliseconds within which a slider's steps are one change
const STEPWISE = ["layers", "times", "object", "repairs"]; // fields of which each change counts by itself
const MOST = 200;

// The page has no field for the method, so that of a recipe is shown among the settings.
const methodLines = (method = "auto") => (method === "auto" ? [] : [`method=${method}`]);
const stored = async () => {
  try {
    const text = sessionStorage.getItem(STORE) ?? localStorage.getItem(STORE);
    const kept = text ? await migrated(JSON.parse(text), STORE) : {};
    return { ...NOTHING, ...kept, others: (kept.others ?? []).map((row) => ({ ...rowOf(NOTHING), ...row })) };
  } catch {
    return { ...NOTHING };
  }
};

/** @type {Draft} */
export const draft = await stored();
const listeners = [];
const tell = (names) => {
  for (const [wanted, work] of listeners) if (!wanted || wanted.some((name) => names.includes(name))) work(names);
};

// Call `work` when one of these fields has changed, or any field if `names` is null.
export const watch = (names, work) => listeners.push([names, work]);

// Store a text for this tab, and for those that are opened later.
const remember = (key, value) => {
  for (const store of [sessionStorage, localStorage]) {
    try {
      store.setItem(key, value);
    } catch {
      store.removeItem(key); // the storage is full
    }
  }
};
// Change fields without an entry in the history.
export const put = (fields) => {
  Object.assign(draft, fields);
  remember(STORE, JSON.stringify(draft));
  tell(Object.keys(fields));
};
// Change fields with an entry in the history. `joined` adds them to the entry before.
export const change = (fields, joined = false) => {
  const differs = (name) =>
    draft[name] !== fields[name] && JSON.stringify(draft[name]) !== JSON.stringify(fields[name]);
  const names = Object.keys(fields).filter((name) => differs(name) && name !== "frame" && name !== "waiting");
  const before = Object.fromEntries(
    [...names, ...(names.includes("video") ? ["frame"] : [])].map((name) => [name, draft[name]]),
  );
  const last = past.at(-1);
  const now = Date.now();
  const slides =
    last && last.names === names.join() && !names.some((name) => STEPWISE.includes(name)) && now - last.time < TOGETHER;
  if (names.length) {
    if (last && (joined || slides)) Object.assign(last, { before: { ...before, ...last.before }, time: now });
    else past.push({ before, names: names.join(), time: now });
    past.splice(0, past.length - MOST);
    undone.length = 0;
  }
  put(fields);
};
const step = (from, to) => () => {
  const last = from.pop();
  if (!last) return;
  to.push({
    ...last,
    before: Object.fromEntries(Object.keys(last.before).map((name) => [name, draft[name]])),
    time: 0,
  });
  put(last.before);
};
export const undo = step(past, undone);
export const redo = step(undone, past);
export const undoable = () => past.length > 0;
export const redoable = () => undone.length > 0;
export const changed = () => past.at(-1)?.time ?? 0; // when something was changed last
export const replaceDraft = (fields = {}) => change({ ...NOTHING, ...fields });

export const rows = () => [...draft.others.slice(0, draft.row), rowOf(draft), ...draft.others.slice(draft.row)];
export const soundRows = () => rows().filter((row) => row.sound);
export const INSTANT = ["fast", "quality"]; // the presets that the page offers; any other came with a recipe
// Return the preset of an edit of some rows. Every form names one, or the server would sample what is shown as instant.
export const presetOf = (some) =>
  INSTANT.includes(draft.preset) && some.some((row) => row.generate) ? "pipeline" : draft.preset;
// Return whether the API's form asks for the paper's method.
export const isGenerated = (form) => [form, ...(form.also ?? [])].some((one) => one.generate);
const SHARED = ["feather", "dilate", "seed", "words", "settings", "filmFrames"];
// Return a row whose sound is placed in the video, whatever the part is.
const pinned = (row) => (row.span || isOwn(row) ? row : { ...row, span: [0, null], offset: originOf(row) });
// Return all that the pictures of some rows depend on, besides the part. Opening another row changes nothing.
export const madeFrom = (some) =>
  JSON.stringify([
    draft.video?.id,
    some.map((row) => ({
      ...rowOf({ ...pinned(row), sound: row.sound.id, volume: undefined }),
      repairs: row.repairs.length ? row.repairs : undefined, // stored takes are found by this text
    })),
    [presetOf(some), ...SHARED.map((name) => draft[name])],
  ]);
export const isFull = () => rows().filter((row) => row.sound || row.object).length >= MOST_ROWS;
const setRows = (all, row, joined = false) =>
  change({ ...all[row], others: all.filter((_, i) => i !== row), row }, joined);
// Open a new row. A row that has no sound yet does not stay beside it, unless an object is chosen in it.
/** @param {number[] | null} span */
export const addRow = (span = null) => {
  const kept = rows().filter((row) => row.sound || row.object);
  setRows([...kept, { ...rowOf(NOTHING), span }], kept.length);
};
// Choosing a row is no step of the history by itself.
export const openRow = (place) => setRows(rows(), place, true);
export const changeRow = (place, fields, joined) => {
  if (place === draft.row) return change(fields, joined);
  return setRows(rows().with(place, { ...rows()[place], ...fields }), draft.row, joined);
};
export const changeRows = (work) => setRows(rows().map(work), draft.row, true);
// Replace the open row by several that differ from it in some fields, and open one of these.
export const splitRow = (parts, opened = 0) =>
  setRows(
    rows().toSpliced(draft.row, 1, ...parts.map((part) => ({ ...rowOf(draft), ...part }))),
    draft.row + opened,
    true,
  );
// Give up a trimmed part. Each bar stays where it is, with its sound.
export const useWholeClip = () => {
  const inClip = (row) => {
    const span = isInPart(row) ? barOf(row) : row.span;
    return row.sound ? { ...row, span, offset: isOwn(row) ? 0 : Number((originOf(row) - span[0]).toFixed(3)) } : row;
  };
  change({ ...inClip(rowOf(draft)), others: draft.others.map(inClip), start: null, end: null });
};
export const dropRow = () =>
  setRows(
    draft.others.length ? draft.others : [rowOf(NOTHING)],
    Math.max(0, Math.min(draft.row, draft.others.length - 1)),
  );

export const facts = () => {
  const known = draft.video?.facts ?? null;
  return known?.is_photograph
    ? { ...known, frames: draft.filmFrames, seconds: draft.filmFrames / known.frame_rate }
    : known;
};
export const frameRate = () => rateOf(draft.video);
export const partStart = () => draft.start ?? 0;
export const partEnd = () => draft.end ?? facts()?.seconds ?? 0;
export const partSeconds = () => Math.max(0, partEnd() - partStart());
export const timeOf = (frame) => (facts() ? toSeconds(draft.video, frame) : 0);
export const inVideo = (frame) => Math.max(0, Math.min((facts()?.frames ?? 0) - 1, frame));
// Return the frame that begins nearest to a second, or with `Math.floor` the one that is seen then.
export const frameAt = (time, round = Math.round) => inVideo(round(toFrames(draft.video, time)));
export const framesBefore = (time) => Math.ceil(toFrames(draft.video, time) - 0.001);
export const lastFrame = () => (facts() ? Math.max(frameAt(partStart()), framesBefore(partEnd()) - 1) : 0);
watch(["video"], () => loadTimes(draft.video));

/**
 * Return the seconds at which the bar of a row begins and ends within the part.
 * @returns {[number, number]}
 */
export const barOf = ({ span }) => [Math.max(span?.[0] ?? 0, partStart()), Math.min(span?.[1] ?? Infinity, partEnd())];
export const isInPart = (row) => !row.span || barOf(row)[1] - barOf(row)[0] >= 1 / (facts()?.frame_rate ?? Infinity);
export const isOwn = ({ sound }) => sound?.id === "self";
// Return the second of the video at which the sound of a row would begin.
export const originOf = (row) => (isOwn(row) ? 0 : (row.span?.[0] ?? partStart()) + row.offset);
// Return the fields of a row with another bar and origin. The video's own sound stays with its pictures.
export const placed = (row, begin, end, origin) => {
  const rounded = (time) => time && Number(time.toFixed(3));
  const isFirst = begin < partStart() + 0.001; // then it does not fade in
  const span = isFirst && end === null ? null : [isFirst ? 0 : begin, end].map(rounded);
  return { span, offset: isOwn(row) ? 0 : rounded(origin - (span?.[0] ?? partStart())) };
};
// Return which second of a row's sound, which lasts so long, is heard at a second of the video, or null.
export const soundAt = (time, row, lasts) => {
  const [begin, end] = barOf(row);
  const since = time - originOf(row);
  if (time < begin || time >= end) return null;
  if (row.loop && lasts) return ((since % lasts) + lasts) % lasts;
  return since < 0 || since >= lasts ? null : since;
};
const frameOf = (mark) => frameAt(bound(mark.split("@")[1]?.trim(), draft.video) ?? partStart());
const isShown = ({ frame }) => frame >= frameAt(partStart()) && frame <= lastFrame();
export const isClick = (mark) => /^\d/.test(mark); // and no name of a part, which holds in all frames
export const repairsOf = (row) => row.repairs.filter((one) => isShown(one) || (one.mark && !isClick(one.mark)));
// Return the marks of a row's object that are in the part, each with its frame.
export const marksOf = ({ object }) =>
  (object ? object.split(";") : []).map((mark) => ({ text: mark, frame: frameOf(mark) })).filter(isShown);
export const objectOf = (row) =>
  marksOf(row)
    .map((mark) => mark.text)
    .join(";");

export const POINTS = "sound.envelope_points";
const lines = () =>
  draft.settings
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);

const OF_EFFECT = "effect.settings.";
export const effectSettingsIn = (settings) => {
  const found = {};
  for (const line of settings.filter((line) => line.startsWith(OF_EFFECT))) {
    const [name, ...rest] = line.slice(OF_EFFECT.length).split("=");
    try {
      found[name.trim()] = JSON.parse(rest.join("="));
    } catch {
      found[name.trim()] = rest.join("="); // text needs no quotes
    }
  }
  return found;
};

export const soundSettings = ({ volume, loop, offset, points, effectSettings }) => [
  ...Object.entries(effectSettings).map(([name, value]) => `${OF_EFFECT}${name}=${JSON.stringify(value)}`),
  ...(volume === 1 ? [] : [`sound.volume=${volume}`]),
  ...(loop ? ["sound.loop=true"] : []),
  ...(offset ? [`sound.offset=${offset}`] : []),
  ...(points.length ? [`${POINTS}=${points.map(([time, added]) => `${time}s:${added}`)}`] : []),
];
// Return the fields of a form that say what a row shows.
export const effectFields = ({ heardAs, place, times, span, description, material, generate }) => ({
  during: span ? `${span[0]}s-${span[1] === null ? "" : `${span[1]}s`}` : "",
  heard_as: heardAs,
  place,
  times: times === null ? "auto" : String(times) || "none",
  description,
  material,
  generate,
});
// The video's own sound is not mixed with itself.
const audio = () => (draft.audio === "mix" && soundRows().some(isOwn) ? "guide" : draft.audio);
// Return the fields of a form for the frames between two seconds.
export const partBounds = (begin, end) => ({
  start: String(frameAt(begin)),
  end: String(Math.max(frameAt(begin) + 1, framesBefore(end))),
});
// Return the API's form for one row. `where` holds the fields for its place, see `place` in layers.js.
export const formOf = (scope, where = {}, row = draft) => ({
  video: draft.video?.id ?? "",
  sound: row.sound?.id ?? "",
  ...where,
  preset: presetOf([row]),
  strength: row.strength,
  ...effectFields(row),
  settings: [
    `output.audio=${audio()}`,
    ...soundSettings(row),
    ...(draft.words ? [`guidance.text=${JSON.stringify(draft.words)}`] : []),
    ...lines(),
  ],
  start: draft.start === null ? null : `${draft.start.toFixed(3)}s`,
  end: draft.end !== null ? `${draft.end.toFixed(3)}s` : facts()?.is_photograph ? String(draft.filmFrames) : null,
  feather: draft.feather === "" ? null : Number(draft.feather),
  dilate: draft.dilate,
  seed: draft.seed,
  method: "auto",
  scope,
  at: Math.min(lastFrame(), Math.max(frameAt(partStart()), draft.frame)),
});

const bound = (moment, video) => {
  if (moment === null || moment === undefined) return null;
  return moment.endsWith("s") ? Number(moment.slice(0, -1)) : toSeconds(video, Number(moment));
};

// Return the seconds at which the part of a form begins and ends.
export const partOf = ({ start, end }) => [
  bound(start, draft.video) ?? 0,
  bound(end, draft.video) ?? facts()?.seconds ?? 0,
];

const setIn = (settings, name) =>
  settings
    .filter((line) => line.startsWith(`${name}=`))
    .at(-1)
    ?.slice(name.length + 1)
    .replaceAll('"', "");
// Return the factor on the level of a row's sound. Typed settings are those of the first sound.
export const levelOf = (row, isFirst) => {
  const typed = (name, usual) => (isFirst && Number(setIn(lines(), name)) >= 0 ? Number(setIn(lines(), name)) : usual);
  return typed("sound.volume", row.volume) * typed("sound.gain", 1);
};
// Read seconds such as `1.5,3s,1:10`.
const secondsOf = (time) => time.split(":").reduce((sum, part) => 60 * sum + parseFloat(part), 0);
const timesIn = (written) =>
  written.trim().toLowerCase() === "auto" ? null : written.split(",").map(secondsOf).filter(Number.isFinite);
// Read stretches such as `0s-3s,1:10-`.
export const spansIn = (written) =>
  (written.match(/[^,;\s][^,;]*/g) ?? [null]).map((span) => {
    const [begin, end] = span?.split(/[-–]/).map(secondsOf) ?? [];
    return span && [begin || 0, end || null];
  });
const repairOf = (field, item, first, video) => {
  if (item.file) return { field, frame: item.frame, base: item.file, items: [] };
  return {
    field,
    frame: Math.round(toFrames(video, bound(item.match(/@([\d.]+s?)/)?.[1], video)) || first),
    mark: item,
  };
};
// Convert a form, or one of its further sounds, to the fields of a row. Shapes become layers.
const rowFields = (form, first, video) => {
  const known = video?.facts;
  const shapes = [];
  if (known && form.box) {
    const [left, top, wide, high] = form.box;
    shapes.push({
      tool: "box",
      width: 0,
      points: [
        [left * known.width, top * known.height],
        [(left + wide) * known.width, (top + high) * known.height],
      ],
    });
  }
  if (known && form.ellipse) {
    const [x, y, across, down] = form.ellipse;
    shapes.push({
      tool: "ellipse",
      width: 0,
      points: [
        [(x - across) * known.width, (y - down) * known.height],
        [(x + across) * known.width, (y + down) * known.height],
      ],
    });
  }
  for (const name of form.whole_frame ? [WHOLE] : (form.region?.split(",") ?? []))
    shapes.push({ tool: "part", name: name.trim().toLowerCase(), frame: first });
  // The page's own forms have masks only if something is painted.
  const layers = (form.masks ?? []).map(({ frame, file }) => ({ frame, base: file, items: shapes }));
  if (!layers.length && shapes.length) layers.push({ frame: first, base: null, items: shapes });
  return {
    sound: form.sound || form.description ? { id: form.sound, label: "" } : null,
    object: form.object ?? "",
    repairs: ["add", "keep"].flatMap((field) => (form[field] ?? []).map((item) => repairOf(field, item, first, video))),
    layers,
    track: form.track ?? layers.length > 1,
    strength: form.strength,
    heardAs: form.effect || form.heard_as,
    effectSettings: effectSettingsIn(form.settings),
    place: form.place ?? "",
    times: timesIn(form.times ?? "auto"),
    description: form.description ?? null,
    material: form.material ?? "",
    generate: form.generate,
    volume: Number(setIn(form.settings, "sound.volume") ?? 1),
    loop: setIn(form.settings, "sound.loop") === "true",
    offset: Number(setIn(form.settings, "sound.offset") ?? 0),
    points: (setIn(form.settings, POINTS) || "")
      .split(",")
      .filter(Boolean)
      .map((point) => point.split("s:").map(Number)),
  };
};
const IN_FIELDS = /^(output\.(audio|location)|sound\.(volume|loop|offset|envelope_points)|effect\.settings\.[^=]*)=/;
// Convert a form to the fields of a draft. Its sounds have no labels yet. Each stretch of a sound becomes a bar.
export const fieldsOf = (form, video) => {
  const known = video?.facts;
  const [start, end] = [bound(form.start, video), bound(form.end, video)];
  const first = Math.round(toFrames(video, start ?? 0));
  const [open, ...others] = [form, ...(form.also ?? [])].flatMap((one) =>
    spansIn(one.during ?? "").map((span) => ({ ...rowFields(one, first, video), span })),
  );
  return {
    ...open,
    others,
    row: 0,
    frame: form.scope === "all" ? (open.layers[0]?.frame ?? first) : form.at,
    preset: ["", "pipeline"].includes(form.preset) ? NOTHING.preset : form.preset,
    audio: setIn(form.settings, "output.audio") ?? "auto",
    start,
    end,
    ...(known?.is_photograph && form.end ? { filmFrames: Math.round(toFrames(video, end)) } : {}),
    feather: form.feather === null ? "" : String(form.feather),
    dilate: form.dilate,
    seed: form.seed,
    words: "",
    settings: form.settings
      .filter((line) => !IN_FIELDS.test(line))
      .concat(form.scope === "all" ? methodLines(form.method) : [])
      .join("\n"),
  };
};
