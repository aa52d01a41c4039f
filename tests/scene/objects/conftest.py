import cv2
import numpy as np
import pytest

from cue_factory import Parser
from soundini.scene.parts import PARTS


class Film:
    """Two red balls that roll over a mottled floor, the upper one to the right and behind a post, if there is one."""

    def __init__(self, count=13, post=0, scale=1):
        self.count = count
        self.scale = scale
        self.height, self.width = 96 * scale, 160 * scale
        noise = np.random.default_rng(0).uniform(60, 150, (12, 20, 1)) * (0.7, 1, 0.9)
        self._floor = cv2.resize(noise, (self.width, self.height), interpolation=cv2.INTER_CUBIC)
        self._post = np.s_[: 56 * scale, 62 * scale : (62 + post) * scale]

    def centre(self, frame, lower=False):
        """In fractions of the sides."""
        return ((130 - 4 * frame) / 160, 72 / 96) if lower else ((24 + 4 * frame) / 160, 30 / 96)

    def _distance(self, frame, lower):
        """From a ball's centre, in its radii."""
        x, y = self.centre(frame, lower)
        rows, columns = np.indices((self.height, self.width)) + 0.5
        return np.hypot(columns - x * self.width, rows - y * self.height) / (13 * self.scale)

    def mask(self, frame, lower=False):
        mask = self._distance(frame, lower) < 1
        mask[self._post] = False
        return mask

    def picture(self, frame):
        picture = self._floor.copy()
        for lower in (False, True):
            shade = 1 - 0.25 * self._distance(frame, lower)[..., None] ** 2
            picture = np.where(self.mask(frame, lower)[..., None], shade * (235, 50, 40), picture)
        picture[self._post] = 40, 60, 160
        return picture.astype(np.uint8)

    def __call__(self):
        return map(self.picture, range(self.count))


@pytest.fixture
def make_film():
    return Film


@pytest.fixture
def parse():
    """A parser that sees nothing but ground."""
    shares = np.zeros((len(PARTS), 6, 10), np.float32)
    shares[PARTS.index("ground")] = 1
    return Parser(shares)
