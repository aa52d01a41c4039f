"""Rewrite the parts of the manual that follow from the code: ``python docs/generate.py``.

Such a part stands between ``<!-- generated: NAME -->`` and ``<!-- end -->``. The first comment may list what it shows.
"""

import contextlib
import io
import os
import re
from collections.abc import Callable, Iterator
from functools import cache
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from unittest.mock import Mock, patch

import griffe
from fastapi.openapi.utils import get_openapi

from soundini.config.help import describe, grouped_settings, values_of
from soundini.config.presets import load_preset, setting
from soundini.main import parse
from soundini.rendering.drawing.catalog import catalog
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.web.api import make_router

ROOT = Path(__file__).parents[1]
CARD = ROOT / "src/soundini/models/embedded/MODEL_CARD.md"
PRESETS = ("pipeline", "paper", "fast", "quality")
PART = re.compile(
    r"(<!-- generated: ([a-z ]+?)\s((?:::: \S+\n)*)-->\n).*?(<!-- end -->)", re.DOTALL
)
ROLE = re.compile(r":(?:class|meth|func|data|attr|mod):`(?:~(?:\w+\.)+)?")
LONGEST_LINE = 100
OF_THE_PAGE = ("examples", "settings", "looking first")
"""Groups of routes that mainly the web app needs."""


def regenerated(page: str) -> str:
    """Return the text of a page with its generated parts written anew."""

    def write(part: re.Match[str]) -> str:
        start, name, shown, end = part.groups()
        return f"{start}\n{PARTS[name](*shown.split()[1::2]).strip()}\n\n{end}"

    return PART.sub(write, page)


def settings() -> str:
    """Write a table for each group of ``soundini settings``."""
    parts = []
    for title, fields in grouped_settings().items():
        parts.append(f"### {title}")
        for _, names in groupby(fields, lambda name: name.rpartition(".")[0]):
            rows = [
                (f"`{name}`", describe(fields[name]), values_of(fields[name]), _in_presets(name))
                for name in names
            ]
            parts.append(_table(("setting", "what it does", "values", "in the presets"), rows))
    return "\n\n".join(parts)


def _in_presets(name: str) -> str:
    """Return the value in the first preset, and in the others if it differs."""
    first, *others = [str(setting(_preset(preset), name)) for preset in PRESETS]
    alike = groupby(zip(PRESETS[1:], others, strict=True), itemgetter(1))
    differ = [f"{', '.join(p for p, _ in pairs)}: `{v}`" for v, pairs in alike if v != first]
    return "<br>".join([f"`{first}`" if first else "empty", *differ])


_preset = cache(load_preset)


def pipeline_settings() -> str:
    rows = [
        (f"`{name}`", _prose(field.description or ""))
        for name, field in PipelineConfig.model_fields.items()
    ]
    return _table(("setting", "what it does"), rows)


def effects() -> str:
    rows = [
        (
            f"`{effect.name}`",
            effect.description,
            ", ".join(effect.words),
            "<br>".join(f"`{one.name}`: {one.description}" for one in effect.settings),
        )
        for effect in catalog()
        if not effect.package
    ]
    return _table(("effect", "what it does", "other words for it", "settings"), rows)


def model_card() -> str:
    """Return the card that the package ships, with links from docs/."""
    return re.sub(r"\]\((?:\.\./)+docs/", "](", CARD.read_text("utf-8"))


def commands() -> str:
    """Write the help of every command. Options that it shares with ``edit`` are only named."""
    parts, of_edit = [], []
    for command, text in _helps(()):
        rows = sorted(_options(text), key=lambda row: _flag(row[0]).replace("--", "~"))
        description = text.partition("╭")[0].partition("\n\n")[2].strip()
        parts += [f"## soundini {' '.join(command)}", _escaped(description)]
        if own := [row for row in rows if row not in of_edit]:
            parts.append(_table(("argument", "meaning"), [(f"`{a}`", b) for a, b in own]))
        if shared := ", ".join(f"`{_flag(row[0])}`" for row in rows if row in of_edit):
            parts.append(f"As in [`edit`](#soundini-edit): {shared}.")
        of_edit = of_edit or rows
    return "\n\n".join(parts)


