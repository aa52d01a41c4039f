"""Choose the sampler of a pass: of frames, or of the textures of materials."""

from collections.abc import Callable, Sequence

from soundini.config.recipe import Recipe
from soundini.method.terms import OwnTerm
from soundini.models.packs.pack import ModelPack
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.painting import Painting
from soundini.rendering.placement.placement import Placements
from soundini.sampling.pictures.plan import plan_pipeline
from soundini.sampling.pipeline.setup import check_settings
from soundini.sampling.textures.sampler import plan_textures
from soundini.sampling.windows.sampler import Sampler
from soundini.sound.hearing.triggers import Trigger
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import SoundTrack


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
    check_settings(pack, recipe)
    common = {
        "pack": pack,
        "recipe": recipe,
        "cues": write_cues(()),
        "frame_size": placements.region.frame_size,
        "terms": terms,
    }
    if pack.samples_materials:
        sampler, painting = plan_textures(track, driver, placements, **common)
    else:
        sampler, painting = plan_pipeline(track, placements, driver, write_cues, **common), None
    return sampler.planned(recipe, placements.region.bounds), painting
