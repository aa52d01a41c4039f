"""Read frames and sounds that are given as arrays, and plan their edit, by the same rules as files."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from fractions import Fraction
from functools import partial
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.generators import map_events
from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.editing.inputs import refining, wants_exact_figures
from soundini.editing.passes import Pass, plan_pass
from soundini.editing.regions import SuitedRegions, reading_region, suited_regions
from soundini.editing.warnings import misses
from soundini.errors import MediaError, Message
from soundini.events import MaskMade
from soundini.masks.clip import ClipToMask
from soundini.masks.requested import MaskMaker
from soundini.media.loudness import full_level
from soundini.media.sound import Sound
from soundini.media.video import VideoFrame
from soundini.models.pack import Pack
from soundini.request.edit import MaskRequest
from soundini.request.mattes import chosen_mattes, fills_outlines
from soundini.scene.footage import FootageReader
from soundini.scene.mattes import matte_source
from soundini.soundtrack.align import PlacedSound
from soundini.soundtrack.timeline import plays_of

if TYPE_CHECKING:
    from soundini.paper.sampling.window import OwnTerm


def array_clip(frames: np.ndarray, frame_rate: float, models: str) -> ClipToMask:
    if frames.ndim != 4 or frames.shape[-1] != 3 or frames.dtype != np.uint8 or not len(frames):
        raise MediaError(
            "frames must be uint8 [T, H, W, 3], not {dtype} {shape}",
            dtype=frames.dtype,
            shape=list(frames.shape),
        )
    step = 1 / Fraction(frame_rate)

    def decode(side: int | None, rows: range | None) -> Iterator[VideoFrame]:
        for row in rows or range(len(frames)):
            yield VideoFrame(
                row, row * step, step, fit_within(frames[row], side) if side else frames[row]
            )

    reader, size = FootageReader(decode, matte_source(models)), (frames.shape[1], frames.shape[2])
    return ClipToMask(reader=reader, given_size=size, frame_size=size, length=len(frames))


def placed_sound(sound: Sound | None, recipe: Recipe, count: int, frame_rate: float) -> PlacedSound:
    config = recipe.sound
    used = sound and sound.within(*config.part)
    loudest = full_level(used).loudest if used and config.loudest_at else 0.0
    plays = plays_of(config, 0.0, lambda frame: frame / frame_rate, lambda: loudest)
    return PlacedSound.playing(used, config, plays, count / frame_rate)


def as_sound(sound: Sound | np.ndarray, sample_rate: int | None) -> Sound:
    if isinstance(sound, Sound):
        return sound
    if sample_rate is None:
        raise MediaError("a sound given as an array needs its sample_rate in Hz")
    samples = np.atleast_2d(np.asarray(sound, np.float32))
    if not np.isfinite(samples).all():
        raise MediaError("the sound has values that are not finite; correct or cut them")
    return Sound(samples, sample_rate)


def planning(
    pack: Pack,
    recipe: Recipe,
    clip: ClipToMask,
    sound: PlacedSound,
    asked: MaskRequest,
    *,
    seconds: float,
    mask: np.ndarray | None,
    terms: tuple[OwnTerm, ...],
) -> Generator[MaskMade, None, tuple[Pass, list[Message]]]:
    """Find the region and plan the pass. Also return what the caller should be warned of."""
    notes: list[Message] = []
    mattes = chosen_mattes(recipe.mattes, fills_outlines(recipe, asked, pack.models), notes)
    settings = recipe.replace(mattes=mattes)
    plain = yield from refining(clip, settings, follows=wants_exact_figures(settings, asked))
    suited = SuitedRegions()
    if mask is None and not asked.has_region:
        suited = suited_regions(pack, settings, sound, (0, seconds), clip.reader)
    if asked.has_region or suited.names:
        settings = settings.replace(region__spread=True)
    maker = MaskMaker(clip, settings, notes if suited.request(asked).follows_objects else [])
    reading = reading_region(maker, asked, suited, mask)
    region = yield from map_events(reading, lambda event: event if event.is_following else None)
    planned = plan_pass(pack, settings, clip.reader.read(None), region, sound, terms=terms)
    if planned.covers_ground and chosen_mattes(recipe.mattes, True, []) != mattes:
        clip.reader.footage = plain or clip.reader.footage
        again = partial(planning, seconds=seconds, mask=mask, terms=terms)
        return (yield from again(pack, recipe.replace(mattes="fine"), clip, sound, asked))
    return planned, [*notes, *misses(planned)]
