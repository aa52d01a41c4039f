// Show a running edit: its latest picture at its place in the frame.
import { get, url } from "./api.js";
import { fieldsOf } from "./draft.js";
import { layerAt, paintLayer } from "./layers.js";

const INSET = 0.45; // share of the frame
const known = new Map();
export const factsOf = (file) => {
  if (!known.has(file))
    known.set(
      file,
      get(`/files/${file}`)
        .then((found) => found.facts)
        .catch(() => null),
    );
  return known.get(file);
};
const load = (source) =>
  new Promise((resolve) => {
    const image = new Image();
    image.onload = () => resolve(image);
    image.onerror = () => resolve(null);
    image.src = source;
  });
const frames = new Map();
const frameOf = (file, index) => {
  const address = url.frame(file, index, 960);
  if (!frames.has(address)) {
    frames.clear();
    frames.set(address, load(address));
  }
  return frames.get(address);
};

// Return the mask of a job at a frame, or null if it is unknown.
const maskOf = async (form, facts, frame) => {
  const layer = layerAt(frame, fieldsOf(form, { id: form.video, facts }).layers);
  if (!layer || (form.track && layer.frame !== frame)) return null;
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [facts.width, facts.height];
  await paintLayer(canvas, form.video, layer);
  return canvas;
};

// Draw a running job on a canvas: the source frame, and the edit over it.
export const drawLive = async (canvas, job) => {
  const facts = await factsOf(job.form.video);
  if (!facts) return;
  const index = job.preview_frame ?? Math.min(facts.frames - 1, job.form.at);
  const [frame, preview] = await Promise.all([
    frameOf(job.form.video, index),
    job.preview_box ? load(url.preview(job)) : null,
  ]);
  if (!frame) return;
  if (canvas.width !== frame.naturalWidth || canvas.height !== frame.naturalHeight)
    [canvas.width, canvas.height] = [frame.naturalWidth, frame.naturalHeight];
  const laid = document.createElement("canvas");
  [laid.width, laid.height] = [canvas.width, canvas.height];
  if (preview && job.form.object && job.form.description !== null && !job.form.generate) {
    // It shows only the object, enlarged.
    const scale = Math.min(laid.width / preview.width, laid.height / preview.height) * INSET;
    laid.getContext("2d").drawImage(preview, 0, 0, scale * preview.width, scale * preview.height);
  } else if (preview) {
    const pen = laid.getContext("2d");
    const [left, top, wide, high] = job.preview_box;
    const mask = (left || top) && (await maskOf(job.form, facts, index)); // a finished frame or an inset needs none
    const place = [left * laid.width, top * laid.height, wide * laid.width, high * laid.height];
    if (mask) {
      // Enlarging a small copy softens the edge. Safari has no filters on a canvas.
      const cell = Math.max(1, Math.min(place[2], place[3]) / 12);
      const small = document.createElement("canvas");
      [small.width, small.height] = [Math.ceil(laid.width / cell), Math.ceil(laid.height / cell)];
      const shrinking = small.getContext("2d");
      shrinking.imageSmoothingQuality = "high";
      shrinking.drawImage(mask, 0, 0, small.width, small.height);
      pen.drawImage(small, 0, 0, laid.width, laid.height);
      pen.globalCompositeOperation = "source-in";
    }
    pen.drawImage(preview, ...place);
  }
  const pen = canvas.getContext("2d");
  pen.drawImage(frame, 0, 0);
  pen.drawImage(laid, 0, 0);
};
