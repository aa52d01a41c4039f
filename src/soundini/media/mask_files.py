"""Export the masks of a video for other programs, and recognise such an export when it is given as a mask again."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import numpy as np

from soundini.base.files import check_output, check_target, check_writable, write_atomically
from soundini.errors import ConfigError, Message, Option
from soundini.media.color import SDR
from soundini.media.layer import check_layer, is_video_name, png_folder_notes, writing_layer
from soundini.media.png_folders import marked_png
from soundini.media.video_info import VideoInfo
from soundini.media.writer import VideoWriter

_CRF = 6
"""The quality of a grey MP4. Players refuse lossless H.264."""
_COMMENT = "soundini: masks from frame "


def check_masks(path: Path, inputs: Iterable[Path], *, force: bool) -> None:
    """Refuse a path where no masks can be written. Without ``force``, an existing file is refused too."""
    if _is_png(path):
        check_target(path, inputs)
        check_writable(path)
    elif _is_mp4(path):
        check_output(path, inputs)
    elif path.suffix[1:].isalpha() and not (is_video_name(path) or path.is_dir()):
        raise ConfigError(
            "{file}: masks are a folder, an .mp4, a .mov, a .webm, or a .png for one frame; choose such a name",
            file=path,
        )
    else:
        check_layer(path, inputs)
    if path.is_file() and not force:
        raise ConfigError(
            "{file} exists; choose another name, or replace it with {option}",
            file=path,
            option=Option("force"),
        )


def write_masks(
    path: Path,
    info: VideoInfo,
    masks: Iterable[np.ndarray],
    first: int,
    times: Sequence[Fraction | float],
) -> tuple[Message, ...]:
    """Write masks in [0, 1] as grey PNGs, as a grey ``.mp4``, or as the alpha of a white ``.mov`` or ``.webm``.

    Args:
        first: the number of the first mask's frame in the video.
        times: the start of each mask in the video, in seconds, followed by the end of the last mask.

    Returns:
        Notes that the user needs to align the masks with the video.
    """
    start = Fraction(times[0])
    edges = pairwise(Fraction(time) - start for time in times)
    levels = (np.rint(255 * mask).astype(np.uint8) for mask in masks)
    timed = ((grey, a, b - a) for grey, (a, b) in zip(levels, edges, strict=True))
    if _is_png(path):
        if len(times) > 2:
            raise ConfigError(
                "{file}: a PNG holds the mask of one frame; name a folder, or export one frame with {option}",
                file=path,
                option=Option("end", str(first + 1)),
            )
        write_atomically(path, marked_png(next(levels)))
        return ()
    comment = f"{_COMMENT}{first}"
    if _is_mp4(path):
        like, tags = replace(info, color=SDR), {"comment": comment}
        pixels = "yuv444p" if info.width % 2 or info.height % 2 else None  # a mask keeps its size
        with VideoWriter(
            path, like, pixel_format=pixels, crf=_CRF, start=start, tags=tags
        ) as writer:
            for grey, time, duration in timed:
                writer.write(np.dstack([grey] * 3), time, duration)
        return ()
    with writing_layer(path, info, first=first, start=start, comment=comment) as write:
        for grey, time, duration in timed:
            white = np.full_like(grey, 255)
            write(
                np.dstack([white, white, white, grey]) if is_video_name(path) else grey,
                time,
                duration,
            )
    return tuple(png_folder_notes(path, info))


def first_exported_frame(masks: VideoInfo) -> int | None:
    """Return the frame of the source at which a video of masks begins, or None if soundini did not export that video."""
    found = re.fullmatch(_COMMENT + "([0-9]{1,9})", dict(masks.about).get("comment", ""))
    return int(found[1]) if found else None


def _is_png(path: Path) -> bool:
    return path.suffix.lower() == ".png"


def _is_mp4(path: Path) -> bool:
    return path.suffix.lower() == ".mp4"
