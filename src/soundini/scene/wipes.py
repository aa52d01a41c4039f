"""Find the frames in which an edge sweeps over one shot and leaves the next behind.

The frame is divided into *bands*, in the order in which an edge of some shape would reach them. In a *sweep*, each band changes
suddenly, a little later than the one before. A sweep is a wipe if the detail on both sides of the edge stays in place. In a pan,
or on something that passes the camera, the detail moves with the edge. So a slide, whose shots move too, is not found.
"""

from collections.abc import Iterator
from typing import NamedTuple

import cv2
import numpy as np

from soundini.scene.postproduction import BLACK_LEVEL, NOISE_LEVELS

_LINES = 64
"""Number of directions of a straight edge. These are the first shapes."""
_SOUGHT_SHAPES = *range(0, _LINES, 8), *range(_LINES, _LINES + 5)
_SHAPES = range(_LINES + 10)
"""All shapes that are fitted to a wipe. Each resembles one of those that are sought."""
_FLAT = -1
_SOFTNESSES = 0.004, 0.1, 0.2, 0.4, 0.8
_POSITIONS = 192
_FULL_CONTRAST_LEVELS = 80
"""Difference between the two shots at which a pixel tells most about the edge."""
_BANDS = 12
_TRIED_LAGS = (2, 3, 5, 8, 13, 20)
"""Candidate numbers of frames in which the edge passes one band. A soft or slow edge needs more."""
_CALM_LEVELS = 1.0
"""Grey levels that are added to the change of a calm band, so that noise does not count as sudden."""
_MIN_RATIO, _MAX_RATIO = 2.0, 4.0
"""Minimum geometric mean of the ratios of each band's change to that before and after it, and the cap on one such ratio."""
_MIN_TRAVEL = 0.7
"""Minimum time in which the edge crosses the inner bands, in lags. In a dissolve, all bands change together."""
_MIN_CHANGE = 0.3
"""Minimum median change of a pixel, relative to the contrast. A banner that is wiped in leaves most pixels alone."""
_FULL_DETAIL_LEVELS = 5.0
"""Detail is clipped softly at this amplitude, so that a few strong edges do not decide a correlation."""
_FAINT_ENERGY = 0.05
"""Energy that is added to the clipped detail, so that flat areas correlate with nothing."""
_EDGE_SHIFTS = ((0, 3), (0, -3), (2, 0), (-2, 0), (0, 2), (0, -2))
"""Rows and columns by which the detail of a passing thing moves while its edge crosses a band."""
_SWEPT_CORRELATION = 0.1
"""Correlation between two whole frames that the edge itself takes away."""
_MIN_STEADINESS = 0.3
"""Minimum amount by which the detail correlates better in place than when it is shifted, or across the edge."""


class Edge(NamedTuple):
    """The border between two shots in one frame. The later shot shows where the order of a shape is below ``position``.

    Attributes:
        softness: the range of that order in which the shots are mixed. If it is negative, they swap sides.
        aspect: displayed width of the frame divided by its height.
    """

    shape: float
    position: float
    softness: float
    aspect: float = 1

    @classmethod
    def everywhere(cls, weight: float) -> Edge:
        """Return the edge of a dissolve, which gives the same weight to all pixels."""
        return cls(_FLAT, weight - 0.5, 1)

    def swapped(self) -> Edge:
        """Return the edge whose weights are those of the other shot."""
        return self._replace(softness=-self.softness)

    def weights(self, size: tuple[int, ...]) -> np.ndarray:
        """Return the mixing weight of the later shot in each pixel of a frame, ``float32 [H, W]``."""
        order = _order(int(self.shape), *_pixel_centres(*size[:2]), self.aspect)
        return (0.5 + (self.position - order) / self.softness).clip(0, 1).astype(np.float32)


