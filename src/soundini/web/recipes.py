"""Restore the form of an edit from its recipe."""

import json
from collections.abc import Callable, Iterable, Mapping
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
from soundini.editing.request.encoder import with_open_encoder
from soundini.editing.request.part import part_bounds
from soundini.editing.request.paths import is_mask_file, keyed_path, sidecar_path
from soundini.editing.request.record import Record, dropped_from, read_request
from soundini.editing.request.starting import WITHOUT_FRAMES, carried_over
from soundini.errors import ConfigError
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.scene.masks.pictures import mask_png
from soundini.scene.masks.shapes import ShapeKind, shape_mask
from soundini.web.form import FIELD_SETTINGS, READY, EditForm, FurtherSound
from soundini.web.limits import in_labels
from soundini.web.syntheses import SYNTHESES, Synthesis
from soundini.web.uploads import CONTENTS, Uploads, clean_label, recipe_file
from soundini.web.views import FileKind, Restored

NAMES = "names"
"""Key of a recipe under which the visitor's names of its files are stored."""
_MASK_LABEL = "mask.png"
_MAX_DILATION = 512.0
"""Pixels that a form can hold."""
_SHAPES: tuple[ShapeKind, ...] = ("box", "ellipse", "polygon")
_SHAPE_LABEL = "shape.png"
_OF_FURTHER = {
    name: FIELD_SETTINGS[name] for name in FurtherSound.model_fields.keys() & FIELD_SETTINGS
}
"""Fields of a further sound that are settings of its recipe."""
_OF_EFFECT = "effect.settings"
_EVERYWHERE = 0.5
"""A mask above this everywhere becomes "the whole frame" in the form, because masks that are all white are refused."""

_Find = Callable[[FileKind, object], str]
"""Returns the id of the visitor's file for a kind and a name in the recipe, or an empty text."""


def restored(
    uploads: Uploads,
    owner: str,
    file_id: str,
    done: Iterable[tuple[Path, EditForm]],
    synthesise: Callable[[Synthesis], str],
    models: str,
    prior: str = "",
) -> Restored:
    """Restore the form from an uploaded recipe, or from an uploaded video that carries one or was made here.

    Args:
        uploads: the visitor's files; painted masks are added to them.
        done: the visitor's finished edits: the video and the form of each.
        synthesise: adds a synthetic sound to those files, and returns its id.
    """
    stored = uploads.find(owner, file_id)
    with recipe_file(stored.path) as recipe:
        output_hash = "" if recipe is None else _output_hash(recipe)
        for video, form in done:
            if _output_hash(sidecar_path(video)) in {stored.sha256, output_hash} - {""}:
                return Restored(form=form)
        if recipe is None:
            raise ConfigError(
                "{file} was not made here; drop its .recipe.json instead", file=stored.label
            )
        with in_labels({recipe: stored.label}):
            return _form_of(
                recipe, uploads, owner, _finder(recipe, uploads, owner, synthesise), models, prior
            )


def _finder(
    path: Path, uploads: Uploads, owner: str, synthesise: Callable[[Synthesis], str]
) -> _Find:
    """Find the files of a recipe by their content. It brings its masks and its synthetic sounds itself."""
    record = Record.read(path)
    hashes = {} if record is None else record.inputs
    carried = {} if record is None else record.masks

    def find(kind: FileKind, name: object) -> str:
        sha256 = hashes.get(str(name), "")
        if kind == "mask" and sha256 in carried:
            return uploads.keep(owner, kind, carried[sha256], _MASK_LABEL)
        found = uploads.by_hash(owner, sha256, kind) or ""
        if kind == "sound" and not found:
            with suppress(KeyError, TypeError, ValueError, ConfigError):  # then it is asked for
                return synthesise(Synthesis.model_validate(read_json(path)[SYNTHESES][sha256]))
        return found

    return find


