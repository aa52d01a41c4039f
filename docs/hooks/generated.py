"""MkDocs hooks: fill in the pages that are generated from the code, and load pictures lazily."""

from __future__ import annotations

import contextlib
import html
import io
import os
import re
from collections.abc import Callable, Iterator
from itertools import groupby
from pathlib import Path
from typing import Any

from soundini.cli.main import parse
from soundini.config.help import describe, grouped_settings, values_of
from soundini.config.presets import load_preset, setting
from soundini.drawing.catalog import catalog

ROOT = Path(__file__).parents[2]
CARDS = ("src/soundini/models/embedded/MODEL_CARD.md",)
PRESETS = ("fast", "quality", "paper")
MARK = re.compile(r"<!-- generated: ([a-z ]+) -->")
ROLE = re.compile(r":(?:class|meth|func|data|attr|mod):<code>(?:~(?:\w+\.)+)?")
WIDTH = "78"
"""Columns that fit the page's text."""


def on_page_markdown(markdown: str, **_context: Any) -> str:
    """Replace marks such as ``<!-- generated: settings -->``."""
    return MARK.sub(lambda mark: GENERATED[mark[1]](), markdown)


def on_page_content(content: str, **_context: Any) -> str:
    """Load pictures when they come into view, and remove Sphinx markup from docstrings."""
    content = ROLE.sub("<code>", content).replace("<p>Example::</p>", "<p>Example:</p>")
    return re.sub(r"<img (?![^>]*loading=)", '<img loading="lazy" ', content)


def settings_table() -> str:
    """Write a table for each section, in the groups of ``soundini settings``."""
    lines: list[str] = []
    for title, settings in grouped_settings().items():
        lines += ["", f"### {title}"]
        for section, names in groupby(settings, lambda name: name.rpartition(".")[0]):
            lines += ["", f"#### {section}", ""] if section else [""]
            lines += ["| setting | what it does | values | in the presets |", "|---|---|---|---|"]
            for name in names:
                field = settings[name]
                values = html.escape(values_of(field)).replace("|", " &#124; ")
                shown = f"<code>{name.replace('.', '.<wbr>')}</code>"
                lines.append(f"| {shown} | {describe(field)} | {values} | {_in_presets(name)} |")
    return "\n".join(lines)


def effects_table() -> str:
    """Write a table of the built-in effects and their settings."""
    lines = ["| effect | what it does | other words for it | settings |", "|---|---|---|---|"]
    for effect in catalog():
        if not effect.package:
            settings = "<br>".join(f"`{one.name}`: {one.description}" for one in effect.settings)
            words = ", ".join(effect.words)
            lines.append(f"| `{effect.name}` | {effect.description} | {words} | {settings} |")
    return "\n".join(lines)


def commands() -> str:
    """Return the help of every command."""
    parts = []
    for command in _commands(()):
        name = " ".join(("soundini", *command))
        parts.append(f"## {name}\n\n```text\n{_help(command).strip()}\n```")
    return "\n\n".join(parts)


def model_cards() -> str:
    """Return the model cards of the packs."""
    return "\n\n".join(_card(ROOT / card) for card in CARDS)


GENERATED: dict[str, Callable[[], str]] = {
    "settings": settings_table,
    "effects": effects_table,
    "commands": commands,
    "model cards": model_cards,
}


def _in_presets(name: str) -> str:
    """Return the value in the first preset, and in the others if it differs."""
    first, *others = [str(setting(load_preset(preset), name)) for preset in PRESETS]
    differ = [f"{p}: `{v}`" for p, v in zip(PRESETS[1:], others, strict=True) if v != first]
    return "<br>".join([f"`{first}`" if first else "empty", *differ])


def _card(path: Path) -> str:
    """Read a card, with headings one level lower and links relative to docs/."""
    text = re.sub(r"^#", "##", path.read_text("utf-8"), flags=re.MULTILINE)
    return re.sub(r"\]\((?:\.\./)+docs/", "](", text)


def _commands(path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    listed = re.findall(r"^│ +• ([a-z][a-z -]*?)(?:  |\n| *│)", _help(path), re.MULTILINE)
    if path:
        yield path
    for name in listed:
        yield from _commands((*path, *name.split()))


def _help(command: tuple[str, ...]) -> str:
    """Return the output of ``soundini COMMAND --help`` in a terminal of :data:`WIDTH`."""
    paper = io.TextIOWrapper(
        io.BytesIO(), encoding="utf-8"
    )  # asked for its encoding, to draw boxes
    columns = os.environ.get("COLUMNS")
    os.environ["COLUMNS"] = WIDTH
    try:
        with contextlib.redirect_stdout(paper), contextlib.suppress(SystemExit):
            parse([*command, "--help"])
    finally:
        os.environ.pop("COLUMNS")
        if columns is not None:
            os.environ["COLUMNS"] = columns
    paper.seek(0)
    return paper.read()
