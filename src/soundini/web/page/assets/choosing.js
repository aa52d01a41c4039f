// Whether a region is being chosen. Meanwhile nothing plays, and no edit is shown.
export let choosing = false;
const listeners = [];

export const watchChoosing = (work) => listeners.push(work);
export const choose = (on) => {
  choosing = on;
  listeners.forEach((work) => work());
};
