"""What was done to a shot after it was filmed: black bars, fades, and the loss of its colours. Also dim and flat pictures."""

from collections.abc import Sequence
from itertools import product

import cv2
import numpy as np

from soundini.base.pixels import grey
from soundini.base.resize import fit_within, shrink
from soundini.base.runs import runs

BLACK = 24
"""Grey level up to which a bar is black."""
BLANK = 1.5
"""Deviation of the light, grey levels, below which a frame shows nothing."""
WHOLE = (0.0, 0.0, 1.0, 1.0)
"""Left, top, right and bottom of a picture without bars, as fractions of the frame."""
BAR_NOISE = 5
"""Grey levels by which compression makes a bar uneven."""
EVEN_BAR = 0.8
"""Fraction of a bar that is black at least. The rest may be subtitles or a logo."""
WRITTEN_BAR = 0.3
"""The same if nothing in the bar touches the picture."""
CLEAN_LINE = 0.95
"""Fraction of a line that is black if it parts writing from the picture. Compression leaves ripples beside both."""
STROKE = 0.02
"""Widest stroke of writing, as a fraction of the frame's longer side."""
OVERLAY = 0.35
"""Fraction of a frame that logos and captions cover at most, with their surroundings."""
SAME_OVERLAY = 0.6
"""Correlation of fine detail from which two frames have the same overlay."""
STRAIGHT_EDGE = 0.5
"""Fraction of a bar's length along which the picture begins at once. A night sky ends unevenly."""
RIM = 2
"""Pixels on both sides of a bar's edge that scaling and compression blur."""
SMALLEST_PICTURE = 0.15
"""Fraction of the frame's side that bars leave at least."""
FADED = 0.25
"""Fraction of its contrast that a picture falls below in a fade."""
FADE_RATE = 0.02
"""Fraction by which the contrast rises in ``FADE_STEP`` frames while a picture fades in, at least."""
FADE_STEP = 4
LONGEST_FADE = 60
"""Frames within which a scene comes out of a fade far enough to be seen."""
FLASH_FRAMES = 6
"""Most frames for which a picture can be gone without having faded."""
TONES = 9
"""Grey levels, evenly spread, at which the colour of a monochrome film is kept."""
COLORFUL = 2.5
"""Levels by which some colours must differ from the usual one of their brightness in a colour film."""
SEPIA = 60
SEPIA_COLORFUL = 6.0
"""Levels by which sepia has more red than blue, and by which its colours may then differ more: its edges get fringes."""
CREAM = np.array([(245, 210, 155), (255, 255, 245)])
BURNT = 16
"""Range of the highlights in which sepia clips, and the levels by which that changes their tint."""
TINT_BLUR = 0.06
"""Fraction by which a tint may be off in addition, since video keeps colours coarser than light."""
DIM = (60, 130)
EXPOSED = (190, 130)
"""Grey levels of the highlights of a dim picture, and those to which they are raised. A brighter one stays as it is."""
MAX_GAIN = 10.0
DARK_GAINS = (2.0, 4.0)
"""Gains between which a picture also comes to lose the tint of its lamps, and its noise."""
MAX_BALANCE = 5.0
"""Largest ratio between the gains of two channels."""
CAST_RATIO = (0.4, 0.6)
"""Ratios of the weakest channel's highlights to the strongest's, between which light stops counting as coloured."""
CAST_LUMINANCE = (80, 105)
"""The same for the luminance of the highlights. Most sunsets, lawns and seas are brighter."""
CAST_PEAK = (80, 120)
"""The same for the peak of the weakest channel. A figure in white light before a coloured wall has a higher one."""
LAMP = 230
"""Level of all channels from which a pixel shows a lamp."""
NOISE = (45, 5)
"""Grey levels of that noise, and the radius in pixels of its coloured blotches. DINOv2 loses heads in it."""
BLEED = 0.013
"""Fraction of a picture's longer side by which denoising may spread a colour."""
PLAIN_SIDE = 128
"""Longer side in pixels at which a plain backdrop has no grain."""
PAGE = 0.3
"""Fraction of the upper and of the lower third of a screen that have the one colour of its page, at least."""

