"""Turn a recipe (an edit's saved settings) back into a form. It may come from any server or from the command line.

A recipe names its inputs by path and hash. They are looked up by hash among the visitor's uploads. Whatever is missing, or does
not fit into a form, is listed in ``left_out``.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from operator import attrgetter
from pathlib import Path, PurePath
from typing import Any

import numpy as np
from pydantic import ValidationError

from soundini.base.settings_files import read_json
from soundini.config.presets import PIPELINE, differing
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import (
    PRESET_PACKS,
    SELF,
    AddedSound,
    is_sampled,
    preset_for,
    recipe_of_next_sound,
    way_of,
)
from soundini.editing.request.encoder import with_auto_encoder
from soundini.editing.request.part import part_bounds
from soundini.editing.request.paths import is_mask_file, keyed_path
from soundini.editing.request.record import Record, dropped_from, read_request
from soundini.editing.request.starting import WITHOUT_FRAMES, carried_over
from soundini.errors import ConfigError
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.scene.masks.images import mask_png
from soundini.scene.masks.shapes import ShapeKind, shape_mask
from soundini.web.form import FIELD_SETTINGS, READY, EditForm, FurtherSound
from soundini.web.synthetic_sounds import SYNTHESES, Synthesis, add_synthetic_sound
from soundini.web.uploads import FILE_NAMES, Uploads, clean_label
from soundini.web.views import FileKind, Restored

NAMES = "names"
"""Key under which an exported recipe holds the visitor's names for its files."""
_MAX_DILATION = 512.0
"""Maximum absolute value of the form's field ``dilate``, in pixels."""
_SHAPES: tuple[ShapeKind, ...] = ("box", "ellipse", "polygon")
_FURTHER_SOUND_SETTINGS = {
    name: FIELD_SETTINGS[name] for name in FurtherSound.model_fields.keys() & FIELD_SETTINGS
}
"""The recipe setting for each field of an additional sound."""
_EFFECT_SETTINGS = "effect.settings"


