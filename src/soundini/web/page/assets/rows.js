// Show further sounds as rows below the timeline. A click opens a row, so that its settings can be changed.
import { post } from "./api.js";
import { draft, dropRow, facts, formOf, MOST_ROWS, openRow, rows, soundRows, watch } from "./draft.js";
import { debounce, draw, icon, ICONS, make, text } from "./dom.js";
import { soundName, tinted } from "./effects.js";
import { guide, own, soundAt, waveform } from "./lane.js";
import { clickedIn } from "./layers.js";
import { noteLength } from "./photograph.js";
import { load } from "./playable.js";
import { complain } from "./problems.js";
import { source } from "./stage.js";

const FAR = 0.25; // seconds by which a sound may be off
const audios = [guide, ...Array.from({ length: MOST_ROWS - 1 }, () => make("audio", { preload: "auto" }))]; // the first is of the open row
let refused = false;
const heard = new Map(); // analyses by their requests

export const silence = () => audios.forEach((audio) => audio.pause());
// Safari lets an element make a sound only after it was played within a click.
export const allowSounds = () => {
  refused = false;
  for (const element of [source, ...audios].filter(({ paused }) => paused)) {
    element.play().catch(() => {});
    element.pause();
  }
};
const refuse = ({ name }) => {
  if (name !== "NotAllowedError") return;
  refused = true;
  complain("part", text("time.refused"));
};
const playAt = (audio, due) => {
  if (due === null || refused || audio.error) return audio.pause();
  if (audio.paused || Math.abs(audio.currentTime - due) > FAR) audio.currentTime = due;
  if (audio.paused) audio.play().catch(refuse);
  return undefined;
};
// Play the sounds of the result from a second of the part on. The video plays its own.
export const sound = (time) => {
  const each = [draft, ...draft.others];
  const hasNew = ["guide", "mix"].includes(draft.audio);
  const hasOwn = ["source", "mix"].includes(draft.audio) || (hasNew && soundRows().some((row) => own(row)));
  source.muted = soundRows().length > 0 && !hasOwn;
  audios.forEach((audio, i) =>
    playAt(audio, hasNew && each[i] && !own(each[i]) ? soundAt(time, each[i], audio) : null),
  );
};
const showSounds = () => [draft, ...draft.others].forEach((row, i) => load(audios[i], own(row) ? null : row.sound.id));

const placeName = ({ layers }) => {
  const names = clickedIn(layers[0]).map((item) =>
    text(item.tool === "part" ? `part.${item.name}` : `thing.${item.name ?? "other"}`),
  );
  return names.join(", ") || text(layers.length ? "row.painted" : "row.anywhere");
};
const listen = async (row) => {
  const form = { ...formOf("all", {}, row), heard_as: "" };
  const key = JSON.stringify([form.video, form.sound, form.start, form.end, form.settings]);
  if (!heard.has(key))
    heard.set(
      key,
      post("/heard", form).catch(() => null),
    );
  return heard.get(key);
};
const show = async (row, wave, button) => {
  const found = await listen(row);
  if (!found || !button.isConnected) return;
  noteLength(row.sound.id, found.recording_seconds);
  wave.replaceChildren(waveform(found.peaks, 20));
  tinted(button, row.heardAs || Object.keys(found.mean)[0]);
};
const line = (row, place) => {
  const wave = draw("svg", {
    class: "row-wave",
    viewBox: "0 0 600 40",
    preserveAspectRatio: "none",
    "aria-hidden": "true",
  });
  const called = row.description || (/^\w+$/.test(row.heardAs) ? soundName(row.heardAs) : row.sound.label);
  const button = make(
    "button",
    { type: "button", class: "row-open", title: text("row.open"), onclick: () => openRow(place) },
    wave,
    make("span", {}, `${called} · ${placeName(row)}`),
  );
  const drop = make(
    "button",
    {
      type: "button",
      class: "tool",
      title: text("row.drop"),
      "aria-label": text("row.drop"),
      onclick: () => dropRow(place),
    },
    icon(ICONS.close),
  );
  show(row, wave, button);
  return make("div", { class: "sound-row" }, button, drop);
};
export const element = make("div", {
  class: "sound-rows",
  role: "group",
  "aria-label": text("row.title"),
  hidden: true,
});
const showRows = debounce(() => {
  element.hidden = !draft.others.length || !facts();
  const lines = rows().flatMap((row, place) => (place === draft.row || !row.sound ? [] : [line(row, place)]));
  element.replaceChildren(...lines);
}, 0);
watch(["sound", "others"], showSounds);
watch(["video", "others", "row", "start", "end"], showRows);
export const start = () => {
  showSounds();
  showRows();
};
