// Build the page.
import * as check from "./check.js";
import * as compare from "./compare.js";
import { spoken } from "./done.js";
import { make, text } from "./dom.js";
import * as download from "./download.js";
import * as edit from "./edit.js";
import * as effectPanel from "./effect-panel.js";
import * as gallery from "./gallery.js";
import * as hearing from "./hearing.js";
import * as how from "./how.js";
import { redoButton, undoButton } from "./history.js";
import { refresh } from "./jobs.js";
import "./keys.js";
import * as media from "./media.js";
import * as reading from "./reading.js";
import * as result from "./result.js";
import * as rows from "./rows.js";
import * as stage from "./stage.js";
import * as timeline from "./timeline.js";
import * as toast from "./toast.js";

const page = document.getElementById("page");
const anew = make("button", { type: "button", class: "link", onclick: media.startOver }, text("anew"));
document.getElementById("top-actions").append(undoButton, redoButton, media.recipeButton, anew);
page.replaceChildren(
  make(
    "div",
    { class: "work" },
    media.notice,
    media.welcome,
    media.element,
    result.element,
    timeline.element,
    check.element,
    check.problems,
    hearing.element,
  ),
  make("div", { class: "side" }, download.element, effectPanel.element, how.element, compare.element, gallery.element),
  toast.element,
  spoken,
  make("div", { class: "drop-veil", "aria-hidden": "true" }, text("drop.here")),
);
result.start();
stage.start();
timeline.start();
rows.start();
how.start();
download.start();
compare.start();
hearing.start();
reading.start();
edit.start();
media.start();
refresh();
media.lookAfter();