class RecipeImport:
    """Imports the recipe at ``path`` for one visitor. Its embedded masks and synthetic sounds are added to their uploads."""

    def __init__(self, path: Path, uploads: Uploads, owner: str) -> None:
        self._path = path
        self._uploads = uploads
        self._owner = owner
        record = Record.read(path)
        self._hashes, self._carried_masks = (record.inputs, record.masks) if record else ({}, {})
        self._request = read_request(path)

    def restore(self, server_models: str, server_prior: str) -> Restored:
        request = self._request
        recipe, fields, left_out = _recipe_fields(request, server_models, server_prior)
        video = self._file_id("video", request.get("video"))
        sound = self._file_id("sound", request.get("sound", ""))
        region, has_region = self._region_fields(video)
        corrections, has_corrections = self._correction_fields(request.get("mask", {}))
        also = [
            self._further_sound(AddedSound.model_validate(stored), recipe)
            for stored in request.get("also", ())
        ]
        if not all(also):
            left_out.append("also")
        layer = PurePath(str(request.get("layer"))).suffix[1:]
        fields |= {
            "video": video,
            "sound": sound,
            "start": request.get("start"),
            "end": request.get("end"),
            "layer": layer if layer in ("mov", "webm") else None,
            "also": list(filter(None, also)),
        }
        try:
            form = EditForm.model_validate(fields | region | corrections)
        except ValidationError as error:
            raise ConfigError(
                "{file}: {where} has a value that the page cannot use; correct the file",
                file=self._path,
                where=".".join(map(str, error.errors()[0]["loc"])),
            ) from None
        found = {"video": video, "sound": sound, "mask": has_region and has_corrections}
        missing = [kind for kind, is_found in found.items() if request.get(kind) and not is_found]
        return Restored(
            form=form,
            left_out=(*missing, *left_out, *dropped_from(self._path)),
            names={kind: label for kind in missing if (label := self._label(kind))},
        )

    def _file_id(self, kind: FileKind, name: object) -> str:
        """Return the id of the upload that matches a file name in the recipe, or an empty string."""
        if kind == "sound" and name == SELF:
            return SELF
        sha256 = self._hashes.get(str(name), "")
        if kind == "mask" and sha256 in self._carried_masks:
            return self._uploads.keep(self._owner, kind, self._carried_masks[sha256], "mask.png")
        file_id = self._uploads.by_hash(self._owner, sha256, kind) or ""
        if kind == "sound" and not file_id:
            with suppress(KeyError, TypeError, ValueError, ConfigError):  # left as missing
                synthesis = Synthesis.model_validate(read_json(self._path)[SYNTHESES][sha256])
                return add_synthetic_sound(self._uploads, self._owner, synthesis).id
        return file_id

    def _label(self, kind: str) -> str:
        """Return the original file name of the recipe's ``video`` or ``sound``, or an empty string."""
        names = read_json(self._path).get(NAMES)
        label = names.get(kind) if isinstance(names, dict) else None
        file_name = PurePath(str(self._request.get(kind, ""))).name
        return clean_label(
            str(label or ("" if file_name in FILE_NAMES.values() else file_name)), ""
        )

    def _painted_mask(self, text: str) -> dict[str, Any] | None:
        """Convert ``FRAME=PATH`` to a mask of a form, or return None if the visitor lacks the file."""
        frame, path = keyed_path(text)
        file_id = self._file_id("mask", path)
        return {"frame": frame or 0, "file": file_id} if file_id else None

    def _region_fields(self, video: str) -> tuple[dict[str, Any], bool]:
        """Return the form fields that say where to edit, and whether they capture the recipe's mask completely.

        A shape that a form cannot express becomes a painted mask, if the visitor has the ``video``.
        """
        mask = self._request.get("mask", {})
        for name in ("whole_frame", "region", "object"):
            if mask.get(name):
                return {name: mask[name]}, True
        size = self._uploads.facts(self._owner, video).size if video else None
        for kind in _SHAPES:
            if mask.get(kind) is None:
                continue
            if (shares := _shape_in_fractions(kind, mask[kind], size)) is not None:
                return {kind: shares}, True
            if size is None:
                return {}, False
            painted = shape_mask(kind, mask[kind], size)
            if painted.min() > 0.5:  # a mask that is all white would be refused
                return {"whole_frame": True}, True
            with self._uploads.open(self._owner, video) as reader:
                first, _ = part_bounds(reader, self._request.get("start"), None)
            file_id = self._uploads.keep(self._owner, "mask", mask_png(painted), "shape.png")
            return {"masks": [{"frame": first, "file": file_id}]}, True
        masks = [self._painted_mask(text) for text in mask.get("paths", ())]
        return {"masks": list(filter(None, masks))}, all(masks)

    def _correction_fields(self, mask: Mapping[str, Any]) -> tuple[dict[str, list[Any]], bool]:
        """Return the fields ``add`` and ``keep``, and whether all of their mask files were found."""
        fields = {
            name: [self._painted_mask(x) if is_mask_file(x) else x for x in mask.get(name, ())]
            for name in ("add", "keep")
        }
        is_complete = all(map(all, fields.values()))
        return {name: list(filter(None, items)) for name, items in fields.items()}, is_complete

    def _further_sound(self, added: AddedSound, first_recipe: Recipe) -> dict[str, Any]:
        """Return the fields of an additional sound, or an empty dict if a form cannot express it or a file is missing."""
        settings = differing(added.recipe, recipe_of_next_sound(first_recipe))
        values = {name: settings.pop(x, None) for name, x in _FURTHER_SOUND_SETTINGS.items()}
        settings.pop("region.spread", None)  # follows from the region
        masks = [self._painted_mask(text) for text in added.mask.paths]
        sound = self._file_id("sound", added.sound)
        corrections, has_corrections = self._correction_fields(dict(added.mask))
        has_files = has_corrections and all(masks) and (sound or not added.sound)
        has_shape = added.mask.model_dump(exclude_defaults=True).keys() & {*_SHAPES}
        fits = all(name.startswith(("sound.", _EFFECT_SETTINGS)) for name in settings)
        if not has_files or not fits or has_shape or added.driven_by:
            return {}
        return {
            "sound": sound,
            "masks": masks,
            "settings": _assignments(settings),
            **added.mask.model_dump(include={"whole_frame", "region", "object"}),
            **corrections,
            **{name: value for name, value in values.items() if value is not None},
        }


