"""Say which settings of sampling each way of editing reads."""

from soundini.config.recipe import BASELINES, Recipe, is_tuning

_OF_BASELINE: dict[str, str] = dict(zip(("blended", "atlases", "vqgan"), BASELINES, strict=True))
_OF_NEW_MATERIALS = (
    *("sampling.method", "sampling.steps", "sampling.start", "sampling.eta"),
    *("guidance.lambda_sound", "guidance.lambda_directional", "guidance.lambda_range"),
    *("guidance.min_change", "guidance.augment.", "region.size", "window.frames", "window.stride"),
)
_BETWEEN_FRAMES = (
    *("sampling.noise", "guidance.lambda_directional", "guidance.min_change"),
    *("guidance.lambda_flow", "guidance.smooth", "guidance.flow_on"),
)
"""Settings that tie frames together, which the baselines do not."""
_OF_DENOISING = (
    *("sampling.method", "sampling.steps", "sampling.start", "sampling.coarse", "sampling.eta"),
    *("sampling.class_label", "sampling.cfg_scale", "guidance.gradient", "guidance.limit"),
)


def is_read(name: str, recipe: Recipe, *, samples_frames: bool, samples_textures: bool) -> bool:
    """Return whether a setting acts on a sound with some recipe. One that neither samples is drawn or painted."""
    if baseline := _OF_BASELINE.get(name.partition(".")[0]):
        return samples_frames and recipe.method == baseline
    guidance = recipe.guidance
    if name == "guidance.lambda_text":  # with 0, every way ignores the text
        is_target = bool(guidance.text) and (samples_frames or samples_textures)
        return is_target or not guidance.lambda_text
    if name == "guidance.lambda_sound" and guidance.words:
        return False
    if name == "sampling.drift.speed":
        return recipe.method not in BASELINES
    if not (is_tuning(name) or name == "region.fill"):
        return True
    if name == "sampling.eta" and recipe.sampling.method != "ddim":
        return False
    if not samples_frames:
        return samples_textures and name.startswith(_OF_NEW_MATERIALS)
    if recipe.method == "vqgan-clip" and name in _OF_DENOISING:
        return False
    return not (recipe.method in BASELINES and name in _BETWEEN_FRAMES)
