"""Plan the jobs of releases 0.13 to 0.15, which stored no plan."""

from dataclasses import replace

from soundini.sampling.keyframes.chain import ChainSampler
from soundini.sampling.windows.plan import SHAPE_NOISE, Keyframe
from soundini.sampling.windows.sampler import Sampler

_RELEASES = ("0.13.", "0.14.", "0.15.")


def as_begun_by(release: str, sampler: Sampler) -> Sampler:
    """Go on overlaying a background that fills the frame. Finished windows hold such frames, where today's are tiles."""
    if (
        not (isinstance(sampler, ChainSampler) and release.startswith(_RELEASES))
        or sampler.recipe.region.fill is True
    ):
        return sampler
    each = zip(sampler.kinds, sampler.overlaid, strict=True)
    return replace(
        sampler, kinds=["frame" if overlaid and kind == "tile" else kind for kind, overlaid in each]
    )


def as_planned_by(release: str, keyframe: Keyframe) -> Keyframe:
    """Restore the noise and the guidance of those releases, so that a fire keeps its look when its job resumes."""
    if keyframe.kind != "fire" or not release.startswith(_RELEASES):
        return keyframe
    added = ("guidance__strength", "sampling__see")
    settings = {name: value for name, value in keyframe.settings.items() if name not in added}
    return replace(keyframe, noise_level=SHAPE_NOISE, settings=settings)
