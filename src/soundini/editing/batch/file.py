"""Read a batch file and make the edits of its rows."""

import glob
import itertools
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple

from pydantic import BeforeValidator, ConfigDict, Discriminator, Tag

from soundini.base.settings_files import last_values, parse_json, parse_table, parse_yaml, read_text
from soundini.config.migration.records import migrate
from soundini.config.presets import parse_assignments, preset_names
from soundini.config.recipe import Recipe
from soundini.config.section import Section, settings_from, suggest
from soundini.config.short_names import OF_EDIT, OF_MASK
from soundini.config.written import with_curve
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
from soundini.errors import ConfigError, Message, ModelError
from soundini.models.config import EMBEDDED
from soundini.models.hub import is_hub_name

MAX_EDITS = 10_000
_PACKS = (EMBEDDED, "debug", *PRESET_PACKS)
_STRENGTH = OF_EDIT["strength"]
_SLOT = re.compile(r"\{(\w*)\}")
_JSON_LINES = {".jsonl", ".ndjson"}
_NO_TABLES = {".yaml", ".yml", ".json"}
_CORRECTIONS = ("keep", "add")
_MASK_KEYS = [name for name in MaskRequest.model_fields if name not in ("paths", *_CORRECTIONS)]
"""Ways to say where, which may be keys of a row, as they are options of the command line."""
_OTHER_VIDEOS = {".mov", ".webm", ".mkv", ".avi", ".m4v", ".wmv", ".gif"}
"""Suffixes of videos that are not written. A folder has no such name."""
_NEXT_SETTING = re.compile(r"\s*[;\n]\s*(?=[a-z_.]+\s*=)")
"""Between the settings in one cell of a table."""
_Mask = Annotated[
    Annotated[str, Tag("file")] | Annotated[MaskRequest, Tag("shape")],
    Discriminator(lambda mask: "shape" if isinstance(mask, Mapping | MaskRequest) else "file"),
]


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


type OneOrMany[T] = Annotated[tuple[T, ...], BeforeValidator(_as_list)]


class SoundSettings(Section):
    """The keys of a row that concern a sound and its place."""

    model_config = ConfigDict(coerce_numbers_to_str=True)

    sound: OneOrMany[str] = ()
    """Sounds; self is the video's own. Here and in masks, {video} is the name of the video without its suffix."""
    mask: OneOrMany[_Mask] = ()
    """Masks: an image, a video, a folder; or {region: sky}, {box: "x,y,w,h"}, {ellipse: ...}, {polygon: ...},
    {object: "x,y"}, {whole_frame: true}, {paths: [0=a.png, 48=b.png]}. Without one, effects go where they belong."""
    keep: Any = ()
    """What stays in front of the edit: an object, parts of the scene or a mask; or a list of them."""
    add: Any = ()
    """What joins the region, likewise."""
    heard_as: str | None = None
    """What the sound is, as ``sound.heard_as`` takes it: rain, rain=0.7,wind=0.3, 0s:fire,4.2s:rain."""
    driven_by: str | None = None
    """Another sound, or self, that sets how strong the effect is."""
    set: OneOrMany[str] = ()
    """Settings such as sampling.steps=20. Those of a row override those of the file."""


class RowSettings(SoundSettings):
    """A row: every video with every sound, every mask and every recipe. Paths are relative to the file's folder."""

    video: OneOrMany[str] = ()
    """One video or a list, as with all of these. * ? [] and ** match many files, and !PATTERN leaves some out."""
    recipe: OneOrMany[str] = ()
    """Presets, or .recipe.json files with settings. By default a sound gets the paper's method, and fast draws."""
    also: OneOrMany[str | dict[str, Any]] = ()
    """More sounds of the same edit, each in its place, such as {sound: rain.wav, region: ground}."""
    models: str = ""
    """The model pack: embedded, materials, paper-small, paper-cpu, paper-256, paper-512, paper-512-uncond, debug, or a folder. If
    it is left out, the sound, the text and the recipe choose, as on the command line."""
    prior: str = ""
    """Another diffusion model: a folder, or owner/model that is downloaded. Stable Diffusion has never run with real weights."""
    listener: str = ""
    """A CLAP that hears in place of the ear, named likewise."""
    start: str | None = None
    """First frame of the part to edit (48), or time (2.0s, 1:10)."""
    end: str | None = None
    """One past the last frame, or time."""
    name: str = "{video}-{sound}"
    """Name of the output without .mp4. It can contain {video}, {sound}, {mask} and {recipe}, and the video's {folder} and
    {suffix}. Without a recipe, {recipe} is the name of the models if a preset has it, or else fast."""
    layer: Literal["mov", "webm", "png"] | None = None
    """Also write the effect alone, transparent, next to the output: ProRes 4444, VP9, or a folder of PNGs."""


