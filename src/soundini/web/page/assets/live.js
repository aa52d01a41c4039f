// Show a running edit: its latest picture at its place in the frame, and the frames that it has finished.
import { orElse, streamFrames, url } from "./api.js";
import { draft, watch } from "./draft.js";
import { make, penOf, text } from "./dom.js";
import { generatedJob, jobOf } from "./generated.js";
import { watchJobs } from "./jobs.js";
import { narrowed } from "./stretch.js";

const INSET = 0.45; // share of the frame
const SIDE = 800; // pixels
export const load = (source) =>
  new Promise((resolve) => {
    const image = new Image();
    image.onload = () => resolve(image);
    image.onerror = () => resolve(null);
    image.src = source;
  });

// Draw a running job on a canvas: the source frame, and the edit over it.
export const drawLive = async (canvas, job) => {
  const source = url.frame(job.form.video, job.preview_frame ?? job.form.at, SIDE);
  const [frame, preview] = await Promise.all([load(source), job.preview_box ? load(url.preview(job)) : null]);
  if (!frame) return;
  const { width, height } = Object.assign(canvas, { width: frame.width, height: frame.height });
  const pen = penOf(canvas);
  pen.drawImage(frame, 0, 0);
  if (!preview) return;
  const scale = Math.min(width / preview.width, height / preview.height) * INSET;
  const [left, top, wide, high] = job.preview_box;
  if (job.form.description !== null && !job.form.generate)
    pen.drawImage(preview, 0, 0, scale * preview.width, scale * preview.height); // a sample of a material
  else pen.drawImage(preview, left * width, top * height, wide * width, high * height);
};

// The job of the open row forms on the picture, unless the visitor has gone to a frame that it has finished.
export const forming = make("canvas", {
  class: "forming",
  role: "img",
  "aria-label": text("result.live"),
  hidden: true,
});
export const finished = new Map(); // {jpeg} by the number of the frame in the video
let shown = {}; // {id, frame, preview, isPainting, isLoading}: the job, and the playhead when it began
const loadFinished = async (job, mine) => {
  mine.isLoading = true;
  const take = (number, jpeg) => shown === mine && finished.set(number, { jpeg });
  const form = narrowed({ ...job.form, at: Math.max(0, ...finished.keys()) });
  await streamFrames(form, { side: SIDE, step: 1, job: job.id }, true, take).catch(orElse());
  mine.isLoading = false;
};
const follow = async () => {
  const job = [generatedJob(), jobOf(draft)].find((one) => one?.state === "running");
  const picture = job?.preview_box && url.preview(job);
  if (job?.id !== shown.id) {
    shown = { id: job?.id, frame: draft.frame };
    finished.clear();
  }
  const mine = shown;
  if (job?.scope === "all" && job.frames_done > finished.size && !mine.isLoading) loadFinished(job, mine);
  const isWanted = () => shown === mine && !(draft.frame !== mine.frame && finished.has(draft.frame));
  forming.hidden = !picture || !mine.preview || !isWanted();
  if (!picture || mine.isPainting || mine.preview === picture) return;
  mine.isPainting = true;
  await drawLive(forming, job).catch(reportError);
  Object.assign(mine, { preview: picture, isPainting: false });
  follow();
};
export const start = () => {
  watchJobs(follow);
  watch(null, follow);
};
