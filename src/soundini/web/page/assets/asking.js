// Ask before the server downloads a model, and show how much of it has arrived.
import { get, post, remove } from "./api.js";
import { debounce, make, makeButton, makeProgress, sentence, text } from "./dom.js";

const LOOK_AGAIN = 500; // milliseconds between two looks at the download
const INSTALLING = 2000; // and at the installation

// Return an element, and `need`, which asks in it for a model that is missing. `arrived` is called after a download.
export const askingFor = (name, arrived) => {
  const button = (key, look, onclick) => makeButton({ class: look, onclick }, text(key));
  const words = make("p", { role: "status" });
  const bar = makeProgress();
  const agree = button(`model.yes_${name}`, "small strong", () => attempt(() => post(`/${name}/download`).then(wait)));
  const decline = button("model.no", "small", () => say(""));
  const stop = button("action.cancel", "small", () => attempt(() => remove(`/${name}/download`)));
  const answers = make("div", { class: "row" }, agree, decline, stop);
  const element = make("div", { class: "asking", hidden: true }, words, bar, answers);
  const say = (said, ...shown) => {
    element.hidden = !said;
    words.textContent = said;
    for (const part of [bar, agree, decline, stop]) part.hidden = !shown.includes(part);
  };
  const attempt = (work) => work().catch((error) => void say(sentence(error.message), decline));
  const megabytes = ({ bytes }, share = 1) => Math.round((share * bytes) / 1e6);
  const wait = async () => {
    const model = await get(`/${name}`);
    if (model.state === "downloading") {
      say(text("model.arrived", { have: megabytes(model, model.share), size: megabytes(model) }), bar, stop);
      bar.value = model.share;
      return void setTimeout(attempt, LOOK_AGAIN, wait);
    }
    if (model.state === "failed") say(text("model.failed"), agree, decline);
    else say("");
    return model.state === "ready" ? arrived() : undefined;
  };
  // Look until PyTorch is installed, and then go on with what was asked.
  const lookLater = debounce(async () => {
    const model = await get(`/${name}`).catch(() => null);
    if (model?.state === "installing") return lookLater();
    say("");
    return (await need()) && arrived();
  }, INSTALLING);
  // Return whether the model is there.
  const need = () =>
    attempt(async () => {
      const model = await get(`/${name}`);
      if (model.state === "installing") {
        say(text("model.installing"), decline);
        lookLater();
      } else if (model.state === "forbidden") say(text(`model.forbidden_${name}`), decline);
      else if (model.state === "downloading" && bar.hidden) wait();
      else if (["missing", "failed"].includes(model.state))
        say(text(`model.ask_${name}`, { ...model, size: megabytes(model) }), agree, decline);
      else if (model.state === "ready") say("");
      return model.state === "ready";
    });
  say("");
  return { element, need };
};
