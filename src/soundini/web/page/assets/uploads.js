// Send files to the server, and keep track of what is still to arrive in the draft.
import { get, Problem, upload } from "./api.js";
import { make, text } from "./dom.js";

const LARGE = 2 ** 24; // bytes; smaller files are uploaded without a check
/** @type {Set<{kind: string, name: string, share: number, abort: AbortController}>} */
const sendings = new Set();
const claims = {};
const underway = new Set();
const listeners = [];

export const watchSending = (work) => listeners.push(work);
const report = () => listeners.forEach((work) => work());
// Return the latest upload of a kind that is running, if any.
export const sendingOf = (kind) => [...sendings].findLast((one) => one.kind === kind);
// Cancel all that is bringing files of these kinds, because the latest choice counts. The next claim aborts the signal.
export const claim = (...kinds) => {
  const mine = new AbortController();
  for (const kind of kinds) {
    claims[kind]?.abort();
    claims[kind] = mine;
  }
  for (const { kind, abort } of sendings) if (kinds.includes(kind)) abort.abort();
  return mine.signal;
};

// Let generating and downloading wait for some work that changes the draft.
export const awaited = (begun) => {
  const work = begun.finally(() => underway.delete(work));
  underway.add(work);
};
export const arrived = () => Promise.all(underway);
export const isUnderway = () => underway.size > 0;

const lengthOf = (kind, file) =>
  new Promise((resolve) => {
    const address = URL.createObjectURL(file);
    const done = (length) => {
      URL.revokeObjectURL(address);
      resolve(Number.isFinite(length) ? length : 0);
    };
    const film = make(kind === "video" ? "video" : "audio", {
      preload: "metadata",
      onloadedmetadata: () => done(film.duration),
      onerror: () => done(0),
    });
    setTimeout(done, 2000, 0);
    film.src = address;
  });
// Refuse a video or a sound that is too large or too long before it is uploaded.
const refuseExcess = async (kind, file) => {
  if (file.size < LARGE || !["video", "sound"].includes(kind)) return;
  const limits = await get("/limits");
  const [size, length] = [limits[`${kind}_mib`], limits[`${kind}_seconds`]];
  const refuse = (what, most) => {
    const raised = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname)
      ? text("limit.raise", { setting: `--set ${kind}_${what}=${2 * most}` })
      : "";
    throw new Problem(`${text(`limit.${what}`, { name: file.name, most })} ${raised}`.trim(), 0);
  };
  if (file.size > size * 2 ** 20) refuse("mib", size);
  if ((await lengthOf(kind, file)) > length) refuse("seconds", length);
};

// Upload files one after the other, and hand each to `take`. Return those that arrived, and why the others did not.
export const sendAll = async (kind, files, take) => {
  const sending = { kind, name: "", share: 0, abort: new AbortController() };
  const { signal } = sending.abort;
  const note = (fields) => {
    Object.assign(sending, fields);
    report();
  };
  const [stored, problems] = [/** @type {any[]} */ ([]), /** @type {string[]} */ ([])];
  for (const file of files) {
    if (signal.aborted) break;
    sendings.add(sending);
    note({ name: file.name, share: 0 });
    try {
      await refuseExcess(kind, file);
      const one = await upload(kind, file, file.name, (share) => note({ share }), signal);
      await take(one);
      stored.push(one);
    } catch (problem) {
      if (problem instanceof Problem) problems.push(problem.message);
      else if (!signal.aborted) reportError(problem);
    }
  }
  sendings.delete(sending);
  report();
  return signal.aborted ? { stored: [], problems: [] } : { stored, problems };
};
