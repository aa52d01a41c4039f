"""Choose the sampler of a pass, by its models and its method."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from torch import Tensor

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.materials.course import last_heard
from soundini.materials.looks import ShownLooks
from soundini.materials.painting import PaintedRegion, Painting
from soundini.paper.packs.pack import ModelPack, paints
from soundini.paper.sampling.canvases import CanvasSampler, is_overlaid, uses_canvases
from soundini.paper.sampling.chain import ChainSampler
from soundini.paper.sampling.dynamics import Dynamics
from soundini.paper.sampling.frames import FrameSampler
from soundini.paper.sampling.methods import refines
from soundini.paper.sampling.palette import Palette
from soundini.paper.sampling.phrases import phrases_of
from soundini.paper.sampling.sampler import Sampler
from soundini.paper.sampling.setup import check_settings
from soundini.paper.sampling.targets import embed_looks, embed_track, typical_targets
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
    embeds, shown = embed_looks(track, pack, words)
    if paints(pack):
        embeds = pack.looks.targets(embeds)
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    return _chain(embeds, shown, place, driver, **common).planned(recipe, bounds), None


def _chain(
    embeds: Tensor,
    shown: ShownLooks,
    place: PaintedRegion,
    driver: AlignedSound,
    *,
    pack: ModelPack,
    recipe: Recipe,
    cues: Cues,
    **common: Any,
) -> ChainSampler:
    """Choose the targets of a chain, and where it is sampled."""
    words = recipe.guidance.words
    has_canvases = uses_canvases(pack, recipe)
    if has_canvases:  # they outlast a pause, which is no other sound
        heard = last_heard(cues.strength)
        embeds, shown = embeds[heard], replace(shown, shares=shown.shares[heard])
    dynamics = Dynamics.of(cues, driver, shown, recipe.sampling.drift.speed, words)
    common |= {
        "pack": pack,
        "recipe": recipe,
        "cues": cues,
        "dynamics": dynamics,
        "heard": "" if words else shown.main_look(cues.strength),
        "palette": Palette.of(pack.looks, embeds) if pack.has_looks else None,
        "is_outlined": place.spills or not recipe.region.feather,
        "is_thing": place.is_thing,
    }
    if not pack.has_looks:
        return ChainSampler(embeds=embeds, **common)
    steady = pack.looks.without_land(pack.looks.targets(embeds), dynamics.look)
    targets = pack.looks.by_intensity(steady, dynamics.intensity)
    if not has_canvases:
        return ChainSampler(embeds=targets, **common)
    overlaid = place.is_a(is_overlaid)
    return CanvasSampler(embeds=targets, steady=steady, place=place, is_overlaid=overlaid, **common)