class FileSettings(RowSettings):
    """A batch file: one row, or the keys that all ``rows`` share."""

    output: str = "."
    """Folder of the outputs and of the manifest."""
    rows: tuple[dict[str, Any], ...] = ()
    """Rows, each with keys that differ from the file's."""


@dataclass(frozen=True)
class BatchPlan:
    """A batch file, expanded.

    Args:
        manifest: the file that records how every row ended.
        rows: the edits in their order.
    """

    place: Place
    output: Path
    manifest: Path
    rows: tuple[Row, ...]


def read_batch(path: Path, place: Place | None = None) -> BatchPlan:
    """Read a batch file and expand its rows: each is every video with every sound, every mask and every recipe.

    Args:
        path: YAML or JSON with the keys of :class:`FileSettings`; or one row a line with those of :class:`RowSettings`, as JSON
            lines or as a table (CSV).
        place: the folder of everything that is read and written; None for the file's folder.

    Raises:
        ConfigError: the file cannot be read, the output folder cannot be used, or there are too many edits. An error in a
            single row becomes its ``problem``.
    """
    folder, settings = _read_file(path)
    place = Place(path.parent) if place is None else place
    output = place.output_folder(folder)
    known: dict[str, list[_Base]] = {}
    edits = itertools.chain.from_iterable(_rows(*row, place, output, known) for row in settings)
    rows = tuple(
        replace(row, number=n) for n, row in enumerate(itertools.islice(edits, MAX_EDITS + 1), 1)
    )
    if len(rows) > MAX_EDITS:
        raise ConfigError(
            "{path} makes more than {most} edits; split it", path=path, most=MAX_EDITS
        )
    return BatchPlan(place, output, output / f"{path.stem}.manifest.jsonl", rows)


def _read_file(path: Path) -> tuple[str, list[tuple[str, RowSettings | Message]]]:
    """Return the output folder, and for each row its place in the file with its settings, or with what is wrong."""
    text = _read(read_text, path)
    suffix = path.suffix.lower()
    lines = [(n, line) for n, line in enumerate(text.split("\n"), 1) if line.strip()]
    table = None
    if suffix not in _NO_TABLES:
        table = _read(lambda text: parse_table(text, "video"), path, text)
    output = "."
    if suffix in _JSON_LINES or (
        len(lines) > 1 and all(line.startswith('{"') for _, line in lines)
    ):
        rows = [(f"line {number}", _of_line(line)) for number, line in lines]
    elif table is not None:
        if _has_decimal_commas(text):
            table = [(number, _with_doubtful_times(row)) for number, row in table]
        rows = [(f"line {number}", _row_settings(_split_cell(row))) for number, row in table]
    else:
        content = _read(parse_yaml, path, text)
        if isinstance(content, list) and content:
            content = {"rows": content}
        if not isinstance(content, Mapping):
            raise ConfigError(
                "{file} is not a batch file; it has keys such as video, sound and mask", file=path
            )
        try:
            content = _normalized(content, FileSettings)
            settings = settings_from(content, FileSettings)
        except ConfigError as error:
            raise ConfigError("{file}: {why}", file=path, why=error) from None
        shared = {k: v for k, v in content.items() if k not in ("output", "rows", "set")}
        rows = [
            (f"row {number}", _row_settings(row, shared, settings.set))
            for number, row in enumerate(settings.rows or [{}], 1)
        ]
        output = settings.output
    if not rows:
        raise ConfigError("{file} holds no rows; put at least one there", file=path)
    return output, [(f"{path.name}, {where}", row) for where, row in rows]


def _read(reader: Callable[[Any], Any], path: Path, text: str | None = None) -> Any:
    try:
        return reader(path if text is None else text)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise ConfigError(
            "cannot read the batch file {file}: {why}", file=path, why=reason
        ) from None


def _has_decimal_commas(table: str) -> bool:
    """Return whether a table is saved as spreadsheets do where the comma is decimal: with semicolons or tabs."""
    return bool(re.search(r'[;\t]"?times\b|\btimes"?[;\t]', table, re.IGNORECASE))


