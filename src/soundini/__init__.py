"""Edit a video so that it follows a sound."""

from importlib import import_module
from typing import TYPE_CHECKING

from soundini.errors import ConfigError, MaskError, MediaError, ModelError, SoundiniError

if TYPE_CHECKING:
    from soundini.config.presets import load_preset
    from soundini.config.recipe import Recipe
    from soundini.editing.editor import EditResult, SoundEditor, edit_file
    from soundini.editing.marks import Handle, Markers, handle_of, markers_of
    from soundini.media.layer import layer
    from soundini.media.sound import Sound, load_sound
    from soundini.method.context import GuidanceContext, GuidanceTerm
    from soundini.method.encoder import EmbedsImages
    from soundini.method.loop import denoise
    from soundini.method.prior import Prior
    from soundini.method.terms import WeightedTerm, WindowInputs
    from soundini.method.total_loss import SoundiniLoss
    from soundini.models.joint.protocol import JointSpace
    from soundini.models.packs.pack import ModelPack
    from soundini.sampling.packs import load_pack
    from soundini.sampling.pipeline.pipeline_soundini import (
        SoundiniPipeline,
        SoundiniPipelineOutput,
    )
    from soundini.scene.masks.parts import masks_of_parts

__version__ = "0.43.0"

_LAZY = {
    "EditResult": "soundini.editing.editor",
    "EmbedsImages": "soundini.method.encoder",
    "GuidanceContext": "soundini.method.context",
    "GuidanceTerm": "soundini.method.context",
    "Handle": "soundini.editing.marks",
    "JointSpace": "soundini.models.joint.protocol",
    "Markers": "soundini.editing.marks",
    "ModelPack": "soundini.models.packs.pack",
    "Prior": "soundini.method.prior",
    "Recipe": "soundini.config.recipe",
    "Sound": "soundini.media.sound",
    "SoundEditor": "soundini.editing.editor",
    "SoundiniLoss": "soundini.method.total_loss",
    "SoundiniPipeline": "soundini.sampling.pipeline.pipeline_soundini",
    "SoundiniPipelineOutput": "soundini.sampling.pipeline.pipeline_soundini",
    "WeightedTerm": "soundini.method.terms",
    "WindowInputs": "soundini.method.terms",
    "denoise": "soundini.method.loop",
    "edit_file": "soundini.editing.editor",
    "handle_of": "soundini.editing.marks",
    "layer": "soundini.media.layer",
    "load_pack": "soundini.sampling.packs",
    "load_preset": "soundini.config.presets",
    "load_sound": "soundini.media.sound",
    "markers_of": "soundini.editing.marks",
    "masks_of_parts": "soundini.scene.masks.parts",
}

__all__ = [
    "ConfigError",
    "EditResult",
    "EmbedsImages",
    "GuidanceContext",
    "GuidanceTerm",
    "Handle",
    "JointSpace",
    "Markers",
    "MaskError",
    "MediaError",
    "ModelError",
    "ModelPack",
    "Prior",
    "Recipe",
    "Sound",
    "SoundEditor",
    "SoundiniError",
    "SoundiniLoss",
    "SoundiniPipeline",
    "SoundiniPipelineOutput",
    "WeightedTerm",
    "WindowInputs",
    "__version__",
    "denoise",
    "edit_file",
    "handle_of",
    "layer",
    "load_pack",
    "load_preset",
    "load_sound",
    "markers_of",
    "masks_of_parts",
]


def __getattr__(name: str) -> object:
    """Import names that need torch on first use, which keeps the command line fast."""
    if name in _LAZY:
        return getattr(import_module(_LAZY[name]), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    """Return the public names, for tab completion."""
    return list(__all__)
