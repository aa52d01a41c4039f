"""Plan the jobs of releases 0.13 to 0.15, which sampled flames in the frame and stored no plan."""

from dataclasses import replace

from soundini.sampling.windows.plan import SHAPE_NOISE, Keyframe


def as_planned_by(release: str, keyframe: Keyframe) -> Keyframe:
    """Restore the noise and the guidance of those releases, so that a fire keeps its look when its job resumes."""
    if keyframe.kind != "fire" or not release.startswith(("0.13.", "0.14.", "0.15.")):
        return keyframe
    added = ("guidance__strength", "sampling__see")
    settings = {name: value for name, value in keyframe.settings.items() if name not in added}
    return replace(keyframe, noise_level=SHAPE_NOISE, settings=settings)
