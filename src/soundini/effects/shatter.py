"""The effect ``shatter``: at every onset the frame cracks like a pane of glass, and its shards fall.

Each shard carries its piece of the frame with it. With a chosen object, only that object breaks. Points are complex numbers:
column + i row. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, scale, smoothstep
from soundini.base.seeds import Draws
from soundini.kit import Canvas, Factor, Scene, Settings, Size, Spot, effect, pointed, rgb
from soundini.kit.amounts import peak_amount
from soundini.kit.camera import warp
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.region import region_side
from soundini.kit.sites import place_beside_people
from soundini.kit.strokes import draw_strokes

SECTOR_COUNT = 15  # sectors between the long cracks that run outwards
CORE_WIDTH = 0.4  # width of the dense cracks around the impact, in frame heights
CRACK_SPEED = 14.0  # pane sizes per second
HOLD_SECONDS = (0.1, 0.55)  # delay before the innermost and the outermost shards come loose
GRAVITY = 3.4  # pane sizes per second squared
REFRACTION_UNITS = 16.0  # maximum displacement of the image within a shard
HEALING_SECONDS = (0.5, 1.25)  # the gaps of fallen shards fade out between these ages
LIFE_SECONDS = 2.5  # age at which all shards have fallen

CORE_RADIUS = 0.018  # radius of the crushed centre, in pane sizes
RING_COUNT = 7  # cracks across each sector
RING_GROWTH = 1.95  # ratio of the radii of successive rings
SPLIT_FRACTION = 0.45  # fraction of the shards that another crack splits lengthwise
POINTS_PER_EDGE = 3
CURL_ANGLE = 0.04  # maximum deviation of a crack from a straight line, in radians
SHEEN_COLOR = (0.86, 0.95, 1.0)
SHEEN_PERIOD = 520.0  # units from one reflection in the glass to the next
GLASS_THICKNESS = 1.6  # units
GAP_DARKENING = 0.6  # initial darkening of the gaps that fallen shards leave
GLINT_DIRECTIONS = 4  # angular frequency of the glints on the shards' edges


class ShatterSettings(Settings):
    size: Size = 1.0
    """Factor on the size of the shards."""
    refraction: Factor = 1.0
    """Factor on how far each shard displaces the picture."""
    fall: bool = True
    """Whether the shards fall. Otherwise the cracks stay until the sound has faded."""
    shake: Factor = 1.0
    """How hard each hit jolts the camera. Under a mask it does not."""


@dataclass(frozen=True)
class Shards:
    """Pieces of an image, from back to front. All lengths are pixels.

    Args:
        corners: each shard's original corners in the pane, ``[N, K]``.
        moved: each shard's displacement. This and the following fields are ``[N]``.
        turn: angle by which it has turned in the frame.
        tilt: angle by which it has tipped out of the pane.
        bend: the offset by which it refracts the image.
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

    def draw(self, scene: Scene, image: np.ndarray, gap_opacity: float) -> np.ndarray:
        """Return the image broken into shards. If the user has chosen an object, only that object is broken.

        Args:
            gap_opacity: how dark the gaps of fallen shards are, or how much of the object is missing there, in [0, 1].
        """
        gaps = np.zeros(scene.size, np.uint8)
        for corners in fixed_point(self.corners[self.moved != 0]):
            cv2.fillPoly(gaps, [corners], 1, cv2.LINE_8, SUBPIXEL_BITS)
        if scene.thing:
            without_thing = _inpaint(scene, image, scene.thing.matte)
            behind = blend(image, without_thing, np.float32(gap_opacity) * gaps)
        else:
            dark = np.float32(GAP_DARKENING * gap_opacity) * lerp(0.4, 1, scene.behind(0))
            behind = scale(image, 1 - dark * gaps)
        # Label each pixel with the shard that now lies there, and map it back to where that shard came from.
        centres = self.corners.mean(1)
        places = centres + self.moved
        narrow = np.maximum(np.abs(np.cos(self.tilt)), 0.12)
        spin = np.exp(1j * self.turn)
        local = self.corners - centres[:, None]
        tilted = local.real + 1j * narrow[:, None] * local.imag
        outlines = places[:, None] + spin[:, None] * tilted
        labels = np.zeros(scene.size, np.int32)
        for number, corners in enumerate(fixed_point(outlines), 1):
            cv2.fillPoly(labels, [corners], number, cv2.LINE_8, SUBPIXEL_BITS)
        index = labels.astype(np.intp)

        def per_pixel(values: np.ndarray) -> np.ndarray:
            return np.append(0, values).astype(np.float32).take(index)

        rows = np.arange(scene.size[0], dtype=np.float32)[:, None]
        columns = np.arange(scene.size[1], dtype=np.float32)

        def source(axis: np.ndarray, start: np.ndarray) -> np.ndarray:
            offset = start - (axis.conj() * places).real
            per_column, per_row = per_pixel(np.real(axis)), per_pixel(np.imag(axis))
            return per_column * columns + per_row * rows + per_pixel(offset)

        origins = centres + self.bend
        x, y = source(spin, origins.real), source(1j * spin / narrow, origins.imag)
        wave = np.float32(2 * np.pi / (SHEEN_PERIOD * scene.unit))
        sheen = np.sin(wave * (x + y) + per_pixel(np.angle(self.bend + 1e-6) + 3 * self.tilt))
        sheen = per_pixel(self.shine) * (0.25 + 0.75 * sheen * sheen)
        glass = warp(image, y, x)
        if not scene.thing:  # do not refract people, so that faces stay intact
            glass = blend(image, glass, scene.behind(0) * warp(scene.behind(0), y, x))
        glass = blend(glass, rgb(SHEEN_COLOR), sheen)
        # Parts of shards that come from outside the frame have no image, so they stay transparent.
        carried = (labels > 0) & (x > 0) & (x < scene.size[1]) & (y > 0) & (y < scene.size[0])
        if scene.thing:
            solid = warp(scene.thing.matte, y, x) * carried
            return blend(behind, self._draw_edges(scene, glass, outlines), solid)
        drawn = cv2.copyTo(glass, carried.view(np.uint8), behind)
        return self._draw_edges(scene, drawn, outlines)

    def _draw_edges(self, scene: Scene, image: np.ndarray, outlines: np.ndarray) -> np.ndarray:
        """Draw each edge as a bright line beside a dark one, so that it shows on any background."""
        lines = np.stack([outlines, np.roll(outlines, -1, 1)], -1)
        angles = np.angle(lines[..., 1] - lines[..., 0])
        glint = 0.3 + 0.7 * np.cos(GLINT_DIRECTIONS * angles) ** 4
        field = np.zeros(scene.size, np.uint8)
        light = (self.edge[:, None] * glint).ravel()
        draw_strokes(field, lines.reshape(-1, 2), light, scene.unit)
        pixels = np.flatnonzero(field)
        alpha = field.take(pixels)[:, None] * np.float32(1 / 255)
        flat = image.reshape(-1, 3)
        aside = max(1, round(GLASS_THICKNESS * scene.unit)) * (scene.size[1] - 1)
        flat[np.minimum(pixels + aside, len(flat) - 1)] *= 1 - 0.6 * alpha
        flat[pixels] += alpha * (1 - flat[pixels])
        return image


