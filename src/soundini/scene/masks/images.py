"""Read the raw values of masks from image files, NumPy arrays and COCO's JSON, regardless of the files' names.

:mod:`soundini.scene.masks.values` then decides what the values mean.
"""

import io
import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image, ImageOps

from soundini.base.settings_files import read_text
from soundini.errors import MaskError, MediaError, Message
from soundini.media.containers import read_at
from soundini.media.foreign import unsupported_kind
from soundini.media.images import (
    decode_still,
    duration_ms,
    is_still_image,
    open_image,
    pages,
    upright_size,
)
from soundini.media.limits import MAX_PIXELS, check_frame_number
from soundini.media.opening import check_readable, reason
from soundini.media.video import alpha_of
from soundini.media.video_info import Orientation
from soundini.scene.masks.shapes import shape_mask
from soundini.scene.masks.values import Picture

ARRAY = "NPY"
"""Format name for NumPy arrays. Like the pages of a TIFF, their images have no timestamps."""
_NUMPY = b"\x93NUMPY"
_JSON = re.compile(r"\s*(\{\s*[\"}]|\[\s*[\[\]{\d-])")
_DARK_LEVEL = 32
"""Palette colours below this level are treated as black."""
_MAX_JSON_BYTES = 64 * 2**20
_MIN_POLYGON_NUMBERS = 6


def is_image(path: Path) -> bool:
    """Return whether a file is an image, an array of numbers or a run-length mask, whatever its name is."""
    if _is_array(path) or is_json(path):
        return True
    try:
        with open_image(path):
            return True
    except Exception:  # reading the file reports what is wrong
        return is_still_image(path)


def _is_array(path: Path) -> bool:
    return _head(path).startswith(_NUMPY)


def is_json(path: Path) -> bool:
    """Return whether a file begins like JSON, which run-length masks use."""
    head = _head(path)
    is_text = b"\0" not in head[:2]  # UTF-16 begins with a byte order mark
    return is_text and bool(_JSON.match(head.decode(json.detect_encoding(head), "ignore")))


def count_images(path: Path) -> tuple[int, str | None]:
    """Return the number of images in a file, or 1 if it is unknown, and its format: :data:`ARRAY` or Pillow's name."""
    if _is_array(path):
        array = _load_array(path)
        has_frames = array.ndim == 4 or (array.ndim == 3 and array.shape[-1] > 4)
        return len(array) if has_frames else 1, ARRAY
    try:
        with open_image(path) as image:
            return len(pages(image)), image.format
    except Exception:  # reading the file reports what is wrong
        return 1, None


def picture_size(path: Path) -> tuple[int, int]:
    """Read width and height of an image from its header. They are those of the upright image."""
    check_readable(path)
    with _readable_errors(path), open_image(path) as image:
        return upright_size(image)


def read_image(path: Path, frame_size: tuple[int, int]) -> Picture:
    """Read an image, a NumPy array (``.npy``) or a COCO mask (JSON), which must have the video's height and width."""
    if _is_array(path):
        return _of_array(path, _load_array(path), frame_size)
    if is_json(path):
        return Picture(_coco_mask(path, frame_size), "grey")
    with _readable_errors(path):
        if (still := decode_still(path)) is not None:
            turned = Orientation.of_frame(still).apply
            rgb, alpha = turned(still.to_ndarray(format="rgb24")), alpha_of(still)
            check_size(path, (rgb.shape[0], rgb.shape[1]), frame_size)
            return of_rgb(rgb, None if alpha is None else turned(alpha))
        with open_image(path) as image:
            width, height = upright_size(image)
            check_size(path, (height, width), frame_size)
            return of_image(ImageOps.exif_transpose(image))


def read_images(path: Path, frame_size: tuple[int, int]) -> Iterator[tuple[Fraction, Picture]]:
    """Read a file of several images, each with its time in seconds. The images of an array are a second apart."""
    if _is_array(path):
        for number, values in enumerate(_load_array(path)):
            yield Fraction(number), _of_array(path, values, frame_size)
        return
    time = Fraction(0)
    with _readable_errors(path), open_image(path) as opened:
        check_size(path, (opened.height, opened.width), frame_size)
        for number, page in enumerate(pages(opened)):
            check_frame_number(path, number)
            opened.seek(page)
            yield time, of_image(opened)
            time += Fraction(duration_ms(opened)) / 1000


