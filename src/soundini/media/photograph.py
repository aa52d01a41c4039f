"""Read a photograph as a video of identical frames, so that the rest of an edit needs no special case for photographs."""

import io
import re
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from fractions import Fraction
from pathlib import Path

import numpy as np
from av.video.frame import VideoFrame as AvFrame
from PIL import ExifTags, Image, ImageCms, ImageOps

from soundini.base.resize import size_within
from soundini.errors import MediaError, Message
from soundini.media.color import BT709, BT2020, HLG, PQ, SDR
from soundini.media.containers import BLOCK_BYTES, read_at
from soundini.media.file_cache import once_per_file
from soundini.media.hdr import sdr_from_hdr
from soundini.media.images import (
    decode_still,
    is_raw,
    is_still_image,
    open_image,
    pages,
    upright_size,
)
from soundini.media.limits import MAX_PIXELS, MIN_SIDE, check_part_length, check_size
from soundini.media.opening import reason
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import Orientation, VideoInfo

FRAME_RATE = Fraction(25)
LONGEST_SIDE = 1920
"""Maximum side of the video in pixels. A larger photograph is downscaled."""
_VIDEO_SIGNATURE = re.compile(rb"....ftyp(isom|mp4|qt  )|\x1aE\xdf\xa3", re.DOTALL)
"""Magic bytes of most videos. Passing such a file to Pillow would make it load all of its plug-ins."""
_USUAL_WHITE_LEVELS = (1, 255, 4095, 65535)
"""The values that stand for white in images of more than 8 bits."""
_CICP = re.compile(rb"colrnclx\0(.)\0(.)|(?:\0\0\0\x04cICP|cicp\0\0\0\0)(.)(.)", re.DOTALL)
"""The H.273 codes of the primaries and the transfer: in a HEIC or AVIF (ISO/IEC 14496-12, 12.1.5), a PNG or an ICC profile."""
_DISPLAY_P3 = 12
_LINEAR_TRANSFER = 8
"""The H.273 code of linear light, as in OpenEXR."""


@once_per_file()
def is_photograph(path: Path) -> bool:
    """Return whether a file holds one image. Animations are videos."""
    try:
        if not path.is_file() or _VIDEO_SIGNATURE.match(read_at(path, 0, 12)):
            return False
        if is_raw(path):
            return True
        with open_image(path) as image:
            if image.format != "TIFF" and len(pages(image)) > 1:
                return False
            if image.width * image.height > MAX_PIXELS:
                return True
    except Image.DecompressionBombError:
        return True
    except Exception:  # reading the file reports what is wrong
        if not is_still_image(path):
            return False
    try:
        return len(Video(path)) == 1  # some cameras write a video as one JPEG after another
    except MediaError:
        return True


class Photograph(Video):
    """A photograph as a video without sound: upright, in sRGB, on black where it is transparent, and with even sides.

    Args:
        frames: the number of frames, at :data:`FRAME_RATE`.
        side: frames are scaled down until their longer side has at most this many pixels.

    Raises:
        MediaError: the photograph is damaged, too small or too large, or the video would be too long.
    """

    def __init__(self, path: str | Path, frames: int = 1, *, side: int | None = None) -> None:
        path = Path(path)
        check_part_length(path, float(frames / FRAME_RATE))
        self._still = _read(path)
        height, width = self._still.rgb.shape[:2]
        self.info = VideoInfo(
            path=path,
            width=width,
            height=height,
            frame_rate=FRAME_RATE,
            time_base=1 / FRAME_RATE,
            color=SDR,
            about=self._still.about,
            frame_count=frames,
            duration=frames / FRAME_RATE,
            codec="photograph",
            is_photograph=True,
        )
        self._frame_count = frames
        self._side = side
        self._containers = set()
        self.concealed = set()
        self.even_rate = None
        self.end = frames / FRAME_RATE

    @property
    def notes(self) -> Iterator[Message]:
        """Warnings about properties of the photograph that the video loses."""
        if self._still.is_transparent:
            yield Message("{file}: its transparency is not in the output", {"file": self.info.path})

    def as_taken(self) -> Photograph:
        """Return the same video with the photograph's original size in its ``info``. Masks and shapes refer to that size."""
        taken = Photograph(self.info.path, len(self), side=self._side)
        width, height = self._still.original_size
        taken.info = replace(self.info, width=width, height=height)
        return taken

    def times(self) -> Iterator[Fraction]:
        return (index / FRAME_RATE for index in range(len(self)))

    def frames(self, start: int = 0, stop: int | None = None) -> Generator[VideoFrame]:
        """Yield frames ``start`` to ``stop - 1``. They share one read-only array."""
        rgb = self._rgb()
        for index in range(len(self))[start:stop]:
            yield VideoFrame(index, index / FRAME_RATE, 1 / FRAME_RATE, rgb)

    def near(self, times: Sequence[float]) -> Iterator[np.ndarray]:
        return iter([self._rgb()] * len(times))

    def _rgb(self) -> np.ndarray:
        rgb = self._still.rgb
        if self._side is None or self._side >= max(rgb.shape[:2]):
            return rgb
        height, width = size_within(rgb.shape, self._side)
        return np.asarray(Image.fromarray(rgb).resize((width, height), Image.Resampling.BICUBIC))


