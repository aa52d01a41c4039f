// Play source and edit in one picture, with a wipe between them.
import { icon, ICONS, make, makeButton, makeTool, seconds, text } from "./dom.js";
import { wipeOf } from "./wipe.js";

const DRIFT = 0.06; // seconds by which the films may be apart

// Return the picture, its controls and a line for problems. A still has no controls.
export const player = (sourceAddress, editAddress, still = false, wiped = 0) => {
  const film = (name, address, classes) =>
    make("video", {
      src: address,
      playsInline: true,
      preload: "auto",
      loop: true,
      class: classes,
      "aria-label": text(`result.${name}`),
    });
  const source = film("source", sourceAddress, "of-source");
  const edited = film("edited", editAddress, "of-edit");
  source.muted = true;
  const screen = make("div", { class: "screen" }, source, edited);
  const { handle, line, button: hold } = wipeOf(screen, wiped);
  screen.append(
    line,
    make("span", { class: "tag left" }, text("result.source")),
    make("span", { class: "tag right" }, text("result.edited")),
    handle,
  );
  edited.addEventListener("loadedmetadata", () =>
    screen.style.setProperty("--ratio", String(edited.videoWidth / edited.videoHeight)),
  );
  edited.addEventListener("loadeddata", () => screen.classList.add("has-edit")); // a large film comes after its source
  const problem = make("p", { class: "problem", role: "alert", hidden: true }, text("result.unplayable"));
  for (const video of [source, edited]) video.addEventListener("error", () => (problem.hidden = !video.isConnected));

  if (still) return [screen, make("div", { class: "transport" }, hold), problem];

  const play = makeButton({ class: "round", "aria-label": text("result.play") }, icon(ICONS.play));
  const seek = make("input", {
    type: "range",
    class: "seek",
    min: "0",
    max: "1",
    step: "any",
    value: 0,
    "aria-label": text("result.seek"),
  });
  const clock = make("span", { class: "clock" });
  const loop = makeTool("result.loop", ICONS.loop, { class: "small", "aria-pressed": "true" });
  const heard = { edited, source, mute: null };
  const sound = make(
    "select",
    { "aria-label": text("result.sound") },
    ...Object.keys(heard).map((name) => make("option", { value: name }, text(`result.${name}`))),
  );
  const follow = () => {
    if (Math.abs(edited.currentTime - source.currentTime) > DRIFT) source.currentTime = edited.currentTime;
    if (document.activeElement !== seek || !edited.paused)
      seek.valueAsNumber = edited.duration ? edited.currentTime / edited.duration : 0;
    clock.textContent = `${seconds(edited.currentTime)} / ${seconds(edited.duration || 0)}`;
    if (!edited.paused && screen.isConnected) requestAnimationFrame(follow);
  };
  const turn = () => {
    play.setAttribute("aria-label", text(edited.paused ? "result.play" : "result.pause"));
    play.replaceChildren(icon(edited.paused ? ICONS.play : ICONS.pause));
  };
  play.addEventListener("click", () => (edited.paused ? edited.play() : edited.pause()));
  edited.addEventListener("play", () => {
    source.play().catch(() => {});
    turn();
    follow();
  });
  edited.addEventListener("pause", () => {
    source.pause();
    turn();
    follow();
  });
  edited.addEventListener("seeked", follow);
  edited.addEventListener("loadedmetadata", follow);
  seek.addEventListener("input", () => {
    if (edited.duration) edited.currentTime = Math.min(seek.valueAsNumber, 0.9999) * edited.duration;
  });
  loop.addEventListener("click", () => {
    edited.loop = source.loop = !edited.loop;
    loop.setAttribute("aria-pressed", String(edited.loop));
  });
  sound.addEventListener("change", () => {
    for (const video of [source, edited]) video.muted = video !== heard[sound.value];
  });
  // Play without sound if the browser does not allow it yet.
  edited.addEventListener(
    "loadedmetadata",
    () =>
      edited.play().catch(() => {
        if (!edited.isConnected) return;
        sound.value = "mute";
        edited.muted = true;
        edited.play().catch(() => {});
      }),
    { once: true },
  );
  return [screen, make("div", { class: "transport" }, play, seek, clock, loop, sound, hold), problem];
};
