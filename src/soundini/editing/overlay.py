"""Draw what diffusion cannot sample over the sampled frames: raindrops, bubbles, birds, leaves and fireflies.

Such things are thinner than a pixel of the small priors, and gone by the next sampled frame. They come from the drawn effects,
and follow a *cue sheet*, which holds the strength, the onsets and the position of each effect in every frame.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from soundini.config.recipe import Recipe
from soundini.effects.birds import BirdSettings, birds, draw_flying_birds
from soundini.effects.gust import GustSettings, draw_flying_leaves, gust
from soundini.effects.night import draw_fireflies, night
from soundini.effects.rain import RainSettings, draw_drops, rain
from soundini.effects.underwater import UnderwaterSettings, underwater
from soundini.errors import Message
from soundini.rendering.compositing.stream import Stream
from soundini.rendering.cues.sheet import Cues, shown_classes, write_cues
from soundini.rendering.drawing.draw import Drawing
from soundini.rendering.drawing.settings import effect_settings
from soundini.rendering.placement.placement import Placements
from soundini.sampling.windows.plan import Kind
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.looks import treatments_of
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.dynamics import LASTING, Dynamics, last_heard
from soundini.sound.track.hearing import Classes, SoundTrack, is_drawn
from soundini.sound.track.names import DRAWN_WORDS, mentions

_PARTLY_DRAWN = {
    rain.name: Message(
        "the raindrops and the grey light are drawn, because these models cannot sample falling rain"
    ),
    underwater.name: Message(
        "the bubbles, caustics, sharp rays and distant haze are drawn over the sampled water"
    ),
}
_OVER_SAMPLED = {rain.name: RainSettings(wetness=0), underwater.name: UnderwaterSettings(murk=0.3)}
_FLYING = {
    birds.name: replace(birds, draw=draw_flying_birds),
    gust.name: replace(gust, draw=draw_flying_leaves),
    night.name: replace(night, draw=draw_fireflies, strikes=True),
    rain.name: replace(rain, draw=draw_drops),
}
"""Variants of effects that draw only their airborne particles, such as birds or drops, to show the source of the sound."""
_FLYING_SETTINGS = {
    rain.name: RainSettings(density=0.8, wind=0.25),
    birds.name: BirdSettings(density=0.55),
    gust.name: GustSettings(leaves=0.7, color="#b08c46"),
}
_LULL_SHARE, _LEAF_SPEED = 0.15, 0.6
"""Fraction of the leaves that fly when the wind is weakest, and the leaves' speed relative to the full ``gust`` effect."""


def find_drawn(track: SoundTrack, recipe: Recipe) -> Classes:
    """Return the per-frame weights of the effects that must be drawn although sampling was requested.

    Rain is drawn over the sampled frames, and the other effects replace them. A text prompt takes precedence over the sound.
    """
    replaces = recipe.samples_frames and recipe.region.fill is not False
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


def with_flying(
    drawn: Classes, dynamics: Dynamics, kinds: Sequence[Kind], is_world: Sequence[bool]
) -> Classes:
    """Add airborne particles to meadows and skies, but not to retextured objects. A full-frame storm gets rain."""
    treatments = treatments_of(dynamics.look)
    is_scene = np.isin(treatments, LASTING) & (np.array(kinds) != "coat")
    effects = np.where(is_scene, [getattr(look, "effect", "") for look in dynamics.look], "")
    effects = np.where((treatments == "thunderstorm") & is_world, rain.name, effects)
    names = [x for x in _FLYING if dynamics.push and x in effects and x not in drawn.names]
    shares = np.column_stack([drawn.shares, *(effects == name for name in names)])
    return Classes((*drawn.names, *names), shares)


def as_only_drawn(track: SoundTrack, recipe: Recipe) -> SoundTrack | None:
    """Return the track to draw if drawn effects replace the entire sampled edit, or None if anything is left to sample."""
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
    """Build the overlay's cue sheet. The overlay is visible only in frames where the sampled edit is active."""
    everywhere = replace(drawn, shares=np.ones_like(drawn.shares))
    striking = [_FLYING[name] for name in drawn.names if name in _FLYING]
    cues = write_cues(placements, everywhere, driver, placements.first.recipe, striking)
    is_shown = drawn.shares.any(1) & (strength > 0)
    return replace(cues, shares=drawn.shares, strength=cues.strength * is_shown)


def cue_flying(cues: Cues, names: Sequence[str], dynamics: Dynamics, shown: np.ndarray) -> Cues:
    """Make the particles last as long as the sampled edit beneath them. Stronger wind gives more and faster leaves.

    Args:
        shown: per-frame visibility of the sampled edit, so that birds do not appear before their meadow.
    """
    strength, positions = cues.strength.copy(), cues.positions.copy()
    for column in map(cues.names.index, names):
        amount = shown * dynamics.held
        if cues.names[column] == gust.name:
            amount = amount * np.interp(dynamics.force, (-1, 1), (_LULL_SHARE, 1))
            positions[:, column] = _LEAF_SPEED * np.outer(dynamics.clock, cues.velocities[column])
        strength = np.where(cues.shares[:, column] > 0, amount, strength)
    return replace(cues, strength=strength.astype(np.float32), positions=positions)


def draw_overlay(
    stream: Stream, cues: Cues, placements: Placements, fully_drawn: Sequence[str]
) -> Stream:
    """Draw over the sampled frames. Rain leaves the ground as it is, since its puddles are sampled.

    Args:
        fully_drawn: the effects that are drawn in full. The others draw only their particles, confined to the user's region.
    """
    first, size = placements.first, placements.region.frame_size
    flying = {name: _FLYING[name] for name in cues.names if name not in fully_drawn}
    settings = effect_settings(cues.effects.values(), {}) | _OVER_SAMPLED
    settings |= {name: _FLYING_SETTINGS[name] for name in _FLYING_SETTINGS.keys() & flying}
    everywhere = first.spills and not first.recipe.region.invert
    everywhere = everywhere and bool(fully_drawn or not first.is_given)
    drawing = Drawing(first.recipe, settings, size, size, instead=flying)
    return drawing.run_over(stream, cues, everywhere=everywhere)
