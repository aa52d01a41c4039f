"""Parse a batch file into the keys of its rows, from YAML, JSON, JSON lines or a table. ``file.py`` turns the keys into edits."""

import json
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, ConfigDict, Discriminator, Tag

from soundini.base.settings_files import last_values, parse_json, parse_table, parse_yaml, read_text
from soundini.config.section import Section, settings_from, suggest
from soundini.config.short_names import EDIT_OPTIONS, MASK_OPTIONS
from soundini.editing.request.edit import MaskRequest
from soundini.errors import ConfigError, Message

_MASK_KEYS = [name for name in MaskRequest.model_fields if name not in ("paths", "keep", "add")]
"""Keys such as ``box`` and ``region``, which are short for a ``mask``."""
_OTHER_VIDEO_SUFFIXES = {".mov", ".webm", ".mkv", ".avi", ".m4v", ".wmv", ".gif"}
"""An ``output`` with one of these suffixes raises an error, instead of being treated as a folder."""
_BETWEEN_SETTINGS = re.compile(r"\s*[;\n]\s*(?=[a-z_.]+\s*=)")
_TIMES_BESIDE_SEMICOLON = re.compile(r'[;\t]"?times\b|\btimes"?[;\t]', re.IGNORECASE)
"""Matches the column ``times`` in a table separated by semicolons or tabs, which is a sign of a locale with decimal commas."""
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


def read_keys(path: Path) -> tuple[str, dict[str, RowSettings | Message]]:
    """Return the output folder, and a mapping from each row's position (``line 3``) to its keys or its error."""
    suffix = path.suffix.lower()
    try:
        text = read_text(path)
        lines = {n: line for n, line in enumerate(text.split("\n"), 1) if line.strip()}
        table = None if suffix in (".yaml", ".yml", ".json") else parse_table(text, "video")
        has_json_lines = suffix in (".jsonl", ".ndjson") or (
            len(lines) > 1 and all(line.startswith('{"') for line in lines.values())
        )
        document = None if has_json_lines or table is not None else parse_yaml(text)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        raise ConfigError("cannot read the batch file {file}: {why}", file=path, why=why) from None
    if has_json_lines:
        return ".", {f"line {number}": _read_json_line(line) for number, line in lines.items()}
    if table is not None:
        has_decimal_commas = bool(_TIMES_BESIDE_SEMICOLON.search(text))
        return ".", {f"line {n}": _read_cells(cells, has_decimal_commas) for n, cells in table}
    return _read_document(document, path)


def _read_document(document: Any, path: Path) -> tuple[str, dict[str, RowSettings | Message]]:
    """Read a list of rows, or a mapping whose keys apply to all its ``rows``."""
    if isinstance(document, list) and document:
        document = {"rows": document}
    if not isinstance(document, Mapping):
        raise ConfigError(
            "{file} is not a batch file; it has keys such as video, sound and mask", file=path
        )
    try:
        keys = _expand_short_keys(document, FileSettings)
        settings = settings_from(keys, FileSettings)
    except ConfigError as error:
        raise ConfigError("{file}: {why}", file=path, why=error) from None
    shared = [item for item in keys.items() if item[0] not in ("output", "rows", "set")]
    rows = enumerate(settings.rows or [{}], 1)
    return settings.output, {f"row {n}": _read_row(row, shared, settings.set) for n, row in rows}


def _read_cells(cells: dict[str, Any], has_decimal_commas: bool) -> RowSettings | Message:
    if has_decimal_commas and re.fullmatch(r"\d+,\d+", cells.get("times", "")):
        cells["times"] += "s"  # still read as two times, but warns that 1,5 may mean 1.5
    if "set" in cells:
        cells["set"] = _BETWEEN_SETTINGS.split(cells["set"])
    return _read_row(cells)


def _read_json_line(line: str) -> RowSettings | Message:
    try:
        content = parse_json(line)
    except ValueError:
        content = None
    if not isinstance(content, Mapping):
        return Message("is not a JSON object; write the row on one line in braces")
    return _read_row(content)


def _read_row(
    row: Mapping[str, Any],
    shared_keys: Iterable[tuple[str, Any]] = (),
    shared_assignments: tuple[str, ...] = (),
) -> RowSettings | Message:
    """Read the keys of a row, which override the shared ones, or return the error message."""
    try:
        keys = dict(shared_keys) | _expand_short_keys(row, RowSettings)
        if "output" in keys:
            keys["name"] = _name_output(str(keys.pop("output")), keys)
        settings = settings_from(keys, RowSettings)
    except ConfigError as error:
        return error.message
    return settings.model_copy(update={"set": (*shared_assignments, *settings.set)})


def _name_output(output: str, keys: Mapping[str, Any]) -> str:
    """Turn the ``output`` of a row, which is a file or a folder, into its ``name``."""
    suffix = Path(output).suffix.lower()
    if suffix in _OTHER_VIDEO_SUFFIXES:
        raise ConfigError("{file}: the output must end in .mp4; choose such a name", file=output)
    if suffix == ".mp4":
        return output[: -len(suffix)]
    return f"{output}/{keys.get('name', RowSettings.model_fields['name'].default)}"


def read_added_sound(entry: str | dict[str, Any]) -> SoundSettings:
    """Read an entry of ``also``: the name of a sound, or its keys."""
    keys = {"sound": entry} if isinstance(entry, str) else entry
    return settings_from(_expand_short_keys(keys, SoundSettings), SoundSettings)


def _expand_short_keys(written: Mapping[str, Any], model: type[SoundSettings]) -> dict[str, Any]:
    """Accept the options of ``soundini edit`` as keys: move ``region`` into ``mask``, and ``gain`` into ``set``.

    Keys may be written as ``Heard-as``, and keys that begin with # are comments. ``last_values`` warns about duplicates.
    """
    named = ((str(name), value) for name, value in written.items() if str(name)[:1] != "#")
    keys = last_values([(re.sub(r"[\s-]+", "_", name.strip().lower()), x) for name, x in named])
    setting_of = {
        n: s for n, s in (MASK_OPTIONS | EDIT_OPTIONS).items() if n not in model.model_fields
    }
    allowed = [*model.model_fields, *_MASK_KEYS, *setting_of, "preset", "output"]
    if unknown := [name for name in keys if name not in allowed]:
        raise ConfigError(
            "unknown setting {name}; {suggest}; put # before the name of a column with notes",
            name=unknown[0],
            suggest=suggest(unknown[0], allowed),
        )
    renamed = [("recipe", keys.pop("preset"))] if "preset" in keys else []
    if shape := {name: keys.pop(name) for name in _MASK_KEYS if name in keys}:
        renamed.append(("mask", shape))
    keys = last_values([*keys.items(), *renamed])
    if "mask" in keys:
        keys["mask"] = [
            settings_from(mask, MaskRequest) if isinstance(mask, Mapping) else mask
            for mask in _as_list(keys["mask"])
        ]
    values = {setting: keys.pop(name, None) for name, setting in setting_of.items()}
    short = [f"{setting}={json.dumps(x)}" for setting, x in values.items() if x is not None]
    keys["set"] = [*_as_list(keys.get("set", [])), *short]
    assignments = (str(text).partition("=") for text in keys["set"])
    last_values([(name.strip(), value) for name, _, value in assignments])
    return keys
