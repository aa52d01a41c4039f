"""Prepare the recipe (an edit's settings and inputs) for download, as JSON or inside an MP4, and read it back from either.

An exported recipe must reproduce the edit on any machine, so it embeds its masks. It reveals none of the server's paths.
"""

import base64
import hashlib
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import Any
from uuid import UUID

from soundini.base.settings_files import MAX_JSON_BYTES, read_json
from soundini.editing.request.edit import MaskRequest
from soundini.editing.request.paths import resolve_named
from soundini.media.containers import boxes, read_at
from soundini.scene.masks.files import read_mask_image
from soundini.scene.masks.images import mask_png, picture_size

_BOX_TYPE = b"uuid" + UUID("5b3f9c0e-6a41-4d0c-9f7e-2c8a51d0e6b4").bytes
"""Type of the MP4 box that contains a recipe. ISO/IEC 14496-12 reserves ``uuid`` for such extensions."""
_MAX_BOXES = 1000


def exported_recipe(path: Path) -> dict[str, Any]:
    """Read a recipe, add the masks of all its sounds, and cut the server's folders from the names of its models."""
    content: dict[str, Any] = read_json(path)
    request, masks = content["request"], {}
    labels = [
        (name, sound["recipe"]["region"].get("label"))
        for sound in (request, *request.get("also", ()))
        for name in MaskRequest.model_validate(sound["mask"]).files
    ]
    labelled = {name for name, label in labels if label}
    for name in dict(labels):
        if (file := Path(resolve_named(path.parent, str(name)))).is_file():
            data = file.read_bytes() if name in labelled else _reencoded_mask(file)
            content["inputs"][name.as_posix()] = sha256 = hashlib.sha256(data).hexdigest()
            masks[sha256] = base64.b64encode(data).decode()
    for name in ("models", "prior", "listener"):
        if str(request.get(name)).startswith(("..", "/")):
            request[name] = Path(request[name]).name
    if "name" in content.get("models", {}):
        content["models"]["name"] = Path(content["models"]["name"]).name
    return {**content, "carried_masks": masks} if masks else content


def _reencoded_mask(file: Path) -> bytes:
    """Re-encode a mask. A mask cut out of a photograph would otherwise leak the photograph's pixels and GPS position."""
    width, height = picture_size(file)
    return mask_png(read_mask_image(file, (height, width)))


def recipe_box(recipe: str) -> bytes:
    """Encode a recipe as a box to append to an MP4. Return no bytes if it exceeds the size limit for reading it back."""
    content = _BOX_TYPE + recipe.encode()
    size = 4 + len(content)
    return b"" if len(content) > MAX_JSON_BYTES else size.to_bytes(4, "big") + content


def recipe_inside(path: Path) -> bytes | None:
    """Read the recipe in an MP4, or return None if there is none."""
    end = path.stat().st_size
    with path.open("rb") as file:
        for _, offset, size in islice(boxes(path), _MAX_BOXES):
            if offset + size > end:
                return None
            file.seek(offset + 4)
            if (
                file.read(len(_BOX_TYPE)) == _BOX_TYPE
                and size - 4 - len(_BOX_TYPE) <= MAX_JSON_BYTES
            ):
                return file.read(size - 4 - len(_BOX_TYPE))
    return None


@contextmanager
def recipe_file(path: Path) -> Iterator[Path | None]:
    """Yield a JSON file with the recipe, from a JSON file or an MP4, or None if the MP4 has none."""
    if is_json(path):
        yield path
        return
    inside = recipe_inside(path)
    if inside is None:
        yield None
        return
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder) / path.name
        copy.write_bytes(inside)
        yield copy


def is_json(path: Path) -> bool:
    return read_at(path, 0, 64).lstrip().startswith(b"{")