def _impact_point(scene: Scene, draws: Draws) -> complex:
    """Return the point at which the pane breaks, in pixels."""
    aside = region_side(scene) * complex(draws.normal(0.12), draws.normal(0.1))
    if scene.thing:
        return complex(*scene.thing.centre[::-1]) + 0.3 * aside
    if point := pointed(scene):
        return complex(point[1], point[0])
    row, column = scene.centre if scene.has_region else scene.size[0] * np.array(scene.sites)
    return complex(column, row) + aside


def _spot(scene: Scene[ShatterSettings]) -> Spot:
    impact = _impact_point(scene, scene.draws("pane", scene.moment.strike)) / scene.size[0]
    side = CORE_WIDTH * scene.settings.size
    return Spot(impact.imag, impact.real, side, side)


@effect(
    "shatter",
    labels={"ko": "유리 깨짐"},
    color="#bae6fd",
    moves_picture=True,
    edge="none",
    takes_things=True,
    layer="lens",
    settings=ShatterSettings,
    place=place_beside_people,
    spot=_spot,
)
def shatter(scene: Scene[ShatterSettings], canvas: Canvas) -> None:
    """Crack the picture like glass at every hit, and let the shards fall. A soft hit leaves a small star."""
    settings = scene.settings
    age = scene.moment.age
    if settings.fall and age > LIFE_SECONDS:
        return
    force = canvas.amount = peak_amount(scene)
    size = region_side(scene)
    draws = scene.draws("pane", scene.moment.strike)
    impact = _impact_point(scene, draws)
    pane = _break_pane(draws.rng, round(SECTOR_COUNT / settings.size**0.6))
    # The cracks run outwards, farther for a harder onset. Outer shards are drawn first.
    radii = np.abs(pane).min(1)
    crack_radius = min(1.3 * force**1.2, CRACK_SPEED * (age + 0.02))
    cracked = smoothstep(crack_radius - radii, 0, 0.25 * crack_radius + 1e-6) * min(1.0, 6 * force)
    cracked *= np.abs(pane).max(1) < 8 * crack_radius
    order = np.argsort(-radii)
    order = order[cracked[order] > 0]
    delay, spin, tip, bend, shine = draws.rng.uniform(-1, 1, (5, len(pane)))[:, order]
    pane, radii, cracked = pane[order], radii[order], cracked[order]

    # Shards come loose from the middle outwards, and then fall.
    holds = np.interp(np.sqrt(radii), (0, 0.9), HOLD_SECONDS) * (1 + 0.35 * delay)
    seconds_loose = np.maximum(age - holds, 0) * settings.fall * (radii < 0.75 * crack_radius)
    outwards = np.exp(1j * np.angle(pane.mean(1)))
    moved = outwards * seconds_loose * 0.1 / (0.14 + radii) + 0.5j * GRAVITY * seconds_loose**2
    fading = cracked * (1 - settings.fall * smoothstep(age - seconds_loose, 0.8, 1.4))
    shine = 0.02 + 0.24 * shine**4 + 0.6 * np.exp(-radii / 0.025)
    shine += 0.6 * np.minimum(seconds_loose, 0.3)
    shards = Shards(
        corners=impact + size * pane,
        moved=size * moved,
        turn=spin * seconds_loose * 0.5 / (0.12 + radii),
        tilt=tip * seconds_loose * 1.3 / (0.2 + radii),
        bend=REFRACTION_UNITS
        * scene.unit
        * settings.refraction
        * fading
        * bend
        * np.exp(9j * spin),
        shine=fading * shine,
        edge=0.95 * fading,
    )
    if len(pane):
        gap_opacity = force**0.5 * (1 - float(smoothstep(age, *HEALING_SECONDS)))
        canvas.picture = shards.draw(scene, scene.picture, gap_opacity)
    rows, columns = scene.coarse_grid
    distance = np.hypot(columns - impact.real, rows - impact.imag) / size
    if age < 0.3:
        canvas.light(np.exp(-age / 0.07 - distance / 0.2) * 1.4)
    canvas.zoom(0.035 * settings.shake * float(np.exp(-age / 0.12)))
    canvas.shake(11 * settings.shake, fade=0.1)


