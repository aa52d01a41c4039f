"""Choose the sampler of a pass, by its models and its method."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.materials.course import last_heard
from soundini.materials.painting import PaintedRegion, Painting
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.packs.pack import ModelPack, paints
from soundini.paper.sampling.canvases import is_overlaid
from soundini.paper.sampling.chain import ChainSampler
from soundini.paper.sampling.dynamics import Dynamics
from soundini.paper.sampling.fires import FireSampler
from soundini.paper.sampling.frames import FrameSampler
from soundini.paper.sampling.methods import refines
from soundini.paper.sampling.palette import Palette
from soundini.paper.sampling.phrases import phrases_of
from soundini.paper.sampling.sampler import Sampler
from soundini.paper.sampling.setup import check_settings
from soundini.paper.sampling.targets import (
    embed_looks,
    embed_track,
    follow_moments,
    typical_targets,
)
from soundini.paper.sampling.textures import plan_textures
from soundini.paper.sampling.window import OwnTerm
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.hearing import SoundTrack


def plan_sampling(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    cues: Cues,
    bounds: Sequence[Box | None],
    frame_size: tuple[int, int],
    *,
    place: PaintedRegion,
    driver: AlignedSound,
    terms: tuple[OwnTerm, ...] = (),
) -> tuple[Sampler, Painting | None]:
    """Embed the sound and plan the windows. If only textures are sampled, also plan how they are painted.

    Args:
        bounds: of the mask in each frame.
        driver: the sound that sets the strength and the hits.

    Raises:
        SoundiniError: the models cannot do what the recipe asks for.
    """
    common = {
        "pack": pack,
        "recipe": recipe,
        "cues": cues,
        "frame_size": frame_size,
        "terms": terms,
    }
    check_settings(pack, recipe)
    words = recipe.guidance.words
    named = place if pack.denoiser.is_latent else None
    common["phrases"] = phrases_of(track, cues.frames.tolist(), words, named)
    # In a chain, words take the place of the sound, so the encoder has to read them.
    is_chained = recipe.window.chained and (pack.reads_texts or not words)
    if not paints(pack) and not is_chained:
        embeds = typical_targets(embed_track(track, pack.joint), pack.joint, recipe.sound.typical)
        if refines(pack, recipe):
            from soundini.legacy.finishing import FinishingSampler

            return FinishingSampler(embeds=embeds, **common).planned(recipe, bounds), None
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    if paints(pack) and recipe.method in ("auto", "soundini"):
        sampler, painting = plan_textures(track, driver, place, **common)
        return sampler.planned(recipe, bounds), painting
    if paints(pack):
        embeds = pack.looks.targets(embed_looks(track, pack, words)[0])
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    return _chain(track, place, driver, **common).planned(recipe, bounds), None


def _chain(
    track: SoundTrack,
    place: PaintedRegion,
    driver: AlignedSound,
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
    sampler = FireSampler
    baseline_fills = recipe.region.fill is True and recipe.method not in ("auto", "soundini")
    if (recipe.effect.look < 4 and not terms) or baseline_fills:
        from soundini.legacy.keyframes import EarlierSampler

        sampler = EarlierSampler
    elif isinstance(pack.joint, PhraseSpace) and not words:
        embeds = embed_track(follow_moments(track, pack), pack.joint)
    needs = sampler.needs_of(pack, recipe, has_terms=bool(terms))
    has_canvases = not needs.isdisjoint({"tile", "plate"})
    if has_canvases:  # they outlast a pause, which is no other sound
        heard = last_heard(cues.strength)
        embeds, shown = embeds[heard], replace(shown, shares=shown.shares[heard])
    dynamics = Dynamics.of(cues, driver, shown, recipe.sampling.drift.speed, words)
    steady = targets = embeds
    if pack.has_looks:
        steady = pack.looks.without_land(pack.looks.targets(embeds), dynamics.look)
        targets = pack.looks.by_intensity(steady, dynamics.intensity)
    return sampler(
        pack=pack,
        recipe=recipe,
        cues=cues,
        terms=terms,
        embeds=targets,
        steady=steady,
        dynamics=dynamics,
        heard="" if words else shown.main_look(cues.strength),
        palette=Palette.of(pack.looks, embeds)
        if pack.has_looks
        else Palette.plain(dynamics.look.tolist()),
        needs=needs,
        place=place,
        is_outlined=place.spills or not recipe.region.feather,
        is_thing=place.is_thing,
        is_overlaid=has_canvases and place.is_a(is_overlaid),
        **common,
    )
