"""Photographs in memory, and crops of them for training."""

from collections.abc import Mapping
from pathlib import Path

import cv2
import numpy as np
import torch
from PIL import Image
from torch import Tensor

from soundini.base.boxes import Box
from soundini.models.geometry import to_model
from soundini_lab.data import IMAGE_SHARES, Side, read_manifest, sides
from soundini_lab.features import resize_square

SHORT_SIDE = 192
"""Shorter side in pixels to which larger pictures are resized."""

_MAX_SHRINKING = 2.0
"""Largest factor by which a patch is smaller than in its photograph."""

_MIN_CONTRAST = 8.0
"""Standard deviation of a picture's values (0 to 255) below which it is ignored."""

_MAX_BLACK_OR_WHITE = 0.9
"""Share of black and white values above which a picture is ignored, because it is a mask or a line drawing."""


class LabelledImages:
    """The photographs of one side of a data folder, in memory, with a shorter side of 192 pixels.

    Nearly uniform pictures (such as dark frames of a camera at night), masks and line drawings are ignored.

    Args:
        folder: folder with ``images.csv``, see :mod:`soundini_lab.data`.
        evenness: with 0 all pictures of a label are equally likely, with 1 all sources.
    """

    def __init__(self, folder: Path, *, side: Side = "train", evenness: float = 0.0) -> None:
        rows = read_manifest(folder / "images.csv")
        self.by_label: dict[str, list[np.ndarray]] = {}
        sources: dict[str, list[str]] = {}
        for row, row_side in zip(rows, sides(rows, IMAGE_SHARES), strict=True):
            if row_side != side:
                continue
            with Image.open(folder / row["path"]) as image:
                picture = image.convert("RGB")
            scale = SHORT_SIDE / min(picture.size)
            if scale < 1:
                size = (round(picture.width * scale), round(picture.height * scale))
                picture = picture.resize(size, Image.Resampling.LANCZOS)
            pixels = np.asarray(picture)
            extreme = float(((pixels < 12) | (pixels > 243)).mean())
            if pixels.std() < _MIN_CONTRAST or extreme > _MAX_BLACK_OR_WHITE:
                continue
            self.by_label.setdefault(row["label"], []).append(pixels)
            sources.setdefault(row["label"], []).append(row.get("source", ""))
        self.chances = {k: _even_probabilities(names, evenness) for k, names in sources.items()}

    def crops(
        self,
        batch: int,
        size: int,
        weights: Mapping[str, float],
        generator: np.random.Generator,
        *,
        min_crop: int = 64,
    ) -> tuple[Tensor, list[str]]:
        """Draw random square crops of random size, half of them flipped.

        Args:
            weights: relative frequency of each label.
            min_crop: minimum side of a crop in pixels, before it is resized to ``size``.

        Returns:
            The crops, ``[batch, 3, size, size]`` in [-1, 1], and their labels.
        """
        chosen = self._labels(batch, weights, generator)
        crops = [self._crop(label, size, generator, min_crop) for label in chosen]
        return torch.stack(crops), chosen

    def _labels(
        self, count: int, weights: Mapping[str, float], generator: np.random.Generator
    ) -> list[str]:
        """Draw labels by their weights. Those without pictures are ignored."""
        labels = [label for label in weights if self.by_label.get(label)]
        shares = np.array([weights[label] for label in labels])
        return [labels[i] for i in generator.choice(len(labels), count, p=shares / shares.sum())]

    def _picture(self, label: str, generator: np.random.Generator) -> np.ndarray:
        pictures = self.by_label[label]
        return pictures[generator.choice(len(pictures), p=self.chances[label])]

    def has(self, *labels: str) -> bool:
        return any(self.by_label.get(label) for label in labels)

    def patch(
        self, weights: Mapping[str, float], size: int, generator: np.random.Generator
    ) -> np.ndarray:
        """Draw a random square crop at about the scale at which frames are sampled, whatever its size.

        It is the more detailed of two, because a flat patch teaches nothing.

        Returns:
            ``[size, size, 3]``, float32 in [0, 1].
        """
        picture = self._picture(self._labels(1, weights, generator)[0], generator)
        side = min(*picture.shape[:2], round(size * _MAX_SHRINKING ** generator.random()))
        squares = [_random_square(picture, side, generator) for _ in range(2)]
        square = max(squares, key=lambda pixels: np.abs(cv2.Laplacian(pixels, cv2.CV_32F)).mean())
        resized = Image.fromarray(square).resize((size, size), Image.Resampling.LANCZOS)
        return np.asarray(resized, np.float32) / 255

    def _crop(self, label: str, size: int, generator: np.random.Generator, min_crop: int) -> Tensor:
        picture = self._picture(label, generator)
        short = min(picture.shape[:2])
        smallest = min(min_crop, short)
        side = round(float(np.exp(generator.uniform(np.log(smallest), np.log(short)))))
        crop = torch.from_numpy(_random_square(picture, side, generator)).permute(2, 0, 1)
        return resize_square(crop.float()[None] / 127.5 - 1, size)[0]


def _random_square(picture: np.ndarray, side: int, generator: np.random.Generator) -> np.ndarray:
    """Copy a square at a random place. Half of the squares are flipped."""
    y, x = (generator.integers(length - side + 1) for length in picture.shape[:2])
    square = picture[y : y + side, x : x + side]
    return (square[:, ::-1] if generator.random() < 0.5 else square).copy()


def _even_probabilities(groups: list[str], evenness: float) -> np.ndarray:
    """Return a probability for each item, given its group. With an evenness of 1, all groups are equally likely."""
    _, group, counts = np.unique(groups, return_inverse=True, return_counts=True)
    weight = counts[group] ** -float(evenness)
    return weight / weight.sum()


def centre_squares(
    images: LabelledImages, size: int, labels: tuple[str, ...]
) -> tuple[Tensor, list[str]]:
    """Crop the central square of all pictures with some labels.

    Returns:
        The squares, ``[N, 3, size, size]`` in [-1, 1], and their labels.
    """
    crops = [torch.zeros(0, 3, size, size)]
    crop_labels = []
    for label in labels:
        for picture in images.by_label.get(label, []):
            height, width = picture.shape[:2]
            side = min(height, width)
            box = Box((width - side) // 2, (height - side) // 2, side, side)
            crops.append(to_model(picture[None], box, (size, size)))
            crop_labels.append(label)
    return torch.cat(crops), crop_labels


def pixels_of(pictures: Tensor) -> np.ndarray:
    """Convert ``[..., 3, H, W]`` in [-1, 1] to ``uint8 [..., H, W, 3]``."""
    return ((pictures + 1) * 127.5).round().byte().movedim(-3, -1).numpy()
