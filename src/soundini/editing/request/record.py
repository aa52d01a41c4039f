"""Read and write the *record* of an edit: the ``.recipe.json`` beside its output, with its request and its results."""

import base64
import hashlib
import json
import platform
from contextlib import suppress
from functools import cache
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any

from pydantic import BaseModel, ValidationError

from soundini import __version__
from soundini.base.files import check_target, file_hash, files_in, write_atomically
from soundini.base.installed import can_run_network
from soundini.base.settings_files import read_json
from soundini.config.migration.records import FORMAT, Migrated, migrate, refuse_newer
from soundini.config.presets import recipe_from
from soundini.editing.request.edit import EditRequest, Way, change_paths
from soundini.editing.request.paths import (
    find_named,
    relative_path,
    resolve_named,
    sidecar_path,
)
from soundini.errors import ConfigError, MediaError
from soundini.media.file_cache import once_per_file
from soundini.models.store import OBJECTS, converted_file, weights_hash

_OUTPUTS = ("output", "layer")
MATTES = "mattes"
"""Key in ``Record.versions`` for the object tracker that made the mattes."""
PARSER = "parser"
"""Key in ``Record.versions`` for the fingerprint of the scene parser."""
_version = cache(version)
_PACKAGES = (
    *("torch", "torchvision", "diffusers", "open-clip-torch", "numpy", "av"),
    *("opencv-python-headless", "soxr", "pillow", "pillow-heif"),
)


def versions() -> dict[str, str]:
    """Return the versions of all packages that influence the bytes of an output."""
    found = {
        "soundini": __version__,
        "python": platform.python_version(),
        "machine": f"{platform.system()} {platform.machine()}",
    }
    for name in _PACKAGES:
        with suppress(PackageNotFoundError):  # the light installation has no torch
            found[name] = _version(name)
    return found


def follower_versions() -> dict[str, str]:
    """Return the version of this machine's object tracker: SAM, or ``rough`` for the fallback tracker."""
    weights = converted_file(OBJECTS)
    if not (weights.is_file() and can_run_network()):
        return {MATTES: "rough"}
    return {MATTES: f"SAM {weights_hash(weights)[:12]}", "transformers": version("transformers")}


class Plugin(BaseModel):
    """The package that an effect comes from."""

    package: str
    version: str


class Record(BaseModel):
    """The ``.recipe.json`` next to an output: the request and the results.

    On disk, paths are relative to its folder, so that it works from anywhere. Missing fields default to empty.
    """

    format: int = FORMAT
    request: EditRequest
    ways: tuple[Way, ...] = ()
    """How each sound was shown: as an effect, as a material, or by the paper's method."""
    versions: dict[str, str] = {}
    inputs: dict[str, str] = {}
    """sha256 of every input file, by its path."""
    models: dict[str, Any] = {}
    plugins: dict[str, Plugin] = {}
    """The effects from other packages, by their names."""
    output: dict[str, Any] = {}
    seconds: dict[str, float] = {}
    sound: dict[str, Any] = {}
    losses: dict[str, Any] = {}
    sampled: dict[str, list[str]] = {}
    """The names of the active losses for each kind of sampled image, such as ``frame`` or ``tile``."""
    seams: dict[str, int | float] | None = None
    carried_masks: Any = None
    """Mask images in base64 by their sha256, see :func:`soundini.web.exported.exported_recipe`."""

    @classmethod
    def read(cls, path: Path) -> Record | None:
        """Read a record, or return None for a plain recipe.

        Raises:
            ConfigError: the file does not exist, or is neither.
        """
        settings = read_request(path)
        if "video" not in settings:
            return None
        try:
            record = cls.model_validate(_read_migrated(path).record | {"request": settings})
        except ValidationError as error:
            raise _damaged(path, error) from None
        inputs = {find_named(path.parent, name): digest for name, digest in record.inputs.items()}
        return record.model_copy(update={"inputs": inputs})

    def write(self, token: str = "") -> Path:
        """Write the record next to its output, by atomic rename."""
        path = sidecar_path(self.request.output)

        def relative(name: str) -> str:
            return relative_path(path.parent, name)

        content = self.model_dump(mode="json", exclude={"carried_masks"})
        content["ways"] = self.request.ways
        content["request"] = change_paths(content["request"], relative)
        content["inputs"] = {relative(name): digest for name, digest in self.inputs.items()}
        write_atomically(path, json.dumps(content, indent=1) + "\n", token)
        return path

    @property
    def masks(self) -> dict[str, bytes]:
        """The embedded mask images by the sha256 of their bytes, without damaged ones."""
        masks = {}
        carried = self.carried_masks if isinstance(self.carried_masks, dict) else {}
        for sha256, text in carried.items():
            with suppress(TypeError, ValueError):
                data = base64.b64decode(text, validate=True)
                if hashlib.sha256(data).hexdigest() == sha256:
                    masks[sha256] = data
        return masks

    def unpack_masks(self, request: EditRequest) -> EditRequest:
        """Write embedded masks whose files are missing, and return the request with their new paths."""
        if all(file.exists() for each in request.per_sound for file in each.mask.files):
            return request
        carried = self.masks

        def unpacked(path: str) -> str:
            sha256 = self.inputs.get(path, "")
            if Path(path).exists() or sha256 not in carried:
                return path
            copy = request.output.with_suffix(f".mask-{sha256[:8]}.png")
            if not copy.is_file() or copy.read_bytes() != carried[sha256]:
                check_target(copy, request.inputs)
                write_atomically(copy, carried[sha256])
            return str(copy)

        also = (x.model_copy(update={"mask": x.mask.with_paths(unpacked)}) for x in request.also)
        mask = request.mask.with_paths(unpacked)
        return request.model_copy(update={"mask": mask, "also": tuple(also)})