def check_size(path: Path, size: tuple[int, int], frame_size: tuple[int, int]) -> None:
    """Refuse a mask whose size differs from the video's. Sizes are height and width."""
    if size != frame_size and size[0] * size[1] > MAX_PIXELS:
        raise MaskError(
            "the mask {file} is {width}x{height}, too large; make it as large as the video",
            file=path,
            width=size[1],
            height=size[0],
        )
    if size != frame_size:
        raise MaskError(
            "the mask {file} is {width}x{height}, the video {across}x{down}; scale the mask to the "
            "video's size",
            file=path,
            width=size[1],
            height=size[0],
            across=frame_size[1],
            down=frame_size[0],
        )


@contextmanager
def _readable_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except MaskError, MediaError, MemoryError:
        raise
    except Image.UnidentifiedImageError:
        raise _unreadable(path, Message("it is not a picture")) from None
    except Exception as error:  # a damaged image makes the decoder fail with any kind of error
        raise _unreadable(path, reason(error)) from None


def _unreadable(path: Path, why: str | Message) -> MediaError:
    return unsupported_kind(path) or MediaError(
        "cannot read the mask image {file}: {why}; save it again as PNG", file=path, why=why
    )


def _head(path: Path) -> bytes:
    check_readable(path)
    return read_at(path, 0, 512)


def of_image(image: Image.Image) -> Picture:
    alpha = None
    if "A" in image.getbands() or "transparency" in image.info:
        alpha = np.asarray(image.convert("RGBA"))[..., 3]
    if image.mode in ("P", "PA"):
        indices = np.asarray(image.convert("P") if image.mode == "PA" else image)
        palette = np.array(image.getpalette("RGB") or [], np.uint8).reshape(-1, 3)
        used = palette[np.unique(indices[indices < len(palette)])]
        if not (used == used[:, :1]).all():
            return Picture(_black_first(indices, palette), "index", alpha)
        return Picture(np.asarray(image.convert("L")), "grey", alpha)
    if image.mode.startswith("I"):
        return Picture(np.asarray(image).astype(np.int64), "integer", alpha)
    if image.mode == "F":
        return Picture(np.asarray(image, np.float32), "float", alpha)
    if image.mode in ("1", "L", "LA", "La"):
        return Picture(np.asarray(image.convert("L")), "grey", alpha)
    return of_rgb(np.asarray(image.convert("RGB")), alpha)


def _black_first(indices: np.ndarray, palette: np.ndarray) -> np.ndarray:
    """Renumber indices so that black is 0, the background. Image optimisers reorder palettes."""
    black = np.flatnonzero(palette.max(1) < _DARK_LEVEL)
    is_black = np.isin(indices, black)
    if 0 in black or not is_black.any():
        return indices
    return np.where(is_black, 0, np.where(indices == 0, black[0], indices))


def of_rgb(rgb: np.ndarray, alpha: np.ndarray | None = None) -> Picture:
    """Wrap RGB values as a mask image. It is grey if all channels are equal."""
    if (rgb[..., :1] == rgb[..., 1:]).all():
        return Picture(rgb[..., 0], "grey", alpha)
    return Picture(rgb, "colour", alpha)


def _load_array(path: Path) -> np.ndarray:
    try:
        array = np.load(path, mmap_mode="r", allow_pickle=False)
    except (OSError, ValueError, EOFError) as error:
        raise _unreadable(path, reason(error)) from None
    if array.ndim not in (2, 3, 4) or array.dtype.kind not in "biuf" or array.size == 0:
        raise MaskError(
            "the mask {file} is an array {shape} of {kind}; save one of [height, width] or [frames, "
            "height, width] of numbers",
            file=path,
            shape=list(array.shape),
            kind=array.dtype,
        )
    return array


def _of_array(path: Path, values: np.ndarray, frame_size: tuple[int, int]) -> Picture:
    if values.ndim == 3 and values.shape[0] == 1 and values.shape[-1] > 4:
        values = values[0]
    if values.ndim == 3 and values.shape[-1] == 1:
        values = values[..., 0]
    check_size(path, (values.shape[0], values.shape[1]), frame_size)
    if values.ndim == 3:
        alpha = np.array(values[..., 3]) if values.shape[-1] == 4 else None
        return of_rgb(np.array(values[..., :3], np.uint8), alpha)
    if values.dtype.kind == "b":
        return Picture(np.array(values, np.uint8) * 255, "grey")
    if values.dtype == np.uint8:
        return Picture(np.array(values), "grey")
    if values.dtype.kind == "f":
        return Picture(np.array(values, np.float32), "float")
    return Picture(np.array(values).astype(np.int64), "integer")


