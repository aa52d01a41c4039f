"""Name, mark and recognise the numbered PNGs in which soundini exports masks and transparent layers.

Each PNG carries a *mark*, a text chunk that names soundini. A folder is replaced only if it holds nothing but marked files, so
that no export deletes a user's own images.
"""

import io
import re
import zlib
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import numpy as np
from PIL import Image

from soundini.base.files import files_in
from soundini.errors import ConfigError, MediaError, Option
from soundini.media.containers import read_at
from soundini.media.video import Video

PNG_NAME = re.compile(r"(\.frame-)?\d{6,}\.png", re.ASCII)
_SOFTWARE = b"tEXtSoftware\0soundini"
_MARK = re.compile(_SOFTWARE + rb"(?: (\d{10}))?")
"""A mask's mark includes the file size to detect retouching, because some programs keep text chunks when they save."""
_MARK_SEARCH_BYTES = 100
_PNG_HEADER_BYTES = 33
"""The mark is inserted after these bytes, as the second chunk."""
_CHUNK_OVERHEAD_BYTES = 8
_COLOR_TYPE_POSITION = 25
"""Offset of the colour type in a PNG, which is 0 for a grey image."""


def png_name(number: int) -> str:
    return f"{number:06}.png"


def hidden_mask_name(frame: int) -> str:
    """Return the name for the mask of a frame that is shown too briefly to get a numbered image."""
    return f".frame-{png_name(frame)}"


def marked_png(image: np.ndarray) -> bytes:
    """Encode a grey mask or an RGBA layer as a PNG with the mark."""
    file = io.BytesIO()
    Image.fromarray(image).save(file, "PNG", compress_level=3)
    png, text = file.getvalue(), _SOFTWARE
    if image.ndim == 2:
        sized = text + b" %010d"
        text = sized % (len(png) + len(sized % 0) + _CHUNK_OVERHEAD_BYTES)
    chunk = (len(text) - 4).to_bytes(4) + text + zlib.crc32(text).to_bytes(4)
    return png[:_PNG_HEADER_BYTES] + chunk + png[_PNG_HEADER_BYTES:]


def is_unchanged_export(path: Path) -> bool:
    """Return whether soundini wrote a PNG, and nobody has retouched it."""
    mark = _read_mark(path)
    return mark is not None and (mark[1] is None or int(mark[1]) == path.stat().st_size)


def is_own_mask(path: Path) -> bool:
    """Return whether soundini exported a PNG as a mask."""
    mark = _read_mark(path)
    return mark is not None and mark[1] is not None


def _read_mark(path: Path) -> re.Match[bytes] | None:
    return _MARK.search(read_at(path, 0, _MARK_SEARCH_BYTES)) if path.is_file() else None


def exported_frames(files: Sequence[Path], video: Video, part: range) -> dict[int, Path]:
    """Map frame numbers to files, if the files are an export of this video. Otherwise the result is empty.

    An export whose images were all retouched has no mark left. It is recognised by having exactly the numbers of ``part``, the
    frames that are edited.
    """
    if not all(PNG_NAME.fullmatch(file.name) for file in files):
        return {}
    by_number = {int(file.stem): file for file in files}
    tail = range(min(by_number), len(video))
    if not (tail and part) or max(by_number) >= (numbers := _image_numbers(video, tail))[-1]:
        return {}
    covers_part = tail.start == part.start and max(by_number) + 1 == numbers[len(part)]
    if not (any(map(is_unchanged_export, files)) or (covers_part and len(files) != len(video))):
        return {}
    frames = {}
    for frame, (number, following) in zip(tail, pairwise(numbers), strict=True):
        hidden_mask = files[0].with_name(hidden_mask_name(frame))
        if number == following and hidden_mask.is_file():
            frames[frame] = hidden_mask
        elif number in by_number:
            frames[frame] = by_number[number]
    return frames


def _image_numbers(video: Video, part: range) -> Sequence[int]:
    """Return the number of each frame's first image, and one past the last image. A frame may have no image, or several."""
    rate = video.even_rate
    if rate is None:
        return range(part.start, part.stop + 1)
    edges: list[Fraction] = [*video.times(), video.end][part.start : part.stop + 1]
    return [part.start, *(part.start + images_until(t - edges[0], rate) for t in edges[1:])]


def images_until(time: Fraction, rate: Fraction) -> int:
    """Count the images that a sequence at ``rate`` needs up to ``time``, the end of a frame. The first frame always gets one."""
    return max(1, round(time * rate))


def check_folder(folder: Path, inputs: Iterable[str | Path]) -> None:
    """Refuse to replace a folder that holds an input, or anything but marked PNGs."""
    for path in (Path(each).resolve() for each in inputs):
        if path.exists() and any(map(folder.samefile, (path, path.parent))):
            raise MediaError("{folder}: holds an input; choose another output name", folder=folder)
    for file in files_in(folder):
        if not (PNG_NAME.fullmatch(file.name) and is_unchanged_export(file)):
            raise MediaError(
                "{folder}: holds other files, such as {name}; choose an empty folder, or a new one",
                folder=folder,
                name=file.name,
            )


def check_no_images_lost(folder: Path, video: Video, part: range, *, are_masks: bool) -> None:
    """Refuse to replace a folder if the new export lacks some of its frames, or would swap masks for a layer or vice versa."""
    if not part:  # an empty range is reported when it is read
        return
    new_numbers = range(part.start, _image_numbers(video, part)[-1])
    for file in files_in(folder):
        if not (file.stem.isdecimal() and is_unchanged_export(file)):
            continue
        is_mask = read_at(file, _COLOR_TYPE_POSITION, 1) == b"\0"
        if is_mask != are_masks or int(file.stem) not in new_numbers:
            raise ConfigError(
                "{folder} exists with {kind} that would be lost, such as {name}; "
                "choose another folder, delete it, or replace it with {option}",
                folder=folder,
                kind="masks" if is_mask else "pictures of a layer",
                name=file.name,
                option=Option("force"),
            )