def open_footage(path: Path) -> Video:
    """Open a video, or a photograph as one frame."""
    return Photograph(path) if is_photograph(path) else Video(path)


def open_again(info: VideoInfo, *, planes: str | None = None, side: int | None = None) -> Video:
    """Reopen the video or the photograph that ``info`` describes. For the arguments, see :class:`Video`."""
    if info.is_photograph:
        return Photograph(info.path, info.frame_count or 1, side=side)
    return Video(info.path, planes=planes, side=side)


@dataclass(frozen=True, eq=False)
class _Still:
    """A photograph at the size of its video. ``original_size`` is its upright width and height before scaling."""

    rgb: np.ndarray
    original_size: tuple[int, int]
    is_transparent: bool
    about: tuple[tuple[str, str], ...]


@once_per_file(4)
def _read(path: Path) -> _Still:
    if is_raw(path):
        raise MediaError(
            "{file}: is a raw photograph, of which only a preview can be read; develop it, and save it as JPEG",
            file=path,
        )
    try:
        if (frame := decode_still(path)) is not None:
            return _prepare(path, _image_of_frame(path, frame))
        with open_image(path) as image:
            return _prepare(path, image)
    except MediaError, MemoryError:
        raise
    except Image.DecompressionBombError:
        raise MediaError(
            "{file}: has more than {most} million pixels; scale it down first",
            file=path,
            most=2 * (Image.MAX_IMAGE_PIXELS or 0) // 10**6,
        ) from None
    except Exception as error:  # a damaged image makes the decoder fail with any kind of error
        raise MediaError(
            "{file}: its picture cannot be decoded ({why}); copy or export it again",
            file=path,
            why=reason(error).removesuffix(f" {str(path)!r}"),
        ) from None


