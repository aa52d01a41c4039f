"""A pane of glass that breaks into shards. Points are complex numbers: column + i row."""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, scale
from soundini.kit.camera import warp
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.scene import Scene
from soundini.kit.settings import rgb
from soundini.kit.strokes import draw_strokes

FIRST_RING = 0.018  # radius of the crushed middle, in the pane's size
RINGS = 7  # cracks across each sector
RING_GROWTH = 1.95  # from the radius of one to the next
FORKED = 0.45  # fraction of the shards that another crack splits lengthwise
EDGE_POINTS = 3
CURL = 0.04  # angle by which cracks leave their direction
SHEEN = (0.86, 0.95, 1.0)
SHEEN_PERIOD = 520.0  # units from one reflection in the glass to the next
THICKNESS = 1.6  # units
DARK = 0.6  # fraction of the light that is missing behind the shards at first
GLINTS = 4  # directions in which an edge catches the light


def break_pane(rng: np.random.Generator, sectors: int) -> np.ndarray:
    """Return the corners of shards around a hit at 0, ``[N, K]``. They cover the pane up to a radius of about 2.

    Long cracks run outwards, and short ones cross the sectors between them at a slant.
    """
    angles = 2 * np.pi * (np.arange(sectors) + rng.uniform(-0.45, 0.45, sectors)) / sectors
    sides = np.exp(1j * np.stack([angles, np.roll(angles, -1)]))[..., None]
    steps = np.arange(RINGS + 1) + rng.uniform(-0.32, 0.32, (sectors, RINGS + 1))
    radii = FIRST_RING * RING_GROWTH ** (steps + rng.uniform(-0.18, 0.18, (2, *steps.shape)))
    radii[..., 0] = 0
    radii[..., -1] *= 2
    left, right = sides * radii
    quads = np.stack([left[:, :-1], left[:, 1:], right[:, 1:], right[:, :-1]], -1).reshape(-1, 4)
    forks = rng.random(len(quads)) < FORKED
    a, b, c, d = quads[forks].T
    root = np.where(rng.random(len(a)) < 0.5, a, d)
    tip = b + (c - b) * rng.uniform(0.25, 0.75, len(a))
    halves = np.stack([a, b, tip, root], -1), np.stack([root, tip, c, d], -1)
    pane = np.concatenate([quads[~forks], *halves])
    # Cracks curve a little. Points along the edges keep neighbours together when they do.
    along = np.linspace(0, 1, EDGE_POINTS, endpoint=False)
    pane = pane[..., None] + (np.roll(pane, -1, 1) - pane)[..., None] * along
    pane = pane.reshape(len(pane), -1)
    curl = np.sin(3 * np.angle(pane) + 2.2 * np.log(np.abs(pane) + 0.02) + rng.uniform(0, 7))
    return pane * np.exp(1j * CURL * curl)


