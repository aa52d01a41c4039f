// Record a sound with the microphone.
import { icon, ICONS, makeButton, text } from "./dom.js";
import { takeIn } from "./intake.js";
import { complain } from "./problems.js";

/** @type {MediaRecorder | null} */
let recorder = null;
export const button = makeButton({ class: "small", hidden: !(navigator.mediaDevices && window.MediaRecorder) });
const show = () => {
  button.title = text(recorder ? "sound.stop" : "sound.record");
  button.setAttribute("aria-label", button.title);
  button.replaceChildren(icon(ICONS.record), ...(recorder ? [button.title] : []));
  button.classList.toggle("is-on", Boolean(recorder));
};
const record = (stream) => {
  const parts = [];
  const mine = (recorder = new MediaRecorder(stream));
  mine.ondataavailable = (event) => parts.push(event.data);
  mine.onstop = () => {
    for (const heard of stream.getTracks()) heard.stop();
    recorder = null;
    show();
    takeIn([new File(parts, text("sound.recording"), { type: mine.mimeType })], "sound");
  };
  mine.start();
  show();
};
button.addEventListener("click", () => {
  if (recorder) return recorder.stop();
  // Browsers filter for speech, and rain and wind are the noise that they remove.
  const audio = { echoCancellation: false, noiseSuppression: false, autoGainControl: false };
  return navigator.mediaDevices
    .getUserMedia({ audio })
    .then(record, () => complain("sound", text("sound.no_microphone")));
});
show();
