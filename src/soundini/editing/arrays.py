"""Read frames and sounds that are given as arrays, by the same rules as files."""

from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.masks.clip import ClipToMask
from soundini.media.loudness import full_level
from soundini.media.sound import Sound
from soundini.media.video import VideoFrame
from soundini.request.edit import EditRequest, MaskRequest
from soundini.scene.footage import FootageReader
from soundini.scene.mattes import matte_source
from soundini.soundtrack.align import PlacedSound
from soundini.soundtrack.timeline import plays_of


def array_request(recipe: Recipe, mask: MaskRequest, models: str) -> EditRequest:
    """Return a request that names no files."""
    return EditRequest(video=Path(), output=Path(), mask=mask, recipe=recipe, models=models)


def array_clip(frames: np.ndarray, frame_rate: float, models: str) -> ClipToMask:
    step = 1 / Fraction(frame_rate)

    def decode(side: int | None, rows: range | None) -> Iterator[VideoFrame]:
        for row in rows or range(len(frames)):
            yield VideoFrame(
                row, row * step, step, fit_within(frames[row], side) if side else frames[row]
            )

    reader, size = FootageReader(decode, matte_source(models)), (frames.shape[1], frames.shape[2])
    return ClipToMask(
        reader=reader, models=models, given_size=size, frame_size=size, length=len(frames)
    )


def placed_sound(sound: Sound | None, recipe: Recipe, count: int, frame_rate: float) -> PlacedSound:
    config = recipe.sound
    used = sound and sound.within(*config.part)
    loudest = full_level(used).loudest if used and config.loudest_at else 0.0
    plays = plays_of(config, 0.0, lambda frame: frame / frame_rate, lambda: loudest)
    return PlacedSound.playing(used, config, plays, count / frame_rate)
