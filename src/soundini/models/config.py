"""Read ``pack.json``, the description of a model pack."""

from collections.abc import Mapping
from importlib import resources
from pathlib import Path
from typing import Any

from soundini.base.settings_files import read_json
from soundini.errors import ModelError

PACK_FILE = "pack.json"
EMBEDDED = "embedded"
"""Name of the pack inside the package."""
SLIM_FILE = "slim/diffusion_pytorch_model.safetensors"
"""Key under which recipes and jobs store the hash of the slim prior's weights."""

_WITHOUT_SOURCE = {
    "fast": {
        "sampling.steps": 10,
        "sampling.start": 0.95,
        "sampling.condition": 4.0,
        "sampling.drift.speed": 0,
        "guidance.strength": 0.045,
        "guidance.gradient": "exact",
        "guidance.settle": 0,
        "region.size": 96,
    },
    "quality": {
        "sampling.steps": 20,
        "sampling.start": 0.95,
        "sampling.repeats": 2,
        "sampling.condition": 3.0,
        "sampling.drift.speed": 0,
        "guidance.strength": 0.03,
        "guidance.gradient": "exact",
        "guidance.lambda_background": 1.0,
        "guidance.settle": 0,
        "region.size": 128,
    },
}
"""Changes to presets for priors that do not see the source. The presets are made for the embedded prior, which does."""


def embedded_folder() -> Path:
    return Path(str(resources.files("soundini.models") / EMBEDDED))


def slim_folder() -> Path:
    """Return the folder of the prior that ``paper-small`` has in the pipeline."""
    return embedded_folder().with_name("slim")


def read_config(folder: Path) -> dict[str, Any]:
    """Read ``pack.json``. Without it, a pack is named like its folder."""
    path = folder / PACK_FILE
    if not path.exists():
        return {"name": folder.name}
    try:
        settings = read_json(path)
    except (OSError, ValueError) as error:
        raise ModelError(
            "cannot read {file}: {why}; fix it or reinstall the pack", file=path, why=error
        ) from None
    config = {"name": folder.name} | settings if isinstance(settings, dict) else {}
    presets = config.get("presets", {})
    valid = isinstance(presets, dict) and all(isinstance(v, dict) for v in presets.values())
    if not valid or not isinstance(config.get("name"), str):
        raise ModelError("{file} does not describe a pack; fix it or reinstall the pack", file=path)
    return config


def preset_changes(models: str | Path, preset: str) -> Mapping[str, Any]:
    """Return a pack's changes to a preset, by dotted name."""
    folder = embedded_folder() if str(models) == EMBEDDED else Path(models)
    if not folder.is_dir():
        return {}
    config = read_config(folder)
    return config.get("presets", {} if config.get("sees_source") else _WITHOUT_SOURCE).get(
        preset, {}
    )
