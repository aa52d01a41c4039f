"""Detect flashes, which can cause seizures, as criterion 2.3.1 of WCAG 2.2 defines them.

A flash is a pair of opposite changes of the relative luminance in a large area. This module is shared by the renderer's flash
limiter and by :func:`~soundini.kit.testing.check_effect`.
"""

import cv2
import numpy as np

MAX_FLASHES_PER_SECOND = 3
GRID_CELLS = 12  # along each side; two by two cells are a large area in the sense of WCAG
LUMINANCE_WEIGHTS = np.array([0.2126, 0.7152, 0.0722])
FLASH_LUMINANCE_STEP = 0.1  # minimum change of relative luminance in a flash
MAX_DARK_LUMINANCE = 0.8  # a change is ignored if even its darker side is brighter than this


def srgb_to_linear(values: np.ndarray) -> np.ndarray:
    return ((np.clip(values, 0, 1) + 0.055) / 1.055) ** 2.4


def area_colors(light: np.ndarray) -> np.ndarray:
    """Return the mean linear light of large areas that overlap by half: ``[H, W, 3]`` -> ``[11, 11, 3]``."""
    cells = cv2.resize(light, (GRID_CELLS, GRID_CELLS), interpolation=cv2.INTER_AREA)
    return cv2.blur(cells, (2, 2))[1:, 1:]


def luminance_of(colors: np.ndarray) -> np.ndarray:
    """Return the relative luminance of linear colours, clipped so that changes among very bright colours are ignored."""
    return np.minimum(colors @ LUMINANCE_WEIGHTS, MAX_DARK_LUMINANCE + FLASH_LUMINANCE_STEP)


class Reversals:
    """Tracks an array of values over time, and detects where a value reverses its direction by at least ``step``."""

    def __init__(self, first: np.ndarray, step: float) -> None:
        self._step = step
        self._low = self._high = first
        self._direction = np.zeros(first.shape)

    def peek(self, values: np.ndarray) -> np.ndarray:
        """Return where the next values would turn up (1) or down (-1), and 0 elsewhere, without recording them."""
        up = (self._direction <= 0) & (values - self._low >= self._step)
        down = (self._direction >= 0) & (self._high - values >= self._step)
        return np.where(up, 1, -1 * down)

    def add(self, values: np.ndarray) -> np.ndarray:
        """Record the next values, and return where they turn."""
        turns = self.peek(values)
        self._direction = np.where(turns, turns, self._direction)
        self._low = np.where(turns < 0, values, np.minimum(self._low, values))
        self._high = np.where(turns > 0, values, np.maximum(self._high, values))
        return turns != 0
