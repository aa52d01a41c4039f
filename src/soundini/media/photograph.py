"""Reads a photograph as a film in which every frame shows it."""

from __future__ import annotations

import io
import warnings
from collections.abc import Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

import numpy as np
from PIL import ExifTags, Image, ImageCms, ImageOps

from soundini.errors import MediaError, Message
from soundini.media.color import SDR
from soundini.media.containers import read_at
from soundini.media.file_cache import once_per_file
from soundini.media.limits import MAX_PIXELS, MIN_SIDE, SOUND_SECONDS
from soundini.media.opening import reason
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import VideoInfo, check_size, read_info

FRAME_RATE = Fraction(25)
LONGEST_SIDE = 1920
"""Pixels of the film. A larger photograph is scaled down."""
_FORMATS = ("JPEG", "PNG", "WEBP", "TIFF", "BMP")
_SIGNATURES = (b"\xff\xd8", b"\x89PNG", b"RIFF", b"II", b"MM", b"BM")
"""How their files begin. To ask Pillow about another file would load all of its plug-ins."""
_SIDEWAYS = (5, 6, 7, 8)
"""Orientations of EXIF that swap width and height."""
_DAMAGE = (OSError, ValueError, SyntaxError, EOFError, TypeError)
"""What Pillow raises for a damaged file."""


@once_per_file()
def is_photograph(path: Path) -> bool:
    """Return whether a file holds one picture. Animations are videos."""
    try:
        if not path.is_file() or not read_at(path, 0, 4).startswith(_SIGNATURES):
            return False
        with _opened(path) as image:
            if image.format in ("PNG", "WEBP") and getattr(image, "is_animated", False):
                return False
            if image.width * image.height > MAX_PIXELS:
                return True
    except Image.DecompressionBombError:
        return True
    except _DAMAGE:
        return False
    try:
        read_info(path)  # some cameras write a film as one JPEG after another
    except MediaError:
        return True
    return False


class Photograph(Video):
    """A photograph as a film without sound: upright, in sRGB, on black where it is transparent, and with even sides.

    Args:
        frames: how many the film has, at :data:`FRAME_RATE`.
        side: most pixels of a side of the pictures; by default they are as large as the film.

    Raises:
        MediaError: the photograph is damaged, too small or too large, or the film would be too long.
    """

    def __init__(self, path: str | Path, frames: int = 1, *, side: int | None = None) -> None:
        path = Path(path)
        if frames > SOUND_SECONDS.value * FRAME_RATE:
            seconds = float(frames / FRAME_RATE)
            what = Message("the part to edit lasts {seconds:.0f} s", {"seconds": seconds})
            raise SOUND_SECONDS.exceeded(path, what)
        self._picture = _read(path)
        height, width = self._picture.rgb.shape[:2]
        self.info = VideoInfo(
            path=path,
            width=width,
            height=height,
            frame_rate=FRAME_RATE,
            time_base=1 / FRAME_RATE,
            color=SDR,
            frame_count=frames,
            duration=frames / FRAME_RATE,
            codec=self._picture.format,
            is_photograph=True,
        )
        self._count = frames
        self._side = side
        self._open = []
        self.even_rate = None
        self.end = frames / FRAME_RATE

    def __len__(self) -> int:
        return self._count

    @property
    def notes(self) -> Iterator[Message]:
        """What the film lacks of the photograph."""
        if self._picture.is_transparent:
            yield Message("{file}: its transparency is not in the output", {"file": self.info.path})

    def as_taken(self) -> Photograph:
        """Return the same film with the photograph's own size in its ``info``. Masks and shapes refer to that size."""
        taken = Photograph(self.info.path, self._count, side=self._side)
        width, height = self._picture.size
        taken.info = replace(self.info, width=width, height=height)
        return taken

    def times(self) -> Iterator[Fraction]:
        return (index / FRAME_RATE for index in range(self._count))

    def frames(self, start: int = 0, stop: int | None = None) -> Generator[VideoFrame, None, None]:
        """Yield frames ``start`` to ``stop - 1``. They share one picture, which cannot be changed."""
        rgb = self._rgb()
        for index in range(self._count)[start:stop]:
            yield VideoFrame(index, index / FRAME_RATE, 1 / FRAME_RATE, rgb)

    def near(self, times: Sequence[float]) -> Iterator[np.ndarray]:
        return iter([self._rgb()] * len(times))

    def _rgb(self) -> np.ndarray:
        rgb = self._picture.rgb
        height, width = rgb.shape[:2]
        if self._side is None or self._side >= max(height, width):
            return rgb
        scale = self._side / max(height, width)
        size = max(1, round(scale * width)), max(1, round(scale * height))
        return np.asarray(Image.fromarray(rgb).resize(size, Image.Resampling.BICUBIC))


