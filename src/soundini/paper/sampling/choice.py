"""Choose the sampler of a pass, by its models and its method."""

from collections.abc import Sequence

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.paper.packs.pack import ModelPack, paints
from soundini.paper.sampling.frames import FrameSampler
from soundini.paper.sampling.painting import MaterialSampler, embed_materials
from soundini.paper.sampling.sampler import Sampler
from soundini.paper.sampling.targets import embed_track, typical_targets
from soundini.paper.sampling.window import OwnTerm, check_settings
from soundini.soundtrack.hearing import SoundTrack


def plan_sampling(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    cues: Cues,
    bounds: Sequence[Box | None],
    frame_size: tuple[int, int],
    *,
    terms: tuple[OwnTerm, ...] = (),
    spills: bool = False,
) -> Sampler:
    """Embed the sound and plan the windows.

    Args:
        bounds: of the mask in each frame.
        spills: whether a material may reach beyond its region, whatever the recipe says.

    Raises:
        SoundiniError: the models cannot do what the recipe asks for.
    """
    check_settings(pack, recipe)
    common = {
        "pack": pack,
        "recipe": recipe,
        "cues": cues,
        "frame_size": frame_size,
        "terms": terms,
    }
    if not paints(pack):
        embeds = typical_targets(embed_track(track, pack.joint), pack.joint, recipe.sound.typical)
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds)
    materials = embed_materials(track, pack, recipe.guidance.words)
    embeds = pack.looks.targets(materials.embeds)
    if recipe.method not in ("auto", "soundini"):
        return FrameSampler(embeds=embeds, **common).planned(recipe, bounds)
    spills = spills or recipe.region.spread
    sampler = MaterialSampler(embeds=embeds, materials=materials, spills=spills, **common)
    return sampler.planned(recipe, bounds)