def mask_png(mask: np.ndarray) -> bytes:
    """Encode a mask, ``[H, W]`` in [0, 1], as a PNG that reads back as the same mask, to 1/255."""
    # Reading stretches a mask's brightness a little, so the level is stored as alpha.
    levels = np.rint(mask * 255).astype(np.uint8)
    rgba = np.dstack([np.full((*levels.shape, 3), 255, np.uint8), levels])
    out = io.BytesIO()
    Image.fromarray(rgba).save(out, "PNG")
    return out.getvalue()


def _coco_mask(path: Path, frame_size: tuple[int, int]) -> np.ndarray:
    """Read a COCO mask: run lengths, polygons, or the annotations of one image. 255 is inside.

    The format is described at cocodataset.org/#format-data.
    """
    try:
        annotations = _annotations(path, json.loads(read_text(path, _MAX_JSON_BYTES)), frame_size)
        layers = [_coco_shape(path, _shape_of(each), frame_size) for each in annotations]
        return np.maximum.reduce(layers)
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        raise MaskError(
            "the mask {file} is JSON, but not a COCO mask: run lengths (size and counts), polygons, "
            "or the annotations of one picture; draw what it describes as pictures first",
            file=path,
        ) from None


def _annotations(path: Path, content: Any, frame_size: tuple[int, int]) -> list[Any]:
    """Return the annotations in the content of a file, or the content itself if it is a shape."""
    if isinstance(content, list) and content and not any(isinstance(a, dict) for a in content):
        return [content]
    if isinstance(content, dict) and not {"annotations", "images"} & content.keys():
        return [content]
    annotations = content.get("annotations") if isinstance(content, dict) else content
    if not annotations:
        raise MaskError(
            "the mask {file} is a COCO file without annotations; export it again with them, or draw the mask as a picture",
            file=path,
        )
    if isinstance(content, dict):
        (image_id,) = {each.get("image_id") for each in annotations}
        for image in content.get("images") or []:
            if image.get("id") == image_id:
                check_size(path, (int(image["height"]), int(image["width"])), frame_size)
    return annotations


def _shape_of(annotation: Any) -> Any:
    """Return the polygons or run lengths of an annotation. If it has neither, as in detection results, use its box."""
    if not isinstance(annotation, dict):
        return annotation
    shape = annotation.get("segmentation", None if "bbox" in annotation else annotation)
    if shape and shape != [[]]:
        return shape
    x, y, width, height = annotation.get("bbox") or (0, 0, 0, 0)
    return [[x, y, x + width, y, x + width, y + height, x, y + height]] if width and height else []


def _coco_shape(path: Path, shape: object, frame_size: tuple[int, int]) -> np.ndarray:
    """Draw one COCO object, 255 inside: a list of polygons, or alternating run lengths of 0 and 1 down the columns."""
    if isinstance(shape, list):
        polygons = shape if shape and isinstance(shape[0], list) else [shape]
        drawn = np.zeros(frame_size, np.uint8)
        for numbers in (polygon for polygon in polygons if len(polygon) >= _MIN_POLYGON_NUMBERS):
            text = ",".join(repr(float(number)) for number in numbers)
            inside = shape_mask("polygon", text, frame_size)
            drawn = np.maximum(drawn, np.rint(255 * inside).astype(np.uint8))
        return drawn
    assert isinstance(shape, dict)
    height, width = (int(side) for side in shape["size"])
    counts = shape["counts"]
    runs = _decode_rle(counts) if isinstance(counts, str) else [int(run) for run in counts]
    check_size(path, (height, width), frame_size)
    if min(runs, default=0) < 0 or sum(runs) != height * width:
        raise ValueError("runs that do not fill the picture")
    flat = np.repeat(np.arange(len(runs)) % 2, runs)
    return (flat.reshape(width, height).T * 255).astype(np.uint8)


def _decode_rle(text: str) -> list[int]:
    """Decode COCO's compressed run lengths.

    A character holds five bits, the lowest first. From the third run on, differences are stored.
    """
    runs: list[int] = []
    value = shift = 0
    for letter in text:
        bits = ord(letter) - 48
        value |= (bits & 31) << shift
        shift += 5
        if shift > 60 or not 0 <= bits < 64:
            raise ValueError("no run length")
        if bits & 32:
            continue
        if bits & 16:
            value -= 1 << shift
        runs.append(value + (runs[-2] if len(runs) > 2 else 0))
        value = shift = 0
    return runs
