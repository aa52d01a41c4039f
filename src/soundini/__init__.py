"""Edit a video so that it follows a sound."""

from importlib import import_module
from typing import TYPE_CHECKING

from soundini.errors import ConfigError, MaskError, MediaError, ModelError, SoundiniError

if TYPE_CHECKING:
    from soundini.config.presets import load_preset
    from soundini.config.recipe import Recipe
    from soundini.editing.editor import EditResult, SoundEditor, edit_file
    from soundini.masks.parts import masks_of_parts
    from soundini.media.layer import layer
    from soundini.media.sound import Sound, load_sound
    from soundini.method.context import GuidanceContext, GuidanceTerm
    from soundini.method.encoder import EmbedsImages
    from soundini.method.loop import denoise
    from soundini.method.prior import Prior
    from soundini.method.terms import WeightedTerm, WindowInputs
    from soundini.method.total_loss import SoundiniLoss
    from soundini.paper.pipeline.pipeline_soundini import SoundiniPipeline

__version__ = "0.38.0"

_LAZY = {
    "EditResult": "soundini.editing.editor",
    "EmbedsImages": "soundini.method.encoder",
    "GuidanceContext": "soundini.method.context",
    "GuidanceTerm": "soundini.method.context",
    "Prior": "soundini.method.prior",
    "Recipe": "soundini.config.recipe",
    "Sound": "soundini.media.sound",
    "SoundEditor": "soundini.editing.editor",
    "SoundiniLoss": "soundini.method.total_loss",
    "SoundiniPipeline": "soundini.paper.pipeline.pipeline_soundini",
    "WeightedTerm": "soundini.method.terms",
    "WindowInputs": "soundini.method.terms",
    "denoise": "soundini.method.loop",
    "edit_file": "soundini.editing.editor",
    "layer": "soundini.media.layer",
    "load_preset": "soundini.config.presets",
    "load_sound": "soundini.media.sound",
    "masks_of_parts": "soundini.masks.parts",
}

__all__ = [
    "ConfigError",
    "EditResult",
    "EmbedsImages",
    "GuidanceContext",
    "GuidanceTerm",
    "MaskError",
    "MediaError",
    "ModelError",
    "Prior",
    "Recipe",
    "Sound",
    "SoundEditor",
    "SoundiniError",
    "SoundiniLoss",
    "SoundiniPipeline",
    "WeightedTerm",
    "WindowInputs",
    "__version__",
    "denoise",
    "edit_file",
    "layer",
    "load_preset",
    "load_sound",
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