def _break_pane(rng: np.random.Generator, sectors: int) -> np.ndarray:
    """Return the corners of shards around an impact at 0, ``[N, K]``. They cover the pane up to a radius of about 2.

    Long cracks run outwards, and short ones cross the sectors between them at a slant.
    """
    angles = 2 * np.pi * (np.arange(sectors) + rng.uniform(-0.45, 0.45, sectors)) / sectors
    sides = np.exp(1j * np.stack([angles, np.roll(angles, -1)]))[..., None]
    steps = np.arange(RING_COUNT + 1) + rng.uniform(-0.32, 0.32, (sectors, RING_COUNT + 1))
    radii = CORE_RADIUS * RING_GROWTH ** (steps + rng.uniform(-0.18, 0.18, (2, *steps.shape)))
    radii[..., 0] = 0
    radii[..., -1] *= 2
    left, right = sides * radii
    quads = np.stack([left[:, :-1], left[:, 1:], right[:, 1:], right[:, :-1]], -1).reshape(-1, 4)
    forks = rng.random(len(quads)) < SPLIT_FRACTION
    a, b, c, d = quads[forks].T
    root = np.where(rng.random(len(a)) < 0.5, a, d)
    tip = b + (c - b) * rng.uniform(0.25, 0.75, len(a))
    halves = np.stack([a, b, tip, root], -1), np.stack([root, tip, c, d], -1)
    pane = np.concatenate([quads[~forks], *halves])
    # Cracks curve a little. Points along the edges keep neighbours together when they do.
    along = np.linspace(0, 1, POINTS_PER_EDGE, endpoint=False)
    pane = pane[..., None] + (np.roll(pane, -1, 1) - pane)[..., None] * along
    pane = pane.reshape(len(pane), -1)
    curl = np.sin(3 * np.angle(pane) + 2.2 * np.log(np.abs(pane) + 0.02) + rng.uniform(0, 7))
    return pane * np.exp(1j * CURL_ANGLE * curl)


def _inpaint(scene: Scene, image: np.ndarray, matte: np.ndarray) -> np.ndarray:
    """Return an image in which a matte is filled with the colours around it."""
    hole = cv2.dilate(scene.coarse(matte), np.ones((3, 3), np.uint8))
    small = cv2.convertScaleAbs(scene.coarse(image), alpha=255)
    filled = cv2.inpaint(small, (hole > 0.1).view(np.uint8), 2, cv2.INPAINT_TELEA)
    wider = cv2.dilate(matte, np.ones((5, 5), np.uint8))
    return blend(image, scene.enlarged(filled * np.float32(1 / 255)), wider)
