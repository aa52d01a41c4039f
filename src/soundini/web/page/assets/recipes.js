// Bring back an edit from its export or its recipe. If a file of it is missing, the draft waits for that.
import { get } from "./api.js";
import { draft, isGenerated, put } from "./draft.js";
import { text } from "./dom.js";
import { generatedFilm } from "./generated.js";
import { takeForm } from "./restoring.js";

const FILES = ["video", "sound", "mask"];

// Return the form of a recipe with the files that the server has by now, and what it leaves out.
export const readRecipe = async (id) => ({ id, ...(await get(`/files/${id}/form`)) });
export const needs = ({ form }, file) =>
  [form, ...form.also].some(({ video, sound }) => [video, sound].includes(file.id));

// Return the sentences that ask for what a recipe lacks.
export const asksOf = ({ form, left_out: missing, names }) => {
  const files = FILES.filter((name) => missing.includes(name) && (name !== "mask" || !missing.includes("video")));
  const asks = files.map((name) =>
    text(`missing.${name !== "mask" && draft[name] ? "another" : name}`, {
      name: names[name] || text(`missing.its_${name}`),
    }),
  );
  if (!files.length && isGenerated(form) && !generatedFilm()) asks.push(text("missing.take"));
  if (missing.includes("also")) asks.push(text("missing.also"));
  const settings = missing.filter((name) => !FILES.includes(name) && name !== "also");
  return settings.length ? [...asks, text("missing.settings", { names: settings.join(", ") })] : asks;
};
// Make it the draft, and return what has to be asked for.
export const applyRecipe = async (recipe) => {
  await takeForm(recipe.form, null);
  if (["video", "sound", "also"].some((name) => recipe.left_out.includes(name))) put({ waiting: recipe.id });
  return asksOf(recipe);
};
