// Undo and redo all changes, including those that a toast offers to undo.
import { changed, redo, redoable, undo, undoable, watch } from "./draft.js";
import { ICONS, makeTool, targetOf } from "./dom.js";
import { offered, takeBack } from "./toast.js";

const back = () => (offered() > changed() ? takeBack() : undo());
export const undoButton = makeTool("action.undo", ICONS.undo, { onclick: back });
export const redoButton = makeTool("action.redo", ICONS.redo, { onclick: redo });
const show = () => {
  undoButton.disabled = !undoable();
  redoButton.style.visibility = redoable() ? "" : "hidden"; // Undo stays under the pointer
};
watch(null, show);
show();

addEventListener("keydown", (event) => {
  const writes = targetOf(event).matches?.("textarea, input:not([type=range], [type=checkbox], [type=radio])");
  const key = event.key.toLowerCase();
  if (!["z", "y"].includes(key) || !(event.ctrlKey || event.metaKey) || writes) return;
  event.preventDefault();
  if (key === "y" || event.shiftKey) redo();
  else back();
});
