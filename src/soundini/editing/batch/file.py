"""Turn a batch file into edit requests. A row expands to all combinations of its videos, sounds, masks and recipes."""

import glob
import itertools
import json
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from soundini.config.migration.records import migrate
from soundini.config.parsing import with_curve
from soundini.config.presets import parse_assignments, preset_names
from soundini.config.recipe import Recipe
from soundini.config.section import settings_from
from soundini.config.short_names import EDIT_OPTIONS
from soundini.editing.batch.keys import RowSettings, SoundSettings, read_added_sound, read_keys
from soundini.editing.batch.memo import memoize
from soundini.editing.batch.place import Place, output_path
from soundini.editing.batch.row import Row
from soundini.editing.request.default import Asked, Start, start_of
from soundini.editing.request.edit import (
    NO_SOUND,
    PRESET_PACKS,
    SELF,
    AddedSound,
    EditRequest,
    MaskRequest,
    recipe_of_next_sound,
)
from soundini.editing.request.paths import keyed_path
from soundini.editing.request.plugins import require_plugins
from soundini.editing.request.record import Record, dropped_from, read_request
from soundini.editing.request.starting import for_other_way, starting_fields, with_options
from soundini.errors import ConfigError, Message, SoundiniError
from soundini.models.config import EMBEDDED
from soundini.models.hub import is_hub_name

MAX_EDITS = 10_000
_PLACEHOLDER = re.compile(r"\{(\w*)\}")


@dataclass(frozen=True)
class BatchPlan:
    """A batch file with one :class:`Row` for each edit.

    Args:
        output: the folder of the outputs.
        manifest: the file that logs how every row ended.
    """

    place: Place
    output: Path
    manifest: Path
    rows: tuple[Row, ...]


class _Sound(NamedTuple):
    """The batch file's keys for one sound, and the parsed settings by their dotted names."""

    keys: SoundSettings
    values: dict[str, Any]


class _Template(NamedTuple):
    """The data shared by all edits of a row that use the same preset or recipe file.

    Args:
        name: the value of ``{recipe}`` in the names of outputs.
        fields: the recipe and the models of the requests.
        drawn_fields: the fallback ``fields`` with the preset ``fast``, or None if the row chose its method explicitly.
        sounds: the first sound and those of ``also``.
    """

    name: str
    row: Row
    fields: dict[str, Any]
    drawn_fields: dict[str, Any] | None
    sounds: list[_Sound]


def read_batch(path: Path, place: Place | None = None) -> BatchPlan:
    """Read a batch file and expand its rows.

    Args:
        place: the folder of everything that is read and written; None for the file's folder.

    Raises:
        ConfigError: the file cannot be read, the output folder cannot be used, or there are too many edits. An error in a
            single row becomes its ``problem``.
    """
    folder, written_rows = read_keys(path)
    if not written_rows:
        raise ConfigError("{file} holds no rows; put at least one there", file=path)
    place = place or Place(path.parent)
    output = place.output_folder(folder)
    templates_of = memoize(partial(_make_templates, place=place), {"video", "name"})
    rows: list[Row] = []
    for where, settings in written_rows.items():
        for row in _expand_row(settings, place, output, templates_of):
            rows.append(replace(row, where=f"{path.name}, {where}", number=len(rows) + 1))
            if len(rows) > MAX_EDITS:
                raise ConfigError(
                    "{path} makes more than {most} edits; split it", path=path, most=MAX_EDITS
                )
    return BatchPlan(place, output, output / f"{path.stem}.manifest.jsonl", tuple(rows))


