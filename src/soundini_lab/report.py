"""The parts of a benchmark's reports: contact sheets of frames, HTML from templates, and Markdown tables."""

import base64
import re
from collections.abc import Sequence
from importlib import resources
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image, ImageDraw

from soundini.base.files import make_parent_folder
from soundini.cli.files import strip, write_png
from soundini.errors import ConfigError

_LABEL_WIDTH = 118  # pixels


def write_sheet(path: Path, rows: Sequence[tuple[str, Sequence[np.ndarray]]]) -> None:
    """Write a PNG contact sheet. Each row has a label and frames ``uint8 [H, W, 3]`` of equal size."""
    lines = [strip([frames]) for _, frames in rows]
    width, height = max(line.shape[1] for line in lines), sum(len(line) for line in lines)
    sheet, top = Image.new("RGB", (_LABEL_WIDTH + width, height), "white"), 0
    for (label, _), line in zip(rows, lines, strict=True):
        ImageDraw.Draw(sheet).text((4, top + len(line) // 2), label, fill="black", anchor="lm")
        sheet.paste(Image.fromarray(line), (_LABEL_WIDTH, top))
        top += len(line)
    make_parent_folder(path)
    write_png(path, np.asarray(sheet))


def spread_frames(count: int, wanted: int) -> list[int]:
    """Choose ``wanted`` evenly spaced frames, including both ends."""
    return np.linspace(0, count - 1, wanted).round().astype(int).tolist()


def render(template: str, **values: Any) -> str:
    """Fill in an HTML template of this package, with escaped values."""
    try:
        from jinja2 import Environment
    except ImportError:
        raise ConfigError(
            'pages need jinja2 and matplotlib; in your clone of soundini, run: pip install ".[benchmark]"'
        ) from None
    text = (resources.files("soundini_lab") / template).read_text("utf-8")
    return Environment(autoescape=True).from_string(text).render(**values)


def data_url(kind: str, path: Path) -> str:
    return f"data:{kind};base64,{base64.b64encode(path.read_bytes()).decode()}"


def markdown_table(rows: Sequence[Sequence[str]]) -> str:
    """Format a Markdown table, with the first row as its header.

    All columns after the first are right-aligned. ``|`` and ``<`` are escaped, so that names cannot end a cell or begin a tag.
    """
    head, *others = (
        [re.sub(r"<(?=[\w/!])", "&lt;", cell).replace("|", "\\|") for cell in row] for row in rows
    )
    lines = [head, ["---", *["---:"] * (len(head) - 1)], *others]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)
