// The stretch of the video that the timeline shows.
export let view = [0, 1]; // seconds
const listeners = [];

export const watchView = (work) => listeners.push(work);
export const setView = (shown) => {
  view = shown;
  listeners.forEach((work) => work());
};
// Return where a second is in the timeline, or in an element that spans some seconds.
export const shareOf = (time, [begin, end] = view) => `${(100 * (time - begin)) / (end - begin)}%`;
// Let an element span some seconds, and return it.
export const layOut = (element, seconds, within = view) => {
  const [begin, end] = seconds;
  element.style.left = shareOf(begin, within);
  element.style.width = shareOf(within[0] + end - begin, within);
  return element;
};
// Convert pixels of an element that is as wide as the timeline.
export const secondsIn = (pixels, element) => (pixels / element.clientWidth) * (view[1] - view[0]);
export const timeAt = ({ clientX }, element) =>
  view[0] + secondsIn(clientX - element.getBoundingClientRect().left, element);