Edges = tuple[float, float, float, float]


def picture_edges(frames: Sequence[np.ndarray]) -> Edges:
    """Return where the picture is between bars, given some frames of a shot. See :data:`WHOLE`.

    Bars that are not black count only as a pair with a picture all along them, since a sky or a studio's wall can be as even.
    """
    light = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]
    if (edges := _black_edges(light)) != WHOLE:
        return edges
    light = [cv2.absdiff(each, np.full_like(each, light[0][0, 0])) for each in light]
    edges = _black_edges(light)
    has_bar = np.not_equal(edges, WHOLE).tolist()
    is_pair = has_bar in ([True, False] * 2, [False, True] * 2)
    along = np.max(light, 0)[within(edges, light[0].shape)].max(int(has_bar[0]))
    return edges if is_pair and (along > BLACK).mean() >= EVEN_BAR else WHOLE


def _erase_writing(light: np.ndarray) -> np.ndarray:
    """Remove thin strokes that stand on black, with their ripples. A line of them is as straight as a picture's edge."""
    side = 1 + 2 * max(1, round(STROKE * max(light.shape) / 2))
    square = np.ones((side, side), np.uint8)
    backdrop = cv2.morphologyEx(light, cv2.MORPH_OPEN, square)
    is_stroke = (backdrop <= BLACK) & (light - backdrop > BLACK)
    is_near = cv2.dilate(is_stroke.view(np.uint8), square) > 0
    return np.where(is_near & (backdrop <= BLACK), backdrop, light)


def _black_edges(frames: Sequence[np.ndarray]) -> Edges:
    light = np.max([_erase_writing(frame) for frame in frames], 0).astype(np.int16)
    height, width = light.shape
    x, y, wide, high = cv2.boundingRect((light > BLACK).view(np.uint8))
    if min(wide / width, high / height) < SMALLEST_PICTURE:
        return WHOLE

    def ends(lines: np.ndarray, begin: float, end: float) -> tuple[float, float]:
        lines = lines[:, round(begin * lines.shape[1]) : round(end * lines.shape[1])]
        first, last = _bar(lines) / len(lines), 1 - _bar(lines[::-1]) / len(lines)
        return (first, last) if last - first >= SMALLEST_PICTURE else (0.0, 1.0)

    # Writing in the bars reaches beyond the picture, so each pair of edges narrows the search for the other.
    left, right = ends(light.T, y / height, (y + high) / height)
    top, bottom = ends(light, left or x / width, min(right, (x + wide) / width))
    left, right = ends(light.T, top or y / height, min(bottom, (y + high) / height))
    return left, top, right, bottom


def _bar(lines: np.ndarray) -> float:
    """Return how many of the first lines are a bar, to a fraction of a line."""
    levels = np.median(lines[:, ::8], 1)
    if levels.min() > BLACK or len(lines) < 8 * RIM:
        return 0.0
    black = float(levels[np.argmax(levels <= BLACK)])
    dark = (lines <= black + BAR_NOISE).mean(1)
    lit = runs(np.maximum(dark[:-RIM], dark[RIM:]) < 1 - STRAIGHT_EDGE)
    # What is lit before the longest run is writing, or else a part of a dark picture.
    for first, _ in sorted(lit, key=lambda run: run[0] - run[1])[:1] + lit[:1]:
        # Compression leaves ripples in the bar, so the edge is where the light rises most.
        light = lines[: first + 4 * RIM].mean(1) - black
        begin = max(0, first - RIM)
        edge = begin + 1 + int(np.diff(light[begin:]).argmax())
        outer = max(0, edge - RIM)
        inner = min(edge + 1, len(light) - 1)
        rise = lines[inner] - lines[max(0, outer - 1)]
        is_sharp = (rise > BAR_NOISE).mean() > STRAIGHT_EDGE and light[outer] < 0.2 * light[inner]
        bar = dark[: max(1, outer)]
        is_apart = bar[-4 * RIM :].max() >= CLEAN_LINE
        if is_sharp and bar.mean() >= (WRITTEN_BAR if is_apart else EVEN_BAR):
            return inner - float(np.clip(light[outer:inner] / light[inner], 0, 1).sum())
    return 0.0


