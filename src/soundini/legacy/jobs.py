"""Plan the jobs of releases 0.13 to 0.15, which stored no plan."""

from dataclasses import replace

from soundini.config.recipe import Recipe
from soundini.legacy.keyframes.chain import KeyframeSampler
from soundini.masks.parts import BACKGROUND
from soundini.placement.region import Region
from soundini.sampling.windows.plan import SHAPE_NOISE, PlanEntry
from soundini.sampling.windows.sampler import Sampler

_RELEASES = ("0.13.", "0.14.", "0.15.")


def as_begun_by(release: str, sampler: Sampler, recipe: Recipe, region: Region) -> Sampler:
    """Plan the windows of a job. In those releases a shot without ground or sky was overlaid, or spared if another had any."""
    if not (isinstance(sampler, KeyframeSampler) and release.startswith(_RELEASES)):
        return sampler.planned(recipe, region.bounds)
    kinds, bounds = list(sampler.entry_kinds), list(region.bounds)
    has_better = bool({*region.suited} - {"", BACKGROUND})
    for row in (row for row, name in enumerate(region.suited) if name == BACKGROUND):
        if has_better:
            bounds[row] = None
        elif sampler.overlaid[row] and kinds[row] == "tile" and recipe.region.fill is not True:
            kinds[row] = "frame"
    return replace(sampler, entry_kinds=kinds).planned(recipe, bounds)


def as_planned_by(release: str, keyframe: PlanEntry) -> PlanEntry:
    """Restore the noise and the guidance of those releases, so that a fire keeps its look when its job resumes."""
    if keyframe.kind != "fire" or not release.startswith(_RELEASES):
        return keyframe
    added = ("guidance__strength", "sampling__see")
    settings = {name: value for name, value in keyframe.settings.items() if name not in added}
    return replace(keyframe, noise_level=SHAPE_NOISE, settings=settings)