def _recipe_fields(
    request: Mapping[str, Any], models: str, prior: str
) -> tuple[Recipe, dict[str, Any], list[str]]:
    """Adapt the first sound's recipe to the server's models and prior.

    Returns:
        The adapted recipe, the form fields that reproduce it, and the names of the settings that are lost.
    """
    recipe = with_auto_encoder(request["recipe"])
    default = SMALL_PACK if recipe.samples_frames and models in WITHOUT_FRAMES else models
    used = request.get("models", default)
    way = way_of(recipe, used)
    generate = way == "paper" and (used == SMALL_PACK or models in WITHOUT_FRAMES)
    is_material = used in (READY_PACK, LIGHT_PACK) and used != models and recipe.method != "drawn"
    models, prior = (SMALL_PACK, prior) if generate else (used if is_material else models, "")
    has_other_models = (used, request.get("prior", "")) != (models, prior)
    if generate and has_other_models:
        former = used if used in PRESET_PACKS else EMBEDDED
        recipe = carried_over(recipe, former, SMALL_PACK, PIPELINE, prior, with_sampling=False)
    elif way == "effect" and is_sampled(Recipe(), models) and used != models:
        recipe = recipe.replace(method="drawn")
    preset = "fast" if recipe.preset == models and is_material else recipe.preset
    preset = PIPELINE if generate else preset
    changed = differing(recipe, preset_for(models, preset, prior))

    fields = {field: attrgetter(setting)(recipe) for field, setting in FIELD_SETTINGS.items()}
    fields |= {"generate": generate, "preset": preset}
    if "method" not in changed:
        del fields["method"]
    if changed.keys().isdisjoint(("region.feather", "region.explicit_feather")):
        del fields["feather"]
    if generate or is_material:
        changed.pop("guidance.text", None)
        fields["description"] = recipe.guidance.text
        fields["material"] = READY if recipe.guidance.text and used == READY_PACK else ""
    if changed.get("compute.chunk") == 0:  # the server chooses the same, if its memory allows
        del changed["compute.chunk"]
    left_out = [name for name in changed if name.startswith("compute.")]  # the server chooses these
    handled = {*FIELD_SETTINGS.values(), *left_out, "region.explicit_feather"}
    fields["settings"] = _assignments({x: changed[x] for x in changed if x not in handled})
    fields["dilate"] = max(-_MAX_DILATION, min(_MAX_DILATION, recipe.region.dilate))
    if fields["dilate"] != recipe.region.dilate:
        left_out.append("region.dilate")
    if has_other_models or request.get("listener"):
        left_out.append("models")
    return recipe, fields, left_out


def _assignments(values: Mapping[str, Any]) -> list[str]:
    """Write settings as ``name=value``. Each setting of the effect gets a line of its own."""
    flat = dict(values)
    flat |= {
        f"{_EFFECT_SETTINGS}.{x}": value for x, value in flat.pop(_EFFECT_SETTINGS, {}).items()
    }
    return [f"{name}={json.dumps(value)}" for name, value in flat.items()]


def output_hash(recipe_path: Path) -> str:
    """Return the sha256 that a recipe states for its output, or an empty text."""
    with suppress(OSError, ValueError):
        match read_json(recipe_path):
            case {"output": {"sha256": str(sha256)}}:
                return sha256
    return ""


def _shape_in_fractions(
    kind: ShapeKind, text: str, size: tuple[int, int] | None
) -> list[float] | None:
    """Convert a box or an ellipse to fractions of a frame of ``size`` (height, width). Return None if a form cannot hold it."""
    try:
        values = [float(part) for part in text.split(",")]
    except ValueError:
        return None
    if kind == "polygon" or len(values) != 4:
        return None
    is_in_pixels = max(map(abs, values)) > 1 or "." not in text
    if is_in_pixels:
        if size is None:
            return None
        pairs, frame = np.reshape(values, (2, 2)), size[::-1]
        if kind == "box":  # crop it to the frame
            pairs = np.diff(pairs.cumsum(0).clip(0, frame), axis=0, prepend=0)
        values = (pairs / frame).ravel().tolist()
    return values if max(map(abs, values)) <= 1 else None