def has_bars(frame: np.ndarray, edges: Edges) -> bool:
    """Return whether a frame is black outside some edges, but for writing."""
    is_lit = _erase_writing(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)) > BLACK
    inside = is_lit[within(edges, is_lit.shape)]
    return is_lit.sum() - inside.sum() <= 0.01 * (is_lit.size - inside.size)


def within(edges: Sequence[float], size: Sequence[int]) -> tuple[slice, slice]:
    """Return the rows and columns of the picture in a frame of some height and width."""

    def span(begin: float, end: float, count: int) -> slice:
        first = min(round(begin * count), count - 1)
        return slice(first, max(first + 1, round(end * count)))

    left, top, right, bottom = edges
    return span(top, bottom, size[0]), span(left, right, size[1])


def overlays(light: np.ndarray) -> np.ndarray:
    """Find the frames that are blank but for a logo or a caption, which also lies over the scene next to them.

    Shape:
        ``light``: small copies, ``uint8 [T, h, w]``; returns where the overlay is in those frames, ``bool [T, h, w]``.
    """
    found = np.zeros(light.shape, bool)
    levels = np.median(light, (1, 2))
    marks = {}
    for frame in np.flatnonzero(np.minimum(levels, 255 - levels) <= BLACK).tolist():
        differs = np.abs(light[frame] - levels[frame]) > BAR_NOISE
        mark = cv2.dilate(differs.view(np.uint8), np.ones((3, 3))) > 0
        if 0 < mark.mean() <= OVERLAY:
            marks[frame] = mark
    for (frame, mark), way in product(marks.items(), (-1, 1)):
        if not found[frame].any() and _lies_over(light[frame::way][:LONGEST_FADE], mark):
            for each, overlay in zip(light[frame::-way], found[frame::-way], strict=True):
                if each[~mark].std() >= BLANK:
                    break
                overlay |= mark
    return found


def _lies_over(light: np.ndarray, mark: np.ndarray) -> bool:
    """Return whether what the first frame shows stays while a scene appears. A thing on a plain backdrop that moves is none."""
    behind = light[:, ~mark]
    scene = int(np.argmax(behind.std(1) > 4 * BLANK))
    appeared = (cv2.absdiff(behind[scene], behind[0]) > BAR_NOISE).mean()
    alone, over = (cv2.Sobel(light[each], cv2.CV_32F, 0, 1)[mark] for each in (0, scene))
    is_same = alone @ over > SAME_OVERLAY * np.linalg.norm(alone) * np.linalg.norm(over)
    return bool(is_same and appeared > SMALLEST_PICTURE)


def fades(light: np.ndarray) -> np.ndarray:
    """Return how much of the scene each frame of a shot shows, and the grey level that it fades to.

    Shape:
        ``light``: some pixels of each frame, ``[T, N]``; returns ``[T, 2]``.
    """
    count = len(light)
    contrast = light.std(1, dtype=np.float32)
    mean = light.mean(1, dtype=np.float32)
    result = np.tile((1.0, 0.0), (count, 1))
    if contrast.max() < BLANK:
        return result
    is_low = (contrast < FADED * contrast.max()) & (np.abs(mean - 127.5) > 127.5 * (1 - 2 * FADED))
    for start, stop in runs(is_low):
        lowest = start + int(contrast[start:stop].argmin())
        veil = 255.0 * (mean[lowest] > 127.5)
        is_blank = (contrast[start:stop] < BLANK) & (np.abs(mean[start:stop] - veil) <= BLACK)
        gone = start + np.flatnonzero(is_blank) if is_blank.any() else np.array([lowest])
        shown = np.ones(count)
        shown[gone] = 1 - is_blank.any()
        for ramp in (np.arange(gone[0], -1, -1), np.arange(gone[-1], count)):
            ramp = ramp[: _rising(contrast[ramp])]
            if _is_fade(light[ramp], veil):
                shown[ramp] = np.minimum(shown[ramp], contrast[ramp] / contrast[ramp[-1]])
        faded = np.flatnonzero(shown < 0.9)
        if not len(faded) or (len(faded) <= FLASH_FRAMES and 0 < faded[0] <= faded[-1] < count - 1):
            continue
        lower = shown < result[:, 0]
        result[lower, 0] = shown[lower]
        result[lower, 1] = veil
    return result


