// The current choices, and their history. Each tab has its own draft and keeps it after a reload. A new tab starts with the latest one.
const STORE = "soundini-draft";
const NOTHING = {
  video: null, // {id, label, facts}
  sound: null, // {id, label}; the id is "self" for the video's own
  filmFrames: 125, // of a photograph's film
  frame: 0,
  layers: [], // [{frame, base, items}], chosen things and painted strokes, by frame; if there are none, the effect finds its place
  track: false,
  preset: "fast",
  strength: 1,
  audio: "guide",
  loop: false,
  offset: 0, // seconds by which the sound begins after the part; below 0 its beginning is left out
  points: [], // [second of the sound, change of the strength there]: the bent curve
  start: null, // seconds
  end: null,
  feather: "",
  dilate: 0,
  seed: 0,
  method: "auto",
  heardAs: "",
  effectSettings: {}, // those of the effect's own that are changed, by name
  place: "", // where the effect stands, as the setting effect.place
  times: null, // seconds of the video at which it hits; null for those that are heard
  description: null, // words for a picture that is sampled in place of an effect; if they are empty, it shows the sound
  material: "", // the job that samples it
  words: "",
  settings: "",
  others: [], // the rows that are not open
  row: 0, // place of the open row among them
  waiting: null, // a recipe that was opened before its files were there
};

// A row is a sound, where it acts and how. The fields of the open row are the draft's own.
const ROW = [
  ...["sound", "loop", "offset", "points", "strength"],
  ...["layers", "track", "heardAs", "effectSettings", "place", "times", "description", "material"],
];
// What a row holds of its effect, before one is chosen.
export const NO_EFFECT = { heardAs: "", effectSettings: {}, place: "", times: null, description: null, material: "" };
export const MOST_ROWS = 4;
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
const STEPWISE = ["layers", "times"]; // fields of which each change counts by itself
const MOST = 200;

const stored = () => {
  try {
    const { whole, ...kept } = JSON.parse(sessionStorage.getItem(STORE) ?? localStorage.getItem(STORE) ?? "{}");
    // Drafts from before effects had settings name the method that was the default then.
    if (!kept.effectSettings && kept.method === "soundini") kept.method = "auto";
    kept.others = (kept.others ?? []).map((row) => ({ ...rowOf(NOTHING), ...row }));
    if (!whole) return { ...NOTHING, ...kept };
    past.push({ before: { layers: kept.layers ?? [] }, names: "layers", time: 0 }); // from an earlier release, which had a tick for the whole frame
    return { ...NOTHING, ...kept, layers: [], track: false };
  } catch {
    return { ...NOTHING };
  }
};

export const draft = stored();
const listeners = [];
const tell = (names) => {
  for (const [wanted, work] of listeners) if (!wanted || wanted.some((name) => names.includes(name))) work(names);
};

// Call `work` when one of these fields has changed, or any field if `names` is null.
export const watch = (names, work) => listeners.push([names, work]);

