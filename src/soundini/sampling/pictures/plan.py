"""Decide what each frame of an edit by the pipeline shows, and which compositor shows it."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from soundini.base.runs import runs
from soundini.config.recipe import Recipe
from soundini.models.joint.phrases import PhraseSpace
from soundini.models.packs.pack import ModelPack
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import outlines_thing
from soundini.rendering.placement.placement import Placement, Placements
from soundini.sampling.methods.dispatch import applied
from soundini.sampling.pictures.sampler import PipelineSampler
from soundini.sampling.pictures.stems import follow_stem, stem_targets
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.targets import as_targets, choose_looks, embed_moments, embed_track
from soundini.sampling.pipeline.tunings import tunings_of
from soundini.sampling.windows.plan import Kind
from soundini.sampling.windows.sampler import Sampler
from soundini.sampling.windows.scene_sampler import choose_compositor, flares, is_overlaid
from soundini.scene.masks.parts import names_in
from soundini.scene.parts import FOREGROUND
from soundini.sound.hearing.looks import ShownLooks, blazes, submerges, treatments_of
from soundini.sound.hearing.table import Look
from soundini.sound.hearing.triggers import Trigger
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.deciding import runs_of
from soundini.sound.track.dynamics import (
    BRIEF_ATTACK,
    Dynamics,
    last_heard,
    striking_effects,
    wait_for_bangs,
)
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.push import Push
from soundini.sound.track.stems import Stem
from soundini.sound.track.timeline import presence

_MIXED = 0.5
"""Seconds on each side of a change of sound in which the targets are mixed."""


def plan_pipeline(
    track: SoundTrack,
    placements: Placements,
    driver: AlignedSound,
    write_cues: Callable[[Sequence[Trigger]], Cues],
    *,
    pack: ModelPack,
    recipe: Recipe,
    cues: Cues,
    **common: Any,
) -> PipelineSampler:
    # For an encoder that reads no words, they have chosen the class of the track.
    words = recipe.guidance.words if pack.reads_texts else ""
    config = PipelineConfig.for_file(applied(recipe, pack), pack)
    shown = _as_sampled(choose_looks(track, pack, words), recipe, has_terms=bool(common["terms"]))
    heard = np.arange(len(cues)) if recipe.region.fill is False else last_heard(cues.strength)
    if effects := striking_effects(shown[heard]):
        cues = write_cues(effects)
        heard = wait_for_bangs(shown, heard, cues.ages)
    speed, has_aids = recipe.sampling.drift.speed, recipe.sampling.aids
    push = Push.of(driver, cues.times) if config.natural_motion and has_aids else None
    dynamics = Dynamics.of(
        shown, heard, driver, cues.edges, cues.strength, cues.ages, speed, BRIEF_ATTACK, push
    ).ease_lasting(driver)
    if not (has_aids or words or isinstance(pack.joint, PhraseSpace)):
        z = embed_track(track, pack.joint)
    else:
        z = embed_moments(track, pack, words)[_unmixed(dynamics, tunings_of(dynamics, config))]
        z = as_targets(pack, z, dynamics.look)
    kinds, overlaid = _placed(dynamics, placements, cues)
    return PipelineSampler(
        config=config,
        entry_kinds=kinds,
        overlaid=overlaid,
        pack=pack,
        recipe=recipe,
        cues=cues,
        embeds=z,
        dynamics=_yield_to_drawn(dynamics),
        label="" if words else shown[heard].main_look(cues.strength),
        placements=placements,
        **common,
    )


def plan_stem(
    whole: Sampler | None,
    stem: Stem,
    track: SoundTrack,
    driver: AlignedSound,
    placements: Placements,
) -> PipelineSampler:
    """Plan one stem of a soundtrack, given the sampler that would show all of it."""
    assert isinstance(whole, PipelineSampler)
    shown = _as_sampled(
        choose_looks(track, whole.pack, ""), whole.recipe, has_terms=bool(whole.terms)
    )
    dynamics = follow_stem(stem, whole, shown, driver)
    kinds, overlaid = _placed(dynamics, placements, whole.cues)
    size = np.where(
        [*map(flares, kinds, dynamics.look, strict=True)], stem.presence, stem.presence > 0
    )
    return replace(
        whole,
        stem=stem,
        entry_kinds=kinds,
        overlaid=overlaid,
        embeds=stem_targets(stem, whole.embeds, treatments_of(dynamics.look)),
        dynamics=replace(dynamics, level=size * dynamics.level, held=size * dynamics.held),
        label=shown[dynamics.heard].main_look(stem.presence),
        placements=placements,
    ).planned(whole.recipe, placements.region.bounds)


def _placed(
    dynamics: Dynamics, placements: Placements, cues: Cues
) -> tuple[list[Kind], np.ndarray]:
    """Return the kind of entry of each frame, and whether it is overlaid."""
    shots = [*map(placements.of_frame, cues.frames.tolist())]
    overlaid = [each.is_a(is_overlaid) for each in shots]
    return [*map(_choose_kind, dynamics.look, shots, overlaid, strict=True)], np.array(overlaid)


def _as_sampled(shown: ShownLooks, recipe: Recipe, *, has_terms: bool) -> ShownLooks:
    """Give the usual stages to the pictures that get no aids, or must not be drawn."""
    plain = [] if recipe.sampling.aids else ["still", "soft", "drawn", "underwater"]
    plain += ["drawn"] if recipe.region.fill is False or has_terms else []
    looks = {
        n: replace(x, treatment="other", colour=()) if x.treatment in plain else x
        for n, x in shown.looks.items()
    }
    return replace(shown, looks=looks)


def _choose_kind(look: Look, placement: Placement, overlaid: bool) -> Kind:
    """Choose like :func:`choose_compositor`, but also follow a thing, and let water surround a scene."""
    is_open = placement.recipe.region.fill == "auto"
    if is_open and submerges(look) and not placement.is_given:
        return "depths"
    if blazes(look) and placement.staging(look).is_world:
        return "explosion" if look.treatment == "explosion" else "fire"
    if is_open and overlaid and placement.is_given:
        names_figure = any(name in FOREGROUND for name in names_in(placement.region.named))
        is_thing = names_figure or placement.is_a(outlines_thing)
        if look.treatment == "fire" and (is_thing or placement.spills):
            return "burning"
        if look.treatment == "explosion" and placement.spills:
            return "explosion"
        if is_thing and not blazes(look):
            return "coat"
    if is_open and placement.staging(look).mode in ("backdrop", "place"):
        return "surface"
    return choose_compositor(look, placement, overlaid)


def _yield_to_drawn(dynamics: Dynamics) -> Dynamics:
    """Fade the levels out before a passage that is drawn, and in after it. Nothing is sampled there."""
    edges = [-np.inf, *dynamics.times[1:], np.inf]
    spans = ((edges[a], edges[b]) for a, b in runs(treatments_of(dynamics.look) != "drawn"))
    shown = presence(spans, dynamics.times)
    return replace(dynamics, level=shown * dynamics.level, held=shown * dynamics.held)


def _unmixed(dynamics: Dynamics, tunings: np.ndarray) -> np.ndarray:
    """Return for each frame one whose embedding holds nothing of another tuning, nor of another swatch."""
    times, rows = dynamics.times, dynamics.heard.copy()
    shown = zip(tunings, dynamics.look, strict=True)
    for run in runs_of(look.phrases[0] if name == "still" else name for name, look in shown):
        begin, end = times[rows[[run[0], run[-1]]]]
        margin = min(_MIXED, (end - begin) / 2)
        inner = begin + margin * (run[0] > 0), end - margin * (run[-1] < len(rows) - 1)
        first, last = np.interp(inner, times, range(len(times))).round()
        rows[run] = rows[run].clip(first, last)
    return dynamics.heard[rows]
