"""The music's style ``neon``: glowing tubes outline the figures, and copies of the outlines fly outwards on the beat.

*Figures* are people, animals and vehicles, or the object that the user chose. Points are complex numbers: column + i row. A
*unit* is a pixel of a frame that is 540 pixels high.
"""

import math

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, lerp, scale, screen, smoothstep, tint
from soundini.base.resize import shrink
from soundini.effects.music.stage_lights import dim_house_lights, performers, roll_off_highlights
from soundini.kit import Scene
from soundini.kit.lamps import halo_around
from soundini.kit.strokes import draw_lines

SPACING = 2  # units between the points at which outlines are found
OUTLINE_THRESHOLD = 0.35  # value of a figure's matte at which its outline is traced
FIGURE_AREA_RANGE = (0.003, 0.01)  # an outline fades in as its share of the frame crosses this
RELATIVE_AREA_RANGE = (0.06, 0.2)  # the same, relative to the largest figure
MARGIN_POINTS = 16  # padding, so that a cropped figure's outline closes outside the frame
SMOOTHING_POINTS = 11  # window of the moving average along an outline
TRAIL_COUNT = 5
POINTS_PER_COLOR = 4  # length of the segments of one colour along an outline
EDGE_COVERAGE = 0.09  # fraction of the pixels that are treated as strong edges
MIN_EDGE_SLOPE = 0.06


