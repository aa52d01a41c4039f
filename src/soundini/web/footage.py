"""Read a long part of a video while a draft of its edit plays, which takes the camera for one that stands still."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from itertools import islice
from pathlib import Path

import numpy as np

from soundini.cues.sheet import Footage, Picked
from soundini.effects.registry import all_effects
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout
from soundini.media.video import Video
from soundini.request.part import part_bounds
from soundini.scene.camera import CameraPath
from soundini.scene.tracking import FLOW_SIDE
from soundini.web.small_frames import SmallFrames
from soundini.web.views import VideoFacts

FootageKey = tuple[Path, int, int | None]
"""See :class:`soundini.editing.inputs.Reading`."""

_FRAME_SECONDS = 0.010
_PIXELS_SECONDS = 0.008
"""Processor time that reading takes for a frame, and more for a million pixels."""
_PATIENCE = 2.0
"""Processor seconds of reading that a visitor waits for."""
_DECODED_SHARE = 0.85
"""Share of that time until all frames are decoded. Then the shots are looked at."""
_REPORTED_FRAMES = 10


def is_slow_to_read(facts: VideoFacts, frames: int) -> bool:
    each = _FRAME_SECONDS + _PIXELS_SECONDS * facts.width * facts.height / 1e6
    return frames * each > _PATIENCE and not facts.is_photograph


def key_of(reader: Video, start: str | None, end: str | None) -> FootageKey:
    return reader.info.path, *part_bounds(reader, start, end)


def reading(key: FootageKey, kept: SmallFrames) -> Generator[float, None, Footage]:
    """Read a part as an edit does, find the places of all effects in it, and yield the share that is done."""
    path, first, stop = key
    times: list[Fraction] = []
    end = Fraction(0)
    with Video(path, side=FLOW_SIDE) as reader:
        camera = CameraPath(float(reader.info.sample_aspect_ratio))
        total = max(1, min(stop or len(reader), len(reader)) - first)
        for frame in reader.frames(first, stop):
            kept.keep(reader.info, frame.index, frame.rgb)
            camera.add(frame.rgb)
            times.append(frame.time)
            end = frame.time + frame.duration
            if len(times) % _REPORTED_FRAMES == 0:
                yield _DECODED_SHARE * len(times) / total
    footage = Footage(range(first, first + len(times)), [*times, end], camera)
    layouts = footage.layouts(list(all_effects().values()))
    for shot in camera.shots:
        yield _DECODED_SHARE + (1 - _DECODED_SHARE) * shot.first / total
        _ = layouts[shot.first]
    return footage


@dataclass(frozen=True, eq=False)
class StillFootage(Footage):
    """A part of a video as if every frame were one from its middle.

    Args:
        moment: two of these frames, which have the layout of all.
    """

    moment: Footage

    @classmethod
    def of(cls, reader: Video, key: FootageKey) -> StillFootage:
        _, first, stop = key
        times = list(islice(reader.times(), first, stop))
        step = 1 / reader.info.frame_rate
        with Video(reader.info.path, side=FLOW_SIDE) as small:
            picture = next(small.near([float(times[len(times) // 2])]), None)
            picture = next(small.frames(first)).rgb if picture is None else picture
        aspect = float(reader.info.sample_aspect_ratio)
        moment = Footage(range(first, first + 2), [0, step, 2 * step], _held(picture, 2, aspect))
        frames = range(first, first + len(times))
        return cls(frames, [*times, times[-1] + step], _held(picture, len(times), aspect), moment)

    def layouts(self, effects: Sequence[Effect], place: str = "") -> Sequence[ShotLayout]:
        found = self.moment.layouts(effects, place)
        return found and Picked(found, [0] * len(self.frames))  # pyright: ignore[reportReturnType]


def _held(picture: np.ndarray, frames: int, pixel_aspect: float) -> CameraPath:
    camera = CameraPath(pixel_aspect)
    camera.add(picture)
    for _ in range(frames - 1):
        camera.repeat()
    return camera