def _form_of(
    path: Path, uploads: Uploads, owner: str, find: _Find, models: str, prior: str
) -> Restored:
    """Return the form of a recipe, with the files that the visitor has uploaded.

    If the video is one of them, boxes and ellipses in pixels become shares of its frame, and other shapes become painted masks.
    """
    settings = read_request(path)
    recipe = with_open_encoder(settings["recipe"])
    usual = SMALL_PACK if recipe.samples_frames and models in WITHOUT_FRAMES else models
    used = settings.get("models", usual)
    way = way_of(recipe, used)
    generate = way == "paper" and (used == SMALL_PACK or models in WITHOUT_FRAMES)
    is_material = used in (READY_PACK, LIGHT_PACK) and used != models and recipe.method != "drawn"
    is_described = generate or is_material
    models, prior = (SMALL_PACK, prior) if generate else (used if is_material else models, "")
    has_other_models = (used, settings.get("prior", "")) != (models, prior)
    if generate and has_other_models:
        known = used if used in PRESET_PACKS else EMBEDDED
        recipe = carried_over(recipe, known, SMALL_PACK, PIPELINE, prior, with_sampling=False)
    elif way == "effect" and is_sampled(Recipe(), models) and used != models:
        recipe = recipe.replace(method="drawn")
    description = recipe.guidance.text if is_described else None
    preset = "fast" if recipe.preset == models and is_material else recipe.preset
    preset = PIPELINE if generate else preset
    others = differing(recipe, preset_for(models, preset, prior))
    left_out = [name for name in others if name.startswith("compute.")]  # the server chooses these
    elsewhere = {*FIELD_SETTINGS.values(), *left_out, "region.explicit_feather"}
    if others.get("compute.chunk") == 0:  # which it chooses too, if its memory allows
        left_out.remove("compute.chunk")
    if is_described:
        elsewhere.add("guidance.text")
    changed = _assignments({name: others[name] for name in others if name not in elsewhere})
    video = find("video", settings.get("video"))
    sound = str(settings.get("sound", ""))
    sound = sound if sound == SELF else find("sound", sound)
    mask, mask_complete = _mask_fields(settings, find, uploads, owner, video)
    repairs, repairs_complete = _mask_corrections(settings.get("mask", {}), find)
    values = {field: attrgetter(setting)(recipe) for field, setting in FIELD_SETTINGS.items()}
    if "method" not in others:
        values["method"] = "auto"
    if others.keys().isdisjoint(("region.feather", "region.explicit_feather")):
        values["feather"] = None
    values["dilate"] = max(-_MAX_DILATION, min(_MAX_DILATION, recipe.region.dilate))
    if values["dilate"] != recipe.region.dilate:
        left_out.append("region.dilate")
    if has_other_models or settings.get("listener"):
        left_out.append("models")
    also = [
        _further_sound(AddedSound.model_validate(stored), recipe, find)
        for stored in settings.get("also", ())
    ]
    if not all(also):
        left_out.append("also")
    found = {"video": video, "sound": sound, "mask": mask_complete and repairs_complete}
    missing = [name for name, file in found.items() if settings.get(name) and not file]
    layer = PurePath(str(settings.get("layer"))).suffix[1:]
    fields: dict[str, Any] = {
        "video": video,
        "sound": sound,
        "description": description,
        "material": READY if description and used == READY_PACK else "",
        "generate": generate,
        "preset": preset,
        "settings": changed,
        "start": settings.get("start"),
        "end": settings.get("end"),
        "layer": layer if layer in ("mov", "webm") else None,
        "also": [more for more in also if more],
        **values,
        **mask,
        **repairs,
    }
    try:
        form = EditForm.model_validate(fields)
    except ValidationError as error:
        where = ".".join(str(part) for part in error.errors()[0]["loc"])
        raise ConfigError(
            "{file}: {where} has a value that the page cannot use; correct the file",
            file=path,
            where=where,
        ) from None
    names = {name: label for name in missing if (label := _label_of(path, settings, name))}
    return Restored(form=form, left_out=(*missing, *left_out, *dropped_from(path)), names=names)


def _further_sound(effect: AddedSound, first: Recipe, find: _Find) -> dict[str, Any]:
    """Return the fields of a further sound, or none if a form cannot hold them or a file is missing.

    Args:
        first: settings of the first sound.
    """
    own = differing(effect.recipe, recipe_of_next_sound(first))
    fields = {name: own.pop(name, None) for name in _OF_FURTHER.values()}
    own.pop("region.spread", None)  # follows from the region
    masks = [_painted(text, find) for text in effect.mask.paths]
    sound = SELF if effect.sound == SELF else find("sound", effect.sound)
    drawn = effect.mask.model_dump(exclude_defaults=True).keys() & {*_SHAPES}
    repairs, is_complete = _mask_corrections(dict(effect.mask), find)
    others = [name for name in own if not name.startswith(("sound.", _OF_EFFECT))]
    is_found = is_complete and all(masks) and (sound or not effect.sound)
    if not is_found or drawn or others or effect.driven_by:
        return {}
    return {
        "sound": sound,
        "masks": masks,
        "whole_frame": effect.mask.whole_frame,
        "region": effect.mask.region,
        "object": effect.mask.object,
        **repairs,
        "settings": _assignments(own),
        **{name: fields[of] for name, of in _OF_FURTHER.items() if fields[of] is not None},
    }


