"""The entry point of this package: choose and plan the sampler for one sound, which samples either frames or textures."""

from collections.abc import Callable, Sequence

from soundini.config.recipe import Recipe
from soundini.method.terms import UserTerm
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
    terms: tuple[UserTerm, ...] = (),
) -> tuple[Sampler, Painting | None]:
    """Embed the sound and plan the windows. If only textures are sampled, also plan how they are painted into the frames.

    Args:
        track: the class of sound in each frame.
        write_cues: returns the loudness and the timing of each frame, given the effects whose onsets it should detect.
        placements: where the edit goes in each shot.
        driver: the sound that sets the loudness and the onsets.

    Raises:
        SoundiniError: the models cannot do what the recipe asks for.
    """
    check_settings(pack, recipe)
    if pack.samples_materials:
        cues = write_cues(())
        sampler, painting = plan_textures(pack, recipe, track, cues, placements, driver, terms)
    else:
        sampler = plan_pipeline(pack, recipe, track, write_cues, placements, driver, terms)
        painting = None
    return sampler.planned(recipe, placements.region.bounds), painting