def _with_doubtful_times(row: dict[str, str]) -> dict[str, str]:
    """Give a cell of times such as ``1,5`` a unit. It stays two times, and the edit says so."""
    is_number = re.fullmatch(r"\d+,\d+", row.get("times", ""))
    return {**row, "times": f"{row['times']}s"} if is_number else row


def _split_cell(row: dict[str, str]) -> dict[str, Any]:
    """Split several settings in the cell ``set`` of a table: ``sound.gain=0.5; seed=3``."""
    return {**row, "set": _NEXT_SETTING.split(row["set"])} if "set" in row else row


def _of_line(line: str) -> RowSettings | Message:
    try:
        content = parse_json(line)
    except ValueError:
        content = None
    if not isinstance(content, Mapping):
        return Message("is not a JSON object; write the row on one line in braces")
    return _row_settings(content)


def _row_settings(
    row: Mapping[str, Any],
    shared: Mapping[str, Any] | None = None,
    set_before: tuple[str, ...] = (),
) -> RowSettings | Message:
    """Read the keys of a row over those that all rows share, or say what is wrong with them."""
    try:
        keys = {**(shared or {}), **_normalized(row, RowSettings)}
        if "output" in keys:
            output = str(keys.pop("output"))
            name = keys.get("name", RowSettings.model_fields["name"].default)
            suffix = Path(output).suffix.lower()
            if suffix in _OTHER_VIDEOS:
                raise ConfigError(
                    "{file}: the output must end in .mp4; choose such a name", file=output
                )
            is_file = suffix == ".mp4"
            keys["name"] = output[: -len(".mp4")] if is_file else f"{output}/{name}"
        settings = settings_from(keys, RowSettings)
    except ConfigError as error:
        return error.message
    return settings.model_copy(update={"set": (*set_before, *settings.set)})


def _normalized(keys: Mapping[str, Any], model: type[SoundSettings]) -> dict[str, Any]:
    """Accept the options of ``soundini edit`` as keys: put ``region`` into ``mask``, and ``gain`` into ``set``."""
    keys = last_values(
        [
            (re.sub(r"[\s-]+", "_", str(name).strip().lower()), value)
            for name, value in keys.items()
            if str(name)[:1] != "#"
        ]
    )
    options = {n: s for n, s in (OF_MASK | OF_EDIT).items() if n not in model.model_fields}
    known = [*model.model_fields, *_MASK_KEYS, *options, "preset", "output"]
    if unknown := [name for name in keys if name not in known]:
        raise ConfigError(
            "unknown setting {name}; {suggest}; put # before the name of a column with notes",
            name=unknown[0],
            suggest=suggest(unknown[0], known),
        )
    renamed = [("recipe", keys.pop("preset"))] if "preset" in keys else []
    if where := {name: keys.pop(name) for name in _MASK_KEYS if name in keys}:
        renamed.append(("mask", where))
    keys = last_values([*keys.items(), *renamed])
    if "mask" in keys:
        keys["mask"] = [
            settings_from(mask, MaskRequest) if isinstance(mask, Mapping) else mask
            for mask in _as_list(keys["mask"])
        ]
    values = {options[name]: keys.pop(name) for name in options if name in keys}
    if values:
        named = [f"{name}={json.dumps(v)}" for name, v in values.items() if v is not None]
        keys["set"] = [*_as_list(keys.get("set", [])), *named]
    assignments = (str(text).partition("=") for text in _as_list(keys.get("set", [])))
    last_values([(name.strip(), value) for name, _, value in assignments])  # for its warnings
    return keys


def _rows(
    where: str,
    settings: RowSettings | Message,
    place: Place,
    output: Path,
    known: dict[str, list[_Base]],
) -> Iterator[Row]:
    if isinstance(settings, Message):
        yield Row("", where, problem=settings)
        return
    try:
        videos = _videos(settings, place)
        driver = _driver(settings, place)
        bases = _bases(settings, place, known)
    except (ConfigError, ModelError) as error:
        yield Row("", where, problem=error.message)
        return
    for video in videos:
        try:
            sounds = _sounds(settings, place, video.stem, [base.fields["recipe"] for base in bases])
            masks = _masks(settings, place, video.stem)
        except ConfigError as error:
            yield Row(video.name, where, problem=error.message)
            continue
        for sound, mask, base in itertools.product(sounds, masks, bases):
            recipe = base.fields["recipe"]
            shown = recipe.effect.name or "-".join(re.findall(r"\w+", recipe.guidance.words))
            name = f"{video.name} by {Path(sound).name or shown}"
            names = {
                "video": video.stem,
                "sound": Path(sound).stem or shown,
                "mask": _mask_name(mask),
                "recipe": base.name,
                "folder": place.seen(video.parent),
                "suffix": video.suffix.removeprefix("."),
            }
            try:
                film = output_path(output, _filled(settings.name, names))
                kind = settings.layer
                layer = film.with_suffix("" if kind == "png" else f".{kind}")
                given = {"video": video, "sound": sound, "output": film, "mask": mask}
                given |= {"layer": kind and layer, "driven_by": driver}
                given |= {"start": settings.start, "end": settings.end}
                request, instant = (
                    fields and _request(given | fields, base, place)
                    for fields in (base.fields, base.instant)
                )
            except ConfigError as error:
                yield Row(name, where, problem=error.message)
                continue
            yield replace(base.row, name=name, where=where, request=request, instant=instant)