def read_request(path: Path) -> dict[str, Any]:
    """Read the settings ``{"recipe": Recipe, ...}`` of a record or a plain recipe file.

    Raises:
        ConfigError: the file does not exist, or is neither.
    """
    content = _read_migrated(path).record
    if "request" not in content:
        return {"recipe": recipe_from(content)}
    if not isinstance(content["request"], dict):
        raise ConfigError("{file}: request is wrong; correct the file", file=path)
    settings = content["request"]
    settings["recipe"] = recipe_from(settings.get("recipe", {}))
    try:
        EditRequest.model_validate(settings)
    except ValidationError as error:
        raise _damaged(path, error) from None
    folder = path.parent
    outputs = {key: resolve_named(folder, settings[key]) for key in _OUTPUTS if settings.get(key)}
    return change_paths(settings, lambda name: find_named(folder, name)) | outputs


def dropped_from(path: Path) -> tuple[str, ...]:
    """List the obsolete settings that a record or a plain recipe file sets to non-default values."""
    return _read_migrated(path).dropped


def _read_migrated(path: Path) -> Migrated:
    try:
        content = read_json(path)
    except (OSError, ValueError) as error:
        raise ConfigError(
            "cannot read the recipe {file}: {why}; name a .recipe.json that soundini wrote",
            file=path,
            why=error,
        ) from None
    if not isinstance(content, dict):
        raise ConfigError(
            "{file} has no settings; name a .recipe.json that soundini wrote", file=path
        )
    refuse_newer(content, path)
    return migrate("edit" if "request" in content else "recipe", content)


def _damaged(path: Path, error: ValidationError) -> ConfigError:
    where = ".".join(str(part) for part in error.errors()[0]["loc"])
    return ConfigError(
        "{file}: {where} is missing or wrong; correct the file", file=path, where=where
    )


_file_hash = once_per_file()(file_hash)
"""Cached, because an edit hashes its inputs twice: when its job begins, and for the record."""


def hash_inputs(request: EditRequest) -> dict[str, str]:
    """Return the sha256 of every input file, and of every file in a folder of masks."""
    from soundini.media.opening import check_readable  # most commands do not need FFmpeg

    hashes = {}
    for path in dict.fromkeys(request.inputs):
        files = [path]
        if path.is_dir():
            files = [p for p in files_in(path) if p.is_file() and p.stat().st_size]
        for file in files:
            check_readable(file)  # a pipe or a device has no end
            try:
                hashes[str(file.absolute())] = _file_hash(file)
            except OSError as error:
                raise MediaError(
                    "{file}: cannot be read ({why})", file=file, why=error.strerror
                ) from None
    return hashes