def _expand_row(
    settings: RowSettings | Message,
    place: Place,
    output: Path,
    templates_of: Callable[[RowSettings], list[_Template]],
) -> Iterator[Row]:
    """Yield the edits of one row of the file. An error is yielded once for all edits that it prevents."""
    if isinstance(settings, Message):
        yield Row(problem=settings)
        return
    try:
        if not (videos := _match_files(settings.video, place)):
            raise ConfigError("there is no video; name one or more with video:")
        shared = {"start": settings.start, "end": settings.end}
        shared["driven_by"] = _find_driver(settings, place)
        templates = templates_of(settings)
    except SoundiniError as error:
        yield Row(problem=error.message)
        return
    for video in videos:
        try:
            recipes = [template.fields["recipe"] for template in templates]
            sounds = _find_sounds(settings, place, video.stem, recipes)
            masks = _find_masks(settings, place, video.stem)
        except ConfigError as error:
            yield Row(video.name, problem=error.message)
            continue
        for sound, mask, template in itertools.product(sounds, masks, templates):
            recipe = template.fields["recipe"]
            subject = recipe.effect.name or _hyphenate(recipe.guidance.words)
            row = replace(template.row, name=f"{video.name} by {Path(sound).name or subject}")
            placeholders = {
                "video": video.stem,
                "sound": Path(sound).stem or subject,
                "mask": _name_mask(mask),
                "recipe": template.name,
                "folder": place.name_folder(video.parent),
                "suffix": video.suffix.removeprefix("."),
            }
            try:
                film = output_path(output, _fill_name(settings.name, placeholders))
                fields = shared | {"video": video, "sound": sound, "mask": mask, "output": film}
                suffix = "" if settings.layer == "png" else f".{settings.layer}"
                fields["layer"] = film.with_suffix(suffix) if settings.layer else None
                request, drawn = (
                    way_fields and _make_request(fields | way_fields, template, place)
                    for way_fields in (template.fields, template.drawn_fields)
                )
                row = replace(row, request=request, drawn_request=drawn)
            except ConfigError as error:
                row = replace(row, problem=error.message)
            yield row


def _make_templates(settings: RowSettings, place: Place) -> list[_Template]:
    return [_make_template(recipe, settings, place) for recipe in settings.recipe or [""]]


def _make_template(recipe_name: str, settings: RowSettings, place: Place) -> _Template:
    """Make the template of a preset, of a recipe file, or of the default if the name is empty."""
    models = settings.models or None
    if models and models not in (EMBEDDED, "debug", *PRESET_PACKS):
        models = str(place.input(models))
    if recipe_name not in preset_names() and Path(recipe_name).suffix.lower() == ".json":
        file, preset = place.input(recipe_name), None
        stored = _read_recipe_file(file, settings, place)
        name, dropped = file.name.split(".", 1)[0], [*dropped_from(file)]
    else:
        # Output names must not depend on the default method, or finished rows would not be found.
        name = recipe_name or (models if models and models in preset_names() else "fast")
        migrated = migrate("row", {"preset": recipe_name or None})
        preset, dropped = migrated.record["preset"], [*migrated.dropped]
        file, stored = None, {}
    all_keys = settings, *map(read_added_sound, settings.also)
    sounds = [_read_sound(keys, place, dropped) for keys in all_keys]
    strength_error = _take_invalid_strength(sounds[0].values)
    prior = _find_model(settings.prior or ("" if models else stored.get("prior", "")), place)
    listener = _find_model(settings.listener, place)
    asked = [Asked(bool(sound.keys.sound), sound.values) for sound in sounds]
    start = start_of(asked, models, preset, has_own_parts=bool(prior), stored=stored)

    def fields_of(start: Start) -> dict[str, Any]:
        fields = starting_fields(start.models, start.preset, prior, listener, stored)
        fields["recipe"] = with_options(fields["recipe"], sounds[0].values)
        return {key: fields[key] for key in ("recipe", "models", "prior", "listener")}

    row = Row(
        recipe_file=file,
        may_switch_models=start.may_switch_models,
        dropped=tuple(dropped),
        strength_error=strength_error,
    )
    drawn_fields = fields_of(Start()) if start.is_default else None
    return _Template(name, row, fields_of(start), drawn_fields, sounds)


def _take_invalid_strength(values: dict[str, Any]) -> Message | None:
    """Replace an invalid strength by 1 and return the error, so that a finished row with that strength is still recognised."""
    setting = EDIT_OPTIONS["strength"]
    try:
        with_options(Recipe(), {setting: values.get(setting, 0)})
    except ConfigError as error:
        values[setting] = 1
        return error.message
    return None


def _find_model(name: str, place: Place) -> str:
    """Return the name of a model on the Hub, or the path of its folder."""
    if not name:
        return name
    folder = place.input(name)
    return name if is_hub_name(name) and not folder.is_dir() else str(folder)


def _read_recipe_file(file: Path, settings: RowSettings, place: Place) -> dict[str, Any]:
    """Read a recipe file. Its models are ignored unless they are built in, because a model folder may be outside the root."""
    place.fetch(file)
    stored = read_request(file)
    if stored.get("also") and "also" not in settings.model_fields_set:
        raise ConfigError(
            "{file} holds the settings of several sounds; name the others with also, or write also: [] to leave them out",
            file=file,
        )
    if (record := Record.read(file)) is not None:
        require_plugins(record.plugins)
    if stored.get("models") not in (EMBEDDED, *PRESET_PACKS):
        return {"recipe": stored["recipe"]}
    return stored | {"listener": ""}