def open_again(info: VideoInfo, *, planes: str | None = None, side: int | None = None) -> Video:
    """Open the video or the photograph that was read before. For the arguments, see :class:`Video`."""
    if info.is_photograph:
        return Photograph(info.path, info.frame_count or 1, side=side)
    return Video(info.path, planes=planes, side=side)


@dataclass(frozen=True, eq=False)
class _Picture:
    """A photograph at the size of its film. ``size`` is its own width and height, upright."""

    rgb: np.ndarray
    size: tuple[int, int]
    format: str
    is_transparent: bool


@contextmanager
def _opened(path: Path) -> Iterator[Image.Image]:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # of large pictures, and of damaged metadata
        with Image.open(path, formats=_FORMATS) as image:
            yield image


@once_per_file(4)
def _read(path: Path) -> _Picture:
    try:
        with _opened(path) as image:
            return _decoded(path, image)
    except Image.DecompressionBombError:
        raise MediaError(
            "{file}: has more than {most} million pixels; scale it down first",
            file=path,
            most=2 * (Image.MAX_IMAGE_PIXELS or 0) // 10**6,
        ) from None
    except _DAMAGE as error:
        raise MediaError(
            "{file}: its picture cannot be decoded ({why}); copy or export it again",
            file=path,
            why=reason(error),
        ) from None


def _decoded(path: Path, image: Image.Image) -> _Picture:
    kind = (image.format or "").lower()
    profile = image.info.get("icc_profile")
    width, height = image.size
    scale = min(1.0, LONGEST_SIDE / max(width, height))
    image.draft(None, (round(scale * width) or 1, round(scale * height) or 1))
    # Pillow turns a TIFF while it opens it.
    if kind != "tiff" and image.getexif().get(ExifTags.Base.Orientation) in _SIDEWAYS:
        width, height = height, width
    if min(width, height) < MIN_SIDE:
        check_size(path, width, height)
    ImageOps.exif_transpose(image, in_place=True)
    if image.mode.startswith("I"):  # Pillow would clip 16 bits
        image = Image.fromarray((np.asarray(image) >> 8).astype(np.uint8))
    if image.has_transparency_data or image.mode not in ("RGB", "CMYK", "L"):
        image = image.convert("RGBA" if image.has_transparency_data else "RGB")
    # Only even sides play everywhere.
    size = tuple(max(MIN_SIDE, round(scale * side) // 2 * 2) for side in (width, height))
    if scale == 1:
        image = image.crop((0, 0, size[0], size[1]))
    else:
        image = image.resize((size[0], size[1]), Image.Resampling.LANCZOS, reducing_gap=3)
    alpha = image.getchannel("A") if image.mode == "RGBA" else None
    image = _in_srgb(image, profile)
    if alpha is not None:
        image = Image.composite(image, Image.new("RGB", image.size), alpha)
    is_transparent = alpha is not None and np.asarray(alpha).min() < 255
    return _Picture(np.asarray(image), (width, height), kind, bool(is_transparent))


def _in_srgb(image: Image.Image, profile: bytes | None) -> Image.Image:
    """Convert the colours by the photograph's profile, if it has one that fits. Phones take them in Display P3."""
    if profile:
        with suppress(ImageCms.PyCMSError, OSError):
            source = ImageCms.ImageCmsProfile(io.BytesIO(profile))
            target = ImageCms.createProfile("sRGB")
            return ImageCms.profileToProfile(image, source, target, outputMode="RGB") or image
    return image.convert("RGB")