def _model(name: str, place: Place) -> str:
    """Return the name of a model on the Hub, or the path of its folder."""
    if not name:
        return name
    folder = place.input(name)
    return name if is_hub_name(name) and not folder.is_dir() else str(folder)


class _Sound(NamedTuple):
    """The keys of a sound, and its settings by their dotted names."""

    keys: SoundSettings
    values: dict[str, Any]


class _Base(NamedTuple):
    """What all edits of a row with one preset or recipe file share.

    Args:
        fields: the recipe and the models of their requests.
        instant: the same for the preset ``fast``, if the paper's method is only the default.
        sounds: the first sound and the further ones.
    """

    name: str
    row: Row
    fields: dict[str, Any]
    instant: dict[str, Any] | None
    sounds: list[_Sound]


def _bases(settings: RowSettings, place: Place, known: dict[str, list[_Base]]) -> list[_Base]:
    """Return a base for each recipe of a row. They are kept in ``known`` for rows with another video or name."""
    keys = sorted(settings.model_fields_set - {"video", "name"})
    given = repr([(key, getattr(settings, key)) for key in keys])
    if given not in known:
        known[given] = [_base(text, settings, place) for text in settings.recipe or [""]]
    return known[given]


def _base(text: str, settings: RowSettings, place: Place) -> _Base:
    models = settings.models
    models = str(place.input(models)) if models and models not in _PACKS else models or None
    is_file = text not in preset_names() and Path(text).suffix.lower() == ".json"
    file, preset = (place.input(text), None) if is_file else (None, text or None)
    # The names of outputs do not depend on the default way, or finished rows would not be found.
    name = preset or (models if models and models in preset_names() else "fast")
    named, gone = migrate("row", {"preset": preset})
    dropped = [*(dropped_from(file) if file else ()), *gone]
    keys = (settings, *map(_further_sound, settings.also))
    sounds = [_sound(each, place, dropped) for each in keys]
    first, refusal = sounds[0], None
    try:
        with_options(Recipe(), {_STRENGTH: first.values.get(_STRENGTH, 0)})
    except ConfigError as error:  # which must not keep a finished row from being found
        refusal, first.values[_STRENGTH] = error.message, 1
    stored = {} if file is None else _stored(file, settings, place)
    prior = _model(settings.prior or ("" if models else stored.get("prior", "")), place)
    asked = [Asked(bool(each.keys.sound), each.values) for each in sounds]
    start = start_of(asked, models, named["preset"], has_own_parts=bool(prior), stored=stored)

    def fields(start: Start) -> dict[str, Any]:
        listener = _model(settings.listener, place)
        found = starting_fields(start.models, start.preset, prior, listener, stored)
        recipe = with_options(found["recipe"], first.values)
        return {key: found[key] for key in ("models", "prior", "listener")} | {"recipe": recipe}

    row = Row(
        "", "", None, file, refusal=refusal, any_models=start.any_models, dropped=tuple(dropped)
    )
    instant = fields(Start()) if start.is_default else None
    return _Base(file.name.split(".", 1)[0] if file else name, row, fields(start), instant, sounds)


def _stored(file: Path, settings: RowSettings, place: Place) -> dict[str, Any]:
    """Read a recipe file. Its models count only if they are a pack with presets: a folder may be outside the batch's place."""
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


def _further_sound(more: str | dict[str, Any]) -> SoundSettings:
    keys = {"sound": more} if isinstance(more, str) else more
    return settings_from(_normalized(keys, SoundSettings), SoundSettings)


