"""Prepare frames and sounds that are given as arrays, so that they are edited by the same code as files.

:class:`~soundini.SoundEditor` uses this.
"""

from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.editing.request.default import Asked, start_of
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest, MaskRequest
from soundini.editing.request.starting import starting_fields
from soundini.editing.way import choose_ways
from soundini.errors import Message
from soundini.media.loudness import full_level
from soundini.media.sound import Sound
from soundini.media.video import VideoFrame
from soundini.scene.footage import FootageReader
from soundini.scene.masks.clip import ClipToMask
from soundini.scene.mattes import matte_source
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.timeline import plays_of


def array_request(recipe: Recipe, mask: MaskRequest, models: str) -> EditRequest:
    """Return a request that names no files."""
    return EditRequest(video=Path(), output=Path(), mask=mask, recipe=recipe, models=models)


def chosen_request(
    asked: Asked,
    mask: MaskRequest,
    models: str | None,
    recipe: Recipe | str | None,
    *,
    has_terms: bool = False,
) -> tuple[EditRequest, Message | None]:
    """Return a request without files that has the models and settings for the caller's options.

    Also return a warning if this machine cannot sample, so that the edit falls back to a drawn effect.

    Args:
        recipe: settings, the name of a preset, or None.
    """
    preset, stored = (None, {"recipe": recipe}) if isinstance(recipe, Recipe) else (recipe, None)
    start = start_of([asked], models, preset, has_own_parts=has_terms, stored=stored).here()
    fields = starting_fields(start.models, start.preset, stored=stored)
    request = array_request(with_values(fields["recipe"], asked.values), mask, fields["models"])
    request = request.model_copy(update={"sound": SELF if asked.has_sound else NO_SOUND})
    request = choose_ways(request, may_switch_models=start.may_switch_models, hears=False)
    return array_request(request.recipe, mask, request.models), start.fallback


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
    """Position a sound on the timeline of ``count`` frames, according to the recipe."""
    config = recipe.sound
    used = sound and sound.within(*config.part)
    loudest = full_level(used).loudest if used and config.loudest_at else 0.0
    plays = plays_of(config, 0.0, lambda frame: frame / frame_rate, lambda: loudest)
    return PlacedSound.playing(used, config, plays, (-np.inf, count / frame_rate))
