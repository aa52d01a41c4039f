"""Write the small files that commands make besides videos: PNG images, and curves of an effect's level over time."""

import csv
import io
import json
import zlib
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from soundini.base.files import check_target, check_writable, write_atomically
from soundini.config.parsing import CURVE_SUFFIXES
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.errors import ConfigError, MediaError

if TYPE_CHECKING:
    import numpy as np

_MAX_STRIP_WIDTH = 4096
_GAP = 4
"""White pixels between the images of a strip."""


def check_picture(path: Path, inputs: Iterable[Path] = (), *, force: bool = False) -> Path:
    """Check that a PNG may be written to a path. Inputs are never replaced, and files of other programs only with ``force``."""
    if path.suffix.lower() != ".png":
        raise MediaError(
            "{file}: a picture is written as PNG; choose a name that ends in .png", file=path
        )
    check_target(path, inputs)
    if not force:
        refuse_foreign_files([path])
    check_writable(path)
    return path


def write_png(path: Path, rgb: np.ndarray) -> None:
    """Write ``uint8 [H, W, 3]`` atomically, with a tag by which soundini recognises its own files."""
    from PIL import Image
    from PIL.PngImagePlugin import PngInfo

    about = PngInfo()
    about.add_text("Software", "soundini")
    png = io.BytesIO()
    # On footage, this compression is as quick as the lowest level, and a fifth smaller.
    Image.fromarray(rgb).save(png, format="PNG", pnginfo=about, compress_type=zlib.Z_RLE)
    write_atomically(path, png.getvalue())


def strip(rows: Sequence[Sequence[np.ndarray]]) -> np.ndarray:
    """Arrange rows of equally sized ``uint8 [H, W, 3]`` images in a grid, downscaled if a row is wider than 4096 pixels."""
    import cv2
    import numpy as np

    height, width = rows[0][0].shape[:2]
    scale = min(1.0, _MAX_STRIP_WIDTH / (width * len(rows[0])))
    width, height = (max(1, round(side * scale)) for side in (width, height))
    step_y, step_x = height + _GAP, width + _GAP
    sheet = np.full((len(rows) * step_y - _GAP, len(rows[0]) * step_x - _GAP, 3), 255, np.uint8)
    for y, row in enumerate(rows):
        for x, image in enumerate(row):
            small = cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA)
            sheet[y * step_y :, x * step_x :][:height, :width] = small
    return sheet


def spread_indices(count: int, wanted: int) -> list[int]:
    """Pick ``wanted`` of ``count`` indices, spread evenly."""
    wanted = max(1, min(count, wanted))
    return [int((i + 0.5) * count / wanted) for i in range(wanted)]


def write_curve(
    path: Path,
    times: Sequence[float],
    values: Sequence[float],
    sound_times: Sequence[float] | None = None,
) -> None:
    """Write a curve as CSV or JSON, by the suffix of the path.

    Args:
        times: seconds in the video.
        values: the effect's level at each time.
        sound_times: seconds in the sound, negative before it begins. With them, ``sound.envelope`` can reproduce the curve
            from the file. The column stays empty for a sound that loops.
    """
    rows: list[dict[str, float | None]] = [
        {"time": round(time, 4), "value": round(value, 4), "sound_time": None}
        for time, value in zip(times, values, strict=True)
    ]
    if sound_times is not None and list(sound_times) == sorted(sound_times):
        for row, time, following in zip(rows, sound_times, [*sound_times[1:], 0], strict=True):
            # The last frame before the sound begins gets time 0. When the curve is read, its value holds for earlier frames.
            row["sound_time"] = round(max(time, 0), 4) if time >= 0 or following > 0 else None
    if path.suffix.lower() == ".json":
        text = json.dumps(rows) + "\n"
    else:
        table = io.StringIO()
        writer = csv.DictWriter(table, rows[0], lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)
        text = table.getvalue()
    write_atomically(path, text)


def check_curve(path: Path, inputs: Sequence[Path], *, force: bool = False) -> None:
    """Check that a curve can be written to a path, as :func:`check_picture` does."""
    if path.suffix.lower() not in CURVE_SUFFIXES:
        raise ConfigError("{file}: a curve is a .csv or a .json; choose such a name", file=path)
    check_target(path, inputs)
    if not force:
        refuse_foreign_files([path])
