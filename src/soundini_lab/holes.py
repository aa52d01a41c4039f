"""Take something out of a photograph, so that the prior learns to put anything into a scene."""

import cv2
import numpy as np

from soundini.base.pixels import blur


def with_hole(
    picture: np.ndarray, other: np.ndarray, region: np.ndarray, rng: np.random.Generator
) -> np.ndarray:
    """Return a picture as it might have been before an edit of a region.

    The hole is all of the region, or what stands out in it. It shows ``other``, in its own colours or in those around the hole.
    At times the picture only has other colours there.

    Shape:
        ``picture``, ``other``: ``[S, S, 3]`` in [0, 1]; ``region``: ``[S, S]``.
    """
    is_whole = rng.random() < 0.15
    hole = region if is_whole else region * _standing_out(picture, region, rng)
    texture = picture if rng.random() < 0.15 else other
    detail = rng.uniform(0.2, 1) * (texture - blur(texture, len(picture) / 8))
    is_foreign = rng.random() < (0.8 if is_whole else 0.25) or hole.mean() > 0.9
    colours = blur(other, len(picture) / 8) if is_foreign else _surroundings(picture, hole)
    return (picture + hole[..., None] * (colours + detail - picture)).clip(0, 1).astype(np.float32)


def _standing_out(picture: np.ndarray, region: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Return a matte of what differs most from the colours around a region, deep inside it rather than at its edge."""
    size = len(picture)
    around = np.average(picture, (0, 1), np.broadcast_to(1.05 - region[..., None], picture.shape))
    contrast = blur(np.abs(picture - around).mean(2).astype(np.float32), size / 64)
    contrast *= blur(region, size / 12) ** 2
    least = np.quantile(contrast[region >= region.max() / 2], rng.uniform(0.15, 0.7))
    matte = cv2.dilate((contrast > least).astype(np.float32), np.ones((3, 3), np.uint8))
    return blur(matte, size / 64 * rng.uniform(0.5, 2))


def _surroundings(picture: np.ndarray, hole: np.ndarray) -> np.ndarray:
    """Spread the colours around a hole over it."""
    known = np.dstack([picture, np.ones_like(hole)]) * (1 - hole[..., None]) ** 2
    spread = blur(known, len(picture) / 16) + 0.02 * known.mean((0, 1))
    return spread[..., :3] / spread[..., 3:]
