// Change one passage of the open row. The others keep their pictures and their borders.
import { change, diffusionNow, draft, isFull, MOST_ROWS, originOf, placed, splitRow, timeOf } from "./draft.js";
import { text } from "./dom.js";
import { isRecording, NO_SOUND } from "./effects.js";
import { needsShortBar, shortBar } from "./first-bar.js";
import { placeAt, planOf, timelineOf } from "./plan.js";
import { complain } from "./problems.js";

const SHORTEST = 0.3; // seconds of a passage

// Return the passages of the open row, and the place of the one at the playhead.
export const atPlayhead = () => {
  const passages = planOf(draft, true) ?? [];
  return [passages, placeAt(draft, passages, timeOf(draft.frame + 0.5))];
};
// Mark the open row as one for the paper's method.
export const toGenerate = (fields = {}) =>
  change({ diffusion: diffusionNow(), description: draft.description ?? "", generate: true, ...fields });
const wordsOf = (passages) => passages.map(({ shown }) => shown.word);
const withWord = (word) => {
  const [passages, place] = atPlayhead();
  return passages.length > 1 ? timelineOf(draft, passages, wordsOf(passages).with(place, word)) : word;
};
// Words take the place of a whole sound. So one passage of several gets a silent bar of its own.
export const chooseWords = (description) => {
  const [passages, place] = atPlayhead();
  if (passages.length < 2 || draft.description)
    return toGenerate({
      description,
      sound: draft.sound ?? NO_SOUND,
      ...(isRecording(draft.sound) && { heardAs: "" }),
      ...(!draft.sound && !draft.span && needsShortBar() && shortBar(draft, timeOf(draft.frame))),
    });
  if (isFull()) return complain("download", text("bar.full", { most: MOST_ROWS }));
  const bar = placed(draft, passages[place].begin, passages[place].end, originOf(draft));
  toGenerate({ heardAs: withWord("none") });
  return splitRow([{}, { ...bar, description, heardAs: "", volume: 0 }], 1);
};
export const choosePicture = ({ word, picture }) => {
  const [passages, place] = atPlayhead();
  if (!isRecording(draft.sound)) return chooseWords(picture);
  const isShown = draft.generate || !draft.heardAs ? passages[place]?.shown.picture === picture : false;
  return isShown || toGenerate({ heardAs: withWord(word), description: "" });
};
// Return the second nearest to one at which a passage may begin.
export const borderAt = (passages, place, time) =>
  Math.max(passages[place - 1].begin + SHORTEST, Math.min(passages[place].end - SHORTEST, time));
export const moveBorder = (place, time) => {
  const [passages] = atPlayhead();
  const moved = passages.with(place, { ...passages[place], begin: borderAt(passages, place, time) });
  toGenerate({ heardAs: timelineOf(draft, moved, wordsOf(moved)) });
};
