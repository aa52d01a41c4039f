"""Give each picture of a soundtrack a pass of its own, in the region that it would have alone."""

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
    with_drawn_knocks,
    with_own_ranges,
)


def has_stems(recipe: Recipe) -> bool:
    """Return whether each picture of a sound gets a pass of its own. That is an aid, and a text shows only one picture."""
    return recipe.samples_frames and recipe.sampling.aids and not recipe.guidance.words


def heard_in_stems(track: SoundTrack, recipe: Recipe) -> SoundTrack:
    """Prepare a track for being divided, if it will be."""
    return with_own_ranges(with_drawn_knocks(track)) if has_stems(recipe) else track


def choosing_stems(one: Pass, regions: RegionSource) -> Generator[MaskMade, None, list[PlacedStem]]:
    """Return the stems of a pass of the pipeline with the region of each, the most prominent first."""
    if not (one.scene_sampler and one.track.table):
        return []
    dynamics = one.scene_sampler.dynamics
    stems = sorted(find_stems(one.track, dynamics), key=lambda x: -x.presence @ one.cues.strength)
    placed: list[PlacedStem] = []
    for stem in stems:
        alone = one.track.at(dynamics.heard[stem.nearest].tolist())
        placed.append((stem, (yield from regions.choosing(alone))))
    return placed


def dividing(
    one: Pass, stems: list[PlacedStem], regions: RegionSource
) -> Generator[MaskMade, None, Pass]:
    """Divide a pass into stems. Those with the same region share its masks. Stop iterating to cancel."""
    if not stems:
        return one
    from soundini.sampling.pictures.plan import plan_stem  # which imports torch

    places, passes = {tuple(one.region.suited): one.placements}, []
    for stem, suited in stems:
        if suited not in places:
            region = yield from regions.reading(suited)
            places[suited] = Placements(one.footage, one.recipe, region)
        placements = places[suited]
        _ = placements.has_edge  # kept for the warnings, as in plan_pass
        sampler = plan_stem(one.sampler, stem, one.track, one.driver, placements)
        passes.append(
            replace(one, region=placements.region, placements=placements, sampler=sampler)
        )
    effects = [one.track.table[each.label].effect for each in passes]
    overlay = one.overlay and _along_stems(one.overlay, [stem for stem, _ in stems], effects)
    others = tuple(replace(each, overlay=None) for each in passes[1:])
    return replace(passes[0], overlay=overlay, others=others)


def _along_stems(overlay: Cues, stems: list[Stem], effects: list[str]) -> Cues:
    """Let what is drawn over a stem come and go with it. Daylight would otherwise flash up between rain and a night."""
    shares, strength = overlay.shares * ~np.isin(overlay.names, effects), overlay.strength.copy()
    for stem, effect in zip(stems, effects, strict=True):
        if effect in overlay.names:
            shares[:, overlay.names.index(effect)] += stem.presence
            beyond = (stem.presence > 0) & ~overlay.shares.any(1)
            strength[beyond] = overlay.strength[stem.nearest[beyond]]
    return replace(overlay, shares=shares.clip(max=1), strength=strength)
