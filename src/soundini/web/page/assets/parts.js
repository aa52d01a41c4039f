// The parts of a frame, as the server finds them: the sky, the ground and so on.
import { namedParts, url } from "./api.js";
import { penOf } from "./dom.js";

// Names by their numbers in the server's picture. Higher numbers have no name.
export const NAMES = ["sky", "ground", "water", "plants", "building", "mountain", "person", "animal", "vehicle"];
// A click chooses these in every frame. People, animals and vehicles are objects.
export const SURFACES = NAMES.slice(0, 6);
const KEPT = 24;
const frames = new Map();

const canvasOf = (width, height) => Object.assign(document.createElement("canvas"), { width, height });
const read = (image) => {
  const { width, height } = image;
  const pen = penOf(canvasOf(width, height), { willReadFrequently: true });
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
    const number = [...NAMES, "other"].indexOf(name);
    for (let i = 0; i < data.length; i += 4) if (data[i] === number) shown.data.set([255, 90, 31, 255], i);
    penOf(canvas).putImageData(shown, 0, 0);
    pictures.set(name, canvas);
    return canvas;
  };
  // Return the share of the frame, or of a mask, that has one of these names.
  const share = (names, mask = null) => {
    const small = penOf(canvasOf(width, height), { willReadFrequently: true });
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

// Return the parts of a form's frame as its download finds them. That can take some seconds.
export const surfacesOf = (form) => namedParts(form).then(read);
// Return the parts of a frame, or null if the server has no such picture. The latest ones are kept.
export const partsOf = (video, index) => {
  const address = url.parts(video, index);
  if (!frames.has(address)) {
    const image = Object.assign(new Image(), { src: address });
    const failed = () => frames.delete(address) && null;
    frames.set(
      address,
      image.decode().then(() => read(image), failed),
    );
    if (frames.size > KEPT) frames.delete(frames.keys().next().value);
  }
  return frames.get(address);
};
