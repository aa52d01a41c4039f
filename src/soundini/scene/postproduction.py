"""Detect what was done to a shot after filming: letterbox bars, fades, titles and the loss of colour.

:mod:`soundini.scene.shot` stores the results. Images are ``uint8``, and levels run from 0 to 255. A veil is the black or
white to which a frame fades. An overlay is a logo or a caption.
"""

from collections.abc import Sequence
from itertools import product

import cv2
import numpy as np

from soundini.base.resize import fit_within, shrink
from soundini.base.runs import runs
from soundini.scene.exposure import brighten

Edges = tuple[float, float, float, float]
"""Left, top, right and bottom of the image between the bars, as fractions of the frame."""
WHOLE = (0.0, 0.0, 1.0, 1.0)
"""The edges of a frame without bars."""

BLACK_LEVEL = 24
"""Highest level that counts as black."""
BLANK_DEVIATION = 1.5
"""Standard deviation of the luminance below which a frame shows nothing."""
NOISE_LEVELS = 5
"""Levels by which compression makes a flat area uneven."""
OVERLAY = 0.35
"""Largest fraction of a frame that logos and captions cover, with their surroundings."""
TONES = 9
"""Number of evenly spread grey levels at which the tint of a monochrome film is measured."""

_MIN_EVEN_SHARE = 0.8
"""Fraction of a bar or a title card that has one colour. The rest may be subtitles or a logo."""
_MIN_BLACK_WITH_SUBTITLES = 0.3
"""Fraction of a bar that is black, if a gap separates its subtitles from the image."""
_MIN_BLACK_OF_GAP = 0.95
"""Fraction of a line in that gap that is black. Compression leaves ripples on both sides."""
_MAX_STROKE_WIDTH = 0.02
"""Widest stroke of a letter, as a fraction of the frame's longer side."""
_MIN_STRAIGHT_SHARE = 0.5
"""Fraction of a bar's length along which the image begins abruptly. A night sky ends unevenly."""
_EDGE_BLUR_PIXELS = 2
_MIN_IMAGE_SHARE = 0.15
"""Fraction of the frame's side that bars leave for the image."""
_SAME_OVERLAY_CORRELATION = 0.6

_FADED_CONTRAST = 0.25
"""Fraction of the shot's contrast below which a fade takes its frames."""
_MIN_FADE_RISE = 0.02
"""Fraction by which the contrast rises within ``_FADE_RISE_FRAMES`` while a shot fades in."""
_FADE_RISE_FRAMES = 4
_MAX_FADE_FRAMES = 60
_MAX_FLASH_FRAMES = 6

_COLOUR_FILM_LEVELS = 2.5
"""Levels by which some pixels of a colour film differ from the usual tint of their brightness."""
_TINT_TOLERANCE = 0.06
"""Fraction of a tint that is tolerated in addition, since video stores colour more coarsely than luminance."""
_SEPIA_WARMTH_LEVELS = 60
"""Levels by which sepia has more red than blue."""
_SEPIA_FRINGE_LEVELS = 6.0
"""Further tolerance for sepia, whose edges get coloured fringes."""
_SEPIA_HIGHLIGHTS = np.array([(245, 210, 155), (255, 255, 245)])
"""Range of the colours in which sepia clips."""
_SEPIA_CLIP_LEVELS = 16
"""Levels by which that clipping changes their tint."""

_BACKDROP_SIDE = 128
"""Longer side in pixels at which a plain backdrop has no grain."""
_MIN_PAPER_SHARE = 0.3
"""Fraction of both the upper and the lower third of a screen recording that has the colour of its page."""


def find_image_edges(frames: Sequence[np.ndarray]) -> Edges:
    """Return where the image lies between the bars, given some frames of a shot.

    Bars that are not black count only as a pair with an image all along them, since a sky or a studio's wall can be as even.
    """
    light = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]
    if (edges := _black_edges(light)) != WHOLE:
        return edges
    light = [cv2.absdiff(each, np.full_like(each, light[0][0, 0])) for each in light]
    edges = _black_edges(light)
    has_bar = np.not_equal(edges, WHOLE).tolist()
    is_pair = has_bar in ([True, False] * 2, [False, True] * 2)
    along = np.max(light, 0)[within(edges, light[0].shape)].max(int(has_bar[0]))
    return edges if is_pair and (along > BLACK_LEVEL).mean() >= _MIN_EVEN_SHARE else WHOLE


