"""Write the masks of a video for other programs."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import numpy as np

from soundini.base.files import check_output
from soundini.errors import ConfigError, Message, Option
from soundini.media.color import ColorTags
from soundini.media.layer import check_layer, is_film, picture_notes, writing_pictures
from soundini.media.video_info import VideoInfo
from soundini.media.writer import VideoWriter

_CRF = 6
"""Quality of a grey film. Players refuse H.264 that is lossless."""


def check_masks(path: Path, inputs: Iterable[Path], *, force: bool) -> None:
    """Refuse a path where no masks can be written. Without ``force``, they replace no file."""
    (check_output if _is_mp4(path) else check_layer)(path, inputs)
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
        first: number of the first frame in the video.
        times: second of the video at which each begins, and the end of the last.

    Returns:
        What the user must know to lay them over the video.
    """
    start = Fraction(times[0])
    edges = pairwise(Fraction(time) - start for time in times)
    levels = (np.rint(255 * mask).astype(np.uint8) for mask in masks)
    timed = ((grey, a, b - a) for grey, (a, b) in zip(levels, edges, strict=True))
    if _is_mp4(path):
        with VideoWriter(path, replace(info, color=ColorTags()), crf=_CRF, start=start) as writer:
            for grey, time, duration in timed:
                writer.write(np.dstack([grey] * 3), time, duration)
        return ()
    with writing_pictures(path, info, first=first, start=start) as write:
        for grey, time, duration in timed:
            white = np.full_like(grey, 255)
            write(np.dstack([white, white, white, grey]) if is_film(path) else grey, time, duration)
    return picture_notes(path, info)


def _is_mp4(path: Path) -> bool:
    return path.suffix.lower() == ".mp4"
