"""Check that a pack's networks support the settings of a recipe, and configure the networks for them."""

from soundini.config.recipe import Recipe
from soundini.errors import ConfigError
from soundini.method.prior import ClassLabel
from soundini.models.flow.raft import RAFTFlow
from soundini.models.joint.protocol import OffloadsTowers
from soundini.models.packs.pack import ModelPack


def check_settings(pack: ModelPack, recipe: Recipe) -> None:
    """Raise an error for settings that the prior does not support, or for a text prompt without a text encoder."""
    if recipe.guidance.words:
        _ = pack.text_space  # raises an error if CLIP is not installed
    check_prior(pack, recipe.sampling.cfg_scale, recipe.sampling.class_label)


def check_prior(pack: ModelPack, cfg_scale: float, label: ClassLabel) -> None:
    """Raise an error for a classifier-free guidance scale or a class label that the prior does not support."""
    if cfg_scale != 1 and not pack.denoiser.reads_text:
        raise ConfigError(
            "the prior of {models} reads no text; leave sampling.cfg_scale out", models=pack.name
        )
    if label == "random":
        return
    if (classes := pack.denoiser.num_classes) is None:
        raise ConfigError(
            "the prior of {models} knows no classes; leave sampling.class_label out",
            models=pack.name,
        )
    if not 0 <= label < classes:
        raise ConfigError(
            "sampling.class_label is {label}, but {models} knows classes 0 to {last}; use one of "
            "them, or random",
            label=label,
            models=pack.name,
            last=classes - 1,
        )


def set_up_models(pack: ModelPack, recipe: Recipe) -> None:
    """Check the settings, and set up the models for them. A second call changes nothing."""
    check_settings(pack, recipe)
    pack.denoiser.set_up(recipe)
    if recipe.compute.offloads:
        if isinstance(pack.joint, OffloadsTowers):
            pack.joint.offload()
        if isinstance(pack.flow, RAFTFlow) and recipe.guidance.flow_on == "source":
            pack.flow.to("cpu")  # RAFT moves back when the next window calls it
