"""Turn a request's ``start`` and ``end`` into the range of frames that is edited, which is called the *part*."""

from collections.abc import Callable
from itertools import takewhile
from pathlib import Path

from soundini.base.settings_files import parse_seconds
from soundini.config.parsing import parse_moment
from soundini.editing.request.edit import EditRequest
from soundini.errors import ConfigError, Option
from soundini.media.png_folders import check_folder, check_no_images_lost
from soundini.media.video import Video

QUICK_FRAMES = 900
QUICK_PIXELS = 10**9
"""Maximum number of pixels, summed over all frames, that can be read in a few seconds."""

FootageKey = tuple[Path, int, int | None]
"""The video's path, the first frame of a part, and one past its last frame (None for the end of the video)."""


def is_quick_to_read(frames: int, width: int, height: int) -> bool:
    """Return whether a preview can read all of a part, which gives effects the same positions as in the final edit."""
    return frames <= QUICK_FRAMES and frames * width * height <= QUICK_PIXELS


def part_bounds(reader: Video, start: str | None, end: str | None) -> tuple[int, int | None]:
    """Return the frames ``(first, stop)`` of a part given in frames or seconds.

    ``stop`` is None for the end of the video.
    """
    first = _bound(reader, start, "start") if start is not None else 0
    stop = _bound(reader, end, "end") if end is not None else None
    if stop is not None and stop <= first:
        if stop == first and (parse_seconds(start or "") or 0) < (parse_seconds(end or "") or 0):
            raise ConfigError(
                "{file} has no frame that begins from {start} to {end}; choose a later {later}",
                file=reader.info.path,
                start=start or 0,
                end=end,
                later=Option("end"),
            )
        raise ConfigError(
            "the part from {start} to {end} is empty; {later} lies after {earlier}",
            start=start or 0,
            end=end,
            later=Option("end"),
            earlier=Option("start"),
        )
    return first, stop


def part_frames(reader: Video, start: str | None, end: str | None) -> range:
    """Return the frames of a part. Unlike :func:`part_bounds`, this has to count the video's frames."""
    return range(len(reader))[slice(*part_bounds(reader, start, end))]


def check_layer_folder(request: EditRequest, open_source: Callable[[EditRequest], Video]) -> None:
    """Raise an error if the layer's output folder already holds images of frames outside the part."""
    if request.layer is not None and request.layer.is_dir():
        check_folder(request.layer, request.inputs)
        with open_source(request) as video:
            part = part_frames(video, request.start, request.end)
            check_no_images_lost(request.layer, video, part, are_masks=False)


def _bound(reader: Video, text: str, name: str) -> int:
    try:
        bound = parse_moment(text)
    except ValueError:
        raise ConfigError(
            "{option} {text!r} is neither a frame (48) nor a time (2.0s)",
            option=Option(name),
            text=text,
        ) from None
    if isinstance(bound, int):
        return bound
    return sum(1 for _ in takewhile(lambda time: time < bound, reader.times()))


def key_of(reader: Video, start: str | None, end: str | None) -> FootageKey:
    """Return the key under which the analysis of a part is cached."""
    first, stop = part_bounds(reader, start, end)
    # The length of a photograph's video depends on the sound.
    return reader.info.path, first, len(reader) if reader.info.is_photograph else stop
