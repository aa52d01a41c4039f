// List the drafts that were put aside and all edits, the newest first. They can be opened, renamed and deleted.
import { get, url } from "./api.js";
import * as bin from "./bin.js";
import { brief, clock, ICONS, isFirstClick, make, makeButton, makeTool, text } from "./dom.js";
import { isGenerated, spansIn } from "./draft.js";
import {
  binJobs,
  BUSY,
  cancel,
  jobs,
  rename,
  restoreJobs,
  sheetKey,
  show,
  shown,
  stopping,
  titleOf,
  watchJobs,
} from "./jobs.js";
import { sayWrong } from "./notice.js";
import { openDraft } from "./restoring.js";
import { binDraft, nameOfDraft, restoreDraft, shelved, watchShelf } from "./shelf.js";
import { filmsOf } from "./takes.js";
import { offer } from "./toast.js";

const list = make("ul", { class: "jobs" });
const drafts = make("ul", { class: "jobs drafts" });
const none = make("p", { class: "hint" }, text("jobs.none"));
export const element = make(
  "section",
  { class: "panel gallery", "aria-label": text("step_jobs") },
  make("h2", {}, text("step_jobs")),
  none,
  drafts,
  list,
  bin.element,
);
const known = new Map();
const factsOf = async (file) => {
  if (!known.has(file))
    known.set(
      file,
      get(`/files/${file}`).catch(() => null),
    );
  return (await known.get(file))?.facts;
};
const cards = new Map();

const tool = (key, path, work) => makeTool(key, path, { onclick: work });
const showNone = () => (none.hidden = jobs.length + drafts.children.length > 0);

const draftCard = (entry) => {
  const { video, frame } = entry.fields;
  const name = nameOfDraft(entry);
  const picture =
    video && make("img", { alt: "", src: url.frame(video.id, frame, 160), onerror: () => picture.remove() });
  const open = makeButton(
    { class: "job-open", onclick: (event) => isFirstClick(event) && openDraft(entry) },
    make("span", { class: "thumb" }, picture, make("span", { class: "badge" }, text("draft.title"))),
    make(
      "span",
      { class: "job-words" },
      make("span", { class: "job-name" }, name),
      make("span", { class: "job-facts" }, clock.format(entry.time)),
    ),
  );
  const drop = tool("action.delete", ICONS.clear, (event) => {
    if (!isFirstClick(event)) return;
    binDraft(entry);
    offer(text("jobs.deleted", { name }), () => restoreDraft(entry));
  });
  return make("li", { class: "job" }, open, make("div", { class: "job-tools" }, drop));
};
const showDrafts = () => {
  drafts.replaceChildren(...shelved().map(draftCard));
  drafts.hidden = !drafts.children.length;
  showNone();
};
watchShelf(showDrafts);
showDrafts();