def _flag(usage: str) -> str:
    """Return the long name of an option, or a positional argument as it is."""
    return next((word for word in usage.replace(",", " ").split() if word[:2] == "--"), usage)


def _helps(command: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each command below this one, with its help."""
    paper = io.TextIOWrapper(io.BytesIO(), encoding="utf-8")  # boxes are drawn only in UTF-8
    wide = patch.dict(os.environ, COLUMNS="2000")  # so that no line is wrapped
    with wide, contextlib.redirect_stdout(paper), contextlib.suppress(SystemExit):
        parse([*command, "--help"])
    paper.seek(0)
    text = paper.read()
    if command:
        yield command, text
    for name in re.findall(r"^│ +• ([a-z][a-z -]*?)(?:  | *│)", text, re.MULTILINE):
        yield from _helps((*command, *name.split()))


def _options(text: str) -> Iterator[tuple[str, str]]:
    """Yield the arguments in the boxes of a help, each with what it means."""
    top, *rows = text[text.index("╭") :].splitlines()
    columns = [slice(*box.span()) for box in re.finditer("╭.*?╮", top)]
    boxes = [row[column] for column in columns for row in rows]
    lines = [line.strip("│").rstrip() for line in boxes if line.startswith("│")]
    for entry in re.split(r"\n(?= \S)", "\n".join(lines)):
        name, meaning = re.split(r"\s\s+", f"{entry.strip()}  ", maxsplit=1)
        if re.match(r"-|[A-Z]{2}", name) and "--help" not in name:
            yield name, " ".join(re.sub(r"\(default:\s+(False)?\)", "", meaning).split())


def reference(*names: str) -> str:
    """Describe classes, functions and modules by their signatures and docstrings."""
    entries = []
    for name in names:
        found = _package()[name.removeprefix("soundini.")]
        subject = found.final_target if found.is_alias else found
        if subject.is_module:
            entries += [
                _entry(each, each.name) for each in _members(subject) if not each.is_attribute
            ]
        else:
            entries.append(_entry(subject, name.rpartition(".")[2], name))
    return "\n\n".join(entries)


@cache
def _package() -> griffe.Object | griffe.Alias:
    return griffe.load("soundini", search_paths=[ROOT / "src"], docstring_parser="google")


def _members(subject: griffe.Object) -> list[griffe.Object]:
    """List what a class or module defines for others, in the order of the source."""
    # The base of the pipeline has no entry of its own.
    bases = subject.resolved_bases if subject.name == "SoundiniPipeline" else []
    own = [
        each for owner in (*bases, subject) for each in owner.members.values() if not each.is_alias
    ]
    return [each for each in own if not each.name.startswith("_") or each.name == "__call__"]


def _entry(subject: griffe.Object, title: str, path: str = "", level: int = 3) -> str:
    parts = [f"{'#' * level} {title}".replace("__", r"\_\_")]
    parts.append(f"```text\n{_signature(subject, path or subject.name)}\n```")
    parts += _docstring(subject)
    if subject.is_class:
        members = _members(subject)
        if described := [each for each in members if each.is_attribute and each.docstring]:
            parts.append(
                _list("Attributes", [(each.name, each.docstring.value) for each in described])
            )
        parts += [
            _entry(each, f"{title}.{each.name}", level=4) for each in members if each.is_function
        ]
    return "\n\n".join(parts)


def _signature(subject: griffe.Object, name: str) -> str:
    stars = {griffe.ParameterKind.var_positional: "*", griffe.ParameterKind.var_keyword: "**"}
    written = []
    for each in subject.parameters:
        is_first_keyword = not any(word.startswith("*") for word in written)
        if each.kind is griffe.ParameterKind.keyword_only and is_first_keyword:
            written.append("*")
        if each.name not in ("self", "cls"):
            kind = f": {each.annotation}" if each.annotation else ""
            default = f" = {each.default}" if each.default and each.kind not in stars else ""
            written.append(f"{stars.get(each.kind, '')}{each.name}{kind}{default}")
    if subject.is_class and not written:
        return f"class {name}"
    start = f"class {name}" if subject.is_class else name
    end = f" -> {subject.returns}" if subject.is_function and subject.returns else ""
    if len(line := f"{start}({', '.join(written)}){end}") <= LONGEST_LINE:
        return line
    return "\n".join([f"{start}(", *(f"    {word}," for word in written), f"){end}"])


def _docstring(subject: griffe.Object) -> list[str]:
    parts = []
    for section in subject.docstring.parse(warnings=False) if subject.docstring else ():
        title = (section.title or section.kind.value).capitalize()
        match section:
            case griffe.DocstringSectionText():
                parts.append(_prose(section.value))
            case griffe.DocstringSectionAdmonition() if ">>>" in section.value.contents:
                parts.append(f"```text\n{section.value.contents}\n```")
            case griffe.DocstringSectionAdmonition():
                parts += [f"{title}:", _prose(section.value.contents)]
            case griffe.DocstringSectionRaises():
                parts.append(_list(title, [(e.annotation, e.description) for e in section.value]))
            case griffe.DocstringSectionReturns() | griffe.DocstringSectionYields():
                said = " ".join(each.description for each in section.value)
                parts.append(f"{title}: {_prose(' '.join(said.split()))}")
            case _:
                parts.append(_list(title, [(e.name, e.description) for e in section.value]))
    return parts


def _prose(text: str) -> str:
    """Turn the markup of a docstring into Markdown."""
    return ROLE.sub("`", text).replace("``", "`").replace("::\n", ":\n")


def _list(title: str, items: list[tuple[object, str]]) -> str:
    lines = [f"- `{name}`: {_prose(' '.join(text.split()))}" for name, text in items]
    return "\n".join([f"{title}:", "", *lines])


def routes() -> str:
    """Write a table for each group of routes, from their descriptions. Those of the web app are only named."""
    paths = get_openapi(title="soundini", version="1", routes=make_router(Mock()).routes)["paths"]
    groups: dict[str, list[tuple[str, ...]]] = {}
    for path, methods in paths.items():
        for method, route in methods.items():
            row = f"`{method.upper()} {path}`", route["description"].replace("``", "`")
            groups.setdefault(route["tags"][0], []).append(row)
    named = ", ".join(route for tag in OF_THE_PAGE for route, _ in groups.pop(tag))
    head = "route", "what it does"
    tables = [f"### {tag.capitalize()}\n\n{_table(head, rows)}" for tag, rows in groups.items()]
    return "\n\n".join([*tables, "### Examples, downloads and previews", f"{named}."])


def _table(head: tuple[str, ...], rows: list[tuple[str, ...]]) -> str:
    cells = [[_escaped(" ".join(text.split())) for text in row] for row in rows]
    return "\n".join(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *cells))


def _escaped(text: str) -> str:
    """Keep plain text from being read as a table's border or as HTML."""
    return re.sub(r"<(?!br>|[ =])", "&lt;", text.replace(" | ", ", ").replace("|", " / "))


PARTS: dict[str, Callable[..., str]] = {
    "settings": settings,
    "pipeline settings": pipeline_settings,
    "effects": effects,
    "commands": commands,
    "routes": routes,
    "model card": model_card,
    "reference": reference,
}

if __name__ == "__main__":
    for path in sorted((ROOT / "docs").glob("*.md")):
        path.write_text(regenerated(path.read_text("utf-8")), "utf-8", newline="\n")