def _sound(keys: SoundSettings, place: Place, dropped: list[str]) -> _Sound:
    """Read the settings of a sound. Those that no longer exist join ``dropped``."""
    row, gone = migrate("row", {"settings": keys.set})
    dropped += gone
    own = [_with_curve(assignment, place) for assignment in row["settings"]]
    if keys.heard_as is not None:
        own.append(f"sound.heard_as={json.dumps(keys.heard_as)}")
    return _Sound(keys, parse_assignments(own))


def _request(fields: dict[str, Any], base: _Base, place: Place) -> EditRequest:
    also, video = [], fields["video"].stem
    for keys, values in base.sounds[1:]:
        recipe = with_options(recipe_of_next_sound(fields["recipe"]), values)
        sounds, masks = _sounds(keys, place, video, [recipe]), _masks(keys, place, video)
        if len(sounds) != 1 or len(masks) != 1:
            raise ConfigError(
                "also: each entry takes one sound and one place; add an entry for others"
            )
        driver = _driver(keys, place)
        also.append(AddedSound(sound=sounds[0], driven_by=driver, mask=masks[0], recipe=recipe))
    request = EditRequest(**fields, also=tuple(also))
    given = [name for sound in base.sounds for name in sound.values]
    return for_other_way(request, given) if base.row.recipe_file else request


def _driver(settings: SoundSettings, place: Place) -> str | None:
    driver = settings.driven_by
    return driver if driver in (None, SELF) else str(place.input(driver))


def _with_curve(assignment: str, place: Place) -> str:
    """Replace the file of a curve by its points, see :func:`soundini.config.written.with_curve`."""

    def find(text: str) -> Path:
        path = place.input(text)
        place.fetch(path)
        return path

    return with_curve(assignment, find)


def _videos(settings: RowSettings, place: Place) -> list[Path]:
    found = _matched(settings.video, place)
    if not found:
        raise ConfigError("there is no video; name one or more with video:")
    return found


def _sounds(
    settings: SoundSettings, place: Place, video: str, recipes: Sequence[Recipe]
) -> list[str]:
    if not settings.sound and all(
        recipe.effect.name or recipe.guidance.words for recipe in recipes
    ):
        return [NO_SOUND]
    if not settings.sound:
        raise ConfigError("there is no sound; name one or more with sound:, or self")
    texts = [_of_video(text, video) for text in settings.sound]
    paths = _matched([text for text in texts if text != SELF], place)
    files = list(map(str, paths))
    return files if SELF not in texts else [SELF, *files]


def _matched(texts: Sequence[str], place: Place) -> list[Path]:
    """Return the files that patterns match, each once, without those that a ``!`` pattern matches."""
    wanted = [path for text in texts if text[:1] != "!" for path in place.inputs(text)]
    left_out = {path for text in texts if text[:1] == "!" for path in place.matches(text[1:])}
    return [path for path in dict.fromkeys(wanted) if path not in left_out]


def _masks(settings: SoundSettings, place: Place, video: str) -> list[MaskRequest]:
    def found(path: str) -> str:
        return str(place.input(path.replace("{video}", video)))

    masks = []
    for mask in settings.mask or (MaskRequest(),):
        if isinstance(mask, str):
            paths = place.inputs(_of_video(mask, video))
            masks += [MaskRequest(paths=(str(path),)) for path in paths]
        else:
            masks.append(mask.with_paths(found))
    given = {name: getattr(settings, name) for name in _CORRECTIONS}
    return [mask.corrected(settings_from(given, MaskRequest).with_paths(found)) for mask in masks]


def _of_video(pattern: str, video: str) -> str:
    """Insert the name of a video into a pattern, with special characters escaped."""
    name = glob.escape(video) if glob.has_magic(pattern) else video
    return pattern.replace("{video}", name)


def _mask_name(mask: MaskRequest) -> str:
    if mask.paths:
        return keyed_path(mask.paths[0])[1].stem
    if mask.region is not None:
        return "-".join(re.findall(r"\w+", mask.region))
    named = (
        kind for kind in ("box", "ellipse", "polygon", "object") if getattr(mask, kind) is not None
    )
    return next(named, "whole-frame")


def _filled(template: str, names: dict[str, str]) -> str:
    for slot in _SLOT.findall(template):
        if slot not in names:
            known = ", ".join(f"{{{name}}}" for name in names)
            raise ConfigError(
                "name: there is no {{{slot}}}; there are {known}", slot=slot, known=known
            )
    return _SLOT.sub(lambda found: names[found[1]], template)
