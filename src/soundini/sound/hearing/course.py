"""Tell fire, water and weather apart by their temporal texture: surf swells, rain ticks, and a river does neither.

The main classifier hears one second at a time. This small second network reads the *course* of a sound, meaning its temporal
statistics over two to eight seconds of the spectrogram. A *column* is one time step of the spectrogram, 10 ms.
"""

from dataclasses import replace
from functools import cache
from pathlib import Path

import cv2
import numpy as np

from soundini.base.dnn import reading_weights, softmax
from soundini.sound.hearing.spectra import COLUMN_RATE
from soundini.sound.hearing.table import read_table
from soundini.sound.hearing.windows import STEP_COLUMNS, Span, Windows

COURSE_FILE = Path(__file__).with_name("course.safetensors")
NATURE = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")
"""The effects that the network tells apart. Its last output stands for any other sound."""
SHORTEST, LONGEST = 2 * COLUMN_RATE, 8 * COLUMN_RATE
"""Minimum and maximum number of columns that are classified at once."""
_SMOOTHING_COLUMNS = (3, 9, 27, 81, 243)
"""Box filter widths of a temporal pyramid. The difference between each two consecutive levels gets its own statistics."""
_BANDS_IN_GROUP = 8
_WEIGHT = 0.5
"""Weight of this network's logits relative to the main classifier's."""


def describe_course(columns: np.ndarray) -> np.ndarray:
    """Compute the features of a spectrogram ``[columns, BANDS]``: its mean spectrum, and its moments at each time scale."""
    magnitudes = columns.astype(np.float32)
    finer = np.log(magnitudes + np.float32(1e-3 * np.median(magnitudes.max(1)) + 1e-9))
    shape = finer.mean(0).reshape(-1, _BANDS_IN_GROUP // 2).mean(1)
    described = [shape - shape.max()]
    for coarser in [*(cv2.blur(finer, (1, scale)) for scale in _SMOOTHING_COLUMNS), finer.mean(0)]:
        described += _moments(finer - coarser)
        finer = coarser
    return np.concatenate(described)


def _moments(motion: np.ndarray) -> list[np.ndarray]:
    """Compute the moments of the fluctuation common to neighbouring bands (raindrops), and of each band's residual (bubbles)."""
    common = cv2.resize(motion, None, fx=1 / _BANDS_IN_GROUP, fy=1, interpolation=cv2.INTER_AREA)
    residual = motion - cv2.blur(motion, (_BANDS_IN_GROUP - 1, 1))
    overall = common[:, 1:-2].mean(1, keepdims=True)
    described = []
    for x, width in ((common, 1), (residual, _BANDS_IN_GROUP)):
        square = x * x
        variance, third, fourth = (
            each.mean(0).reshape(-1, width).mean(1)
            for each in (square, square * x, square * square)
        )
        variance += 1e-5
        described += [
            np.log(variance),
            np.arcsinh(third / variance**1.5),
            np.log(fourth / variance**2 + 0.1),
        ]
    spreads = np.sqrt((np.square(common).mean(0) + 1e-5) * (np.square(overall).mean() + 1e-5))
    return [*described, (common * overall).mean(0) / spreads]


def course_logits(columns: np.ndarray) -> np.ndarray:
    """Return the logits of :data:`NATURE` and of any other sound. A long sound is averaged over parts, weighted by loudness."""
    parts, weights = np.array_split(columns, -(-len(columns) // LONGEST)), _weights()
    described = np.stack([describe_course(part) for part in parts])
    hidden = (described @ weights["hidden.weight"].T + weights["hidden.bias"]).clip(0)
    logits = hidden @ weights["logits.weight"].T + weights["logits.bias"]
    return np.average(logits, 0, [part.mean(dtype=np.float32) + 1e-9 for part in parts])


def course_weighted(windows: Windows, span: Span) -> Span:
    """Reweight a span's class probabilities with this network, if the span is long enough. Muted windows are left out."""
    rows = np.arange(span.first * STEP_COLUMNS, span.stop * STEP_COLUMNS)
    rows = rows[np.interp(rows / COLUMN_RATE, windows.times, windows.power) > 0]
    if len(rows) < SHORTEST:
        return span
    shares = (
        span.shares * softmax(_WEIGHT * course_logits(windows.columns[rows]), 0)[_output_of_class()]
    )
    return replace(span, shares=(shares / shares.sum()).astype(np.float32))


@cache
def _output_of_class() -> np.ndarray:
    """Return the index of the network's output that each sound class belongs to."""
    effects = (row.effect for row in read_table().values())
    return np.array([NATURE.index(x) if x in NATURE else len(NATURE) for x in effects])


@cache
def _weights() -> dict[str, np.ndarray]:
    with reading_weights(COURSE_FILE, "the ear") as weights:
        return weights