def _prepare(path: Path, image: Image.Image) -> _Still:
    """Turn an open image into a frame: upright, scaled down, with even sides, in sRGB, and on black."""
    profile = image.info.get("icc_profile")
    hdr_codes, about = _hdr_codes(path, image), _date_tags(image)
    width, height = upright_size(image)
    scale = min(1.0, LONGEST_SIDE / max(width, height))
    image.draft(None, (round(scale * image.width) or 1, round(scale * image.height) or 1))
    if min(width, height) < MIN_SIDE:
        check_size(path, width, height)
    ImageOps.exif_transpose(image, in_place=True)
    if image.mode.startswith(("I", "F")):  # Pillow would clip them
        image = Image.fromarray(_to_8_bits(path, np.asarray(image)))
    if image.has_transparency_data or image.mode not in ("RGB", "CMYK", "L"):
        image = image.convert("RGBA" if image.has_transparency_data else "RGB")
    # Some players need an even width and height.
    size = tuple(max(MIN_SIDE, round(scale * side) // 2 * 2) for side in (width, height))
    if scale == 1:
        image = image.crop((0, 0, size[0], size[1]))
    else:
        image = image.resize((size[0], size[1]), Image.Resampling.LANCZOS, reducing_gap=3)
    alpha = image.getchannel("A") if image.mode == "RGBA" else None
    image = _to_srgb(image, None if hdr_codes else profile)
    if hdr_codes:
        shown = sdr_from_hdr(np.asarray(image) / 255, *hdr_codes)
        image = Image.fromarray(np.rint(255 * shown).astype(np.uint8))
    if alpha is not None:
        image = Image.composite(image, Image.new("RGB", image.size), alpha)
    is_transparent = alpha is not None and np.asarray(alpha).min() < 255
    return _Still(np.asarray(image), (width, height), bool(is_transparent), about)


def _date_tags(image: Image.Image) -> tuple[tuple[str, str], ...]:
    """Return when a photograph was taken, as a video's tags. A time without a zone is written as it stands."""
    with suppress(Exception):  # damaged EXIF data fail with any kind of error
        exif, names = image.getexif().get_ifd(ExifTags.IFD.Exif), ExifTags.Base
        taken = exif[names.DateTimeOriginal].strip("\0 ").replace(":", "-", 2)
        zone = exif.get(names.OffsetTimeOriginal, "").strip("\0 :")
        time = datetime.fromisoformat(taken + zone)
        in_utc = time - (time.utcoffset() or timedelta())
        return ("date", time.isoformat()), ("creation_time", f"{in_utc:%Y-%m-%dT%H:%M:%SZ}")
    return ()


def _image_of_frame(path: Path, frame: AvFrame) -> Image.Image:
    """Convert a frame that FFmpeg has decoded to an upright 8-bit Pillow image."""
    is_high_depth = frame.format.components[0].bits > 8
    if is_high_depth and _is_tiff(path):
        levels = _to_8_bits(path, frame.to_ndarray())
    else:
        gamma = 2.2 if is_high_depth and frame.color_trc == _LINEAR_TRANSFER else 1
        curve = np.linspace(0, 1, 2**16) ** (1 / gamma)
        samples = np.asarray(frame.to_ndarray(format="rgba64le"), np.uint16)
        levels = np.rint(255 * curve).astype(np.uint8)[samples]
    image = Image.fromarray(Orientation.of_frame(frame).apply(levels))
    image.info["icc_profile"] = bytes(frame.side_data.get("ICC_PROFILE") or b"")
    image.info["cicp"] = int(frame.color_primaries), int(frame.color_trc)
    return image


def _hdr_codes(path: Path, image: Image.Image) -> tuple[int, int] | None:
    """Return an image's transfer and primaries if it has HDR, or a wide gamut and no ICC profile. Otherwise return None."""
    profile = image.info.get("icc_profile") or b""
    head = read_at(path, 0, BLOCK_BYTES) if image.format in ("HEIF", "AVIF", "PNG") else b""
    head = head.partition(b"IDAT")[0]
    # In a file with a gain map (tmap), the codes may describe its HDR rendition, which is not the one that is decoded.
    found = _CICP.search(profile) or (None if profile and b"tmap" in head else _CICP.search(head))
    codes = [ord(code) for code in found.groups() if code] if found else None
    primaries, transfer = codes or image.info.get("cicp", (BT709, BT709))
    is_wide = bool(found) and not profile and primaries in (BT2020, _DISPLAY_P3)
    return (transfer, primaries) if is_wide or transfer in (HLG, PQ) else None


def _is_tiff(path: Path) -> bool:
    return read_at(path, 0, 2) in (b"II", b"MM")


def _to_8_bits(path: Path, samples: np.ndarray) -> np.ndarray:
    """Scale samples to 8 bits. White is the standard level that fits the brightest samples, or else their actual value."""
    if _is_tiff(path):  # both decoders guess from their size whether samples are signed or floats
        tags = Image.Exif()
        with path.open("rb") as file:
            tags.load_from_fp(file)
            kind = "uif"[np.max(tags.get(ExifTags.Base.SampleFormat, 1)) - 1]
        samples = samples.view(f"{samples.dtype.byteorder}{kind}{samples.itemsize}")
    values = np.nan_to_num(samples.astype(np.float32), copy=False, posinf=0, neginf=0)
    brightest = float(np.quantile(values[::4, ::4], 0.999))
    white = next(
        (w for w in _USUAL_WHITE_LEVELS if w / 16 < brightest < 1.1 * w), max(brightest, 1)
    )
    values *= 255 / white
    return np.rint(values.clip(0, 255, values), out=values).astype(np.uint8)


def _to_srgb(image: Image.Image, profile: bytes | None) -> Image.Image:
    """Convert the colours by the photograph's profile, if it has a usable one. Phones take photographs in Display P3."""
    if profile:
        with suppress(ImageCms.PyCMSError, OSError):
            source = ImageCms.ImageCmsProfile(io.BytesIO(profile))
            target = ImageCms.createProfile("sRGB")
            return ImageCms.profileToProfile(image, source, target, outputMode="RGB") or image
    return image.convert("RGB")
