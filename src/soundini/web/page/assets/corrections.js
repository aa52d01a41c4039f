// Change what one passage of the open row shows. The others keep their pictures and their borders.
import { allowSounds } from "./audios.js";
import { choose, choosing } from "./choosing.js";
import { change, draft, isFull, MOST_ROWS, NO_EFFECT, originOf, placed, splitRow, timeOf } from "./draft.js";
import { text } from "./dom.js";
import { effectOf, isRecording, NO_SOUND, READY } from "./effects.js";
import { needsShortBar, shortBar } from "./first-bar.js";
import { isPlanned } from "./generated.js";
import { heardOf, likeliest } from "./heard.js";
import { pictures } from "./pictures.js";
import { isAwaited, placeAt, planOf, timelineOf } from "./plan.js";
import { planned } from "./planning.js";
import { playBar } from "./playback.js";
import { complain } from "./problems.js";
import { takeSynthetic } from "./sources.js";
import { awaited, claim } from "./uploads.js";

const SHORTEST = 0.3; // seconds of a passage

// Return the {kind, name} of the drawn effect or the ready material that a row shows without generating, or null.
export const instantOf = (row) => {
  if (!row.sound || isPlanned(row) || row.heardAs === "none") return null;
  if (row.description !== null) return row.material === READY ? { kind: "materials", name: row.description } : null;
  const name = effectOf(row.heardAs) ? row.heardAs : likeliest(heardOf(row))[0];
  return effectOf(name) ? { kind: "effects", name } : null;
};
/**
 * Return the passages of the open row, and the place of the one at the playhead. While its plan is awaited, they are the old ones.
 * @returns {[any[], number]}
 */
export const atPlayhead = (frame = draft.frame) => {
  const passages = (isPlanned(draft) && planOf(draft, true)) || [];
  return [passages, placeAt(draft, passages, timeOf(frame + 0.5))];
};
export const awaitsPlan = () =>
  Boolean(draft.video) && isRecording(draft.sound) && isPlanned(draft) && isAwaited(draft);
let queued = 0;
let lastChoice = Promise.resolve();
// Let a choice wait for the plan that it refers to, and for earlier choices. It is then called with the passages at the playhead.
const onPlan =
  (choose) =>
  (...given) => {
    const { frame, row, sound } = draft;
    if (!queued && !awaitsPlan()) return void choose(atPlayhead(), ...given);
    queued += 1;
    const later = async () => {
      await planned();
      if (draft.row === row && draft.sound === sound) choose(atPlayhead(frame), ...given);
    };
    return awaited(
      (lastChoice = lastChoice
        .then(later)
        .catch(reportError)
        .finally(() => (queued -= 1))),
    );
  };
// Mark the open row as one for the paper's method.
export const toGenerate = (fields = {}) =>
  change({ description: draft.description ?? "", material: "", generate: true, ...fields });
const wordsOf = (passages) => passages.map(({ shown }) => shown.word);
const withWord = ([passages, place], word) =>
  passages.length > 1 ? timelineOf(draft, passages, wordsOf(passages).with(place, word)) : word;
export const isOneOfSeveral = ([passages] = atPlayhead()) => passages.length > 1 && !draft.description;
// Words and effects take the place of a whole sound. So one passage of several gets a silent bar of its own.
const splitOff = (here, fields) => {
  if (isFull()) return complain("download", text("bar.full", { most: MOST_ROWS }));
  const [passages, place] = here;
  const bar = placed(draft, passages[place].begin, passages[place].end, originOf(draft));
  const heardAs = withWord(here, "none");
  toGenerate({ heardAs });
  const rest = heardAs === "none" && !fields.generate ? { ...NO_EFFECT, heardAs } : {}; // nothing is left to generate
  return splitRow([rest, { ...bar, ...NO_EFFECT, ...fields, volume: 0 }], 1);
};
const setWords = (here, description) => {
  if (isOneOfSeveral(here)) return splitOff(here, { description, generate: true });
  return toGenerate({
    description,
    ...(isRecording(draft.sound) && { heardAs: "" }),
    sound: draft.sound ?? NO_SOUND,
    ...(!draft.sound && !draft.span && needsShortBar() && shortBar(draft, timeOf(draft.frame))),
  });
};
const setPicture = (here, { word, picture }) => {
  const [passages, place] = here;
  if (!isRecording(draft.sound)) return setWords(here, picture);
  if (passages[place]?.shown.picture === picture) return undefined;
  return toGenerate({
    heardAs: withWord(here, word),
    description: "",
    ...(!isPlanned(draft) && { effectSettings: {} }),
  });
};
export const chooseWords = onPlan(setWords);
export const choosePicture = onPlan(setPicture);
export const chooseAsHeard = onPlan(() => change(NO_EFFECT));
// Without a recording, an effect brings a synthetic sound.
export const chooseEffect = onPlan((here, name) => {
  const isOther = name !== draft.heardAs || draft.generate;
  if (!isRecording(draft.sound)) {
    if (!choosing) playBar(); // within the click, or Safari would refuse the sound
    return (!draft.sound || isOther) && awaited(takeSynthetic(name));
  }
  if (!isOneOfSeveral(here)) return isOther && change({ ...NO_EFFECT, heardAs: name });
  const inTable = pictures.find(({ picture }) => picture === name);
  return inTable ? setPicture(here, inTable) : splitOff(here, { heardAs: name });
});
// A material takes the whole bar, since it cannot be combined with a take. A synthetic sound goes with the effect that brought it.
export const chooseMaterial = onPlan((_, description) => {
  allowSounds();
  const silent = isRecording(draft.sound) ? {} : { sound: NO_SOUND, loop: false, offset: 0, points: [] };
  if (!isRecording(draft.sound)) claim("sound"); // an effect that was chosen before may still be fetching its own
  change({ ...NO_EFFECT, ...silent, description, material: READY });
  choose(false);
  playBar();
});
// Return the second nearest to one at which a passage may begin.
export const borderAt = (passages, place, time) =>
  Math.max(passages[place - 1].begin + SHORTEST, Math.min(passages[place].end - SHORTEST, time));
export const moveBorder = onPlan(([passages], place, time) => {
  if (place >= passages.length) return;
  const moved = passages.with(place, { ...passages[place], begin: borderAt(passages, place, time) });
  toGenerate({ heardAs: timelineOf(draft, moved, wordsOf(moved)) });
});
