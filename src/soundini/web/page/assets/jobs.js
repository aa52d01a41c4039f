// The visitor's edits, as the server lists them. A change in one tab refreshes all others.
import { get, orElse, patch, post, Problem, remove, url } from "./api.js";
import { isGenerated } from "./draft.js";
import { duration, overReload, text } from "./dom.js";
import { soundName } from "./effects.js";

export const BUSY = ["queued", "running"];
const LOOK_AGAIN = 2500;
const HERE = "soundini-shown";
const channel = new BroadcastChannel("soundini-jobs");
const listeners = [];
/** @type {{job: string, events: EventSource} | null} */
let stream = null;
let timer = 0;
export let jobs = [];
export let away = false; // whether the server does not answer
export let shown = sessionStorage.getItem(HERE);
export let spread = false; // whether all previews of the shown frame are seen side by side
export let binned = []; // those in the bin
const binListeners = [];
export const stopping = new Set();
/** @type {Map<string, string>} what is downloaded of a job once it is done, by the job's id */
export const downloads = new Map(overReload("soundini-awaited", () => [...downloads]));

export const watchJobs = (work) => listeners.push(work);
export const watchBin = (work) => binListeners.push(work);
export const notify = () => listeners.forEach((work) => work());
export const find = (id) => jobs.find((job) => job.id === id) ?? null;
export const current = () => find(shown);
// Group all previews of one frame. Every other edit is a group of its own.
export const sheetKey = (job) => (job.scope === "frame" ? `${job.form.video} ${job.form.at}` : job.id);
export const sheetOf = (job) => jobs.filter((other) => sheetKey(other) === sheetKey(job));

const stem = (name) => name.replace(/\.\w{2,5}$/, "");
// The label of a take is that of its video, and then its name, such as "Take 2 · glowing lava".
export const takeNameOf = ({ label }) => label.match(/ \+ ([^+]+ · [^+]+)$/)?.[1];
// Name any other job by its sound, its method and its video, unless the visitor renamed it.
export const titleOf = ({ label, form }) => {
  const [video, ...sounds] = label.split(" + ");
  if (takeNameOf({ label })) return `${takeNameOf({ label })} · ${stem(video)}`;
  if (!sounds.length) return label;
  const called = [form, ...(form.also ?? [])]
    .filter(({ sound, description }) => sound || description)
    .map(({ sound, heard_as: name, description }) => {
      const file = sound !== "self" && stem(sounds.shift() ?? "");
      return description || (/^\w+$/.test(name) ? soundName(name) : file);
    });
  const how = isGenerated(form) && text("paper.title");
  return [called.filter(Boolean).join(" + "), how, stem(video)].filter(Boolean).join(" · ");
};
// Return the name that the server also gives to downloads.
export const fileNameOf = ({ label }) =>
  label
    .split(" + ")
    .map((part) =>
      stem(part)
        .replace(/[^\p{L}\p{N}_.-]+/gu, "-")
        .replace(/^[-.]+|[-.]+$/g, ""),
    )
    .filter(Boolean)
    .join("-") || "edit";
const others = () => channel.postMessage("changed");

// The list and the stream of events overtake each other, and a new stream begins with old events.
const keepProgress = (job) => {
  const known = find(job.id);
  const isBehind = known?.share > job.share && [known, job].every(({ state }) => BUSY.includes(state));
  return isBehind ? { ...job, share: known.share } : job;
};
const take = (latest) => {
  jobs = latest.map(keepProgress);
  for (const id of stopping) if (!BUSY.includes(find(id)?.state)) stopping.delete(id);
  if (shown && !find(shown)) show(null);
  listen();
  notify();
  clearTimeout(timer);
  if (jobs.some((job) => BUSY.includes(job.state))) timer = setTimeout(refresh, LOOK_AGAIN);
};
export const refresh = async () => {
  try {
    const latest = await get("/jobs");
    away = false;
    take(latest);
  } catch (problem) {
    if (!(problem instanceof Problem)) throw problem; // a fault of the page is no reason to ask again
    away = !problem.status;
    notify();
    clearTimeout(timer);
    timer = setTimeout(refresh, 2 * LOOK_AGAIN); // the server does not answer
  }
};
// Follow every step of the job that is shown or runs.
const listen = () => {
  const job = current();
  const busy = [...(job ? [job, ...(spread ? sheetOf(job) : [])] : []), ...jobs].filter(({ state }) =>
    BUSY.includes(state),
  );
  const wanted = (busy.find(({ state }) => state === "running") ?? busy[0])?.id ?? null;
  if (stream?.job === wanted) return;
  stream?.events.close();
  stream = null;
  if (!wanted) return;
  const events = new EventSource(url.events(wanted));
  stream = { job: wanted, events };
  events.addEventListener("job", (event) => {
    const changed = keepProgress(JSON.parse(event.data));
    if (!find(changed.id)) return;
    jobs = jobs.map((known) => (known.id === changed.id ? changed : known));
    if (BUSY.includes(changed.state)) notify();
    else refresh();
  });
  events.addEventListener("error", () => {
    events.close();
    stream = null;
    clearTimeout(timer);
    timer = setTimeout(refresh, 1000);
  });
};
export const show = (id, side = false) => {
  shown = id;
  spread = side;
  if (id) sessionStorage.setItem(HERE, id);
  else sessionStorage.removeItem(HERE);
  listen();
  notify();
};

