// Put a video or a sound into the draft.
import { addRow, change, draft, NO_EFFECT, rows } from "./draft.js";
import { isSynthetic } from "./effects.js";
import { placeBar } from "./first-bar.js";
import { isWhole, WHOLE_LAYERS } from "./layers.js";
import { complain } from "./problems.js";
import { spanFor, synthetic } from "./synthetic.js";
import { claim } from "./uploads.js";

// Settings that a new sound starts with.
const NEW_SOUND = { ...NO_EFFECT, offset: 0, points: [], loop: false };

// Speech is kept under the new sound, unless only the video's own or none was asked for.
const audioOfNewVideo = () => (["guide", "mix"].includes(draft.audio) ? "auto" : draft.audio);
// A new video keeps the sounds, the settings and the whole frame, but not the masks, unless those came before any video.
export const setVideo = (file) => {
  const masks = (row) => draft.video && { layers: isWhole(row) ? WHOLE_LAYERS : [], track: false };
  const anywhere = { object: "", repairs: [], offset: 0, place: "", times: null };
  const hasSound = ({ sound }) => sound?.id !== "self" || file.facts.has_sound;
  const stays = ({ sound, span }) => sound && sound.id !== "self" && !(span?.[0] >= file.facts.seconds);
  const others = draft.others.filter(stays).map((row) => ({ ...row, ...masks(row), ...anywhere }));
  change({
    video: file,
    audio: audioOfNewVideo(),
    ...masks(draft),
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
};

// The picture of some words suits any sound, and an effect that has brought its own sound was chosen for its picture.
const keptChoice = ({ sound, heardAs, effectSettings, place, description, material, generate } = draft) => {
  if (description || generate) return { description, material, generate };
  return isSynthetic(sound) ? { heardAs, effectSettings, place } : {};
};
// Give the open row another sound. `joined` is as in `change`.
export const setSound = ({ id, label }, joined = false) => {
  change({ sound: { id, label }, volume: 1, ...NEW_SOUND, ...keptChoice() }, joined);
  return placeBar(draft.row);
};
export const addSound = (file) => {
  addRow();
  return setSound(file, true);
};
export const lacksSound = () => !draft.sound || (!draft.sound.id && (draft.generate || !draft.description));
// Take a sound that the server synthesises for an effect.
export const takeSynthetic = async (name) => {
  const signal = claim("sound");
  const { row } = draft;
  try {
    const fields = await synthetic(name, { ...draft, times: null, span: spanFor(name, draft) }, signal);
    complain("sound", "");
    if (draft.row === row) change({ ...NEW_SOUND, ...fields, heardAs: name });
  } catch (problem) {
    if (!signal.aborted) complain("sound", problem.message);
  }
};