def _erase_writing(light: np.ndarray) -> np.ndarray:
    """Erase thin strokes on black, with their ripples. A line of text would pass for the edge of the image."""
    side = 1 + 2 * max(1, round(_MAX_STROKE_WIDTH * max(light.shape) / 2))
    square = np.ones((side, side), np.uint8)
    backdrop = cv2.morphologyEx(light, cv2.MORPH_OPEN, square)
    is_stroke = (backdrop <= BLACK_LEVEL) & (light - backdrop > BLACK_LEVEL)
    is_near = cv2.dilate(is_stroke.view(np.uint8), square) > 0
    return np.where(is_near & (backdrop <= BLACK_LEVEL), backdrop, light)


def _black_edges(frames: Sequence[np.ndarray]) -> Edges:
    light = np.max([_erase_writing(frame) for frame in frames], 0).astype(np.int16)
    height, width = light.shape
    x, y, wide, high = cv2.boundingRect((light > BLACK_LEVEL).view(np.uint8))
    if min(wide / width, high / height) < _MIN_IMAGE_SHARE:
        return WHOLE

    def ends(lines: np.ndarray, begin: float, end: float) -> tuple[float, float]:
        lines = lines[:, round(begin * lines.shape[1]) : round(end * lines.shape[1])]
        first = _bar_thickness(lines) / len(lines)
        last = 1 - _bar_thickness(lines[::-1]) / len(lines)
        return (first, last) if last - first >= _MIN_IMAGE_SHARE else (0.0, 1.0)

    # Writing in the bars reaches beyond the image, so each pair of edges narrows the search for the other.
    left, right = ends(light.T, y / height, (y + high) / height)
    top, bottom = ends(light, left or x / width, min(right, (x + wide) / width))
    left, right = ends(light.T, top or y / height, min(bottom, (y + high) / height))
    return left, top, right, bottom


def _bar_thickness(lines: np.ndarray) -> float:
    """Return how many of the first lines of pixels are a bar, to a fraction of a line."""
    levels = np.median(lines[:, ::8], 1)
    if levels.min() > BLACK_LEVEL or len(lines) < 8 * _EDGE_BLUR_PIXELS:
        return 0.0
    black = float(levels[np.argmax(levels <= BLACK_LEVEL)])
    dark = (lines <= black + NOISE_LEVELS).mean(1)
    darker = np.maximum(dark[:-_EDGE_BLUR_PIXELS], dark[_EDGE_BLUR_PIXELS:])
    lit = runs(darker < 1 - _MIN_STRAIGHT_SHARE)
    # What is lit before the longest run is writing, or else a part of a dark image.
    for first, _ in sorted(lit, key=lambda run: run[0] - run[1])[:1] + lit[:1]:
        # Compression leaves ripples in the bar, so the edge is where the light rises most.
        light = lines[: first + 4 * _EDGE_BLUR_PIXELS].mean(1) - black
        begin = max(0, first - _EDGE_BLUR_PIXELS)
        edge = begin + 1 + int(np.diff(light[begin:]).argmax())
        outer = max(0, edge - _EDGE_BLUR_PIXELS)
        inner = min(edge + 1, len(light) - 1)
        rise = lines[inner] - lines[max(0, outer - 1)]
        is_straight = (rise > NOISE_LEVELS).mean() > _MIN_STRAIGHT_SHARE
        is_sharp = is_straight and light[outer] < 0.2 * light[inner]
        bar = dark[: max(1, outer)]
        is_apart = bar[-4 * _EDGE_BLUR_PIXELS :].max() >= _MIN_BLACK_OF_GAP
        if is_sharp and bar.mean() >= (_MIN_BLACK_WITH_SUBTITLES if is_apart else _MIN_EVEN_SHARE):
            return inner - float(np.clip(light[outer:inner] / light[inner], 0, 1).sum())
    return 0.0


def has_bars(frame: np.ndarray, edges: Edges) -> bool:
    """Return whether a frame is black outside some edges, apart from text."""
    is_lit = _erase_writing(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)) > BLACK_LEVEL
    inside = is_lit[within(edges, is_lit.shape)]
    return is_lit.sum() - inside.sum() <= 0.01 * (is_lit.size - inside.size)


