"""Find the frames in which an edge sweeps over one shot and leaves the next behind.

The frame is divided into *bands*, in the order in which an edge of some shape would reach them. In a *sweep*, each band changes
suddenly, a little later than the one before. A sweep is a wipe if the detail on both sides of the edge stays in place. In a pan,
or on something that passes the camera, the detail moves with the edge. So a slide, whose shots move too, is not found.
"""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.scene.postproduction import BLACK_LEVEL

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


def find_wipes(thumbnails: np.ndarray, aspect: float) -> list[range]:
    """Return the runs of frames that show parts of two shots, given the luminance of each frame: ``uint8 [T, h, w]``.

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
                wipes.append(range(first + 1, last))
    return wipes


def _band_maps(height: int, width: int, aspect: float) -> np.ndarray:
    """Return the band of each pixel for each shape of edge: straight lines, barn doors, a box, an iris and a clock's hand."""
    y, x = np.meshgrid(np.linspace(-1, 1, height), np.linspace(-1, 1, width), indexing="ij")
    lines = (x * np.cos(angle) + y * np.sin(angle) for angle in np.arange(8) * np.pi / 8)
    circular = np.hypot(aspect * x, y), np.arctan2(aspect * x, y)
    orders = np.array([*lines, abs(x), abs(y), np.maximum(abs(x), abs(y)), *circular])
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
