"""Load the labelled photographs of a data folder, and draw the random crops on which the slim prior and the VQGAN are trained."""

from collections.abc import Mapping
from pathlib import Path

import cv2
import numpy as np
import torch
from PIL import Image
from torch import Tensor

from soundini_lab.data import IMAGE_SHARES, Side, read_manifest, sides
from soundini_lab.features import resize_square

SHORT_SIDE = 192
"""Shorter side in pixels to which larger images are resized."""

_MAX_SHRINKING = 2.0
"""Maximum factor by which a patch is downscaled."""

_MIN_CONTRAST = 8.0
"""Minimum standard deviation of an image's values (0 to 255). Flatter images are ignored."""

_MAX_BLACK_OR_WHITE = 0.9
"""Maximum fraction of black and white values. An image with more is a mask or a line drawing, and is ignored."""


class LabelledImages:
    """The training photographs of a data folder, or its held-out ones, in memory, with a shorter side of 192 pixels.

    Nearly uniform images (such as dark frames of a camera at night), masks and line drawings are ignored.

    Args:
        folder: folder with ``images.csv``, see :mod:`soundini_lab.data`.
        evenness: balancing within a label. At 0 every image is equally likely, and at 1 every source of images.
    """

    def __init__(self, folder: Path, evenness: float = 0.0, side: Side = "train") -> None:
        rows = read_manifest(folder / "images.csv")
        self.by_label: dict[str, list[np.ndarray]] = {}
        sources: dict[str, list[str]] = {}
        for row, row_side in zip(rows, sides(rows, IMAGE_SHARES), strict=True):
            if row_side != side:
                continue
            with Image.open(folder / row["path"]) as file:
                image = file.convert("RGB")
            scale = SHORT_SIDE / min(image.size)
            if scale < 1:
                size = (round(image.width * scale), round(image.height * scale))
                image = image.resize(size, Image.Resampling.LANCZOS)
            pixels = np.asarray(image)
            extreme = float(((pixels < 12) | (pixels > 243)).mean())
            if pixels.std() < _MIN_CONTRAST or extreme > _MAX_BLACK_OR_WHITE:
                continue
            self.by_label.setdefault(row["label"], []).append(pixels)
            sources.setdefault(row["label"], []).append(row.get("source", ""))
        self.chances = {k: _even_probabilities(names, evenness) for k, names in sources.items()}

    def crops(
        self,
        count: int,
        size: int,
        weights: Mapping[str, float],
        rng: np.random.Generator,
        min_crop: int,
    ) -> Tensor:
        """Draw square crops of random size, half of them flipped, as ``[count, 3, size, size]`` in [-1, 1].

        Args:
            weights: relative frequency of each label.
            min_crop: minimum side of a crop in pixels, before it is resized to ``size``.
        """
        labels = self._labels(count, weights, rng)
        return torch.stack([self._crop(label, size, rng, min_crop) for label in labels])

    def _labels(
        self, count: int, weights: Mapping[str, float], rng: np.random.Generator
    ) -> list[str]:
        """Draw labels by their weights. Those without images are ignored."""
        labels = [label for label in weights if self.by_label.get(label)]
        shares = np.array([weights[label] for label in labels])
        return [labels[i] for i in rng.choice(len(labels), count, p=shares / shares.sum())]

    def _image(self, label: str, rng: np.random.Generator) -> np.ndarray:
        images = self.by_label[label]
        return images[rng.choice(len(images), p=self.chances[label])]

    def patch(
        self, weights: Mapping[str, float], size: int, rng: np.random.Generator
    ) -> np.ndarray:
        """Draw a random square crop, at about the scale of the frames that the prior denoises, independently of ``size``.

        The crop is the more detailed of two, because a flat patch teaches nothing.

        Returns:
            ``[size, size, 3]``, float32 in [0, 1].
        """
        image = self._image(self._labels(1, weights, rng)[0], rng)
        side = min(*image.shape[:2], round(size * _MAX_SHRINKING ** rng.random()))
        squares = [_random_square(image, side, rng) for _ in range(2)]
        square = max(squares, key=lambda pixels: np.abs(cv2.Laplacian(pixels, cv2.CV_32F)).mean())
        resized = Image.fromarray(square).resize((size, size), Image.Resampling.LANCZOS)
        return np.asarray(resized, np.float32) / 255

    def _crop(self, label: str, size: int, rng: np.random.Generator, min_crop: int) -> Tensor:
        image = self._image(label, rng)
        short = min(image.shape[:2])
        smallest = min(min_crop, short)
        side = round(float(np.exp(rng.uniform(np.log(smallest), np.log(short)))))
        crop = torch.from_numpy(_random_square(image, side, rng)).permute(2, 0, 1)
        return resize_square(crop.float()[None] / 127.5 - 1, size)[0]


def _random_square(image: np.ndarray, side: int, rng: np.random.Generator) -> np.ndarray:
    """Copy a square at a random place. Half of the squares are flipped."""
    y, x = (rng.integers(length - side + 1) for length in image.shape[:2])
    square = image[y : y + side, x : x + side]
    return (square[:, ::-1] if rng.random() < 0.5 else square).copy()


def _even_probabilities(groups: list[str], evenness: float) -> np.ndarray:
    """Return a probability for each item, given its group. With an evenness of 1, all groups are equally likely."""
    _, group, counts = np.unique(groups, return_inverse=True, return_counts=True)
    weight = counts[group] ** -float(evenness)
    return weight / weight.sum()
