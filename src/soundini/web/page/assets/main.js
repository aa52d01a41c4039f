// Build the page.
import * as audios from "./audios.js";
import * as bars from "./bars.js";
import * as card from "./card.js";
import * as cast from "./cast.js";
import * as compare from "./compare.js";
import { spoken } from "./done.js";
import { make, makeButton, text } from "./dom.js";
import * as download from "./download.js";
import { draft } from "./draft.js";
import * as edit from "./edit.js";
import * as effectSettings from "./effect-settings.js";
import * as following from "./following.js";
import { loadTimes } from "./frames.js";
import * as heard from "./heard.js";
import * as gallery from "./gallery.js";
import * as generate from "./generate.js";
import * as hearing from "./hearing.js";
import * as how from "./how.js";
import { redoButton, undoButton } from "./history.js";
import { takeIn } from "./intake.js";
import { refreshAll } from "./jobs.js";
import "./keys.js";
import * as live from "./live.js";
import * as media from "./media.js";
import { dropped } from "./migration.js";
import * as notice from "./notice.js";
import * as picker from "./picker.js";
import * as planning from "./planning.js";
import * as playback from "./playback.js";
import * as reading from "./reading.js";
import * as result from "./result.js";
import { lookAfter, startOver } from "./restoring.js";
import * as regions from "./regions.js";
import * as tiles from "./tiles.js";
import * as spared from "./spared.js";
import * as stage from "./stage.js";
import * as status from "./status.js";
import * as timeline from "./timeline.js";
import * as toast from "./toast.js";
import * as welcome from "./welcome.js";

await loadTimes(draft.video);
const anew = makeButton({ class: "link", onclick: startOver }, text("anew"));
document.getElementById("top-actions")?.append(undoButton, redoButton, media.recipeButton, anew);
document
  .getElementById("page")
  ?.replaceChildren(
    make(
      "div",
      { class: "work" },
      notice.element,
      welcome.element,
      result.element,
      timeline.theatre,
      timeline.element,
      hearing.element,
    ),
    make(
      "div",
      { class: "side" },
      download.element,
      generate.warnings,
      media.element,
      effectSettings.styleTiles,
      effectSettings.element,
      generate.element,
      how.element,
      generate.differences,
      compare.element,
      gallery.element,
    ),
    picker.element,
    toast.element,
    spoken,
    make("div", { class: "drop-veil", "aria-hidden": "true" }, text("drop.here")),
  );
for (const part of [
  media,
  welcome,
  result,
  stage,
  regions,
  playback,
  timeline,
  bars,
  audios,
  tiles,
  how,
  download,
  card,
  effectSettings,
  compare,
])
  part.start();
for (const work of [live, spared, hearing, heard, reading, planning, following, cast, edit, status]) work.start();
refreshAll().then(() => [generate, download].forEach((part) => part.goOn()));
if (dropped.size) notice.say(text("draft.dropped", { names: [...dropped].join(", ") }));
else if (!draft.video) takeIn([]); // asks for what is still missing
lookAfter();
