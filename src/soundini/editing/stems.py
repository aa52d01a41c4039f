"""Split the pass of a soundtrack into *stems*, one for each thing that it shows in turn.

A *pass* is all the work for one sound. Birdsong that turns into surf gets one stem for a meadow and one for a sea. Each stem is a
pass of its own, with the region that its sound would have alone.
"""

from collections.abc import Generator
from dataclasses import replace

import numpy as np

from soundini.config.recipe import Recipe
from soundini.editing.passes import Pass
from soundini.editing.regions import RegionSource
from soundini.events import MaskMade
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.placement.placement import Placements
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.stems import (
    PlacedStem,
    Stem,
    find_stems,
    normalise_passages,
    with_drawn_knocks,
)


def has_stems(recipe: Recipe) -> bool:
    """Return whether a sound is split into stems. That needs ``sampling.aids``, and no text prompt, which fixes the subject."""
    return recipe.samples_frames and recipe.sampling.aids and not recipe.guidance.words


def prepare_for_stems(track: SoundTrack, recipe: Recipe) -> SoundTrack:
    """If a track will be split, normalise each passage's loudness, and mark knocks over an ambience to be drawn."""
    return normalise_passages(with_drawn_knocks(track)) if has_stems(recipe) else track


def choosing_stems(
    pass_: Pass, regions: RegionSource
) -> Generator[MaskMade, None, list[PlacedStem]]:
    """Return the stems of a pass that samples frames, each with its region, the most prominent first."""
    if not (pass_.scene_sampler and pass_.track.table):
        return []
    dynamics = pass_.scene_sampler.dynamics
    stems = sorted(
        find_stems(pass_.track, dynamics), key=lambda x: -x.presence @ pass_.cues.strength
    )
    placed: list[PlacedStem] = []
    for stem in stems:
        stem_track = pass_.track.at(dynamics.heard[stem.nearest].tolist())
        placed.append((stem, (yield from regions.choosing(stem_track))))
    return placed


def dividing(
    pass_: Pass, stems: list[PlacedStem], regions: RegionSource
) -> Generator[MaskMade, None, Pass]:
    """Divide a pass into stems. Stems with the same region share their masks. Stop iterating to cancel."""
    if not stems:
        return pass_
    from soundini.sampling.pictures.plan import plan_stem  # which imports torch

    places, passes = {tuple(pass_.region.suited): pass_.placements}, []
    for stem, parts in stems:
        if parts not in places:
            region = yield from regions.reading(parts)
            places[parts] = Placements(pass_.footage, pass_.recipe, region)
        placements = places[parts]
        _ = placements.has_edge  # cache it for the warnings, as in plan_pass
        sampler = plan_stem(pass_.sampler, stem, pass_.track, pass_.driver, placements)
        passes.append(
            replace(pass_, region=placements.region, placements=placements, sampler=sampler)
        )
    effects = [pass_.track.table[each.label].effect for each in passes]
    overlay = pass_.overlay and _along_stems(pass_.overlay, [stem for stem, _ in stems], effects)
    others = tuple(replace(each, overlay=None) for each in passes[1:])
    return replace(passes[0], overlay=overlay, others=others)


def _along_stems(overlay: Cues, stems: list[Stem], effects: list[str]) -> Cues:
    """Fade each drawn overlay in and out with its stem. Otherwise daylight would flash between a rain stem and a night stem."""
    shares, strength = overlay.shares * ~np.isin(overlay.names, effects), overlay.strength.copy()
    for stem, effect in zip(stems, effects, strict=True):
        if effect in overlay.names:
            shares[:, overlay.names.index(effect)] += stem.presence
            beyond = (stem.presence > 0) & ~overlay.shares.any(1)
            strength[beyond] = overlay.strength[stem.nearest[beyond]]
    return replace(overlay, shares=shares.clip(max=1), strength=strength)
