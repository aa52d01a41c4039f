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

from soundini.config.help import grouped_settings, values_of
from soundini.config.presets import load_preset, setting
from soundini.main import parse
from soundini.rendering.drawing.catalog import catalog
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.web.api import make_router

ROOT = Path(__file__).parents[1]
PRESETS = ("pipeline", "paper", "fast", "quality")
PART = re.compile(
    r"(<!-- generated: ([a-z ]+?)\s((?:::: \S+\n)*)-->\n).*?(<!-- end -->)", re.DOTALL
)
ROLE = re.compile(r":(?:class|meth|func|data|attr|mod):`(?:~(?:\w+\.)+)?")
LONGEST_LINE = 100
OF_THE_PAGE = ("examples", "settings", "looking first")
"""Groups of routes that mainly the web app needs."""
OF_THE_LABORATORY = ("data", "train", "measure", "benchmark", "study")
"""Commands that no edit needs, whose options only their help lists."""
SETTING = re.compile(r"\(--set (\S+)\)$")
"""The end of the help of an option that is short for a setting."""


def regenerated(page: str) -> str:
    """Return the text of a page with its generated parts written anew."""

    def write(part: re.Match[str]) -> str:
        start, name, shown, end = part.groups()
        return f"{start}\n{PARTS[name](*shown.split()[1::2]).strip()}\n\n{end}"

    return PART.sub(write, page)


def settings() -> str:
    """Write a table for each group of ``soundini settings``."""
    _, text = next(_helps(("edit",)))
    options = {
        found[1]: f"<br>`{_flag(usage)}`"
        for usage, meaning in _options(text)
        if (found := SETTING.search(meaning))
    }
    parts = []
    for title, fields in grouped_settings().items():
        rows = [
            (
                f"`{name}`{options.get(name, '')}",
                _prose(x.description or ""),
                values_of(x),
                _in_presets(name),
            )
            for name, x in fields.items()
        ]
        head = "setting", "what it does", "values", "in the presets"
        parts += [f"### {title}", _table(head, rows)]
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
            ", ".join(f"`{one.name}`" for one in effect.settings),
        )
        for effect in catalog()
        if not effect.package
    ]
    return _table(("effect", "what it does", "other words for it", "settings"), rows)


def commands() -> str:
    """Write the help of every command. Options that it shares with ``edit``, or that stand for a setting, are only named."""
    parts, of_edit, of_the_laboratory = [], [], []
    for command, text in _helps(()):
        rows = sorted(_options(text), key=lambda row: _flag(row[0]).replace("--", "~"))
        description = text.partition("╭")[0].partition("\n\n")[2].strip()
        if command[0] in OF_THE_LABORATORY:
            if rows:  # a group of commands has no options
                summary = description.partition("\n")[0]
                of_the_laboratory.append((f"`soundini {' '.join(command)}`", summary))
            continue
        parts += [f"## soundini {' '.join(command)}", _escaped(description)]
        own = [row for row in rows if row not in of_edit]
        if described := [(f"`{a}`", b) for a, b in own if not SETTING.search(b)]:
            parts.append(_table(("argument", "meaning"), described))
        if short := ", ".join(f"`{_flag(a)}`" for a, b in own if SETTING.search(b)):
            parts.append(f"These are short for [settings](settings.md#all-settings): {short}.")
        if shared := ", ".join(f"`{_flag(row[0])}`" for row in rows if row in of_edit):
            parts.append(f"As in [`edit`](#soundini-edit): {shared}.")
        of_edit = of_edit or rows
    parts += ["## Training and measuring", _table(("command", "what it does"), of_the_laboratory)]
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


def reference(*paths: str) -> str:
    """Describe classes and functions by their signatures and docstrings, with a line for each member."""
    parts = []
    for path in paths:
        subject = _find(path)
        title = ".".join(path.split(".")[-2:]) if subject.parent.is_class else subject.name
        parts.append(f"### {title}".replace("__", r"\_\_"))
        parts.append(f"```text\n{_signature(subject, title)}\n```")
        parts += _docstring(subject)
        if members := _member_lines(subject):
            parts.append("\n".join(["Members:", "", *members]))
    return "\n\n".join(parts)


def names(*paths: str) -> str:
    """Write a line for each class or function, and for each member. A module stands for all that it defines."""
    lines = []
    for found in map(_find, paths):
        subjects = _members(found) if found.is_module else [found]
        for subject in (each for each in subjects if not each.is_attribute):
            lines += [_line(subject), *(f"    {line}" for line in _member_lines(subject))]
    return "\n".join(lines)


def _member_lines(subject: griffe.Object) -> list[str]:
    return [_line(each) for each in _members(subject) if each.docstring] if subject.is_class else []


def _line(subject: griffe.Object) -> str:
    """Return the signature without types, and the first paragraph of the docstring."""
    shown = [] if subject.is_attribute else _parameters(subject, typed=False)
    call = f"({', '.join(shown)})" if shown or subject.is_function else ""
    summary = subject.docstring.value.partition("\n\n")[0]
    return f"- `{subject.name}{call}`: {_prose(' '.join(summary.split()))}"


def _find(path: str) -> griffe.Object:
    found = _package()[path.removeprefix("soundini.")]
    return found.final_target if found.is_alias else found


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


def _parameters(subject: griffe.Object, *, typed: bool) -> list[str]:
    stars = {griffe.ParameterKind.var_positional: "*", griffe.ParameterKind.var_keyword: "**"}
    written = []
    for each in subject.parameters:
        is_first_keyword = not any(word.startswith("*") for word in written)
        if each.kind is griffe.ParameterKind.keyword_only and is_first_keyword:
            written.append("*")
        if each.name not in ("self", "cls") and not each.name.startswith("_"):
            kind = f": {each.annotation}" if typed and each.annotation else ""
            equals = " = " if kind else "="
            default = f"{equals}{each.default}" if each.default and each.kind not in stars else ""
            written.append(f"{stars.get(each.kind, '')}{each.name}{kind}{default}")
    return written


def _signature(subject: griffe.Object, name: str) -> str:
    written = _parameters(subject, typed=True)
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
                pass  # the pages have examples of their own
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
    "names": names,
    "reference": reference,
}

if __name__ == "__main__":
    for path in sorted((ROOT / "docs").glob("*.md")):
        path.write_text(regenerated(path.read_text("utf-8")), "utf-8", newline="\n")
