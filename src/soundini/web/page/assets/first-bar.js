// Generating a long clip takes too long for a first try. So a recording begins with a short bar, where it is best heard.
import { orElse, post } from "./api.js";
import { barOf, changeRow, draft, facts, frameAt, isOwn, partEnd, partStart, placed, rows } from "./draft.js";
import { isRecording } from "./effects.js";
import { isPlanned } from "./generated.js";
import { goTo } from "./playback.js";
import { isLong } from "./stretch.js";

const SECONDS = 3;
const untouched = new WeakSet(); // the spans that were chosen here; another sound or video chooses them again

export const needsShortBar = () => isLong() && !facts()?.is_photograph;
// Return the fields of a row with a short bar near a second of the video. It begins with a second of the row's sound.
export const shortBar = (row, near, second = 0) => {
  const begin = Math.max(partStart(), Math.min(near, partEnd() - SECONDS));
  const fields = placed(row, begin, begin + SECONDS, begin - second);
  if (fields.span) untouched.add(fields.span);
  return fields;
};
// A bar over the whole clip begins where its recording is first heard.
const skipSilence = async (row, asked) => {
  const seconds = await post("/silence", asked).catch(orElse(0)); // listening reports what is wrong
  const now = rows().findIndex(({ sound, span, offset }) => sound === row.sound && !span && !offset);
  if (seconds && now >= 0 && draft.video?.id === asked.video) changeRow(now, { offset: -seconds }, true);
};
// Give the row at a place its first bar, within the latest step of the history. A bar that the visitor has set stays.
export const placeBar = async (place) => {
  const row = rows()[place];
  if (!draft.video || !row.sound || (row.span && !untouched.has(row.span))) return;
  const asked = { video: draft.video.id, sound: row.sound.id };
  if (!needsShortBar() || !isPlanned(row)) {
    changeRow(place, { span: null }, true);
    return isRecording(row.sound) && skipSilence(row, asked);
  }
  const meanwhile = shortBar(row, 0);
  changeRow(place, meanwhile, true);
  if (!isRecording(row.sound)) return;
  const best = await post(`/best-stretch?seconds=${SECONDS}`, asked).catch(orElse(null)); // listening reports what is wrong
  const now = rows().findIndex(({ span, offset }) => span === meanwhile.span && offset === meanwhile.offset);
  if (!best || now < 0) return;
  // Where it can, a recording keeps its time in the clip, since the two may belong together.
  const fields = shortBar(row, best.begin + (isOwn(row) ? 0 : partStart()), best.begin);
  changeRow(now, fields, true);
  if (now === draft.row) goTo(frameAt(barOf(fields)[0]));
};
