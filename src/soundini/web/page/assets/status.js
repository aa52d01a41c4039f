// Say on the picture what it lacks, and where the download will differ from it.
import { orElse, post } from "./api.js";
import { castNow, isWorld, watchCast } from "./cast.js";
import { choosing, watchChoosing } from "./choosing.js";
import { draft, formOf, soundRows, timeOf, watch } from "./draft.js";
import { debounce, seconds, text } from "./dom.js";
import { isDrawing, isDrawn, isRefined, mattes, pictureOf, watchEdit } from "./edit.js";
import * as following from "./following.js";
import {
  generatedFilm,
  generatedJob,
  isPlanned,
  isReady,
  jobOf,
  lacksSketch,
  outdatedFilm,
  shownFilm,
  sketched,
} from "./generated.js";
import { watchHeard } from "./heard.js";
import { BUSY, phase, watchJobs } from "./jobs.js";
import { finished, forming } from "./live.js";
import { takesFine, watchMattes } from "./objects.js";
import { watchPlan } from "./plan.js";
import { isConverting } from "./playable.js";
import { frameNow, plays, watchPlaying } from "./playback.js";
import * as reading from "./reading.js";
import { isLooking, watchLooking } from "./regions.js";
import { screen, source, status } from "./stage.js";
import { isInStretch } from "./stretch.js";

const SETTLE = 300; // milliseconds after a change, in which another may follow
const SLOW = 2000; // and after which the wait for the first frame of all is explained
let firstWait = 0;
let isSlow = false;
let isSampled = false; // whether the settings ask for sampling, which playing leaves out

const percent = (done) => ({ percent: Math.floor(100 * done) });
const difference = () => {
  const unmade = soundRows().find((row) => !isReady(sketched(row)));
  if (finished.has(frameNow())) return text("time.generated");
  if (outdatedFilm()) return text(BUSY.includes(generatedJob()?.state) ? "time.repairing" : "time.outdated");
  if (unmade && BUSY.includes(jobOf(unmade)?.state)) return phase(jobOf(unmade));
  if (unmade && !unmade.generate) return text("time.unmade");
  if (isWorld(draft) && !shownFilm() && !castNow()?.followed.length)
    return castNow()?.share === 1 ? text("time.world") : text("time.cast", percent(castNow()?.share ?? 0));
  if (unmade || lacksSketch(draft, frameNow())) return text(isLooking ? "time.outlining" : "time.ungenerated");
  if (!soundRows().length || generatedFilm()) return "";
  if (isSampled && soundRows().every((row) => sketched(row).description === null)) return text("time.sampled");
  if (isPlanned(draft)) return text(BUSY.includes(generatedJob()?.state) ? "time.meanwhile" : "time.sketch");
  if (takesFine && mattes !== "fine" && !choosing)
    return text(isRefined() && mattes === "quick" ? "mattes.coming" : "mattes.later");
  if (draft.preset === "quality") return text("time.finer");
  return mattes === "fine" ? text("mattes.fine") : "";
};
const lacking = () => {
  const job = draft.generate && !plays && !choosing && generatedJob();
  if (job?.preview_box && !forming.hidden) return text("time.forming", { time: seconds(timeOf(job.preview_frame)) });
  if (isConverting(source)) return text("time.converting");
  if (!isInStretch(frameNow())) return "";
  const isSeen = plays && pictureOf(frameNow()) && !screen.matches(".is-stale");
  if (isDrawing() && !isDrawn(frameNow()) && !isSeen)
    return text(shownFilm() ? "time.loading" : isSlow ? "time.first" : "time.drawing");
  if (reading.share !== null && (soundRows().length || draft.object)) return text("time.draft", percent(reading.share));
  const isCounted = following.share() === null || BUSY.includes(generatedJob()?.state); // a take has its own percentage
  return isCounted ? difference() : text("time.following", percent(following.share()));
};
const show = () => {
  const words = lacking();
  if (status.textContent !== words) status.textContent = words;
};
watchEdit((frame) => {
  if (frame !== null) {
    clearTimeout(firstWait);
    isSlow = false;
  } else if (isDrawing())
    firstWait ||= setTimeout(() => {
      isSlow = true;
      show();
    }, SLOW);
});
export const start = debounce(async () => {
  if (!draft.video) return;
  const { video, preset, settings } = formOf("all", {}, sketched(draft));
  const price = await post("/price", { video, preset, settings, end: "1s" }).catch(orElse(null)); // playing reports what is wrong
  isSampled = Boolean(price?.is_sampled);
  show();
}, SETTLE);
watch(["video", "preset", "settings", "words", "generate"], start);
watch(null, show);
for (const watchOther of [
  following.watchFollowing,
  reading.watchReading,
  watchCast,
  watchEdit,
  watchMattes,
  watchPlaying,
  watchJobs,
  watchChoosing,
  watchHeard,
  watchPlan,
  watchLooking,
])
  watchOther(show);
