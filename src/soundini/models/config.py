"""Read ``pack.json``, the description of a model pack."""

from collections.abc import Mapping
from importlib import resources
from pathlib import Path
from typing import Any

from soundini.base.settings_files import read_json
from soundini.errors import ModelError
from soundini.migration.records import Migrated, migrate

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
"""Changes to presets for a prior that does not see the source, unless its pack has changes of its own."""
_DEBUG = {"fast": {"sampling.steps": 1}, "quality": {"sampling.steps": 4}}
"""Changes of the pack ``debug``, whose random prior gains nothing by more steps."""


def embedded_folder() -> Path:
    return Path(str(resources.files("soundini.models") / EMBEDDED))


def slim_folder() -> Path:
    """Return the folder of the prior that ``paper-small`` has in the pipeline."""
    return embedded_folder().with_name("slim")


def read_config(folder: Path) -> dict[str, Any]:
    """Read ``pack.json``. Without it, a pack is named like its folder."""
    return _read_migrated(folder).record


def dropped_from_pack(models: str) -> tuple[str, ...]:
    """Name the settings that a user's pack changes, and that no longer exist."""
    return _read_migrated(Path(models)).dropped if _is_own(models) else ()


def _is_own(models: str | Path) -> bool:
    return str(models) != EMBEDDED and Path(models).is_dir()


def _read_migrated(folder: Path) -> Migrated:
    path = folder / PACK_FILE
    if not path.exists():
        return Migrated({"name": folder.name})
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
    return migrate("pack", config)


def preset_changes(models: str | Path, preset: str) -> Mapping[str, Any]:
    """Return a pack's changes to a preset, by dotted name."""
    if str(models) == "debug":
        return _DEBUG.get(preset, {})
    if not _is_own(models):
        return {}
    config = read_config(Path(models))
    usual = {} if config.get("sees_source") else _WITHOUT_SOURCE
    return config.get("presets", usual).get(preset, {})
