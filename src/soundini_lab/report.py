"""Write the pages of benchmarks, with their tables and sheets of pictures."""

import base64
import io
import re
from collections.abc import Sequence
from importlib import resources
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np
from PIL import Image, ImageDraw
from PIL.PngImagePlugin import PngInfo

from soundini.errors import ConfigError
from soundini.scene.masks.shapes import overlay
from soundini_lab.runs import machine, write

Rows = Sequence[tuple[str, Sequence[np.ndarray]]]
"""Rows of a sheet, each with a label and pictures ``uint8 [H, W, 3]`` of the same height."""

SHOWN = 5
"""Number of frames of an edit on a sheet, evenly spaced."""

HEIGHT = 96
"""Height of these frames, in pixels."""

_LABEL_WIDTH = 118
_GAP = 3
_LINE_HEIGHT = 13
"""Layout of a sheet, in pixels."""

_COLORS = 256
_SAMPLED_PIXELS = 20_000
"""Number of pixels from which the palette of a sheet is computed. Median cut is slow for many different colours."""


class PictureSheet(NamedTuple):
    name: str
    rows: Rows


Part = str | list[list[str]] | PictureSheet
"""Of a page: Markdown, a table with its header first, or pictures."""


def write_page(
    page: Path, title: str, command: str, about: str, parts: Sequence[Part], images: str = ""
) -> None:
    """Write a Markdown page that says how it was made.

    Args:
        about: what was measured.
        images: folder of the sheets, relative to the page.
    """
    texts = [f"# {title}", f"Written by `{command}`: {about}, on {machine()}."]
    for part in parts:
        if isinstance(part, PictureSheet):
            file = Path(images, f"{part.name}.png")
            write_sheet(page.parent / file, part.rows)
            texts.append(f"![{part.name}]({file.as_posix()})")
        else:
            texts.append(part if isinstance(part, str) else markdown_table(part))
    write(page, "\n\n".join(texts) + "\n")


def write_sheet(path: Path, rows: Rows) -> None:
    """Write labelled rows of pictures as a PNG with a palette."""
    heights = [pictures[0].shape[0] + _GAP for _, pictures in rows]
    width = _LABEL_WIDTH + max(sum(p.shape[1] + _GAP for p in pictures) for _, pictures in rows)
    sheet = Image.new("RGB", (width, sum(heights)), "white")
    draw = ImageDraw.Draw(sheet)
    y = 0
    for (label, pictures), height in zip(rows, heights, strict=True):
        top = y + height // 2 - _LINE_HEIGHT * len(label.splitlines()) // 2
        draw.multiline_text((4, top), label, fill="black", spacing=1)
        x = _LABEL_WIDTH
        for picture in pictures:
            sheet.paste(Image.fromarray(picture), (x, y))
            x += picture.shape[1] + _GAP
        y += height
    factor = max(1.0, (sheet.width * sheet.height / _SAMPLED_PIXELS) ** 0.5)
    size = (round(sheet.width / factor), round(sheet.height / factor))
    sampled = sheet.resize(size, Image.Resampling.NEAREST)
    palette = sampled.quantize(_COLORS, Image.Quantize.MEDIANCUT, dither=Image.Dither.NONE)
    out = io.BytesIO()
    about = PngInfo()
    about.add_text("Software", "soundini")  # so that it may be replaced
    reduced = sheet.quantize(palette=palette, dither=Image.Dither.NONE)
    reduced.save(out, "PNG", optimize=True, pnginfo=about)
    write(path, out.getvalue())


def spread_frames(count: int, wanted: int = SHOWN) -> list[int]:
    """Choose ``wanted`` evenly spaced frames, including both ends."""
    return np.linspace(0, count - 1, wanted).round().astype(int).tolist()


def few_frames(
    frames: np.ndarray, edited: np.ndarray, masks: np.ndarray
) -> dict[str, list[np.ndarray]]:
    """Resize a few frames of an edit and its source for a sheet. The first source frame shows the region."""
    chosen = spread_frames(len(frames))
    source = [overlay(frames[0], masks[0]), *(frames[i] for i in chosen[1:])]
    size = round(HEIGHT * frames.shape[2] / frames.shape[1]), HEIGHT
    return {
        name: [np.asarray(cv2.resize(f, size, interpolation=cv2.INTER_AREA), np.uint8) for f in few]
        for name, few in (("source", source), ("edited", edited[chosen]))
    }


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