def within(edges: Sequence[float], size: Sequence[int]) -> tuple[slice, slice]:
    """Return the rows and columns of the image in a frame of some height and width."""

    def span(begin: float, end: float, count: int) -> slice:
        first = min(round(begin * count), count - 1)
        return slice(first, max(first + 1, round(end * count)))

    left, top, right, bottom = edges
    return span(top, bottom, size[0]), span(left, right, size[1])


def find_overlays(light: np.ndarray) -> np.ndarray:
    """Find the frames that are blank but for a logo or a caption, which also lies over the scene next to them.

    Shape:
        ``light``: small copies, ``uint8 [T, h, w]``; returns where the overlay is in those frames, ``bool [T, h, w]``.
    """
    found = np.zeros(light.shape, bool)
    levels = np.median(light, (1, 2))
    marks = {}
    for frame in np.flatnonzero(np.minimum(levels, 255 - levels) <= BLACK_LEVEL).tolist():
        differs = np.abs(light[frame] - levels[frame]) > NOISE_LEVELS
        mark = cv2.dilate(differs.view(np.uint8), np.ones((3, 3))) > 0
        if 0 < mark.mean() <= OVERLAY:
            marks[frame] = mark
    for (frame, mark), way in product(marks.items(), (-1, 1)):
        if not found[frame].any() and _lies_over(light[frame::way][:_MAX_FADE_FRAMES], mark):
            for each, overlay in zip(light[frame::-way], found[frame::-way], strict=True):
                if each[~mark].std() >= BLANK_DEVIATION:
                    break
                overlay |= mark
    return found


def _lies_over(light: np.ndarray, mark: np.ndarray) -> bool:
    """Return whether the marked area of the first frame stays the same while a scene appears behind it."""
    behind = light[:, ~mark]
    scene = int(np.argmax(behind.std(1) > 4 * BLANK_DEVIATION))
    appeared = (cv2.absdiff(behind[scene], behind[0]) > NOISE_LEVELS).mean()
    on_veil, on_scene = (cv2.Sobel(light[each], cv2.CV_32F, 0, 1)[mark] for each in (0, scene))
    needed = _SAME_OVERLAY_CORRELATION * np.linalg.norm(on_veil) * np.linalg.norm(on_scene)
    return bool(on_veil @ on_scene > needed and appeared > _MIN_IMAGE_SHARE)


def measure_fades(light: np.ndarray) -> np.ndarray:
    """Return the opacity of the scene in each frame of a shot, and the level of the veil.

    Shape:
        ``light``: some pixels of each frame, ``[T, N]``; returns ``[T, 2]``.
    """
    count = len(light)
    contrast = light.std(1, dtype=np.float32)
    mean = light.mean(1, dtype=np.float32)
    result = np.tile((1.0, 0.0), (count, 1))
    if contrast.max() < BLANK_DEVIATION:
        return result
    is_near_veil = np.abs(mean - 127.5) > 127.5 * (1 - 2 * _FADED_CONTRAST)
    is_low = is_near_veil & (contrast < _FADED_CONTRAST * contrast.max())
    for start, stop in runs(is_low):
        lowest = start + int(contrast[start:stop].argmin())
        veil = 255.0 * (mean[lowest] > 127.5)
        is_blank = ((contrast < BLANK_DEVIATION) & (np.abs(mean - veil) <= BLACK_LEVEL))[start:stop]
        gone = start + np.flatnonzero(is_blank) if is_blank.any() else np.array([lowest])
        shown = np.ones(count)
        shown[gone] = 1 - is_blank.any()
        for ramp in (np.arange(gone[0], -1, -1), np.arange(gone[-1], count)):
            ramp = ramp[: _count_rising(contrast[ramp])]
            if _is_fade(light[ramp], veil):
                shown[ramp] = np.minimum(shown[ramp], contrast[ramp] / contrast[ramp[-1]])
        faded = np.flatnonzero(shown < 0.9)
        is_brief = len(faded) <= _MAX_FLASH_FRAMES
        if not len(faded) or (is_brief and 0 < faded[0] <= faded[-1] < count - 1):
            continue
        lower = shown < result[:, 0]
        result[lower, 0] = shown[lower]
        result[lower, 1] = veil
    return result