def find_wipes(thumbnails: np.ndarray, aspect: float) -> list[dict[int, Edge]]:
    """Return the edge in each frame of each wipe, given the luminance of each frame: ``uint8 [T, h, w]``.

    Args:
        aspect: displayed width of a frame divided by its height.
    """
    left, top, wide, high = cv2.boundingRect((thumbnails.max(0) > BLACK_LEVEL).view(np.uint8))
    if wide * high < _BANDS:
        return []
    images = thumbnails[:, top : top + high, left : left + wide]
    maps = _band_maps(high, wide, aspect * wide / high * thumbnails.shape[1] / thumbnails.shape[2])
    wipes, is_taken = [], np.zeros(len(images), bool)
    for _, lag, shape, starts in sorted(_sweeps(images, maps), reverse=True):
        first, last = min(starts), max(starts) + lag
        if not is_taken[first : last + 1].any():
            is_taken[first : last + 1] = True
            if _is_wipe(images, np.take(starts, maps[shape]), lag):
                margins = (
                    (top, len(thumbnails[0]) - top - high),
                    (left, thumbnails.shape[2] - left - wide),
                )
                begins = np.pad(np.take(starts, maps[shape]), margins, "edge")
                wipes.append(_fit_edges(thumbnails, begins, lag, aspect))
    return [wipe for wipe in wipes if wipe]


def _order(shape: int, x: np.ndarray, y: np.ndarray, aspect: float) -> np.ndarray:
    """Return how late an edge reaches points of the frame, which spans -1 to 1.

    The shapes are straight lines, barn doors, a box, an iris, a clock's hand, a diamond, and a box from each corner.
    """
    if shape == _FLAT:
        return np.zeros_like(x)
    if shape < _LINES:
        return x * np.cos(np.pi * shape / _LINES) + y * np.sin(np.pi * shape / _LINES)
    centred = abs(x), abs(y), np.maximum(abs(x), abs(y)), np.hypot(aspect * x, y)
    corners = (np.maximum(a, b) for a in (x, -x) for b in (y, -y))
    return (*centred, np.arctan2(aspect * x, y), abs(x) + abs(y), *corners)[shape - _LINES]


def _pixel_centres(height: int, width: int) -> tuple[np.ndarray, np.ndarray]:
    x, y = ((2 * np.arange(n, dtype=np.float32) + 1) / n - 1 for n in (width, height))
    return np.meshgrid(x, y)


def _fit_edges(images: np.ndarray, starts: np.ndarray, lag: int, aspect: float) -> dict[int, Edge]:
    """Fit an edge of one shape to a sweep, in which each pixel changes about ``lag`` frames long from its frame in ``starts``.

    A pixel on the edge is a mixture of its levels before and after, so the fit is much finer than the pixels.
    """
    first, last = (x.clip(0, len(images) - 1) for x in (starts - 1, starts + lag + 1))
    before, after = np.take_along_axis(images, np.array([first, last]), 0).astype(np.float32)
    numbers = np.arange(first.min() + 1, last.max())
    frames = images[numbers[:, None, None].clip(first, last), *np.indices(starts.shape)]
    shares = ((frames - before) / (after - before + 1e-3)).clip(0, 1).reshape(len(numbers), -1)
    trust = np.minimum(abs(after - before), _FULL_CONTRAST_LEVELS).ravel() ** 2

    def fits() -> Iterator[tuple[float, list[Edge], np.ndarray]]:
        for shape in _SHAPES:
            order = _order(shape, *_pixel_centres(*starts.shape), aspect)
            pixel = np.hypot(*np.gradient(order)).clip(1e-3, 1).ravel()
            sign = np.sign(np.cov(order.ravel(), starts.ravel())[0, 1]) or 1
            for softness in _SOFTNESSES:
                margin = softness / 2 + np.median(pixel)
                positions = np.linspace(
                    order.min() - margin, order.max() + margin, _POSITIONS, dtype=np.float32
                )
                ahead = sign * (positions[:, None] - order.ravel())
                weights = np.float32(0.5 + ahead / np.hypot(softness, pixel)).clip(0, 1)
                errors = weights**2 @ trust - 2 * (shares * trust) @ weights.T
                best = errors.argmin(1)
                edges = [Edge(shape, x, sign * softness, aspect) for x in positions[best].tolist()]
                yield errors.min(1).sum(), edges, weights[best][:, trust > NOISE_LEVELS**2].mean(1)

    _, edges, covered = min(fits(), key=lambda fit: fit[0])
    mixed = np.flatnonzero(abs(covered - 0.5) < 0.495)
    return {int(numbers[n]): edges[n] for n in range(mixed[0], mixed[-1] + 1)} if len(mixed) else {}


