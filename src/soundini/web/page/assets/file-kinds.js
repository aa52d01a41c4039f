// Tell what a file is, before it is uploaded.
import { make, penOf } from "./dom.js";

const SOUNDS = /\.(aac|ac3|aiff?|amr|caf|flac|m4a|mka|mp3|oga|ogg|opus|wav|wma)$/i;
const PICTURES = /\.(hei[cf]|tiff?)$/i;
const MASK_SIDE = 64;
const PLAIN = 0.8; // share of a picture that is black, white or transparent, from which it may be a mask

// Return "recipe", "picture", "sound" or "video". Of a file that is none of them, the server says what is wrong.
export const kindOf = ({ name, type }) => {
  if (/\.json$/i.test(name)) return "recipe";
  if (type.startsWith("image/") || PICTURES.test(name)) return "picture";
  return type.startsWith("audio/") || SOUNDS.test(name) ? "sound" : "video";
};
// A photo of snow may look like one too.
export const mayBeMask = async (file) => {
  const picture = await createImageBitmap(file).catch(() => null);
  if (!picture) return false; // few browsers read HEIC and TIFF
  const canvas = make("canvas", { width: MASK_SIDE, height: MASK_SIDE });
  const pen = penOf(canvas, { willReadFrequently: true });
  pen.imageSmoothingEnabled = false;
  pen.drawImage(picture, 0, 0, MASK_SIDE, MASK_SIDE);
  const { data } = pen.getImageData(0, 0, MASK_SIDE, MASK_SIDE);
  let plain = 0;
  for (let i = 0; i < data.length; i += 4) {
    const colour = data.slice(i, i + 3);
    if (data[i + 3] < 128 || Math.max(...colour) < 32 || Math.min(...colour) > 223) plain += 1;
  }
  return plain > PLAIN * MASK_SIDE ** 2;
};
