"""Choose the sampler of a pass, by its models and its method."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.effects.registry import builtin_effects
from soundini.kit.effect import Effect
from soundini.legacy.versions import has_earlier_plans
from soundini.materials.course import last_heard
from soundini.materials.painting import Painting
from soundini.paper.joint.palette import Palette
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.loop.setup import check_settings
from soundini.paper.loop.window import OwnTerm
from soundini.paper.packs.networks import with_small_prior
from soundini.paper.packs.pack import ModelPack
from soundini.placement.placement import Placements
from soundini.sampling.canvases.fires import ExplosionRenderer, FireRenderer
from soundini.sampling.canvases.renderers import PlateRenderer, TileRenderer
from soundini.sampling.finishing import FinishingSampler
from soundini.sampling.frames import FrameSampler
from soundini.sampling.keyframes.chain import ChainSampler, Planner
from soundini.sampling.keyframes.planner import (
    choose_kind,
    choose_needs,
    frame_settings,
    is_overlaid,
    plan_keyframes,
    split_windows,
)
from soundini.sampling.keyframes.regions import RegionRenderer
from soundini.sampling.pipeline.sampler import PipelineSampler, check_pipeline, is_unaided
from soundini.sampling.sound.dynamics import Dynamics, name_categories
from soundini.sampling.sound.phrases import phrases_of
from soundini.sampling.sound.targets import (
    by_intensity,
    embed_looks,
    embed_track,
    follow_moments,
    typical_targets,
    with_trained_encoder,
    without_land,
)
from soundini.sampling.textures.sampler import plan_textures
from soundini.sampling.windows.dispatch import refines
from soundini.sampling.windows.sampler import Sampler
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.hearing import SoundTrack

RENDERERS = {
    "frame": RegionRenderer,
    "tile": TileRenderer,
    "plate": PlateRenderer,
    "fire": FireRenderer,
    "explosion": ExplosionRenderer,
}
PLANNER = Planner(choose_needs, split_windows, plan_keyframes, frame_settings, RENDERERS)


def plan_sampling(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    write_cues: Callable[[Sequence[Effect]], Cues],
    placements: Placements,
    *,
    driver: AlignedSound,
    terms: tuple[OwnTerm, ...] = (),
) -> tuple[Sampler, Painting | None]:
    """Embed the sound and plan the windows. If only textures are sampled, also plan how they are painted.

    Args:
        write_cues: returns the cue sheet, with the hits of some effects.
        driver: the sound that sets the strength and the hits.

    Raises:
        SoundiniError: the models cannot do what the recipe asks for.
    """
    pack = with_small_prior(pack, for_pipeline=recipe.window.is_pipeline)
    cues, bounds = write_cues(()), placements.region.bounds
    common = {
        "pack": pack,
        "recipe": recipe,
        "cues": cues,
        "frame_size": placements.region.frame_size,
        "terms": terms,
    }
    check_settings(pack, recipe)
    if recipe.window.is_pipeline:
        check_pipeline(pack, recipe)
    words = recipe.guidance.words
    named = placements.first if pack.denoiser.is_latent else None
    common["phrases"] = phrases_of(track, cues.frames.tolist(), words, named)
    # In a chain, words take the place of the sound, so the encoder has to read them.
    is_chained = recipe.window.chained and (pack.reads_texts or not words)
    if not pack.samples_materials and not is_chained:
        embeds = typical_targets(embed_track(track, pack.joint), pack.joint, recipe.sound.typical)
        embeds = with_trained_encoder(embeds, track, pack)
        if refines(pack, recipe):
            return FinishingSampler(embeds=embeds, **common).planned(recipe, bounds), None
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    if pack.samples_materials and recipe.method in ("auto", "soundini"):
        sampler, painting = plan_textures(track, driver, placements, **common)
        return sampler.planned(recipe, bounds), painting
    if pack.samples_materials:
        embeds = pack.looks.targets(embed_looks(track, pack, words)[0])
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    return _chain(track, placements, driver, write_cues, **common).planned(recipe, bounds), None


def _choose_planner(recipe: Recipe, *, has_terms: bool) -> Planner:
    planner = PLANNER
    if recipe.region.fill is True and recipe.method not in ("auto", "soundini"):
        from soundini.baselines.filling import filling_planner

        planner = filling_planner(planner)
    if has_earlier_plans(recipe.effect.look) and not has_terms:
        from soundini.legacy.planner import earlier_planner

        planner = earlier_planner(planner, recipe.effect.look)
    return planner


def _chain(
    track: SoundTrack,
    placements: Placements,
    driver: AlignedSound,
    write_cues: Callable[[Sequence[Effect]], Cues],
    *,
    pack: ModelPack,
    recipe: Recipe,
    cues: Cues,
    terms: tuple[OwnTerm, ...],
    **common: Any,
) -> ChainSampler:
    """Choose the targets of a chain, and where it is sampled."""
    words = recipe.guidance.words
    embeds, shown = embed_looks(track, pack, words)
    planner = _choose_planner(recipe, has_terms=bool(terms))
    if planner.follows_moments and isinstance(pack.joint, PhraseSpace) and not words:
        embeds = embed_track(follow_moments(track, pack), pack.joint)
        embeds = with_trained_encoder(embeds, track, pack)
    needs = planner.needs(pack, recipe, bool(terms))
    has_canvases = not needs.isdisjoint({"tile", "plate"})
    if has_canvases:  # they outlast a pause, which is no other sound
        heard = last_heard(cues.strength)
        embeds, shown = embeds[heard], replace(shown, shares=shown.shares[heard])
    categories = name_categories(shown, words)
    shots = placements.shots
    striking = [name for name in ("explosion", "thunderstorm") if name in categories]
    if not planner.imitates_effects:
        striking, shots = [], [placements.first] * len(shots)
    overlaid = [each.is_a(is_overlaid) for each in shots]
    if striking:
        cues = write_cues([builtin_effects()[name] for name in striking])
    dynamics = Dynamics.of(cues, driver, shown, categories, recipe.sampling.drift.speed, striking)
    steady = targets = embeds
    if is_unaided(pack, recipe) and not (words or isinstance(pack.joint, PhraseSpace)):
        steady = targets = embed_track(track, pack.joint)
    elif pack.has_looks:
        steady = without_land(pack.looks, pack.looks.targets(embeds), dynamics.look)
        targets = by_intensity(pack.looks, steady, dynamics.intensity)
    by_frame = np.repeat(overlaid, [len(each.frames) for each in placements.shots])
    keeps_shapes = [  # a background without people is a whole frame too
        overlaid and not placements.of_frame(frame).find_stand_in(look.parts)
        for overlaid, frame, look in zip(by_frame, cues.frames.tolist(), dynamics.look, strict=True)
    ]
    frames = zip(categories, dynamics.look, keeps_shapes, strict=True)
    chain = (PipelineSampler if recipe.window.is_pipeline else ChainSampler)(
        planner=planner,
        kinds=[choose_kind(*each, needs, recipe, placements.region) for each in frames],
        overlaid=by_frame,
        pack=pack,
        recipe=recipe,
        cues=cues,
        terms=terms,
        embeds=targets,
        steady=steady,
        dynamics=dynamics,
        main_class="" if words else shown.main_look(cues.strength),
        palette=Palette.of(pack.looks, embeds)
        if pack.has_looks
        else Palette.plain(dynamics.look.tolist()),
        needs=needs,
        placements=placements,
        **common,
    )
    return chain.with_separate_sounds() if isinstance(chain, PipelineSampler) else chain