def _rising(contrast: np.ndarray) -> int:
    """Count the frames up to the one at which the contrast stops rising."""
    padded = np.pad(contrast, (0, FADE_STEP), mode="edge")
    ahead = np.lib.stride_tricks.sliding_window_view(padded, FADE_STEP + 1).max(1)
    return 1 + int(np.argmax(ahead <= (1 + FADE_RATE) * contrast))


def _is_fade(light: np.ndarray, veil: float) -> bool:
    """Return whether frames, ``[T, N]``, are the last one coming out of a veil. A camera that turns to the sky makes none."""
    contrast = light.std(1)
    if contrast[-1] < BLANK or contrast[0] > FADED * contrast[-1]:
        return False
    shown = contrast / contrast[-1]
    expected = veil + shown * (light[-1].mean() - veil)
    if np.abs(light.mean(1) - expected).max() > BLACK:
        return False
    pair = light[[int(np.argmax(shown > 0.5)), -1]]
    # A moving scene keeps only the shape of its histogram.
    return not veil or np.corrcoef(pair)[0, 1] > 0.7 or np.corrcoef(np.sort(pair))[0, 1] > 0.97


def monochrome_tones(pictures: Sequence[np.ndarray]) -> np.ndarray | None:
    """Return the colours of a black-and-white or toned film from black to white, ``[TONES, 3]``, or None for one in colour."""
    colors = np.concatenate([shrink(picture, (48, 27)) for picture in pictures]).astype(np.float32)
    light = cv2.cvtColor(colors, cv2.COLOR_RGB2GRAY).ravel()
    if light.std() < 4 * BLANK:
        return None
    tints = colors.reshape(-1, 3) - light[:, None]
    levels = np.linspace(0, 255, TONES)
    nearness = np.maximum(0, 1 - np.abs(light[:, None] - levels) / levels[1])
    steps = np.diff(np.eye(TONES), axis=0)  # levels that the film lacks continue their neighbours
    tones = np.linalg.solve(nearness.T @ nearness + steps.T @ steps, nearness.T @ tints)
    off = np.abs(tints - nearness @ tones).max(1) - TINT_BLUR * np.abs(tints).max(1)
    burnt = np.concatenate([shrink(cv2.inRange(each, *CREAM), (48, 27)) for each in pictures])
    off -= np.minimum(burnt.ravel(), BURNT)
    warmth = np.clip((tints[:, 0] - tints[:, 2]).mean() / SEPIA, 0, 1)
    limit = COLORFUL + warmth * SEPIA_COLORFUL
    return levels[:, None] + tones if np.quantile(off, 0.99) < limit else None


def is_card(picture: np.ndarray) -> bool:
    """Return whether a picture is nearly all of one flat colour, as a title is."""
    colors = picture[::2, ::2].reshape(-1, 3)
    is_ground = np.abs(colors - np.median(colors, 0)).max(1) <= BAR_NOISE
    return bool(is_ground.mean() >= EVEN_BAR)