// Change fields without an entry in the history.
export const put = (fields) => {
  Object.assign(draft, fields);
  for (const store of [sessionStorage, localStorage]) {
    try {
      store.setItem(STORE, JSON.stringify(draft));
    } catch {
      store.removeItem(STORE); // the storage is full
    }
  }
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
export const forget = () => change({ ...NOTHING });

export const rows = () => [...draft.others.slice(0, draft.row), rowOf(draft), ...draft.others.slice(draft.row)];
export const soundRows = () => rows().filter((row) => row.sound);
// A new row comes before those that `staysLast` is true of.
export const addRow = (staysLast) => {
  const others = soundRows();
  change({ ...rowOf(NOTHING), others, row: others.some(staysLast) ? others.findIndex(staysLast) : others.length });
};
export const openRow = (place) => {
  const all = rows();
  const kept = all.filter((row, i) => row.sound || i === place);
  change({ ...all[place], others: kept.filter((row) => row !== all[place]), row: kept.indexOf(all[place]) });
};
export const dropRow = (place) => {
  const all = rows();
  change({
    others: all.filter((row, i) => i !== place && i !== draft.row),
    row: draft.row - (place < draft.row ? 1 : 0),
  });
};

export const facts = () => {
  const known = draft.video?.facts ?? null;
  return known?.is_photograph
    ? { ...known, frames: draft.filmFrames, seconds: draft.filmFrames / known.frame_rate }
    : known;
};
export const partStart = () => draft.start ?? 0;
export const partEnd = () => draft.end ?? facts()?.seconds ?? 0;
export const partSeconds = () => Math.max(0, partEnd() - partStart());
export const timeOf = (frame) => (facts() ? frame / facts().frame_rate : 0);
export const frameAt = (time) => {
  const known = facts();
  return known ? Math.min(known.frames - 1, Math.max(0, Math.round(time * known.frame_rate))) : 0;
};
export const lastFrame = () =>
  facts() ? Math.max(frameAt(partStart()), Math.ceil(partEnd() * facts().frame_rate - 0.001) - 1) : 0;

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

export const soundSettings = ({ loop, offset, points, effectSettings }) => [
  ...Object.entries(effectSettings).map(([name, value]) => `${OF_EFFECT}${name}=${JSON.stringify(value)}`),
  ...(loop ? ["sound.loop=true"] : []),
  ...(offset ? [`sound.offset=${offset}`] : []),
  ...(points.length ? [`${POINTS}=${points.map(([time, added]) => `${time}s:${added}`)}`] : []),
];
// Return the fields of a form that say what a row shows.
export const effectFields = ({ heardAs, place, times, description, material }) => ({
  heard_as: heardAs,
  place,
  times: times === null ? "auto" : String(times) || "none",
  description,
  material,
});
// The video's own sound is not mixed with itself.
const audio = () =>
  draft.audio === "mix" && soundRows().some(({ sound }) => sound.id === "self") ? "guide" : draft.audio;
// Return the API's form for one row. `where` holds the fields for its place, see `place` in layers.js.
export const formOf = (scope, where = {}, row = draft) => ({
  video: draft.video?.id ?? "",
  sound: row.sound?.id ?? "",
  ...where,
  preset: draft.preset,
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
  method: draft.method,
  scope,
  at: Math.min(lastFrame(), Math.max(frameAt(partStart()), draft.frame)),
});

const bound = (moment, rate) => {
  if (moment === null || moment === undefined) return null;
  return moment.endsWith("s") ? Number(moment.slice(0, -1)) : Number(moment) / rate;
};

const setIn = (settings, name) =>
  settings
    .filter((line) => line.startsWith(`${name}=`))
    .at(-1)
    ?.slice(name.length + 1)
    .replaceAll('"', "");
// Read seconds such as `1.5,3s,1:10`.
const timesIn = (written) => {
  const secondsOf = (time) => time.split(":").reduce((sum, part) => 60 * sum + parseFloat(part), 0);
  return written.trim().toLowerCase() === "auto" ? null : written.split(",").map(secondsOf).filter(Number.isFinite);
};
// Convert a form, or one of its further sounds, to the fields of a row. Shapes become layers.
const rowFields = (form, first, known) => {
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
  for (const name of form.region?.split(",") ?? [])
    shapes.push({ tool: "part", name: name.trim().toLowerCase(), frame: first });
  const layers = form.masks.map(({ frame, file }) => ({ frame, base: file, items: shapes }));
  if (!layers.length && shapes.length) layers.push({ frame: first, base: null, items: shapes });
  return {
    sound: form.sound ? { id: form.sound, label: "" } : null,
    layers,
    track: form.track ?? layers.length > 1,
    strength: form.strength,
    heardAs: form.effect || form.heard_as,
    effectSettings: effectSettingsIn(form.settings),
    place: form.place ?? "",
    times: timesIn(form.times ?? "auto"),
    description: form.description ?? null,
    material: form.material ?? "",
    loop: setIn(form.settings, "sound.loop") === "true",
    offset: Number(setIn(form.settings, "sound.offset") ?? 0),
    points: (setIn(form.settings, POINTS) || "")
      .split(",")
      .filter(Boolean)
      .map((point) => point.split("s:").map(Number)),
  };
};
// Convert a form to the fields of a draft. Its sounds have no labels yet.
export const fieldsOf = (form, known) => {
  const rate = known?.frame_rate ?? 25;
  const start = bound(form.start, rate);
  const first = Math.round((start ?? 0) * rate);
  const [open, ...others] = [form, ...(form.also ?? [])].map((one) => rowFields(one, first, known));
  return {
    ...open,
    others,
    row: 0,
    frame: form.scope === "all" ? (open.layers[0]?.frame ?? first) : form.at,
    preset: form.preset,
    audio: setIn(form.settings, "output.audio") ?? "guide",
    start,
    end: bound(form.end, rate),
    ...(known?.is_photograph && form.end ? { filmFrames: Math.round(bound(form.end, rate) * rate) } : {}),
    feather: form.feather === null ? "" : String(form.feather),
    dilate: form.dilate,
    seed: form.seed,
    method: form.method,
    words: "",
    settings: form.settings
      .filter((line) => !/^(output\.audio|sound\.(loop|offset|envelope_points)|effect\.settings\.[^=]*)=/.test(line))
      .join("\n"),
  };
};
