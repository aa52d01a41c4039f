// Parts and things of a frame, as the server finds them. The sky or the ground is chosen by name, everything else as one connected thing.
import { url } from "./api.js";

// Names by their numbers in the server's picture. Higher numbers have no name.
const NAMES = ["sky", "ground", "water", "plants", "building", "mountain", "person", "animal", "vehicle"];
// These are found in every frame. People, animals and vehicles are followed instead.
export const SURFACES = ["sky", "ground", "water", "plants", "building", "mountain"];
const KEPT = 24;
const frames = new Map();
const things = new Map();

const canvasOf = (width, height) => Object.assign(document.createElement("canvas"), { width, height });
const read = (image) => {
  const { naturalWidth: width, naturalHeight: height } = image;
  const pen = canvasOf(width, height).getContext("2d", { willReadFrequently: true });
  pen.drawImage(image, 0, 0);
  const { data } = pen.getImageData(0, 0, width, height);
  const pictures = new Map();
  // Return the name at a place, given in shares of the frame, or null.
  const at = (x, y) =>
    NAMES[
      data[4 * (Math.min(height - 1, Math.floor(y * height)) * width + Math.min(width - 1, Math.floor(x * width)))]
    ] ?? null;
  const picture = (name) => {
    if (pictures.has(name)) return pictures.get(name);
    const canvas = canvasOf(width, height);
    const shown = new ImageData(width, height);
    const number = NAMES.indexOf(name);
    for (let i = 0; i < data.length; i += 4) if (data[i] === number) shown.data.set([255, 90, 31, 255], i);
    canvas.getContext("2d").putImageData(shown, 0, 0);
    pictures.set(name, canvas);
    return canvas;
  };
  // Return the share of the frame, or of a mask, that has one of these names.
  const share = (names, mask = null) => {
    const small = canvasOf(width, height).getContext("2d", { willReadFrequently: true });
    if (mask) small.drawImage(mask, 0, 0, width, height);
    const covered = small.getImageData(0, 0, width, height).data;
    const numbers = names.map((name) => NAMES.indexOf(name));
    let [all, found] = [0, 0];
    for (let i = 0; i < data.length; i += 4) {
      if (mask && covered[i + 3] < 128) continue;
      all += 1;
      found += numbers.includes(data[i]);
    }
    return found / Math.max(1, all);
  };
  return { at, picture, share };
};

// Load a picture once, and keep the latest results. Returns null if the server has no such picture.
const kept = (pictures, address, work) => {
  if (!pictures.has(address)) {
    pictures.set(
      address,
      new Promise((resolve) => {
        const image = new Image();
        image.onload = () => resolve(work(image));
        image.onerror = () => {
          pictures.delete(address);
          resolve(null);
        };
        image.src = address;
      }),
    );
    if (pictures.size > KEPT) pictures.delete(pictures.keys().next().value);
  }
  return pictures.get(address);
};
// Return the parts of a frame.
export const partsOf = (video, index) => kept(frames, url.parts(video, index), read);

const readThing = (image) => {
  const canvas = canvasOf(image.naturalWidth, image.naturalHeight);
  const pen = canvas.getContext("2d", { willReadFrequently: true });
  pen.drawImage(image, 0, 0);
  const picture = pen.getImageData(0, 0, canvas.width, canvas.height);
  const { data } = picture;
  for (let i = 0; i < data.length; i += 4) data.set([255, 90, 31, data[i]], i);
  pen.putImageData(picture, 0, 0);
  const covers = ([x, y]) =>
    data[4 * (Math.floor(y * (canvas.height - 1)) * canvas.width + Math.floor(x * (canvas.width - 1))) + 3] > 127;
  return data.some((value, i) => value && i % 4 === 3) ? { picture: canvas, covers } : null;
};
// Return the connected thing at a point of a frame, given in shares of the frame, or the smaller one there. Null if there is none.
export const thingOf = (video, { frame, point, smaller = false }) =>
  kept(things, url.thing(video, frame, point, smaller), readThing);