def _count_rising(contrast: np.ndarray) -> int:
    """Count the frames up to the one at which the contrast stops rising."""
    padded = np.pad(contrast, (0, _FADE_RISE_FRAMES), mode="edge")
    ahead = np.lib.stride_tricks.sliding_window_view(padded, _FADE_RISE_FRAMES + 1).max(1)
    return 1 + int(np.argmax(ahead <= (1 + _MIN_FADE_RISE) * contrast))


def _is_fade(light: np.ndarray, veil: float) -> bool:
    """Return whether some frames, ``[T, N]``, fade in from a veil. A camera that tilts down from the sky makes no fade."""
    contrast = light.std(1)
    if contrast[-1] < BLANK_DEVIATION or contrast[0] > _FADED_CONTRAST * contrast[-1]:
        return False
    shown = contrast / contrast[-1]
    expected = veil + shown * (light[-1].mean() - veil)
    if np.abs(light.mean(1) - expected).max() > BLACK_LEVEL:
        return False
    pair = light[[int(np.argmax(shown > 0.5)), -1]]
    # A moving scene keeps only the shape of its histogram.
    return not veil or np.corrcoef(pair)[0, 1] > 0.7 or np.corrcoef(np.sort(pair))[0, 1] > 0.97


def monochrome_tones(images: Sequence[np.ndarray]) -> np.ndarray | None:
    """Return the colours of a black-and-white or toned film from black to white, ``[TONES, 3]``, or None for one in colour."""
    colors = np.concatenate([shrink(image, (48, 27)) for image in images]).astype(np.float32)
    light = cv2.cvtColor(colors, cv2.COLOR_RGB2GRAY).ravel()
    if light.std() < 4 * BLANK_DEVIATION:
        return None
    tints = colors.reshape(-1, 3) - light[:, None]
    levels = np.linspace(0, 255, TONES)
    nearness = np.maximum(0, 1 - np.abs(light[:, None] - levels) / levels[1])
    steps = np.diff(np.eye(TONES), axis=0)  # levels that the film lacks continue their neighbours
    tones = np.linalg.solve(nearness.T @ nearness + steps.T @ steps, nearness.T @ tints)
    error = np.abs(tints - nearness @ tones).max(1) - _TINT_TOLERANCE * np.abs(tints).max(1)
    highlights = (cv2.inRange(each, *_SEPIA_HIGHLIGHTS) for each in images)
    clipped = np.concatenate([shrink(each, (48, 27)) for each in highlights])
    error -= np.minimum(clipped.ravel(), _SEPIA_CLIP_LEVELS)
    warmth = np.clip((tints[:, 0] - tints[:, 2]).mean() / _SEPIA_WARMTH_LEVELS, 0, 1)
    limit = _COLOUR_FILM_LEVELS + warmth * _SEPIA_FRINGE_LEVELS
    return levels[:, None] + tones if np.quantile(error, 0.99) < limit else None


def is_card(image: np.ndarray) -> bool:
    """Return whether an image is nearly all of one flat colour, as a title card is."""
    colors = image[::2, ::2].reshape(-1, 3)
    is_ground = np.abs(colors - np.median(colors, 0)).max(1) <= NOISE_LEVELS
    return bool(is_ground.mean() >= _MIN_EVEN_SHARE)


def is_page(image: np.ndarray) -> bool:
    """Return whether one exact grey runs through an image from top to bottom. An overexposed sky is only at the top."""
    colors = image[::2, ::2]
    light = cv2.cvtColor(colors, cv2.COLOR_RGB2GRAY)
    is_paper = np.abs(light.astype(int) - np.bincount(light.ravel()).argmax()) <= 1
    is_paper &= np.ptp(colors, axis=2) <= BLACK_LEVEL
    third = max(1, len(light) // 3)
    return bool(min(is_paper[:third].mean(), is_paper[-third:].mean()) >= _MIN_PAPER_SHARE)


def find_backdrop(image: np.ndarray) -> np.ndarray:
    """Return a small mask of the plain areas that reach the border of an image. Their brightness may change gradually."""
    small = brighten(fit_within(image, _BACKDROP_SIDE))
    contrast = cv2.morphologyEx(small, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)).max(2)
    is_plain = np.pad(contrast <= NOISE_LEVELS, 1, constant_values=True)
    labels = cv2.connectedComponents(is_plain.view(np.uint8))[1]
    return labels[1:-1, 1:-1] == labels[0, 0]