const part = (job, facts) => {
  if (job.scope !== "all") return text(`scope.${job.scope}`);
  const bound = (moment, other) =>
    moment === null
      ? other
      : moment.endsWith("s")
        ? Number(moment.slice(0, -1))
        : facts
          ? Number(moment) / facts.frame_rate
          : 0;
  if (!facts) return "";
  const [start, end] = [bound(job.form.start, 0), bound(job.form.end, facts.seconds)];
  const spans = [job.form, ...job.form.also].flatMap(({ during }) => spansIn(during));
  const from = Math.max(start, Math.min(...spans.map((span) => span?.[0] ?? 0)));
  const to = Math.min(end, Math.max(...spans.map((span) => span?.[1] ?? end)));
  return text("scope.part", { from: brief(from), to: brief(to) });
};
const refuse = ({ message }) => sayWrong(message);
const remove = (sheet) => {
  const ids = sheet.map(({ id }) => id);
  const undo = () => restoreJobs(ids).catch(refuse);
  return binJobs(ids).then(() => offer(text("jobs.deleted", { name: titleOf(sheet[0]) }), undo), refuse);
};
// Previews of one frame share a card, which shows them side by side.
const card = (key) => {
  const sheet = () => jobs.filter((job) => sheetKey(job) === key);
  const picture = make("img", { alt: "", hidden: true });
  const badge = make("span", { class: "badge" });
  const name = make("span", { class: "job-name" });
  const facts = make("span", { class: "job-facts" });
  const open = makeButton(
    {
      class: "job-open",
      onclick: () => show((sheet().find(({ id }) => id === shown) ?? sheet()[0]).id, sheet().length > 1),
    },
    make("span", { class: "thumb" }, picture, badge),
    make("span", { class: "job-words" }, name, facts),
  );
  const field = make("input", {
    type: "text",
    class: "job-field",
    maxlength: "120",
    hidden: true,
    "aria-label": text("jobs.name"),
  });
  const close = (keep) => {
    if (field.hidden) return;
    field.hidden = true;
    open.hidden = false;
    if (keep && field.value.trim())
      rename(
        sheet()
          .flatMap(filmsOf)
          .map(({ id }) => id),
        field.value.trim(),
      ).catch(refuse);
  };
  field.addEventListener("keydown", (event) => {
    if (event.key === "Enter" || event.key === "Escape") close(event.key === "Enter");
  });
  field.addEventListener("blur", () => close(true));
  const edit = tool("jobs.rename", ICONS.rename, () => {
    field.value = sheet()[0].label;
    field.hidden = false;
    field.select();
  });
  const stop = tool("action.cancel", ICONS.close, () =>
    cancel(
      ...sheet()
        .filter(({ state }) => BUSY.includes(state))
        .map(({ id }) => id),
    ),
  );
  const drop = tool("action.delete", ICONS.clear, (event) => isFirstClick(event) && remove(sheet()));
  const element = make("li", { class: "job" }, open, field, make("div", { class: "job-tools" }, stop, edit, drop));
  return { element, picture, badge, name, facts, open, stop, drop };
};
const fill = async (shownCard, sheet) => {
  const works = sheet.filter(({ state }) => BUSY.includes(state));
  const busy = works.length > 0;
  const job =
    works.find(({ state }) => state === "running") ?? works[0] ?? sheet.find(({ id }) => id === shown) ?? sheet[0];
  shownCard.name.textContent = titleOf(job);
  shownCard.badge.textContent = stopping.has(job.id) ? text("job.stopping") : text(`state.${job.state}`);
  shownCard.badge.className = `badge is-${job.state}`;
  shownCard.badge.hidden = job.state === "done";
  if (job.state === "done" && sheet.length > 1) {
    shownCard.badge.textContent = String(sheet.length);
    shownCard.badge.hidden = false;
  }
  shownCard.element.dataset.state = job.state;
  shownCard.open.setAttribute("aria-current", String(sheet.some(({ id }) => id === shown)));
  shownCard.stop.hidden = !busy; // first in its row, so that no other button moves under the pointer
  shownCard.stop.disabled = stopping.has(job.id);
  shownCard.drop.disabled = busy;
  const wanted = job.state === "done" ? url.thumbnail(job.id) : url.frame(job.form.video, job.form.at, 160);
  if (shownCard.picture.getAttribute("src") !== wanted) {
    shownCard.picture.onload = () => (shownCard.picture.hidden = false);
    shownCard.picture.onerror = () => (shownCard.picture.hidden = true);
    shownCard.picture.src = wanted;
  }
  const facts = await factsOf(job.form.video);
  const strengths = [job.form, ...(job.form.also ?? [])].map(({ strength }) => `× ${strength}`);
  const isRepaired = [job.form, ...(job.form.also ?? [])].some(({ keep, add }) => keep?.length || add?.length);
  const variant = isGenerated(job.form)
    ? isRepaired && text("jobs.repaired")
    : text("jobs.seed", { seed: job.form.seed });
  const one =
    sheet.length === 1
      ? [job.form.layer && text("result.layer"), strengths.join(", "), variant]
      : [text("jobs.pictures", { count: sheet.length })];
  const details = [part(job, facts), ...one, clock.format(new Date(job.created))];
  shownCard.facts.textContent = details.filter(Boolean).join(" · ");
};
watchJobs(() => {
  showNone();
  const keys = [...new Set(jobs.map(sheetKey))];
  for (const [key, { element: gone }] of cards) {
    if (keys.includes(key)) continue;
    gone.remove();
    cards.delete(key);
  }
  keys.forEach((key, place) => {
    if (!cards.has(key)) cards.set(key, card(key));
    const shownCard = cards.get(key);
    if (list.children[place] !== shownCard.element) list.insertBefore(shownCard.element, list.children[place] ?? null);
    fill(
      shownCard,
      jobs.filter((job) => sheetKey(job) === key),
    );
  });
});