def render_neon(scene: Scene, colors: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the darkened frame, and the light of neon in two colours, ``[2, 3]``."""
    music = scene.moment.music
    figures = blur(shrink(performers(scene), scene.grid_size(SPACING)), 1.5)
    outlines = _find_outlines(scene, figures)
    filled = np.zeros_like(figures)
    for line, level in outlines:
        points = np.column_stack([np.real(line), np.imag(line)]) * (len(figures) / scene.size[0])
        cv2.fillPoly(filled, [np.rint(points).astype(np.int32)], level)
    filled = blur(filled, 1)
    front = scene.enlarged(filled)
    # The trails go behind the figures, and the outlines in front.
    tubes = np.zeros((*scene.size, 3), np.uint8)
    for line, level in outlines:
        _draw_trails(tubes, scene, line, level * colors)
    tubes = cv2.copyTo(tubes, (front < 0.5).view(np.uint8))
    for line, level in outlines:
        _draw_outline(tubes, scene, line, colors, level)
    # The edges of other things glow most where there are no figures.
    edge_gain = 1 - 0.7 * float(smoothstep(filled.mean(), 0.002, 0.02))
    edge_gain *= not scene.thing
    edges = edge_gain * _find_edges(scene) * (1 - cv2.dilate(filled, np.ones((7, 7), np.uint8)))
    light = np.divide(tubes, 255, dtype=np.float32)
    light += scene.enlarged(_color_edges(scene, edges, colors))
    halo_gain = 0.5 + 0.25 * music.energy + 0.4 * music.swell + 0.7 * music.pulse(0.25)
    halo = halo_gain * _colored_halo(scene, light)
    halo = scale(halo, 1 - 0.75 * shrink(filled, halo.shape[1::-1]))
    lit = scene.enlarged(roll_off_highlights(halo)) * (0.5 * scene.filmed + np.float32(0.75))
    screen(np.minimum(lit, 1, out=lit), light)
    return dim_house_lights(scene, np.maximum(filled, smoothstep(figures, 0.15, 0.85))), lit


def _find_outlines(scene: Scene, figures: np.ndarray) -> list[tuple[np.ndarray, float]]:
    """Return closed lines around figures, in pixels of the frame, each with its brightness.

    Small figures fade out, because they come and go from frame to frame.
    """
    # The tube lies next to a face, not on it.
    grown = cv2.dilate(figures, np.ones((3, 3), np.uint8))
    solid = np.pad((grown > OUTLINE_THRESHOLD).astype(np.uint8), MARGIN_POINTS, "edge")
    contours, _ = cv2.findContours(solid, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
    # Exclude the padding from the areas.
    ends = np.add(figures.shape[::-1], MARGIN_POINTS, dtype=np.int32)
    sizes = [cv2.contourArea(each.clip(MARGIN_POINTS, ends)) / figures.size for each in contours]
    largest = max(sizes, default=0) + 1e-6
    outlines = []
    for contour, size in zip(contours, sizes, strict=True):
        brightness = 1.0 if scene.thing else smoothstep(size, *FIGURE_AREA_RANGE)
        brightness *= smoothstep(size / largest, *RELATIVE_AREA_RANGE)
        points = (contour[:, 0] - MARGIN_POINTS + 0.5) * (scene.size[0] / len(figures))
        shifts = range(-(SMOOTHING_POINTS // 2), SMOOTHING_POINTS // 2 + 1)
        columns, rows = np.mean([np.roll(points, shift, 0) for shift in shifts], 0)[::2].T
        if brightness > 0:
            outlines.append((columns + 1j * rows, float(brightness)))
    return outlines


def _draw_trails(tubes: np.ndarray, scene: Scene, line: np.ndarray, colors: np.ndarray) -> None:
    """Draw copies of an outline that each onset throws outwards, and that swing from side to side through the bar."""
    music = scene.moment.music
    thrown = (1 - math.exp(-(music.age + 0.03) / 0.06)) * music.pulse(0.3)
    spacing = 0.45 + 0.3 * music.energy + 0.6 * music.swell + 0.8 * music.build + 1.7 * thrown
    middle = complex(np.real(line).mean(), 0.5 * (np.imag(line).mean() + np.imag(line).max()))
    size = max(float(np.abs(line - middle).mean()), 90 * scene.unit)
    for number in range(TRAIL_COUNT, 0, -1):
        swing = math.sin(2 * math.pi * music.phase - 0.3 * number)
        step = spacing * number * scene.unit
        copy = middle + (line - middle) * (1 + 10 * step / size) + 15 * step * swing
        fade = 1 - number / (TRAIL_COUNT + 1.5)
        color = lerp(colors[1], colors[0], number / TRAIL_COUNT) * fade
        draw_lines(tubes, np.append(copy, copy[0]), color, (3.2 - 0.4 * number) * scene.unit)


def _draw_outline(
    tubes: np.ndarray, scene: Scene, line: np.ndarray, colors: np.ndarray, level: float
) -> None:
    """Draw a tube with a white core. Two lights of the second colour run around it once in a bar."""
    music = scene.moment.music
    width = (4 + 2.5 * music.pulse(0.25)) * scene.unit
    # Their position is an angle, because the outline's length changes with every frame.
    around = np.angle(line - line.mean()) / np.pi - 2 * music.phase
    tails = smoothstep(around % 1, 0.35, 0.9) * (1 - smoothstep(around % 1, 0.92, 1))
    closed = np.append(line, line[0])
    for start in range(0, len(line), POINTS_PER_COLOR):
        color = level * lerp(colors[0], colors[1], tails[start])
        draw_lines(tubes, closed[start : start + POINTS_PER_COLOR + 1], color, width)
    draw_lines(tubes, closed, np.full(3, level), 0.3 * width)


def _find_edges(scene: Scene) -> np.ndarray:
    """Return the strongest edges of the frame as thin lines, without fine texture: ``[h, w]`` in [0, 1]."""
    light = blur(shrink(grey(scene.filmed), scene.grid_size(SPACING)), 1.3)
    slope = cv2.magnitude(cv2.Sobel(light, cv2.CV_32F, 1, 0), cv2.Sobel(light, cv2.CV_32F, 0, 1))
    strong = max(MIN_EDGE_SLOPE, float(np.quantile(slope[::3, ::3], 1 - EDGE_COVERAGE)))
    ridge = slope / (cv2.dilate(slope, np.ones((3, 3), np.uint8)) + 1e-4)
    return smoothstep(slope, 0.6 * strong, 1.5 * strong) * smoothstep(ridge, 0.75, 0.97)


def _color_edges(scene: Scene, edges: np.ndarray, colors: np.ndarray) -> np.ndarray:
    """Colour edges in bands that cross the frame once in a bar. They flare up at each onset."""
    music = scene.moment.music
    rows, columns = (place / scene.size[0] for place in scene.coarse_grid)
    band = smoothstep(np.sin(3 * columns + 2 * rows - 2 * np.pi * music.phase), -0.5, 0.5)
    level = 0.6 + 0.2 * music.energy + 0.6 * music.pulse(0.25)
    color = tint(level * band, colors[0]) + tint(level * (1 - band), colors[1])
    return scale(cv2.resize(color, edges.shape[::-1]), edges)


def _colored_halo(scene: Scene, light: np.ndarray) -> np.ndarray:
    """Return the glow around thin lights on a small grid. White is removed first, so that the glow is saturated."""
    small = shrink(light, scene.grid_size(4))
    small -= 0.7 * np.minimum.reduce(cv2.split(small))[..., None]
    return halo_around(scene, small, ((1.5, 6), (2.2, 36)))
