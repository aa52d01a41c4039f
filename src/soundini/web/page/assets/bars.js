// Each effect is a bar below the pictures of the video, to move and to trim. Its sound and its hits move with it.
import { atPlayhead } from "./corrections.js";
import {
  addRow,
  barOf,
  change,
  draft,
  dropRow,
  fieldsOf,
  frameAt,
  isFull,
  isOwn,
  openRow,
  originOf,
  partEnd,
  partStart,
  placed,
  rows,
  watch,
} from "./draft.js";
import { brief, draw, icon, ICONS, isFirstClick, make, makeButton, makeTool, seconds, text } from "./dom.js";
import { soundName, tinted } from "./effects.js";
import { stateOf, watchFollowing } from "./following.js";
import { generatedFilm, noteGenerated } from "./generated.js";
import { heardOf, likeliest, watchHeard } from "./heard.js";
import * as hits from "./hits.js";
import * as lane from "./lane.js";
import { namesIn } from "./layers.js";
import { refit } from "./synthetic.js";
import { repair } from "./objects.js";
import { newPassages, passagesOf } from "./passages.js";
import * as picker from "./picker.js";
import { arrowOf } from "./pictures.js";
import { placeAt, watchPlan } from "./plan.js";
import { goTo, now } from "./playback.js";
import { layOut, secondsIn, timeAt, watchView } from "./view.js";

const SHORTEST = 0.2; // seconds
const NEW_SECONDS = [0.5, 3]; // least and most of a bar that is added
const DRAGGED = 3; // pixels from which a press moves a bar
const SNAP = 8; // pixels within which an edge goes to the playhead, or to the edge of another bar
const EDGES = ["begin", "end"];
export const element = make("div", { class: "lanes", role: "group", "aria-label": text("bar.title") });
const lanes = [];

const between = (value, least, most) => Math.min(most, Math.max(least, value));
// Return the fields of a row whose bar, or one edge of it, is moved by so many seconds.
const moved = (row, part, by) => {
  const [begin, end] = barOf(row);
  const origin = originOf(row);
  const last = row.span?.[1] ?? null;
  if (part === "begin") return placed(row, between(begin + by, partStart(), end - SHORTEST), last, origin);
  if (part === "end") {
    const later = Math.max(end + by, begin + SHORTEST);
    return placed(row, begin, later < partEnd() ? later : null, origin);
  }
  // A bar without an end stays so. Its sound may begin before the film does.
  const shift = between(by, last === null ? -Infinity : partStart() - begin, partEnd() - SHORTEST - begin);
  const times = row.times?.map((time) => Number((time + shift).toFixed(3))).filter((time) => time >= 0) ?? null;
  return { ...placed(row, begin + shift, last && last + shift, origin + shift), ...(isOwn(row) ? {} : { times }) };
};
const snapped = (place, part, by) => {
  const own = barOf(draft).filter((_, i) => part === "body" || part === EDGES[i]);
  const others = rows().flatMap((row, i) => (i === place ? [] : barOf(row)));
  const near = [now(), ...others].flatMap((time) => own.map((edge) => time - edge));
  return near.find((shift) => shift && Math.abs(shift - by) < secondsIn(SNAP, element)) ?? by;
};
const isWithin = (row, other) => barOf(row)[0] >= barOf(other)[0] && barOf(row)[1] <= barOf(other)[1];
const commit = (part, fields) => {
  const film = part !== "body" && !draft.others.length && generatedFilm();
  change(fields);
  if (film && isWithin(draft, fieldsOf(film.form, draft.video))) return noteGenerated(film.id); // it is only cut
  return part !== "body" && refit();
};

// Put an edge of the open bar at a second. Beyond the other edge, the whole bar moves there.
export const setEdge = (edge, time) => {
  const [begin, end] = barOf(draft);
  const part = (edge === "begin" ? time >= end : time <= begin) ? "body" : edge;
  commit(part, moved(draft, part, time - (edge === "begin" ? begin : end)));
};

