"""Open image files, for photographs and masks alike. The content decides the format, not the name.

Pillow reads the usual formats. FFmpeg reads the others, such as OpenEXR and PSD.
"""

import re
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from fractions import Fraction
from importlib.util import find_spec
from pathlib import Path

from av.stream import Disposition
from av.video.frame import VideoFrame
from PIL import ExifTags, Image

from soundini.errors import MediaError
from soundini.media.containers import boxes, read_at
from soundini.media.limits import check_largest_size
from soundini.media.opening import contents_of, find_video, open_input
from soundini.media.pyav import frames_of, shown_delay

_FORMATS = ("PNG", "JPEG", "BMP", "TIFF", "WEBP", "GIF", "PPM", "JPEG2000", "AVIF")
"""Formats that Pillow may try. Some of its others, such as PostScript, start programs."""
_TARGA_SUFFIXES = {".tga", ".vda", ".icb", ".vst", ".png", ".upload"}
"""Targa has no signature, so it is tried last, and only for these suffixes."""
_ANIMATED = {"GIF", "WEBP", "AVIF", "PNG", "TIFF"}
_HEIC_HEAD_BYTES = 2**16
"""A HEIC lists its images within this many bytes."""
_RAW_SIGNATURE = re.compile(
    rb"II\*\0....CR\x02|....ftypcrx |FUJIFILMCCD-RAW|IIR[OS]|MMOR|IIU\0|FOVb", re.DOTALL
)
"""Magic bytes of the raw files of Canon, Fujifilm, Olympus, Panasonic and Sigma. Most other raw files are TIFFs."""
_SENSOR_INTERPRETATIONS = (32803, 34892)
"""The values of TIFF's tag PhotometricInterpretation that stand for the raw samples of a sensor."""

if Image.MAX_IMAGE_PIXELS:  # Pillow refuses twice this limit, and phones take 201 megapixels
    Image.MAX_IMAGE_PIXELS = max(Image.MAX_IMAGE_PIXELS, 105_000_000)


@contextmanager
def open_image(path: Path) -> Iterator[Image.Image]:
    """Open an image with Pillow, whose errors are passed on. For formats that Pillow does not know, see :func:`decode_still`."""
    formats = [*_FORMATS, *["TGA"] * (path.suffix.lower() in _TARGA_SUFFIXES)]
    if read_at(path, 4, 4) == b"ftyp" and find_spec("pillow_heif"):
        from pillow_heif import register_heif_opener

        register_heif_opener()
        formats.append("HEIF")
    elif read_at(path, 4, 7) == b"ftyphei" and b"grid" in read_at(path, 0, _HEIC_HEAD_BYTES):
        raise MediaError(
            "{file}: the light installation reads no HEIC of several tiles; convert it to JPEG, or run: pip install pillow-heif",
            file=path,
        )
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # about large images and damaged metadata
        with Image.open(path, formats=formats) as image:
            if image.format == "TIFF":
                image.seek(pages(image)[0])
                image.filename = ""  # or Pillow maps the file, which scrambles a rotated image
            if image.format == "HEIF" and _has_truncated_data(
                path
            ):  # libheif leaves such tiles empty
                raise OSError("image file is truncated")
            yield image


def duration_ms(image: Image.Image) -> float:
    """Return how long browsers show the current frame of an animation."""
    return float(1000 * shown_delay(Fraction(image.info.get("duration", 0)) / 1000))


def is_raw(path: Path) -> bool:
    """Return whether a file is a camera raw image. Decoders read only its preview or its undeveloped sensor data."""
    head = read_at(path, 0, 16)
    if not head.startswith((b"II*\0", b"MM\0*")) or _RAW_SIGNATURE.match(head):
        return bool(_RAW_SIGNATURE.match(head))
    tags, names = Image.Exif(), ExifTags.Base
    try:
        with warnings.catch_warnings(action="ignore"), path.open("rb") as file:
            tags.load_from_fp(file)
            is_preview = names.SubIFDs in tags and bool(tags.get(names.NewSubfileType, 0) & 1)
            is_sensor_data = tags.get(names.PhotometricInterpretation) in _SENSOR_INTERPRETATIONS
    except Exception:  # reading the file reports what is wrong
        return False
    return is_preview or is_sensor_data or names.DNGVersion in tags


def _has_truncated_data(path: Path) -> bool:
    size = path.stat().st_size
    return any(kind == b"mdat" and at + length > size for kind, at, length in boxes(path))


def pages(image: Image.Image) -> Sequence[int]:
    """Return the numbers of the frames or pages in an image file. In a TIFF, smaller pages are previews and are skipped."""
    numbers = range(getattr(image, "n_frames", 1) if image.format in _ANIMATED else 1)
    if image.format != "TIFF" or len(numbers) == 1:
        return numbers
    sizes = []
    for page in numbers:
        image.seek(page)
        sizes.append((image.width * image.height, image.width))
    return [page for page, size in enumerate(sizes) if size == max(sizes)]


def upright_size(image: Image.Image) -> tuple[int, int]:
    """Return the width and height that an open image has after the rotation in its EXIF data."""
    is_sideways = image.getexif().get(ExifTags.Base.Orientation) in (5, 6, 7, 8)
    # Pillow rotates a TIFF while it opens it.
    return (image.height, image.width) if is_sideways and image.format != "TIFF" else image.size


def is_still_image(path: Path) -> bool:
    """Return whether FFmpeg recognises a file as an image, even if it cannot decode the file."""
    try:
        return contents_of(path).is_image
    except MediaError:
        return False


def decode_still(path: Path) -> VideoFrame | None:
    """Decode an image that FFmpeg knows and Pillow does not, or return None for other files. FFmpeg's errors are passed on."""
    try:
        with open_image(path):
            return None
    except Image.UnidentifiedImageError:
        if not is_still_image(path):
            return None
    with open_input(path) as container:
        stream = find_video(container)
        if not stream or not stream.codec_context or stream.disposition & Disposition.dependent:
            return None  # at best one tile of a damaged HEIC
        check_largest_size(path, stream.codec_context.width, stream.codec_context.height)
        return next(frames_of(container, stream), None)
