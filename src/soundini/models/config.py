"""Read ``pack.json``, and find the weights that come with soundini. This needs no torch.

A *pack* is the set of networks for an edit. A user's pack is a folder, whose ``pack.json`` names it and can override presets.
"""

from collections.abc import Mapping
from importlib import resources
from pathlib import Path
from typing import Any

from soundini.base.settings_files import read_json
from soundini.config.migration.records import Migrated, migrate
from soundini.errors import ModelError

PACK_FILE = "pack.json"
EMBEDDED = "embedded"
"""Name of the pack that ships with soundini."""
SLIM_FILE = "slim/diffusion_pytorch_model.safetensors"
"""Key under which recipes and jobs store the weight hash of the *slim prior*, the small diffusion model that soundini ships."""

_DEBUG_SIZES = {"sampling.coarse": 0, "guidance.augment.views": 3, "region.size": 64}
_DEBUG_PRESETS = {
    "fast": _DEBUG_SIZES | {"sampling.steps": 1},
    "quality": _DEBUG_SIZES | {"sampling.steps": 4},
}
"""Preset overrides of the pack ``debug``. Its diffusion model has random weights, so more steps or pixels gain nothing."""


def embedded_folder() -> Path:
    return Path(str(resources.files("soundini.models") / EMBEDDED))


def slim_folder() -> Path:
    """Return the folder of the slim prior, which the pack ``paper-small`` uses."""
    return embedded_folder().with_name("slim")


def read_config(folder: Path) -> dict[str, Any]:
    """Read ``pack.json``. Without it, a pack is named like its folder."""
    return _read_migrated(folder).record


def dropped_from_pack(models: str) -> tuple[str, ...]:
    """List the obsolete settings that a user's pack still overrides."""
    return _read_migrated(Path(models)).dropped if _is_users_pack(models) else ()


def _is_users_pack(models: str | Path) -> bool:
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
    """Return a pack's overrides for a preset, by dotted setting name."""
    if str(models) == "debug":
        return _DEBUG_PRESETS.get(preset, {})
    if not _is_users_pack(models):
        return {}
    return read_config(Path(models)).get("presets", {}).get(preset, {})