const choosePassage = (time) => {
  const [passages, chosen] = atPlayhead();
  if (passagesOf(draft).length && placeAt(draft, passages, time) !== chosen) goTo(frameAt(time, Math.floor));
};

/** @type {{x: number, fields: object | null} | null} while the open bar is pressed */
let held = null;
const grasp = (handle, place, part) => {
  const open = () => place !== draft.row && openRow(place);
  handle.addEventListener("focus", open);
  handle.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    open();
    handle.setPointerCapture(event.pointerId);
    held = { x: event.clientX, fields: null };
  });
  handle.addEventListener("pointermove", (event) => {
    if (!held || (!held.fields && Math.abs(event.clientX - held.x) <= DRAGGED)) return;
    held.fields = moved(draft, part, snapped(draft.row, part, secondsIn(event.clientX - held.x, element)));
    show();
  });
  const letGo = (event) => {
    const { fields, x } = held ?? {};
    held = null;
    if (fields && event.type === "pointerup") commit(part, fields);
    else if (x && event.type === "pointerup") choosePassage(timeAt(event, element));
    show();
  };
  for (const end of ["pointerup", "pointercancel"]) handle.addEventListener(end, letGo);
  handle.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key] * (event.shiftKey ? 1 : 0.1);
    if (step) commit(part, moved(draft, part, step));
    else if (["Delete", "Backspace"].includes(event.key)) drop();
    else return;
    event.preventDefault();
  });
};
const newLane = (place) => {
  const slider = (part) => {
    const handle = make("div", { class: `bar-${part}`, role: "slider", tabindex: "0", "aria-valuemin": "0" });
    grasp(handle, place, part);
    return handle;
  };
  const [body, ...grips] = ["body", ...EDGES].map(slider);
  grips.forEach((grip, i) => grip.setAttribute("aria-label", text(`bar.${EDGES[i]}`)));
  body.title = text("bar.help");
  body.addEventListener("dblclick", hits.addAt);
  const wave = draw("svg", { class: "wave", viewBox: "0 0 600 40", preserveAspectRatio: "none", "aria-hidden": true });
  const name = make("span", { class: "bar-name", "aria-hidden": "true" });
  const following = make("div", { class: "following" });
  body.append(wave);
  const passages = newPassages();
  const bar = make("div", { class: "bar" }, body, following, name, passages.element, ...grips);
  const lane = make("div", { class: "lane" }, bar);
  return { element: lane, bar, body, grips, wave, name, following, passages, shows: null };
};

