// Call the documented HTTP API.
import { language, text } from "./dom.js";

const API = "/api/v1";
export const TRY_AGAIN = 3000; // milliseconds after a connection was lost

export class Problem extends Error {
  constructor(words, status, field = "") {
    super(words);
    this.status = status;
    this.field = field; // of the form that the problem is about
  }
}

// Return a handler that answers any error with a value. It reports defects, which are neither a refusal nor a lost connection.
export const orElse = (value) => (error) => {
  if (error instanceof Problem ? error.status === 500 : error.name !== "AbortError") reportError(error);
  return value;
};

const detail = (answer) => (typeof answer?.detail === "string" ? answer.detail : text("wrong.lost"));
const lost = (error) => Promise.reject(error.name === "AbortError" ? error : new Problem(text("wrong.lost"), 0));

const late = (problem) => new Problem(problem.detail, 400, problem.field); // at the end of a stream

const open = async (method, path, body, signal) => {
  const answer = await fetch(API + path, {
    method,
    signal,
    headers: { "accept-language": language, ...(body ? { "content-type": "application/json" } : {}) },
    body: body ? JSON.stringify(body) : undefined,
  }).catch(lost);
  if (answer.ok) return answer;
  const problem = await answer.json().catch(() => null);
  throw new Problem(detail(problem), answer.status, problem?.field);
};
const readerOf = (answer) => answer.body.getReader();
const ask = async (...request) => {
  const answer = await open(...request);
  return answer.status === 204 ? null : answer.json().catch(lost);
};

export const get = (path, signal) => ask("GET", path, null, signal);
export const post = (path, body, signal) => ask("POST", path, body, signal);
export const patch = (path, body) => ask("PATCH", path, body);
export const remove = (path) => ask("DELETE", path);

export const queryOf = (values) => new URLSearchParams(values);
export const url = {
  content: (file) => `${API}/files/${file}/content`,
  playable: (file) => `${API}/files/${file}/content?view=true`,
  tilePicture: (file, index, path, setting) =>
    `${API}/files/${file}/frames/${index}/${path}.jpg${setting && `?${new URLSearchParams({ setting })}`}`,
  frame: (file, index, side = 1600) => `${API}/files/${file}/frames/${index}.png?side=${side}`,
  parts: (file, index) => `${API}/files/${file}/frames/${index}/parts.png`,
  strip: (file, count, height, start, end) =>
    `${API}/files/${file}/strip.jpg?count=${count}&height=${height}&start=${start.toFixed(2)}&end=${end.toFixed(2)}`,
  examplePicture: (name) => `${API}/examples/${name}/picture.jpg`,
  exampleFilm: (name, film) => `${API}/examples/${name}/${film}.mp4`,
  preview: (job) => `${API}/jobs/${job.id}/preview.png?step=${job.step}-${job.preview_frame}-${job.preview_box}`,
  video: (job) => `${API}/jobs/${job}/video?view=true`,
  source: (job) => `${API}/jobs/${job}/source?view=true`,
  download: (job) => `${API}/jobs/${job}/video?download=true`,
  picture: (job, index) => `${API}/jobs/${job}/frame.png${index === undefined ? "" : `?index=${index}`}`,
  layer: (job) => `${API}/jobs/${job}/layer`,
  recipe: (job) => `${API}/jobs/${job}/recipe`,
  thumbnail: (job, height = 120) => `${API}/jobs/${job}/thumbnail.jpg?height=${height}`,
  events: (job) => `${API}/jobs/${job}/events`,
};

const bitmapOf = async (answer) => createImageBitmap(await answer.blob().catch(lost));
export const outline = (form, fine = false, signal) =>
  open("POST", `/outlines?fine=${fine}`, form, signal).then(bitmapOf);
export const namedParts = (form) => open("POST", "/parts", form).then(bitmapOf);
export const roughOutline = (file, index, [x, y]) =>
  open("GET", `/files/${file}/frames/${index}/thing.png?x=${x}&y=${y}`).then(bitmapOf);
// Let the server work on a form. `take` is called with the latest line of JSON that tells how far it is.
const readLines = async (path, form, take, signal) => {
  const reader = readerOf(await open("POST", path, form, signal));
  let rest = "";
  for (let part; !(part = await reader.read().catch(lost)).done;) {
    const lines = (rest + new TextDecoder().decode(part.value)).split("\n");
    rest = lines.pop() ?? "";
    const latest = JSON.parse(lines.at(-1) ?? "null");
    if (latest?.detail) throw late(latest);
    if (latest !== null) take(latest);
  }
};
// Do the same, and begin again whenever the connection is lost, which `onLost` is told.
export const streamLines = (path, form, take, signal, onLost = () => {}) =>
  readLines(path, form, take, signal).catch(async (error) => {
    if (!(error instanceof Problem) || error.status) throw error;
    onLost();
    await new Promise((go) => setTimeout(go, TRY_AGAIN));
    return streamLines(path, form, take, signal, onLost);
  });
// Receive the frames of an edit while the server draws them. `take` is called with each frame's number in the video and its picture.
const HEAD = 8; // bytes before each picture: its number and its size
const NO_FRAME = 2 ** 32 - 1; // the number of a problem
export const streamFrames = async (form, { side, step, job = "", fine = false }, draft, take, signal) => {
  const asked = queryOf({ side, step, draft, job, fine, problems: true });
  const reader = readerOf(await open("POST", `/plays?${asked}`, form, signal));
  let rest = new Uint8Array(0);
  for (;;) {
    const { done, value } = await reader.read().catch(lost);
    if (done) return;
    const bytes = new Uint8Array(rest.length + value.length);
    bytes.set(rest);
    bytes.set(value, rest.length);
    const numbers = new DataView(bytes.buffer);
    let start = 0;
    while (bytes.length - start >= HEAD) {
      const end = start + HEAD + numbers.getUint32(start + 4);
      if (end > bytes.length) break;
      const [number, content] = [numbers.getUint32(start), bytes.subarray(start + HEAD, end)];
      if (number === NO_FRAME) throw late(JSON.parse(new TextDecoder().decode(content)));
      take(number, new Blob([content], { type: "image/jpeg" }));
      start = end;
    }
    rest = bytes.subarray(start);
  }
};

// Upload a file. `report` is called with the share that was sent, and `signal` cancels the upload.
export const upload = (kind, file, label, report = (_) => {}, signal) =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = new XMLHttpRequest();
    signal?.addEventListener("abort", () => request.abort());
    request.upload.onprogress = (event) => report(event.loaded / event.total);
    request.onloadend = () => {
      /** @type {any} */
      let answer = null;
      try {
        answer = JSON.parse(request.responseText);
      } catch {
        answer = null;
      }
      if (request.status >= 200 && request.status < 300 && answer?.id) resolve(answer);
      else reject(new Problem(detail(answer), request.status));
    };
    request.open("POST", `${API}/files?${new URLSearchParams({ kind, label })}`);
    request.setRequestHeader("accept-language", language);
    request.send(file);
  });