@dataclass(frozen=True)
class Shards:
    """Pieces of a picture, from back to front. All lengths are pixels.

    Args:
        corners: where they were in the pane, ``[N, K]``.
        moved: how far each has moved since, ``[N]`` like all that follows.
        turn: angle by which it has turned in the picture.
        tilt: angle by which it has tipped out of the pane.
        bend: how far it displaces what is seen through it.
        shine: how much light it reflects, in [0, 1].
        edge: how bright its edges are, in [0, 1].
    """

    corners: np.ndarray
    moved: np.ndarray
    turn: np.ndarray
    tilt: np.ndarray
    bend: np.ndarray
    shine: np.ndarray
    edge: np.ndarray

    def over(self, scene: Scene, picture: np.ndarray, gone: float) -> np.ndarray:
        """Return the picture in shards, or the chosen thing in it.

        Args:
            gone: how dark it is where shards have left, or how much of the thing is missing there, in [0, 1].
        """
        gaps = np.zeros(scene.size, np.uint8)
        for corners in fixed_point(self.corners[self.moved != 0]):
            cv2.fillPoly(gaps, [corners], 1, cv2.LINE_8, SUBPIXEL_BITS)
        if scene.thing:
            behind = blend(
                picture, _without(scene, picture, scene.thing.matte), np.float32(gone) * gaps
            )
        else:
            dark = np.float32(DARK * gone) * lerp(0.4, 1, scene.behind(0))
            behind = scale(picture, 1 - dark * gaps)
        centres = self.corners.mean(1)
        places = centres + self.moved
        narrow = np.maximum(np.abs(np.cos(self.tilt)), 0.12)
        spin = np.exp(1j * self.turn)
        own = self.corners - centres[:, None]
        outlines = places[:, None] + spin[:, None] * (own.real + 1j * narrow[:, None] * own.imag)
        labels = np.zeros(scene.size, np.int32)
        for number, corners in enumerate(fixed_point(outlines), 1):
            cv2.fillPoly(labels, [corners], number, cv2.LINE_8, SUBPIXEL_BITS)
        index = labels.astype(np.intp)

        def each(values: np.ndarray) -> np.ndarray:
            return np.append(0, values).astype(np.float32).take(index)

        rows = np.arange(scene.size[0], dtype=np.float32)[:, None]
        columns = np.arange(scene.size[1], dtype=np.float32)

        def source(way: np.ndarray, start: np.ndarray) -> np.ndarray:
            offset = start - (way.conj() * places).real
            return each(np.real(way)) * columns + each(np.imag(way)) * rows + each(offset)

        seen = centres + self.bend
        x, y = source(spin, seen.real), source(1j * spin / narrow, seen.imag)
        wave = np.float32(2 * np.pi / (SHEEN_PERIOD * scene.unit))
        sheen = np.sin(wave * (x + y) + each(np.angle(self.bend + 1e-6) + 3 * self.tilt))
        sheen = each(self.shine) * (0.25 + 0.75 * sheen * sheen)
        glass = warp(picture, y, x)
        if not scene.thing:  # faces stay whole behind clear glass
            glass = blend(picture, glass, scene.behind(0) * warp(scene.behind(0), y, x))
        glass = blend(glass, rgb(SHEEN), sheen)
        # What was beyond the border carries no picture, and is clear glass.
        carried = (labels > 0) & (x > 0) & (x < scene.size[1]) & (y > 0) & (y < scene.size[0])
        if scene.thing:
            solid = warp(scene.thing.matte, y, x) * carried
            return blend(behind, self._with_edges(scene, glass, outlines), solid)
        drawn = cv2.copyTo(glass, carried.view(np.uint8), behind)
        return self._with_edges(scene, drawn, outlines)

    def _with_edges(self, scene: Scene, picture: np.ndarray, outlines: np.ndarray) -> np.ndarray:
        """Draw each edge as a bright line beside a dark one, so that it shows on any background."""
        lines = np.stack([outlines, np.roll(outlines, -1, 1)], -1)
        way = np.angle(lines[..., 1] - lines[..., 0])
        glint = 0.3 + 0.7 * np.cos(GLINTS * way) ** 4
        field = np.zeros(scene.size, np.uint8)
        light = (self.edge[:, None] * glint).ravel()
        draw_strokes(field, lines.reshape(-1, 2), light, scene.unit)
        pixels = np.flatnonzero(field)
        alpha = field.take(pixels)[:, None] * np.float32(1 / 255)
        flat = picture.reshape(-1, 3)
        aside = max(1, round(THICKNESS * scene.unit)) * (scene.size[1] - 1)
        flat[np.minimum(pixels + aside, len(flat) - 1)] *= 1 - 0.6 * alpha
        flat[pixels] += alpha * (1 - flat[pixels])
        return picture


def _without(scene: Scene, picture: np.ndarray, matte: np.ndarray) -> np.ndarray:
    """Return a picture in which the colours around a matte fill it."""
    hole = cv2.dilate(scene.coarse(matte), np.ones((3, 3), np.uint8))
    small = cv2.convertScaleAbs(scene.coarse(picture), alpha=255)
    filled = cv2.inpaint(small, (hole > 0.1).view(np.uint8), 2, cv2.INPAINT_TELEA)
    wider = cv2.dilate(matte, np.ones((5, 5), np.uint8))
    return blend(picture, scene.enlarged(filled * np.float32(1 / 255)), wider)