const nameOf = (row, heard) => {
  if (!row.sound) return text("bar.empty");
  const effect = /^[\w ]+$/.test(row.heardAs) ? row.heardAs : heard?.undrawn || likeliest(heard)[0];
  const isMaterial = row.description !== null && !row.generate;
  const what = row.description || (isMaterial ? text("bar.material") : effect && soundName(effect));
  const parts = namesIn(row.layers[0]).map((name) => text(`part.${name}`));
  const where = row.object ? text("object.this") : parts.join(", ") || (row.layers.length ? text("bar.painted") : "");
  return [what || row.sound.label, row.generate && text("paper.title"), where].filter(Boolean).join(" · ");
};
// Show where the object of a bar has not been followed yet, where it is lost, and where it may be a look-alike.
const showFollowing = ({ following }, row, place, extent) => {
  const { waiting, lost, jumps } = stateOf(row);
  const isInBar = (run) => run[1] > extent[0] && run[0] < extent[1];
  const said = JSON.stringify([waiting, lost, jumps, extent]);
  if (following.dataset.said === said) return;
  following.dataset.said = said;
  const mark = ([begin, end], words, sign) => {
    const label = text(words, { from: brief(begin), to: brief(end) });
    const onclick = () => repair(place, [begin, end]);
    return makeButton({ class: "lost", title: label, "aria-label": label, onclick }, sign);
  };
  following.replaceChildren(
    ...waiting.filter(isInBar).map((run) => layOut(make("div", { class: "unfollowed" }), run, extent)),
    ...jumps.filter(isInBar).map((run) => layOut(mark(run, "object.jumps", "?"), run, extent)),
    ...lost.filter(isInBar).map((run) => layOut(mark(run, "object.lost", "!"), run, extent)),
  );
};
const fill = (shown, stored, place) => {
  const isOpen = place === draft.row;
  const row = isOpen && held?.fields ? { ...stored, ...held.fields } : stored;
  const extent = barOf(row);
  const heard = heardOf(stored);
  layOut(shown.bar, extent).hidden = extent[1] <= extent[0];
  shown.bar.classList.toggle("is-open", isOpen);
  shown.bar.classList.toggle("is-empty", !row.sound);
  tinted(
    shown.bar,
    row.description === null ? row.heardAs || likeliest(heard)[0] : row.generate ? likeliest(heard)[0] : "",
  );
  shown.name.textContent = nameOf(row, heard);
  const passages = passagesOf(stored);
  shown.name.hidden = passages.length > 0;
  shown.passages.fill(passages, barOf(stored), isOpen ? atPlayhead()[1] : null);
  shown.body.setAttribute("aria-label", passages.map(arrowOf).join("; ") || shown.name.textContent);
  [shown.body, ...shown.grips].forEach((slider, i) => {
    const time = extent[Math.max(0, i - 1)];
    const said = i ? seconds(time) : text("scope.part", { from: brief(extent[0]), to: brief(extent[1]) });
    slider.setAttribute("aria-valuemax", partEnd().toFixed(2));
    slider.setAttribute("aria-valuenow", time.toFixed(2));
    slider.setAttribute("aria-valuetext", said);
    if (i) slider.hidden = !isOpen || !(row.sound || row.span);
  });
  if (shown.shows !== heard) shown.wave.replaceChildren(...(heard ? [lane.waveform(heard.peaks, 20)] : []));
  shown.shows = heard;
  const begins = heard ? originOf(row) + heard.since : 0;
  for (const picture of [shown.wave, ...(isOpen ? [lane.curve] : [])])
    layOut(picture, [begins, begins + (heard?.seconds ?? 1)], extent);
  showFollowing(shown, row, place, extent);
  if (isOpen && lane.knob.parentElement !== shown.bar) {
    shown.body.append(lane.curve);
    shown.bar.append(lane.knob);
    shown.element.append(hits.element);
  }
  if (isOpen) hits.element.classList.toggle("is-waiting", Boolean(held?.fields));
};
const show = () => {
  const all = rows();
  while (lanes.length > all.length) lanes.pop().element.remove();
  while (lanes.length < all.length) {
    lanes.push(newLane(lanes.length));
    element.append(lanes.at(-1).element);
  }
  all.forEach((row, place) => fill(lanes[place], row, place));
  addButton.disabled = isFull();
  dropButton.disabled = all.length === 1 && !draft.sound && !draft.span && !draft.object;
};

const drop = () => {
  dropRow();
  lanes[draft.row].body.focus({ preventScroll: true });
};
// A new bar begins at the playhead, or early enough to be seen.
const addBar = () => {
  const begin = Math.max(partStart(), Math.min(now(), partEnd() - NEW_SECONDS[0]));
  addRow([begin, begin + NEW_SECONDS[1]].map((time) => Number(time.toFixed(3))));
  picker.open();
};
export const addButton = makeButton(
  { class: "small add", title: text("bar.add_info"), onclick: addBar },
  icon(ICONS.add),
  make("span", {}, text("bar.add")),
);
export const dropButton = makeTool("bar.drop", ICONS.clear, { onclick: (event) => isFirstClick(event) && drop() });
watch(null, (names) => (String(names) !== "frame" || passagesOf(draft).length > 1) && show());
for (const watchOther of [watchHeard, watchPlan, watchFollowing, watchView]) watchOther(show);
export const start = show;
