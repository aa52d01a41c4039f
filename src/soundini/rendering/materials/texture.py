"""The texture of a material: a seamless tile, decoded from a latent that was made by guided sampling.

A latent, ``[3, side, 1.5 side]``, is an image pyramid packed like a mipmap: the finest level on the left, the others stacked on
the right. Two entries after the last level hold the mean colour and the *toning*, the slope of colour against brightness. All its
values have a standard deviation of 1.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property, lru_cache
from pathlib import Path

import numpy as np
from PIL import Image

from soundini.base.dnn import sigmoid
from soundini.errors import ModelError
from soundini.rendering.compositing.tiles import averaged, doubled
from soundini.rendering.materials.patterns import channels, closed, shrunk, slopes

DEVIATIONS = (0.015, 0.023, 0.033, 0.04, 0.036, 0.026, 0.014)
"""Standard deviation of the brightness in each level of the pyramid, the finest first."""
CHROMA = (0.15, 0.35, 0.5, 0.5, 0.45, 0.35, 0.25)
"""Standard deviation of the colour in each level, as a share of that of the brightness."""
TINT = (0.04, 0.12, 0.09)  # standard deviation of the mean colour along the colour axes
TONING = 0.04  # standard deviation of the toning
ZERO = 128  # grey level that encodes 0 in a texture's file, which stacks the channels vertically
COLOUR_AXES = ((0.56, 0.31, 0.05), (0.58, 0.0, -0.17), (0.58, -0.31, 0.10))
"""Red, green and blue of the principal axes of colours in photographs: brightness, blue to red, and green to magenta."""
_FINE_LEVELS = 3
MAX_CHROMA = 2.5  # soft limit on the magnitude along the two chroma axes
GREEN = 0.3  # fraction by which green is boosted and magenta reduced, as in natural images
MEAN_BRIGHTNESS = -0.15
SHADOW = 0.5  # darker colours are desaturated, or CLIP would make every shadow violet


def cells(side: int) -> Iterator[tuple[slice, slice]]:
    """Yield the slices that cut a latent into its parts: each level, the finest first, then the mean colour and the toning."""
    yield slice(0, side), slice(0, side)
    row = 0
    for level in range(1, len(DEVIATIONS)):
        length = side >> level
        yield slice(row, row + length), slice(side, side + length)
        row += length
    for column in (side, side + 1):
        yield slice(row, row + 1), slice(column, column + 1)


def tint_of(colour: Sequence[int]) -> np.ndarray:
    """Return the latent's entry for a mean RGB colour from 0 to 255. Dark or very vivid colours decode duller."""
    shares = np.clip(np.divide(colour, 255), 0.01, 0.99)
    mean = np.linalg.solve(COLOUR_AXES, np.log(shares / (1 - shares)) / 2 - MEAN_BRIGHTNESS)
    mean[1:] /= np.sqrt(max(0.15, 1 - np.square(mean[1:]).sum() / MAX_CHROMA**2))
    mean[2] /= 1 - GREEN * np.tanh(3 * mean[2])
    return channels(*mean / TINT)


class Texture:
    """A latent, with the tables that painting derives from it."""

    def __init__(self, latent: np.ndarray) -> None:
        self.latent = latent
        self.side = latent.shape[1]
        self.relief = lru_cache(4)(self._relief)

    @classmethod
    def read(cls, file: Path, colour: Sequence[int]) -> Texture:
        """Read a texture, and give it a mean colour."""
        try:
            with Image.open(file) as image:
                levels = np.asarray(image.convert("L"), np.float32)
        except OSError as error:
            raise ModelError(
                "cannot read {file}: {why}; fix it or reinstall the pack", file=file, why=error
            ) from None
        latent = levels.reshape(3, -1, levels.shape[1]) - ZERO
        *_, (row, column), _ = cells(latent.shape[1])
        latent[:, row, column] = tint_of(colour)
        return cls(latent)

    def colours(self, grain: float = 1.0) -> np.ndarray:
        """Decode the tile, ``[3, side, side]`` in [0, 1]. ``grain`` scales the finest levels of the pyramid."""
        *levels, tint, toning = (self.latent[:, y, x] for y, x in cells(self.side))
        field = np.zeros_like(levels[-1])
        for number, level in reversed(list(enumerate(levels))):
            deviation = DEVIATIONS[number] * (grain if number < _FINE_LEVELS else 1)
            scale = deviation * channels(1, CHROMA[number], CHROMA[number])
            field = (field if field.shape == level.shape else doubled(field)) + scale * level
        field -= field.mean((1, 2), keepdims=True)
        field += TONING * toning * channels(0, 1, 1) * field[0] + tint * channels(*TINT)
        field[2] -= GREEN * field[2] * np.tanh(3 * field[2])
        field[1:] /= np.sqrt(1 + np.square(field[1:]).sum(0) / MAX_CHROMA**2)
        rgb = np.einsum("ij,jhw->ihw", np.array(COLOUR_AXES, np.float32), field)
        colours = sigmoid(2 * (rgb + MEAN_BRIGHTNESS))
        grey = colours.mean(0)
        return grey + np.minimum(colours.max(0) / SHADOW, 1) * (colours - grey)

    @cached_property
    def mean(self) -> np.ndarray:
        """The texture's mean linear light, ``[3, 1, 1]``."""
        return np.exp(self._log_light.mean((1, 2), keepdims=True))

    @cached_property
    def _log_light(self) -> np.ndarray:
        return 2 * np.log(self.colours() + 0.03)

    @cached_property
    def _finest_relief(self) -> np.ndarray:
        ratios = self._log_light - np.log(self.mean)
        # Weaken the low frequencies, because blotches would hide an object's shape.
        coarse = closed(averaged(ratios, self.side // 8))
        steps = np.arange(self.side) * 8 / self.side
        spread = np.maximum(1 - np.abs(steps[:, None] - np.arange(9)), 0).astype(np.float32)
        blotches = np.roll(spread @ coarse @ spread.T, self.side // 16, (1, 2))
        slope = self.side / 128 * slopes(self._log_light.mean(0))
        return np.concatenate([ratios - 0.6 * blotches, slope])

    def _relief(self, side: int) -> np.ndarray:
        """Return a tileable table with a side of at most ``side``: 3 channels of log ratio to the mean colour, and 2 of slope."""
        return closed(shrunk(self._finest_relief, side))
