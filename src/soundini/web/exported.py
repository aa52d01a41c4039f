"""Make the recipe that leaves the server with a result. It repeats the edit, and tells nothing else."""

import base64
import hashlib
from pathlib import Path
from typing import Any

from soundini.base.settings_files import read_json
from soundini.editing.request.edit import MaskRequest
from soundini.editing.request.paths import resolve_named
from soundini.scene.masks.masks import read_mask_image
from soundini.scene.masks.pictures import mask_png, picture_size


def exported_recipe(path: Path) -> dict[str, Any]:
    """Return a record with its masks in it, and without the server's folders of models."""
    content: dict[str, Any] = read_json(path)
    request, masks = content["request"], {}
    has_labels = bool(request["recipe"]["region"].get("label"))
    for name in MaskRequest.model_validate(request["mask"]).files:
        if (file := Path(resolve_named(path.parent, str(name)))).is_file():
            data = file.read_bytes() if has_labels else _bare_mask(file)
            content["inputs"][name.as_posix()] = sha256 = hashlib.sha256(data).hexdigest()
            masks[sha256] = base64.b64encode(data).decode()
    for name in ("models", "prior", "listener"):
        if str(request.get(name)).startswith(("..", "/")):
            request[name] = Path(request[name]).name
    if "name" in content.get("models", {}):
        content["models"]["name"] = Path(content["models"]["name"]).name
    return {**content, "carried_masks": masks} if masks else content


def _bare_mask(file: Path) -> bytes:
    """Return only what a mask marks. One that was cut out of a photograph holds its pixels and its GPS position."""
    width, height = picture_size(file)
    return mask_png(read_mask_image(file, (height, width)))
