// Play and pause. The source video is the clock. The drawn frames are shown over it, and the sounds follow it.
import { allowSounds, silence, sound } from "./audios.js";
import { choose, choosing, watchChoosing } from "./choosing.js";
import { barOf, change, draft, frameAt, inVideo, lastFrame, partStart, put, timeOf, watch } from "./draft.js";
import { icon, ICONS, makeButton, text } from "./dom.js";
import { isDrawing, isDrawn, playAt, rest, watchEdit } from "./edit.js";
import * as following from "./following.js";
import { shownFilm } from "./generated.js";
import { isConverting, isUnplayable } from "./playable.js";
import { complain } from "./problems.js";
import { showEdit, source } from "./stage.js";

export let plays = false;
let shownFrame = -1;
let painting = 0;
let awaitsTake = false; // whether playing begins with the first frame that arrives
const listeners = [];
export const play = makeButton({ class: "round strong" });

// Call `work` at each frame that plays, and when playing begins, ends or has to wait.
export const watchPlaying = (work) => listeners.push(work);
const report = () => listeners.forEach((work) => work());
// Both tell where the playhead is.
export const frameNow = () => (plays ? frameAt(source.currentTime, Math.floor) : draft.frame);
export const now = () => timeOf(frameNow());

const turn = () => {
  play.setAttribute("aria-label", text(plays ? "time.pause" : "time.play"));
  play.replaceChildren(icon(plays ? ICONS.pause : ICONS.play));
  report();
};
const stop = () => {
  if (plays && source.readyState) put({ frame: frameNow() });
  plays = false;
  cancelAnimationFrame(painting);
  rest();
  source.pause();
  silence();
  turn();
  showEdit(draft.frame);
};
const pause = () => {
  awaitsTake = false;
  if (plays) stop();
};
export const goTo = (frame) => {
  pause();
  change({ frame: inVideo(frame) });
};
// Play, and begin with the open bar unless the playhead is in it. An object that is not followed yet is seen best where it was clicked.
export const playBar = () => {
  if (draft.object && following.share() !== null) return;
  const [begin, end] = barOf(draft);
  if (now() < begin || now() > end - 0.5) goTo(frameAt(begin));
  if (!shownFilm() || isDrawn(frameNow()) || !isDrawing()) return playEdit();
  pause(); // or the source would play in place of the take
  awaitsTake = true;
};
watchEdit(() => awaitsTake && (isDrawn(draft.frame) || !isDrawing()) && playEdit());
export const playEdit = () => {
  awaitsTake = false;
  if (plays || !draft.video) return;
  complain("timeline", "");
  allowSounds();
  plays = true;
  choose(false);
  turn();
  playFrom(draft.frame < lastFrame() - 1 ? draft.frame : 0);
};
const seek = (frame) => (source.currentTime = timeOf(Math.max(frame, frameAt(partStart())) + 0.25));
const playFrom = (frame) => {
  seek(frame);
  source.play().catch(({ name }) => name === "NotAllowedError" && stop()); // after other errors, a copy is loaded
  cancelAnimationFrame(painting);
  shownFrame = -1;
  follow();
};
const follow = () => {
  painting = requestAnimationFrame(follow);
  if (source.currentTime >= timeOf(lastFrame() + 0.5) || frameNow() < frameAt(partStart()) - 1) seek(0);
  if (source.paused || !source.readyState) return;
  sound(source.currentTime);
  if (frameNow() === shownFrame) return;
  shownFrame = frameNow();
  playAt(shownFrame);
  showEdit(shownFrame);
  report();
};
export const toggle = () => (plays ? stop() : playEdit());
play.addEventListener("click", toggle);
source.addEventListener("pause", () => plays && source.paused && source.readyState && stop()); // paused by the system, for example by a phone call
source.addEventListener("loadstart", () => {
  play.disabled = false;
  if (isConverting(source)) silence();
  report();
});
source.addEventListener("loadedmetadata", () => {
  if (plays && source.paused) playFrom(draft.frame);
  report();
});
source.addEventListener("error", () => {
  if (!isUnplayable(source)) return;
  stop();
  play.disabled = true;
  complain("timeline", text("result.unplayable"));
});
watchChoosing(() => choosing && pause());
watch(["video"], () => {
  awaitsTake = false;
  plays = false; // the position in the video before is not kept
  stop();
});
export const start = turn;
