// Have the server bring a stored draft to today's format.
import { orElse, post } from "./api.js";

export const FORMAT = 5;
// The settings that drafts have lost since the page was loaded.
export const dropped = new Set();

// Return a draft in today's format. All that the browser holds under `key` is first copied, once.
// If the server cannot be asked, the draft stays as it is, and is migrated when it is next read.
export const migrated = async (fields, key) => {
  if (fields.format >= FORMAT) return fields;
  const copy = `${key}-before-format-${FORMAT}`;
  try {
    if (!localStorage.getItem(copy))
      localStorage.setItem(copy, sessionStorage.getItem(key) ?? localStorage.getItem(key) ?? "");
  } catch {
    // the storage is full
  }
  const answer = await post("/drafts", fields).catch(orElse(null));
  for (const name of answer?.dropped ?? []) dropped.add(name);
  return answer?.draft ?? { ...fields, format: 0 };
};
