"""Draw what the small priors cannot sample. A drop or a spark is thinner than their pixels, and gone by their next frame."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues, shown_classes, write_cues
from soundini.drawing.draw import Drawing
from soundini.drawing.settings import effect_settings
from soundini.drawing.stream import Stream
from soundini.effects.rain import RainSettings, rain
from soundini.effects.underwater import UnderwaterSettings, underwater
from soundini.errors import Message
from soundini.hearing.listener import NO_EFFECT
from soundini.placement.placement import Placements
from soundini.sampling.windows.plan import Kind
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.dynamics import last_heard
from soundini.soundtrack.hearing import Classes, SoundTrack, is_drawn
from soundini.soundtrack.names import DRAWN_WORDS, mentions

_PARTLY_DRAWN = {
    rain.name: Message(
        "the raindrops and the grey light are drawn, because these models cannot sample falling rain"
    ),
    underwater.name: Message(
        "the bubbles, caustics, sharp rays and distant haze are drawn over the sampled water"
    ),
}
_OVER_SAMPLED = {rain.name: RainSettings(wetness=0), underwater.name: UnderwaterSettings(murk=0.3)}


def find_drawn(track: SoundTrack, recipe: Recipe) -> Classes:
    """Return the share in each frame of the effects that are drawn, although sampling was asked for.

    Rain falls over what is sampled. The others take its place, and only in the pipeline. Words count instead of the sound.
    """
    replaces = (
        recipe.window.is_pipeline
        and recipe.effect.has("any_sound")
        and recipe.region.fill is not False
    )
    if words := recipe.guidance.words:
        asked = (rain.name, *(DRAWN_WORDS if replaces else ()))
        found = {name: np.ones(len(track.strength)) for name in asked if mentions(words, name)}
    else:
        names, shares = shown_classes(track.chosen_effects, 1)
        found = {rain.name: shares[:, names.index(rain.name)]} if rain.name in names else {}
        for row, share in zip(track.table.values(), track.chosen_classes.shares.T, strict=True):
            if replaces and row.treatment == "drawn" and is_drawn(row.effect) and share.any():
                found[row.effect] = found.get(row.effect, 0) + share
    return Classes(tuple(found), np.reshape([*found.values()], (-1, len(track.strength))).T)


def with_bubbles(drawn: Classes, kinds: Sequence[Kind]) -> Classes:
    """Add the effect ``underwater`` to the frames that a sampler puts under water."""
    if "depths" not in kinds:
        return drawn
    return Classes(
        (*drawn.names, underwater.name),
        np.column_stack([drawn.shares, np.array(kinds) == "depths"]),
    )


def as_only_drawn(track: SoundTrack, recipe: Recipe) -> SoundTrack | None:
    """Return the track whose effects replace a sampled edit, or None if anything is left to sample."""
    drawn = find_drawn(track, recipe)
    if not {*drawn.names} - {rain.name}:
        return None
    if recipe.guidance.words:
        return replace(track, chosen_effects=drawn, is_labelled=True)
    heard = track.chosen_classes[last_heard(track.strength)].mean
    rows = (track.table[name] for name, share in heard.items() if share)
    return track if all(x.treatment == "drawn" or x.effect == NO_EFFECT for x in rows) else None


def note_drawn(effect: str) -> Message:
    return _PARTLY_DRAWN.get(effect) or Message(
        "the effect {name} is drawn, because these models cannot sample it", {"name": effect}
    )


def cue_overlay(
    drawn: Classes, placements: Placements, driver: AlignedSound, strength: np.ndarray
) -> Cues:
    """Write the cue sheet of what is drawn, for the frames in which the sampled edit has any strength."""
    everywhere = replace(drawn, shares=np.ones_like(drawn.shares))
    cues = write_cues(placements, everywhere, driver, placements.first.recipe)
    is_shown = drawn.shares.any(1) & (strength > 0)
    return replace(cues, shares=drawn.shares, strength=cues.strength * is_shown)


def draw_overlay(stream: Stream, cues: Cues, placements: Placements) -> Stream:
    """Draw over the sampled frames. Rain leaves the ground as it is, since its puddles are sampled."""
    recipe, size = placements.first.recipe, placements.region.frame_size
    settings = effect_settings(cues.effects.values(), {}) | _OVER_SAMPLED
    everywhere = placements.first.spills and not recipe.region.invert
    return Drawing(recipe, settings, size, size).run_over(stream, cues, everywhere=everywhere)
