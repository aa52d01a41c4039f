"""Decide what each frame of a sampled edit shows, and by which kind of renderer. The result is a sampler.

A *track* gives each frame a class of sound, whose *look* describes what to show, such as a sea. The *driver* is the sound that
sets the loudness and the onsets. Each thing that a soundtrack shows in turn, such as a meadow and then a sea, is one *stem*.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

import numpy as np

from soundini.base.resize import shrink
from soundini.base.runs import runs
from soundini.config.recipe import Recipe
from soundini.method.terms import UserTerm
from soundini.models.joint.phrases import PhraseSpace
from soundini.models.packs.pack import ModelPack
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import outlines_thing
from soundini.rendering.placement.placement import Placement, Placements
from soundini.sampling.methods.dispatch import applied
from soundini.sampling.pictures.sampler import PipelineSampler
from soundini.sampling.pictures.scene_sampler import fades_by_size
from soundini.sampling.pictures.stems import follow_stem, stem_targets
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.targets import as_targets, choose_looks, embed_moments, embed_track
from soundini.sampling.pipeline.tunings import tunings_of
from soundini.sampling.windows.plan import Kind
from soundini.sampling.windows.sampler import Sampler
from soundini.scene.masks.parts import names_in
from soundini.scene.parts import FOREGROUND, total_share
from soundini.sound.hearing.looks import ShownLooks, blazes, stands, submerges, treatments_of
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

_MIXED_SECONDS = 0.5
"""Time on each side of a change of sound in which the embeddings are a mix of both."""


def plan_pipeline(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    write_cues: Callable[[Sequence[Trigger]], Cues],
    placements: Placements,
    driver: AlignedSound,
    terms: tuple[UserTerm, ...],
) -> PipelineSampler:
    """Plan the sampler of a whole soundtrack. See :func:`~soundini.sampling.choice.plan_sampling` for the arguments."""
    # Without a text encoder, the user's words have already been used to choose the track's class.
    words, cues = recipe.guidance.words if pack.reads_texts else "", write_cues(())
    config = PipelineConfig.for_file(applied(recipe, pack), pack)
    shown = _limit_treatments(choose_looks(track, pack, words), recipe, terms)
    # ``heard[i]`` is the frame whose class frame i shows: i itself, or an earlier frame during a pause.
    heard = np.arange(len(cues)) if recipe.region.fill is False else last_heard(cues.strength)
    if effects := striking_effects(shown[heard]):
        cues = write_cues(effects)
        heard = wait_for_bangs(shown, heard, cues.ages)
    speed, has_aids = recipe.sampling.drift.speed, recipe.sampling.aids
    push = Push.of(driver, cues.times) if config.natural_motion and has_aids else None
    dynamics = Dynamics.of(
        shown, heard, driver, cues.edges, cues.strength, cues.ages, speed, BRIEF_ATTACK, push
    ).ease_lasting(driver)
    if has_aids or words or isinstance(pack.joint, PhraseSpace):
        rows = _unmixed_rows(dynamics, tunings_of(dynamics, config))
        embeds = as_targets(pack, embed_moments(track, pack, words)[rows], dynamics.look)
    else:
        embeds = embed_track(track, pack.joint)
    kinds, overlaid = _choose_kinds(dynamics, placements, cues)
    return PipelineSampler(
        pack=pack,
        recipe=recipe,
        cues=cues,
        embeds=embeds,
        frame_size=placements.region.frame_size,
        terms=terms,
        config=config,
        entry_kinds=kinds,
        overlaid=overlaid,
        dynamics=_fade_out_where_drawn(dynamics),
        label="" if words else shown[heard].main_look(cues.strength),
        placements=placements,
    )


def plan_stem(
    whole: Sampler | None,
    stem: Stem,
    track: SoundTrack,
    driver: AlignedSound,
    placements: Placements,
) -> PipelineSampler:
    """Plan the sampler of one stem, given the sampler that would show the whole soundtrack."""
    assert isinstance(whole, PipelineSampler)
    shown = _limit_treatments(choose_looks(track, whole.pack, ""), whole.recipe, whole.terms)
    dynamics = follow_stem(stem, whole, shown, driver)
    kinds, overlaid = _choose_kinds(dynamics, placements, whole.cues)
    by_size = [*map(fades_by_size, kinds, dynamics.look, strict=True)]
    size = np.where(by_size, stem.presence, stem.presence > 0)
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


def _choose_kinds(
    dynamics: Dynamics, placements: Placements, cues: Cues
) -> tuple[list[Kind], np.ndarray]:
    """Return the kind of plan entry for each frame, and whether the shapes in its region must stay visible."""
    shots = [*map(placements.of_frame, cues.frames.tolist())]
    overlaid = [each.is_a(_is_overlaid) for each in shots]
    return [*map(_choose_kind, dynamics.look, shots, overlaid, strict=True)], np.array(overlaid)


def _is_overlaid(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is the whole frame or mostly figures, whose shapes have to stay."""
    small = shrink(mask, (parts.shape[2], parts.shape[1]))
    return bool(mask.min() > 0 or (total_share(parts, *FOREGROUND) * small).sum() > small.sum() / 2)