def _band_maps(height: int, width: int, aspect: float) -> np.ndarray:
    """Return the band of each pixel for each shape that is sought."""
    y, x = np.meshgrid(np.linspace(-1, 1, height), np.linspace(-1, 1, width), indexing="ij")
    orders = np.array([_order(shape, x, y, aspect) for shape in _SOUGHT_SHAPES])
    ranks = orders.reshape(len(orders), -1).argsort(1, stable=True).argsort(1)
    return (ranks * _BANDS // x.size).reshape(orders.shape)


def _sweeps(images: np.ndarray, maps: np.ndarray) -> Iterator[tuple[float, int, int, list[int]]]:
    """Yield the strength, the lag and the shape of each sweep, and the last frame before each band changes.

    Dynamic programming finds these frames, so the edge may speed up and slow down.
    """
    members = maps.reshape(len(maps), -1) == np.arange(_BANDS)[:, None, None]
    weights = (members / members.sum(2, keepdims=True)).astype(np.float32)
    pixels = images.reshape(len(images), -1)
    for lag in (n for n in _TRIED_LAGS if 2 * n < len(images)):
        changes = weights @ cv2.absdiff(pixels[lag:], pixels[:-lag]).T.astype(np.float32)
        padded = np.pad(changes, ((0, 0), (0, 0), (lag, lag)), "edge")
        calm = np.maximum(padded[..., : -2 * lag], padded[..., 2 * lag :]) + _CALM_LEVELS
        gains = np.log((changes / calm).clip(1 / _MAX_RATIO, _MAX_RATIO)) / _BANDS
        for direction in (1, -1):
            totals = gains[::direction].copy()
            for band in range(1, _BANDS):
                totals[band] += cv2.dilate(totals[band - 1], np.ones((1, lag + 1)), anchor=(lag, 0))
            peaks = cv2.dilate(totals[-1], np.ones((1, 2 * lag + 1))).clip(np.log(_MIN_RATIO))
            shapes, *path = np.nonzero(totals[-1] >= peaks)
            for total in totals[-2::-1]:
                earlier = (path[0] - np.arange(lag + 1)[:, None]).clip(0)
                path.insert(0, path[0] - total[shapes, earlier].argmax(0))
            starts = np.array(path[::direction])
            cells = np.arange(_BANDS)[:, None], shapes, starts
            strengths = (changes[cells] - calm[cells]).mean(0)
            for n in np.flatnonzero(path[-2] - path[1] >= _MIN_TRAVEL * lag):
                yield float(strengths[n]), lag, int(shapes[n]), starts[:, n].tolist()


def _is_wipe(images: np.ndarray, starts: np.ndarray, lag: int) -> bool:
    """Judge a sweep, in which each pixel changes during the ``lag`` frames after its frame in ``starts``."""
    step = max(1, round(np.ptp(starts) / (_BANDS - 1)))
    numbers = np.arange(starts.min() - 2 * step, starts.max() + lag + 2 * step + 1)
    frames = images.take(numbers, 0, mode="clip").astype(np.float32)
    moments = np.add.outer([-2 * step, -step, lag + step, lag + 2 * step], starts - numbers[0])
    _, before, after, _ = np.take_along_axis(frames, moments, 0)
    if np.median(np.abs(after - before)) <= _MIN_CHANGE * max(before.std(), after.std()):
        return False
    # The mixed derivative ignores stripes, which seem to stand still when they move along their length.
    detail = np.tanh([cv2.Sobel(x, -1, 1, 1) / _FULL_DETAIL_LEVELS for x in frames])
    around, during = np.take_along_axis(detail, moments, 0), detail[step:-step]
    ahead, across, behind = _correlations(around[:-1], around[1:])
    # A cut or a jerk of the camera is calm before and after too, but not in between.
    throughout = _correlations(during[:-step], during[step:]).min() + _SWEPT_CORRELATION
    moved = (_correlations(around[::2], np.roll(around[1::2], x, (1, 2))) for x in _EDGE_SHIFTS)
    steadiness = min(ahead, behind, throughout) - max(across, *map(max, moved))
    return bool(steadiness > _MIN_STEADINESS)


def _correlations(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    energy = (np.square(first) + np.square(second)).mean((1, 2)) / 2
    return (first * second).mean((1, 2)) / (energy + _FAINT_ENERGY)