def is_page(picture: np.ndarray) -> bool:
    """Return whether one exact grey runs through a picture from top to bottom. A burnt-out sky is only above."""
    colors = picture[::2, ::2]
    light = cv2.cvtColor(colors, cv2.COLOR_RGB2GRAY)
    is_paper = np.abs(light.astype(int) - np.bincount(light.ravel()).argmax()) <= 1
    is_paper &= np.ptp(colors, axis=2) <= BLACK
    third = max(1, len(light) // 3)
    return bool(min(is_paper[:third].mean(), is_paper[-third:].mean()) >= PAGE)


def find_backdrop(picture: np.ndarray) -> np.ndarray:
    """Return a small mask of the plain areas that reach the border of a picture. Their light may fall off gradually."""
    small = brighten(fit_within(picture, PLAIN_SIDE))
    contrast = cv2.morphologyEx(small, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)).max(2)
    is_plain = np.pad(contrast <= BAR_NOISE, 1, constant_values=True)
    labels = cv2.connectedComponents(is_plain.view(np.uint8))[1]
    return labels[1:-1, 1:-1] == labels[0, 0]


def _measure_light(picture: np.ndarray) -> tuple[np.ndarray, float, float]:
    """Return the highlights of each channel, the level to raise them to, and the darkness. No lamp or black backdrop counts."""
    step = 1 + max(picture.shape) // 64
    colors = picture[::step, ::step].reshape(-1, 3)
    colors = colors[colors.max(1) > BAR_NOISE]
    white = np.sort(colors, 0)[len(colors) * 9 // 10] if len(colors) else np.full(3, 255)
    highlights, cast = float(white.max()), _measure_cast(colors, white)
    raised = float(np.interp(cast, (0, 1), (np.interp(highlights, DIM, EXPOSED), EXPOSED[0])))
    raised = min(max(raised, highlights), MAX_GAIN * highlights)
    return white, raised, max(cast, float(np.interp(raised / highlights, DARK_GAINS, (0, 1))))


def _measure_cast(colors: np.ndarray, white: np.ndarray) -> float:
    """Return how surely some pixels are in dim, coloured light, in [0, 1], given their highlights."""
    if (ratio := white.min() / white.max()) >= CAST_RATIO[1]:
        return 0.0
    peak = np.quantile(colors[colors.min(1) < LAMP, white.argmin()], 0.995)
    luminance = grey(white[None, None]).item()
    signs = (ratio, CAST_RATIO), (peak, CAST_PEAK), (luminance, CAST_LUMINANCE)
    return min(float(np.interp(value, ramp, (1, 0))) for value, ramp in signs)


def measure_darkness(picture: np.ndarray) -> float:
    """Return how much dim or coloured light still hides figures after :func:`brighten`, in [0, 1]."""
    return _measure_light(picture)[2]


def brighten(picture: np.ndarray) -> np.ndarray:
    """Expose a dim ``uint8`` picture as the networks know pictures, and correct its white balance."""
    white, raised, darkness = _measure_light(picture)
    if (highlights := float(white.max())) == raised and not darkness:
        return picture
    balanced = highlights + darkness * (np.maximum(white, highlights / MAX_BALANCE) - highlights)
    knee = min(1.25, 255 / raised)
    curves = [np.interp(range(256), (0, knee * x, 255), (0, knee * raised, 255)) for x in balanced]
    exposed = cv2.LUT(picture, np.rint(np.dstack(curves)).astype(np.uint8))
    return _denoise(exposed, darkness) if darkness else exposed


def _denoise(picture: np.ndarray, amount: float) -> np.ndarray:
    light, *chroma = cv2.split(cv2.cvtColor(picture, cv2.COLOR_RGB2YCrCb))
    light = cv2.bilateralFilter(light, 5, amount * NOISE[0], 1.5)
    side = 1 + 2 * round(amount * min(NOISE[1], BLEED * max(picture.shape)))
    chroma = [cv2.blur(each, (side, side)) for each in chroma]
    return cv2.cvtColor(cv2.merge([light, *chroma]), cv2.COLOR_YCrCb2RGB)
