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
"""Maximum level that is treated as black."""
BLANK_DEVIATION = 1.5
"""A frame is blank if the standard deviation of its luminance is below this."""
NOISE_LEVELS = 5
"""Amplitude of the compression noise in flat areas, in levels."""
MAX_OVERLAY_AREA = 0.35
"""Maximum fraction of a frame that logos and captions cover, including their margins."""
TONES = 9
"""Number of evenly spread grey levels at which the tint of a monochrome film is measured."""

_MIN_EVEN_SHARE = 0.8
"""Minimum fraction of a bar or a title card that must have one colour. The rest may be subtitles or a logo."""
_MIN_BLACK_WITH_SUBTITLES = 0.3
"""Minimum black fraction of a bar whose subtitles are separated from the image by a black gap."""
_MIN_BLACK_OF_GAP = 0.95
"""Minimum black fraction of a line of pixels in that gap. Compression leaves ringing on both sides."""
_MAX_STROKE_WIDTH = 0.02
"""Widest stroke of a letter, as a fraction of the frame's longer side."""
_MIN_STRAIGHT_SHARE = 0.5
"""Minimum fraction of a bar's length that must have a sharp edge. This rejects night skies, whose edges are uneven."""
_EDGE_BLUR_PIXELS = 2
_MIN_IMAGE_SHARE = 0.15
"""Minimum size of the image between the bars, as a fraction of the frame's side."""
_SAME_OVERLAY_CORRELATION = 0.6

_FADED_CONTRAST = 0.25
"""A fade must bring the contrast below this fraction of the shot's peak contrast."""
_MIN_FADE_RISE = 0.02
"""Minimum relative rise in contrast within ``_FADE_RISE_FRAMES`` during a fade-in."""
_FADE_RISE_FRAMES = 4
_MAX_FADE_FRAMES = 60
_MAX_FLASH_FRAMES = 6

_COLOUR_FILM_LEVELS = 2.5
"""A film is in colour if some pixels differ by more levels than this from the mean tint at their brightness."""
_TINT_TOLERANCE = 0.06
"""Extra tolerance as a fraction of the tint, since video stores chroma more coarsely than luminance."""
_SEPIA_WARMTH_LEVELS = 60
"""Red minus blue of a full sepia tint, in levels."""
_SEPIA_FRINGE_LEVELS = 6.0
"""Further tolerance for sepia, whose edges get coloured fringes."""
_SEPIA_HIGHLIGHTS = np.array([(245, 210, 155), (255, 255, 245)])
"""Range of the colours in which sepia clips."""
_SEPIA_CLIP_LEVELS = 16
"""Maximum change of tint that this clipping causes, in levels."""

_BACKDROP_SIDE = 128
"""Longer side in pixels to which an image is downscaled, so that a plain backdrop loses its grain."""
_MIN_PAPER_SHARE = 0.3
"""Minimum fraction of both the upper and the lower third that has the page's colour in a screen recording."""


def find_image_edges(frames: Sequence[np.ndarray]) -> Edges:
    """Return where the image lies between the bars, given some frames of a shot.

    Coloured bars are accepted only as an opposite pair with image along their whole length, since a sky or a wall can be as flat.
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
    """Erase thin strokes on black, and the ringing around them. A line of text would be mistaken for the edge of the image."""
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
    """Return the thickness of the bar at the start of some lines of pixels, with subpixel precision."""
    levels = np.median(lines[:, ::8], 1)
    if levels.min() > BLACK_LEVEL or len(lines) < 8 * _EDGE_BLUR_PIXELS:
        return 0.0
    black = float(levels[np.argmax(levels <= BLACK_LEVEL)])
    dark = (lines <= black + NOISE_LEVELS).mean(1)
    darker = np.maximum(dark[:-_EDGE_BLUR_PIXELS], dark[_EDGE_BLUR_PIXELS:])
    lit = runs(darker < 1 - _MIN_STRAIGHT_SHARE)
    # Bright lines before the longest bright run are either text or part of a dark image.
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
    """Find the frames that are blank except for a logo or a caption that also appears over the adjacent scene.

    Shape:
        ``light``: small copies, ``uint8 [T, h, w]``; returns where the overlay is in those frames, ``bool [T, h, w]``.
    """
    found = np.zeros(light.shape, bool)
    levels = np.median(light, (1, 2))
    marks = {}
    for frame in np.flatnonzero(np.minimum(levels, 255 - levels) <= BLACK_LEVEL).tolist():
        differs = np.abs(light[frame] - levels[frame]) > NOISE_LEVELS
        mark = cv2.dilate(differs.view(np.uint8), np.ones((3, 3))) > 0
        if 0 < mark.mean() <= MAX_OVERLAY_AREA:
            marks[frame] = mark
    for (frame, mark), step in product(marks.items(), (-1, 1)):
        if not found[frame].any() and _lies_over(light[frame::step][:_MAX_FADE_FRAMES], mark):
            for each, overlay in zip(light[frame::-step], found[frame::-step], strict=True):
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
        faintest = start + np.flatnonzero(is_blank) if is_blank.any() else np.array([lowest])
        shown = np.ones(count)
        shown[faintest] = 1 - is_blank.any()
        for ramp in (np.arange(faintest[0], -1, -1), np.arange(faintest[-1], count)):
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
    """Return whether some frames, ``[T, N]``, fade in from a veil. A camera that tilts down from the sky is not a fade."""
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
    is_background = np.abs(colors - np.median(colors, 0)).max(1) <= NOISE_LEVELS
    return bool(is_background.mean() >= _MIN_EVEN_SHARE)


def is_page(image: np.ndarray) -> bool:
    """Return whether an image looks like a screen recording: one exact grey fills much of its top and (unlike a sky) bottom."""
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
