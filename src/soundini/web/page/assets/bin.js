// The edits and the drafts that were deleted within a week. Each can be restored.
import { clock, isFirstClick, make, makeButton, text } from "./dom.js";
import { binned, emptyBin, restoreJobs, titleOf, watchBin } from "./jobs.js";
import { sayWrong } from "./notice.js";
import { binnedDrafts, forgetBinnedDrafts, nameOfDraft, restoreDraft, watchShelf } from "./shelf.js";
import { offer } from "./toast.js";

const refuse = ({ message }) => sayWrong(message);
const empty = () => emptyBin().then(forgetBinnedDrafts, refuse);
const [title, list] = [make("summary"), make("ul")];
export const element = make(
  "details",
  { class: "more bin", hidden: true },
  title,
  make("p", { class: "hint" }, text("bin.about")),
  list,
  makeButton({ class: "small", onclick: () => offer(text("bin.sure"), empty, "destroy") }, text("bin.empty")),
);

const line = (name, restore) => {
  const onclick = (event) => isFirstClick(event) && restore();
  return make("li", {}, make("span", {}, name), makeButton({ class: "small", onclick }, text("bin.restore")));
};
const show = () => {
  list.replaceChildren(
    ...binned.map((job) =>
      line(
        `${titleOf(job)} · ${job.form.layer ? `${text("result.layer")} · ` : ""}${clock.format(new Date(job.created))}`,
        () => restoreJobs([job.id]).catch(refuse),
      ),
    ),
    ...binnedDrafts().map((entry) => line(`${text("draft.title")}: ${nameOfDraft(entry)}`, () => restoreDraft(entry))),
  );
  title.textContent = text("bin.title", { count: list.children.length });
  element.hidden = !list.children.length;
};
watchBin(show);
watchShelf(show);
show();