def _read_sound(keys: SoundSettings, place: Place, dropped: list[str]) -> _Sound:
    """Read the settings of a sound, and append the names of obsolete settings to ``dropped``."""

    def fetch_curve(name: str) -> Path:
        place.fetch(path := place.input(name))
        return path

    migrated = migrate("row", {"settings": keys.set})
    dropped += migrated.dropped
    assignments = [with_curve(text, fetch_curve) for text in migrated.record["settings"]]
    if keys.heard_as is not None:
        assignments.append(f"sound.heard_as={json.dumps(keys.heard_as)}")
    return _Sound(keys, parse_assignments(assignments))


def _make_request(fields: dict[str, Any], template: _Template, place: Place) -> EditRequest:
    """Make a request from the fields of its first sound, and add the template's other sounds."""
    also, video = [], fields["video"].stem
    for keys, values in template.sounds[1:]:
        recipe = with_options(recipe_of_next_sound(fields["recipe"]), values)
        sounds, masks = _find_sounds(keys, place, video, [recipe]), _find_masks(keys, place, video)
        if len(sounds) != 1 or len(masks) != 1:
            raise ConfigError(
                "also: each entry takes one sound and one place; add an entry for others"
            )
        driver = _find_driver(keys, place)
        also.append(AddedSound(sound=sounds[0], driven_by=driver, mask=masks[0], recipe=recipe))
    request = EditRequest(**fields, also=tuple(also))
    given = [name for sound in template.sounds for name in sound.values]
    return for_other_way(request, given) if template.row.recipe_file else request


def _find_driver(keys: SoundSettings, place: Place) -> str | None:
    return keys.driven_by if keys.driven_by in (None, SELF) else str(place.input(keys.driven_by))


def _find_sounds(
    keys: SoundSettings, place: Place, video: str, recipes: Sequence[Recipe]
) -> list[str]:
    """Return the sounds for a video. Recipes that name an effect or a text need none."""
    if not keys.sound:
        if all(recipe.effect.name or recipe.guidance.words for recipe in recipes):
            return [NO_SOUND]
        raise ConfigError("there is no sound; name one or more with sound:, or self")
    patterns = [_insert_video(pattern, video) for pattern in keys.sound]
    files = [str(path) for path in _match_files([x for x in patterns if x != SELF], place)]
    return [SELF, *files] if SELF in patterns else files


def _match_files(patterns: Sequence[str], place: Place) -> list[Path]:
    """Return the distinct files that match the patterns. A pattern that starts with ``!`` excludes its matches."""
    wanted = [path for text in patterns if text[:1] != "!" for path in place.inputs(text)]
    excluded = {path for text in patterns if text[:1] == "!" for path in place.matches(text[1:])}
    return [path for path in dict.fromkeys(wanted) if path not in excluded]


def _find_masks(keys: SoundSettings, place: Place, video: str) -> list[MaskRequest]:
    def resolve(path: str) -> str:
        return str(place.input(path.replace("{video}", video)))

    masks = []
    for mask in keys.mask or [MaskRequest()]:
        if isinstance(mask, str):
            paths = place.inputs(_insert_video(mask, video))
            masks += [MaskRequest(paths=(str(path),)) for path in paths]
        else:
            masks.append(mask.with_paths(resolve))
    corrections = settings_from({"keep": keys.keep, "add": keys.add}, MaskRequest)
    return [mask.corrected(corrections.with_paths(resolve)) for mask in masks]


def _insert_video(pattern: str, video: str) -> str:
    """Insert the name of a video into a pattern, with special characters escaped."""
    return pattern.replace("{video}", glob.escape(video) if glob.has_magic(pattern) else video)


def _name_mask(mask: MaskRequest) -> str:
    if mask.paths:
        return keyed_path(mask.paths[0])[1].stem
    if mask.region is not None:
        return _hyphenate(mask.region)
    shapes = "box", "ellipse", "polygon", "object"
    return next((shape for shape in shapes if getattr(mask, shape) is not None), "whole-frame")


def _hyphenate(text: str) -> str:
    return "-".join(re.findall(r"\w+", text))


def _fill_name(name: str, placeholders: dict[str, str]) -> str:
    for slot in _PLACEHOLDER.findall(name):
        if slot not in placeholders:
            known = ", ".join(f"{{{key}}}" for key in placeholders)
            raise ConfigError(
                "name: there is no {{{slot}}}; there are {known}", slot=slot, known=known
            )
    return _PLACEHOLDER.sub(lambda match: placeholders[match[1]], name)
