// Report progress in the tab's title, notify when an edit is done, and share it with other apps.
import { url } from "./api.js";
import { icon, ICONS, make, makeButton, makeTool, text } from "./dom.js";
import { fileNameOf, jobs, percentOf, titleOf, watchJobs } from "./jobs.js";

const WISHED = "soundini-notify";
export const spoken = make("p", { class: "unseen", role: "status" });
const { title } = document;
let running = null;

// A button that turns notifications on and off. It is hidden if the browser does not allow them.
const can = () => "Notification" in window && isSecureContext && Notification.permission !== "denied";
const wished = () => can() && Notification.permission === "granted" && localStorage.getItem(WISHED) === "yes";
export const bell = () => {
  const button = makeTool("result.notify", ICONS.bell, {
    onclick: async () => {
      const wants = !wished() && (await Notification.requestPermission()) === "granted";
      localStorage.setItem(WISHED, wants ? "yes" : "no");
      button.setAttribute("aria-pressed", String(wants));
    },
  });
  button.setAttribute("aria-pressed", String(wished()));
  return can() ? button : make("span", { hidden: true });
};
const notify = (job) => {
  if (!wished() || !document.hidden) return;
  try {
    const note = new Notification(text("state.done"), { body: titleOf(job), icon: url.thumbnail(job.id), tag: job.id });
    note.onclick = () => focus();
  } catch {
    // some phones let only installed pages do this
  }
};

watchJobs(() => {
  const job = jobs.find((one) => one.state === "running");
  const done = !job && running && jobs.find((one) => one.id === running && one.state === "done");
  if (done) {
    spoken.textContent = `${text("state.done")}: ${titleOf(done)}`;
    notify(done);
  }
  if (job) document.title = `${percentOf(job)} % · ${title}`;
  else if (running) document.title = done && document.hidden ? `${text("state.done")} · ${title}` : title;
  running = job?.id ?? null;
});
document.addEventListener("visibilitychange", () => !document.hidden && !running && (document.title = title));

// Share a result by the phone's own dialog. The browser only opens it once the file is downloaded.
const touch = matchMedia("(pointer: coarse)");
export const share = (job, one) => {
  const [type, name] = one ? ["image/png", `${fileNameOf(job)}.png`] : ["video/mp4", `${fileNameOf(job)}.mp4`];
  if (!touch.matches || !navigator.canShare?.({ files: [new File([""], name, { type })] })) return "";
  /** @type {File | null} */
  let file = null;
  const button = makeButton(
    {
      class: "share",
      onclick: async () => {
        button.disabled = true;
        try {
          file ??= new File([await (await fetch(one ? url.picture(job.id) : url.download(job.id))).blob()], name, {
            type,
          });
          await navigator.share({ files: [file] });
        } catch {
          // cancelled, or the download took so long that the browser needs another press
        }
        button.disabled = false;
      },
    },
    icon(ICONS.share),
    make("span", {}, text("result.share")),
  );
  return button;
};
