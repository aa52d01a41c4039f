// Sounds that the server synthesises for an effect. They hit where the markers of their bar are.
import { orElse, post } from "./api.js";
import { barOf, changeRow, draft, placed, rows } from "./draft.js";
import { isSynthetic } from "./effects.js";

const LONGEST = { repeated: 10, hitting: 120 }; // seconds
const LEADS = { explosion: 0.2, impact: 0.2, shatter: 0.2 }; // seconds of silence before the first hit

// Return the bar of a row for an effect. An empty one moves, so that the first hit is where it was added.
export const spanFor = (name, { sound, span }) =>
  sound || !span ? span : span.map((edge) => edge && edge - Math.min(span[0], LEADS[name] ?? 0));
// Return the fields of a row with a synthetic sound that begins with its bar. Without hits of the visitor's, it is repeated.
export const synthetic = async (name, row, signal) => {
  const [begin, end] = barOf(row);
  const hits = (row.times ?? []).map((time) => time - begin).filter((time) => time >= 0 && time < LONGEST.hitting);
  const seconds = Math.max(1, Math.min(LONGEST[hits.length ? "hitting" : "repeated"], Math.ceil(end - begin)));
  const asked = new URLSearchParams([["seconds", seconds], ...hits.map((time) => ["hit", time.toFixed(3)])]);
  const { id, label } = await post(`/effects/${name}/sound?${asked}`, null, signal);
  const sound = { id, label };
  return { sound, loop: !hits.length, ...placed({ sound }, begin, row.span?.[1] ?? null, begin) };
};
// Make the sound of the open row again after its markers have changed, or were reset.
export const refit = async (isReset = false) => {
  const { sound, heardAs, times, span } = draft;
  if (!isSynthetic(sound) || !heardAs || !(times?.length || isReset)) return;
  const fields = await synthetic(heardAs, draft).catch(orElse(null)); // playing reports what is wrong
  const place = rows().findIndex((row) => row.sound === sound && row.times === times && row.span === span);
  if (fields && place >= 0) changeRow(place, fields, true);
};