def _mask_corrections(mask: Mapping[str, Any], find: _Find) -> tuple[dict[str, list[Any]], bool]:
    """Return the fields ``add`` and ``keep`` of a form, and whether all of their masks were found."""
    found = {
        name: [_painted(text, find) if is_mask_file(text) else text for text in mask.get(name, ())]
        for name in ("add", "keep")
    }
    is_complete = all(map(all, found.values()))
    return {name: list(filter(None, own)) for name, own in found.items()}, is_complete


def _painted(text: str, find: _Find) -> dict[str, Any] | None:
    """Return a mask file of a recipe as a form holds it, or None if the visitor does not have it."""
    frame, path = keyed_path(text)
    return {"frame": frame or 0, "file": file} if (file := find("mask", path)) else None


def _assignments(values: Mapping[str, Any]) -> list[str]:
    """Write settings as ``name=value``, each of an effect's own in a line by itself."""
    own = {f"{_OF_EFFECT}.{name}": value for name, value in values.get(_OF_EFFECT, {}).items()}
    return [
        f"{name}={json.dumps(v)}" for name, v in {**values, **own}.items() if name != _OF_EFFECT
    ]


def _label_of(path: Path, settings: dict[str, Any], name: str) -> str:
    """Return a recipe's name for its ``video`` or ``sound``, or an empty text."""
    names = read_json(path).get(NAMES)
    label = names.get(name) if isinstance(names, dict) else None
    file_name = PurePath(str(settings.get(name, ""))).name
    return clean_label(str(label or ("" if file_name in CONTENTS.values() else file_name)), "")


def _output_hash(path: Path) -> str:
    """Return the sha256 of a recipe's output, or an empty text."""
    try:
        content = read_json(path)
    except OSError, ValueError:
        return ""
    output = content.get("output") if isinstance(content, dict) else None
    sha256 = output.get("sha256") if isinstance(output, dict) else None
    return sha256 if isinstance(sha256, str) else ""


def _mask_fields(
    settings: dict[str, Any], find: _Find, uploads: Uploads, owner: str, video: str
) -> tuple[dict[str, Any], bool]:
    """Return the fields of a form that say where to edit, and whether they hold the whole mask of the recipe.

    Args:
        uploads: receives masks that are painted for shapes that a form cannot hold.
        video: id of the video; empty if the visitor does not have it.
    """
    mask = settings.get("mask", {})
    for name in ("whole_frame", "region", "object"):
        if mask.get(name):
            return {name: mask[name]}, True
    size = uploads.facts(owner, video).size if video else None
    for kind in _SHAPES:
        if mask.get(kind) is None:
            continue
        shares = _shares_of(kind, mask[kind], size)
        if shares is not None:
            return {kind: shares}, True
        if size is None:
            return {}, False
        drawn = shape_mask(kind, mask[kind], size)
        if drawn.min() > _EVERYWHERE:
            return {"whole_frame": True}, True
        with uploads.open(owner, video) as reader:
            first, _ = part_bounds(reader, settings.get("start"), None)
        file = uploads.keep(owner, "mask", mask_png(drawn), _SHAPE_LABEL)
        return {"masks": [{"frame": first, "file": file}]}, True
    masks = [_painted(text, find) for text in mask.get("paths", ())]
    return {"masks": list(filter(None, masks))}, all(masks)


def _shares_of(kind: ShapeKind, text: str, size: tuple[int, int] | None) -> list[float] | None:
    """Return a box or an ellipse in shares of the frame, or None if a form cannot hold it."""
    try:
        numbers = [float(part) for part in text.split(",")]
    except ValueError:
        return None
    if kind == "polygon" or len(numbers) != 4:
        return None
    if max(map(abs, numbers)) > 1 or "." not in text:
        if size is None:
            return None
        pairs, frame = np.reshape(numbers, (2, 2)), size[::-1]
        if kind == "box":  # crop it to the frame
            pairs = np.diff(pairs.cumsum(0).clip(0, frame), axis=0, prepend=0)
        numbers = (pairs / frame).ravel().tolist()
    return numbers if max(map(abs, numbers)) <= 1 else None