def _choose_kind(look: Look, placement: Placement, overlaid: bool) -> Kind:
    fill, region, staging = placement.recipe.region.fill, placement.region, placement.staging(look)
    fire: Kind = "explosion" if look.treatment == "explosion" else "fire"
    if fill == "auto" and submerges(look) and not placement.is_given:
        return "depths"
    if blazes(look) and staging.is_world:
        return fire
    if fill != "auto":
        return "surface" if fill else "frame"
    if overlaid and placement.is_given:
        names_figure = any(name in FOREGROUND for name in names_in(region.named))
        is_object = names_figure or placement.is_a(outlines_thing)
        if look.treatment == "fire" and (is_object or placement.spills):
            return "burning"
        if look.treatment == "explosion" and placement.spills:
            return "explosion"
        if is_object and not blazes(look):
            return "coat"
    if staging.mode in ("backdrop", "place"):
        return "surface"
    keeps_shapes = overlaid and not staging.part  # a background without people is a whole frame too
    if blazes(look) and (not keeps_shapes or (region.chosen and not region.is_object)):
        return fire
    return "frame" if keeps_shapes or stands(look) else "surface"


def _limit_treatments(shown: ShownLooks, recipe: Recipe, terms: Sequence[UserTerm]) -> ShownLooks:
    """Fall back to the generic treatment ``other`` for looks that need disabled aids, or drawing where it is not allowed."""
    unused = [] if recipe.sampling.aids else ["still", "soft", "drawn", "underwater"]
    unused += ["drawn"] if recipe.region.fill is False or terms else []
    looks = {
        name: replace(look, treatment="other", colour=()) if look.treatment in unused else look
        for name, look in shown.looks.items()
    }
    return replace(shown, looks=looks)


def _fade_out_where_drawn(dynamics: Dynamics) -> Dynamics:
    """Fade the levels out before a passage that is drawn by an effect, and in after it. Nothing is sampled there."""
    edges = [-np.inf, *dynamics.times[1:], np.inf]
    spans = ((edges[a], edges[b]) for a, b in runs(treatments_of(dynamics.look) != "drawn"))
    shown = presence(spans, dynamics.times)
    return replace(dynamics, level=shown * dynamics.level, held=shown * dynamics.held)


def _unmixed_rows(dynamics: Dynamics, tunings: np.ndarray) -> np.ndarray:
    """Return for each frame the nearest frame whose embedding is not mixed with a neighbouring, different kind of sound."""
    times, rows = dynamics.times, dynamics.heard.copy()
    shown = zip(tunings, dynamics.look, strict=True)
    for run in runs_of(look.phrases[0] if name == "still" else name for name, look in shown):
        begin, end = times[rows[[run[0], run[-1]]]]
        margin = min(_MIXED_SECONDS, (end - begin) / 2)
        inner = begin + margin * (run[0] > 0), end - margin * (run[-1] < len(rows) - 1)
        first, last = np.interp(inner, times, range(len(times))).round()
        rows[run] = rows[run].clip(first, last)
    return dynamics.heard[rows]