// The estimate wavers with the load of the machine. What is shown rises only if that has changed much.
const RISE = 1.5;
let promised = {};
const secondsLeft = ({ id, eta_seconds: seconds }) => {
  if (promised.id !== id || seconds < promised.seconds || seconds > RISE * promised.seconds) promised = { id, seconds };
  return promised.seconds;
};
export const percentOf = ({ share }) => Math.floor(100 * share);
// Say what a job is doing.
export const phase = (job) => {
  if (away) return text("wrong.away");
  if (stopping.has(job.id)) return text("job.stopping");
  if (job.state === "queued" && job.queue_place)
    return job.step ? text("job.paused") : text("job.queue", { place: job.queue_place });
  const left = job.eta_seconds !== null && text("job.left", { time: duration(secondsLeft(job)) });
  const name = job.phase === "editing" && isGenerated(job.form) && !job.form.film ? "sampling" : job.phase;
  return [text(`phase.${name ?? "loading"}`), job.share && `${percentOf(job)} %`, left].filter(Boolean).join(" · ");
};

const plain = (value) => JSON.stringify(value === undefined || value?.length === 0 ? null : value);
// The server's form also has the fields that were left out, with their empty values.
export const isSame = (stored, asked) =>
  Object.keys(stored).every((name) =>
    name === "also"
      ? stored.also.length === asked.also.length && stored.also.every((more, i) => isSame(more, asked.also[i]))
      : plain(stored[name]) === plain(name in asked || stored[name] ? asked[name] : stored[name]),
  );
// Submit one edit, or several that are shown side by side, and return their ids. Without a label, the server names them.
// An edit that is being made already is not begun again.
export const submit = async (forms, label = "") => {
  const asked = [];
  for (const form of forms) {
    const begun = jobs.find((one) => BUSY.includes(one.state) && !stopping.has(one.id) && isSame(one.form, form));
    const job = begun ?? (await post("/jobs?placed=true", form));
    asked.unshift(label ? await patch(`/jobs/${job.id}`, { label }) : job);
  }
  const ids = asked.map(({ id }) => id); // an empty answer fails here, before it gets into the list
  jobs = [...asked, ...jobs.filter(({ id }) => !ids.includes(id))];
  if (forms.length > 1 && asked.length) show(asked[0].id, true);
  others();
  await refresh();
  return ids;
};
export const cancel = async (...ids) => {
  for (const id of ids) stopping.add(id);
  notify();
  for (const id of ids) await post(`/jobs/${id}/cancel`).catch(() => stopping.delete(id));
  others();
  await refresh();
};
export const resume = async (id) => {
  await post(`/jobs/${id}/resume`);
  others();
  await refresh();
};
export const rename = async (ids, label) => {
  for (const id of ids) await patch(`/jobs/${id}`, { label });
  others();
  await refresh();
};
// Also look into the bin, which changes only when somebody deletes or restores.
export const refreshAll = async () => {
  [binned] = await Promise.all([get("/bin").catch(orElse(binned)), refresh()]);
  binListeners.forEach((work) => work());
};
const changeBin = async (requests) => {
  await Promise.all(requests);
  others();
  await refreshAll();
};
export const binJobs = (ids) => changeBin(ids.map((id) => post(`/jobs/${id}/bin`)));
export const restoreJobs = (ids) => changeBin(ids.map((id) => post(`/bin/${id}/restore`)));
export const emptyBin = () => changeBin([remove("/bin")]);
channel.addEventListener("message", refreshAll);
addEventListener("focus", refreshAll);
