"""Choose the sampler of a pass, by its models and its method."""

from collections.abc import Callable, Sequence

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.hearing.triggers import Trigger
from soundini.materials.painting import Painting
from soundini.paper.loop.setup import check_settings
from soundini.paper.loop.window import OwnTerm
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.targets import (
    embed_passages,
    embed_track,
    typical_targets,
    with_trained_encoder,
)
from soundini.placement.placement import Placements
from soundini.sampling.frames import FrameSampler
from soundini.sampling.phrases import phrases_of
from soundini.sampling.pictures.plan import check_pipeline, plan_pipeline
from soundini.sampling.textures.sampler import plan_textures
from soundini.sampling.windows.sampler import Sampler
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.hearing import SoundTrack


def plan_sampling(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    write_cues: Callable[[Sequence[Trigger]], Cues],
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
    pack = pack.with_prior_for(pipeline=recipe.window.is_pipeline)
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
    if recipe.window.is_pipeline:
        sampler = plan_pipeline(track, placements, driver, write_cues, **common)
        return sampler.planned(recipe, bounds), None
    # In a chain, words take the place of the sound, so the encoder has to read them.
    is_chained = recipe.window.chained and (pack.reads_texts or not words)
    if not pack.samples_materials and not is_chained:
        embeds = typical_targets(embed_track(track, pack.joint), pack.joint, recipe.sound.typical)
        embeds = with_trained_encoder(embeds, track, pack)
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    if pack.samples_materials and recipe.method in ("auto", "soundini"):
        sampler, painting = plan_textures(track, driver, placements, **common)
        return sampler.planned(recipe, bounds), painting
    if pack.samples_materials:
        embeds = pack.looks.targets(embed_passages(track, pack, words))
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds), None
    from soundini.legacy.keyframes.choice import plan_chain

    return plan_chain(track, placements, driver, write_cues, **common).planned(recipe, bounds), None
