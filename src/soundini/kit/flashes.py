"""Flashes, as criterion 2.3.1 of WCAG 2.2 defines them: two opposite changes of the relative luminance of a large area."""

import cv2
import numpy as np

MOST_FLASHES = 3  # in a second
HALVES = 12  # along each side; an area of two by two is a quarter of the field of view that counts
LUMINANCE = np.array([0.2126, 0.7152, 0.0722])
FLASH_STEP = 0.1
BRIGHTEST_DARK = 0.8  # luminance above which changes are no flashes


def linear(values: np.ndarray) -> np.ndarray:
    return ((np.clip(values, 0, 1) + 0.055) / 1.055) ** 2.4


def area_colors(light: np.ndarray) -> np.ndarray:
    """Return the mean linear light of large areas that overlap by half: ``[H, W, 3]`` -> ``[HALVES - 1, HALVES - 1, 3]``."""
    halves = cv2.resize(light, (HALVES, HALVES), interpolation=cv2.INTER_AREA)
    return cv2.blur(halves, (2, 2))[1:, 1:]


def luminance_of(colors: np.ndarray) -> np.ndarray:
    return np.minimum(colors @ LUMINANCE, BRIGHTEST_DARK + FLASH_STEP)


class Reversals:
    """Follows values over time, and finds where they go a step against their last direction."""

    def __init__(self, first: np.ndarray, step: float) -> None:
        self._step = step
        self._low = self._high = first
        self._way = np.zeros(first.shape)

    def of(self, values: np.ndarray) -> np.ndarray:
        """Return where the next values would turn up (1) or down (-1), and 0 elsewhere."""
        up = (self._way <= 0) & (values - self._low >= self._step)
        down = (self._way >= 0) & (self._high - values >= self._step)
        return np.where(up, 1, -1 * down)

    def add(self, values: np.ndarray) -> np.ndarray:
        """Go on to the next values, and return where they turn."""
        turns = self.of(values)
        self._way = np.where(turns, turns, self._way)
        self._low = np.where(turns < 0, values, np.minimum(self._low, values))
        self._high = np.where(turns > 0, values, np.maximum(self._high, values))
        return turns != 0
