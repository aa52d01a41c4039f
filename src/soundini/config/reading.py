"""Tell whether an edit uses a setting, so that a setting without effect can be rejected or dropped.

An edit either samples frames by diffusion, samples only the texture of a material, or samples nothing, as a drawn effect does.
"""

from soundini.config.recipe import BASELINE_OF_SECTION, BASELINES, Recipe, is_tuning

_TEXTURE_SETTINGS = (
    *("sampling.method", "sampling.steps", "sampling.start", "sampling.eta"),
    *("guidance.lambda_sound", "guidance.lambda_directional", "guidance.lambda_range"),
    *("guidance.min_change", "guidance.augment.", "region.size", "window.frames", "window.stride"),
)
"""Names or prefixes of the settings that are used when a material's texture is sampled."""
_TEMPORAL_SETTINGS = (
    *("sampling.noise", "guidance.lambda_directional", "guidance.min_change"),
    *("guidance.lambda_flow", "guidance.smooth", "guidance.flow_on"),
)
"""Settings for consistency between frames, which the baselines ignore."""
_DENOISING_SETTINGS = (
    *("sampling.method", "sampling.steps", "sampling.start", "sampling.coarse", "sampling.eta"),
    *("sampling.class_label", "sampling.cfg_scale", "guidance.gradient", "guidance.limit"),
)
"""Settings of the denoising loop, which the baseline ``vqgan-clip`` does not have."""


def is_read(name: str, recipe: Recipe, *, samples_frames: bool, samples_textures: bool) -> bool:
    """Return whether the setting with the dotted name ``name`` has any effect on an edit with this recipe."""
    if baseline := BASELINE_OF_SECTION.get(name.partition(".")[0]):
        return samples_frames and recipe.method == baseline
    guidance = recipe.guidance
    if name == "guidance.lambda_text":  # 0 turns the text off in every kind of edit
        is_guiding = bool(guidance.text) and (samples_frames or samples_textures)
        return is_guiding or not guidance.lambda_text
    if name == "guidance.lambda_sound" and guidance.words:
        return False
    if name == "sampling.drift.speed":
        return recipe.method not in BASELINES
    if not (is_tuning(name) or name == "region.fill"):
        return True
    if name == "sampling.eta" and recipe.sampling.method != "ddim":
        return False
    if not samples_frames:
        return samples_textures and name.startswith(_TEXTURE_SETTINGS)
    if recipe.method == "vqgan-clip" and name in _DENOISING_SETTINGS:
        return False
    return not (recipe.method in BASELINES and name in _TEMPORAL_SETTINGS)
