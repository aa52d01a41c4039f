"""Stand sampled flames, an explosion or a bolt in the scene. It lights what is near."""

import math
from dataclasses import astuple, dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blend,
    blur,
    box_above,
    grey,
    scale,
    screen,
    smoothstep,
    tint,
)
from soundini.base.seeds import Draws
from soundini.drawing.backdrop import Backdrop
from soundini.drawing.stream import Frame
from soundini.effects.explosion import OUTLASTS, explosion
from soundini.effects.fire import fire
from soundini.effects.thunderstorm import thunderstorm
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene, lattice, read_lattice
from soundini.placement.sites import Site

GROWTH = 0.75
"""Exponent of the level in the height of flames."""
FLAMES = 1.6
"""Height of the tallest copy of a plate, in that of its fire. A plate is black above its flames."""
KINDLING = 0.05
BURSTING = 0.08
"""Seconds in which flames get two thirds of the way to a new height, and an explosion to its first size."""
LICKING = 1.7
"""Speed of the eddies in flames, in their heights a second."""
SWELLING = 0.2
RISING = 0.16
"""How much a cloud grows in its first second, and how far it rises, in its heights."""
PUFFS = ((-0.2, 0.55, -0.8, 0), (0.24, 0.5, 0.7, 0.1), (0, 0.7, -0.6, 0.3), (0, 1, 1.15, 1))
"""Copies of the plate in a cloud: how far aside, height, width, and how fast each rises."""
SMOKE = np.array([0.66, 0.62, 0.58], np.float32)
"""Factor on the grey of a plate. Smoke was sampled light, to be seen against black."""
ELSEWHERE = 0.3
"""Leap of a fire's place, in frame heights, from which it is another fire."""
SHINE = 9.0
BLOOM = 0.5
"""Light on what is near, in multiples of its own, and the brightness of the halo."""
BACKLIT = 0.12
"""Share of that light on a figure in front, whose lit side we do not see."""
SOOT = 0.4
CHAR = 0.6
"""Share of its light that the scene loses around flames, and below them. By day they would look pale without that."""
BOLT = 0.07
"""Seconds in which a bolt falls to a third."""
FLASH = np.array([0.8, 0.85, 1.0], np.float32)


@dataclass(frozen=True, eq=False)
class PlateFrame(Backdrop):
    """A backdrop with the state of the sound at its moment.

    Args:
        seconds: for which what is shown has been moving.
        level, held, peak, age: see :class:`~soundini.paper.sampling.dynamics.Dynamics`.
    """

    seconds: float
    level: float
    held: float
    peak: float
    age: float


@dataclass(eq=False)
class PlateSite:
    """A fire or a cloud.

    Args:
        site: where it stands in ``frame``.
        size: relative to that of the site.
        number: tells it from others that show the same picture.
    """

    site: Site
    frame: int
    picture: np.ndarray
    age: float
    size: float
    opacity: float = 1.0
    number: int = 0

    def spot_at(self, at: Backdrop) -> Spot:
        return at.spot_of(self.site)


class PlateCompositor:
    """Keeps flames or explosions at their sites through successive frames.

    It arranges a plate as a :meth:`draft`, and shows what was sampled from that: premultiplied RGBA that fills :meth:`extent`.
    """

    def __init__(self, *, bursts: bool) -> None:
        self._bursts = bursts
        self._burning: list[PlateSite] = []
        self._fading: list[PlateSite] = []
        self._count = 0

    def render(self, at: PlateFrame, plate: np.ndarray) -> Frame:
        """Return the next frame with a sampled picture at each site."""
        scene = at.scene
        self.advance(at, plate)
        picture = scene.picture
        for each in (*self._fading, *self._burning[::-1]):
            picture = _with_layer(scene, picture, self._layer(at, each), at.hiding(each.site))
        if at.placement.spills:
            return at.with_scene(picture, None)
        picture = add_scaled(scale(picture, scene.matte), scene.picture, 1 - scene.matte)
        return at.with_scene(picture, scene.matte)

    def advance(self, at: PlateFrame, plate: np.ndarray) -> PlateSite | None:
        """Move on to the next frame, and return the largest fire or the newest cloud."""
        seconds = float(at.cue.durations[0])
        for each in (*self._fading, *self._burning):
            each.age += seconds
            if at.placement.spills:  # otherwise it has to stay in its mask, wherever that goes
                each.site = at.placement.carry(each.site, each.frame, at.number)
            each.frame = at.number
        for each in self._fading:
            each.opacity -= seconds / OUTLASTS
        self._fading = [each for each in self._fading if each.opacity > 0]
        size = at.peak**0.5 if self._bursts else at.level**GROWTH
        (self._follow_cloud if self._bursts else self._follow_fires)(at, plate, size)
        for each in self._burning:
            each.picture = plate
            each.size += (size - each.size) * -math.expm1(-seconds / KINDLING)
            if self._bursts:
                each.opacity = float(smoothstep(at.held / max(at.peak, 1e-3), 0, 0.9))
        return next(iter(self._burning), None)

    def _follow_fires(self, at: PlateFrame, plate: np.ndarray, size: float) -> None:
        """Move each fire to the site that is nearest to it. A site without one kindles, and a fire without one fades."""
        if not (sites := at.find_sites(fire)):
            return
        old, self._burning = self._burning, []
        first = 0 if old else size
        for site in sites:
            nearest = min(old, key=lambda each: _distance(at, each.site, site), default=None)
            if nearest and _distance(at, nearest.site, site) <= ELSEWHERE:
                old.remove(nearest)
                nearest.site = nearest.site.approach(site)
                self._burning.append(nearest)
            else:
                self._kindle(at, site, plate, first)
        self._fading += old

    def _follow_cloud(self, at: PlateFrame, plate: np.ndarray, size: float) -> None:
        """Burst at every hit, at one site after the other."""
        cloud = next(iter(self._burning), None)
        is_hit = cloud is None or at.age < cloud.age - 2 * float(at.cue.durations[0])
        if (at.placement.spills and not is_hit) or not (sites := at.find_sites(explosion)):
            return
        if cloud and not is_hit:
            nearest = min(sites, key=lambda site: _distance(at, cloud.site, site))
            cloud.site = cloud.site.approach(nearest)
        else:
            self._fading, self._burning = self._fading + self._burning, []
            self._kindle(at, sites[self._count % len(sites)], plate, size)

    def _kindle(self, at: PlateFrame, site: Site, plate: np.ndarray, size: float) -> None:
        self._burning.append(PlateSite(site, at.number, plate, at.age, size, number=self._count))
        self._count += 1

    def extent(self, at: PlateFrame, site: PlateSite) -> Spot:
        """Return the rectangle around a site by the middle of its lower edge. It grows with the fire."""
        spot = site.spot_at(at)
        if self._bursts:
            size = cloud_size(at, site, spot)
            return Spot(
                spot.row + 0.2 * size, spot.column, size * (1 + RISING * site.age), 1.2 * size
            )
        height = FLAMES * spot.height * site.size
        width = 0.78 * spot.width * site.size**0.5 + min(0.45 * height, spot.width * site.size)
        return Spot(spot.row + 0.15 * height, spot.column, height, max(width, 0.4 * height))

    def draft(self, at: PlateFrame, site: PlateSite, rows: int) -> np.ndarray:
        """Arrange copies of a site's plate in its extent, as premultiplied RGBA of some height."""
        spot, extent = site.spot_at(at), self.extent(at, site)
        unit = max(extent.height, 1e-3)
        layer = np.zeros((rows, max(1, round(rows * extent.width / unit)), 4), np.float32)
        row, column = 1 + (spot.row - extent.row) / unit, extent.width / 2 / unit
        inside = Spot(row, column, spot.height / unit, spot.width / unit)
        if self._bursts:
            return draw_cloud(layer, at, site, inside, cloud_size(at, site, spot) / unit)
        return _draw_flames(layer, at, site, inside)

    def _layer(self, at: PlateFrame, site: PlateSite) -> np.ndarray:
        layer, extent = np.zeros((*at.scene.size, 4), np.float32), self.extent(at, site)
        if self._bursts:
            eddies = Eddies(at.seed, 0.5 * math.sqrt(site.age) + 0.1 * site.age, 0.05)
        else:
            layer[..., 3] = char_ground(at.scene, site.spot_at(at), site.size)
            aspect = max(1, float(extent.width / max(extent.height, 1e-3)))
            eddies = Eddies(at.seed + site.number, LICKING * at.seconds, 0.17, 1.3 * aspect)
            extent = replace(extent, width=extent.width * (-1) ** site.number)
        exposure = 1.08 + self._bursts * math.exp(-site.age / 0.15)
        colours, alpha = site.picture[..., :3], site.picture[..., 3]
        lay_over(layer, np.dstack([overexpose(colours, exposure), alpha]), extent, eddies)
        return site.opacity * layer


def _distance(at: Backdrop, one: Site, other: Site) -> float:
    return abs(at.spot_of(one).column - at.spot_of(other).column)


def _draw_flames(layer: np.ndarray, at: PlateFrame, site: PlateSite, spot: Spot) -> np.ndarray:
    """Draw a row of flames into premultiplied RGBA, and return that. Eddies rise through them."""
    plate = key_black(overexpose(site.picture, 1.15))
    count = 3 + 2 * min(round(1.2 * spot.width / spot.height), 6)
    rng = Draws(at.seed, "tongues").rng
    for number, along in enumerate(np.linspace(-1, 1, count + 2)[1:-1].tolist()):
        is_near = (number + count // 2) % 2
        sway = math.sin(2.5 * at.seconds + rng.uniform(0, 7))
        height = FLAMES * spot.height * site.size
        row = spot.row + height * (0.02 * is_near + rng.uniform(0.01, 0.04))
        height *= (1 - 0.9 * along**2) * (0.9 - 0.3 * is_near + 0.1 * sway)
        width = min(0.6 * height, 1.2 * spot.width * site.size) * rng.choice((-1, 1))
        placed = Spot(row, spot.column + 0.5 * along * spot.width * site.size**0.5, height, width)
        lay_over(layer, plate, placed, Eddies(at.seed + number, LICKING * at.seconds, 0.25), 0.6)
    return layer


def char_ground(scene: Scene, spot: Spot, size: float) -> np.ndarray:
    """Return the alpha of the burnt ground below flames."""
    grid = scene.grid(3)
    below, aside = grid[0] / scene.size[0] - spot.row, grid[1] / scene.size[0] - spot.column
    away = (below / (0.1 * spot.height) + 0.3) ** 2 + (aside / (0.65 * spot.width + 0.01)) ** 2
    mottled = scene.noise("burnt", (5 * scene.unit, 16 * scene.unit), grid)
    return scene.enlarged(CHAR * smoothstep(mottled - away / max(size, 0.01), -0.5, 0.7))


def cloud_size(at: PlateFrame, site: PlateSite, spot: Spot) -> float:
    """Return the height of an explosion, which bursts and then swells."""
    age = site.age + float(at.cue.durations[0]) / 2
    grown = -math.expm1(-age / BURSTING) * (0.7 + SWELLING * math.sqrt(age))
    return min(spot.height, 1.1 * spot.width, spot.row + 0.25) * site.size * grown


def draw_cloud(
    layer: np.ndarray, at: PlateFrame, site: PlateSite, spot: Spot, size: float
) -> np.ndarray:
    """Draw an explosion into premultiplied RGBA, and return that. Its head rises from its base."""
    age = site.age + float(at.cue.durations[0]) / 2
    plate = _billowing(site, at.scene.brightness, 1.15 + math.exp(-age / 0.15))
    for number, (aside, high, wide, rises) in enumerate(PUFFS):
        row = spot.row + size * (0.17 * high - rises * RISING * age)
        puff = Spot(row, spot.column + aside * size * (1 + 0.15 * age), high * size, wide * size)
        eddies = Eddies(at.seed + number, 0.5 * math.sqrt(age) + 0.1 * age, 0.05)
        lay_over(layer, plate, puff, eddies)
    return layer


def _billowing(site: PlateSite, daylight: float, exposure: float) -> np.ndarray:
    """Key out the black around a cloud, but not its shadows, and return it as premultiplied RGBA."""
    picture, side = site.picture, len(site.picture)
    light = picture.max(2)
    radius = np.hypot(*(np.indices(light.shape, np.float32) / side - 0.5))
    body = (0.45 * light + 0.55 * blur(light, 0.035 * side)) * smoothstep(radius, 0.52, 0.3)
    # Thin smoke goes first.
    alpha = site.opacity * smoothstep(body, 0.07, 0.42 / max(site.opacity, 0.05))
    # Its edge takes the colours from within, or the black would outline it.
    weight = light**2 + 1e-4
    within = scale(blur(scale(picture, weight), 0.025 * side), 0.9 / blur(weight, 0.025 * side))
    picture = blend(within, picture, smoothstep(body, 0.1, 0.5))
    chroma = np.ptp(picture, axis=2)
    heat = smoothstep(np.maximum(chroma, 1.5 * light * blur(chroma, 0.025 * side)), 0.1, 0.4)
    colours = blend(
        tint(0.15 + grey(picture), SMOKE * daylight), overexpose(picture, exposure), heat
    )
    return np.dstack([scale(colours, alpha), alpha])


def overexpose(plate: np.ndarray, exposure: float) -> np.ndarray:
    """Expose a plate as a camera would. What is brighter than its strongest channel can hold spills into the others."""
    light = exposure * plate
    over = (light.max(2, keepdims=True) - 1).clip(0, None)
    return np.minimum(light + over * np.sqrt(plate), 1)


def add_bolt(at: PlateFrame, frame: Frame, plate: np.ndarray) -> Frame:
    """Let a bolt flash in an edited frame just after a hit: where the drawn one would, or anywhere in the user's region."""
    scene = at.scene
    flash = float(smoothstep(at.peak, 0.2, 0.8)) * math.exp(-max(at.age - BOLT, 0) / BOLT)
    if flash < 0.03 or (box := box_above(scene.matte, 0.5)) is None:
        return frame
    draws = Draws(at.seed, "bolt", round(10 * (float(at.cue.times[0]) - at.age)))
    room = np.cumsum(scene.matte[::4].sum(0) ** 2)
    column = float(room.searchsorted(room[-1] * draws.rng.uniform(0.2, 0.8))) / scene.size[0]
    top, foot, seen = box[0].start / scene.size[0], box[0].stop / scene.size[0], scene.matte
    placement = at.placement
    if not placement.region.is_given(placement.recipe.region):
        site, *_ = at.find_sites(thunderstorm)
        column = at.spot_of(site).column
        if placement.point:
            foot, seen = at.spot_of(site).row, 1 - at.hiding(site)
    height = 1.25 * max(foot - top, 0.1)
    size = thunderstorm.read_settings(placement.recipe.effect.settings).model_dump()["size"]
    width = size * height * draws.rng.choice((-0.8, 0.8))
    picture = np.multiply(at.stage.inside(frame.edited), np.float32(1 / 255))
    layer = np.zeros((*scene.size, 4), np.float32)
    spot = Spot(foot + 0.05 * height, column, height, width)
    lay_over(
        layer,
        key_black(tint(1.4 * grey(plate) ** 2, FLASH)),
        spot,
        Eddies(0, draws.rng.uniform(0, 99), 0.22),
    )
    glow = scene.coarse(grey(layer[..., :3]))
    around = blur(glow, 0.2 * len(glow))
    lights = scene.enlarged(0.25 + 0.9 * around / (around.max() + 1e-6))
    lights = flash * lights * (0.3 + 0.7 * scene.matte if placement.spills else scene.matte)
    picture = picture + scale(picture * FLASH, lights) * (1 - picture)
    bolt = layer[..., :3] + tint(scene.enlarged(2 * bloom(glow)), FLASH)
    screen(picture, scale(bolt, flash * seen))
    allowed = None if placement.spills else scene.matte
    return replace(frame, edited=at.with_scene(picture, allowed).edited)


@dataclass(frozen=True)
class Eddies:
    """Smooth noise that bends a plate, the more the higher up. Lengths are heights of the plate."""

    seed: int
    risen: float
    reach: float
    aspect: float = 1.0

    def at(self, rows: np.ndarray, columns: np.ndarray, axis: int) -> np.ndarray:
        values = lattice(self.seed, "eddies", axis)
        columns, reach = self.aspect * columns, self.reach / self.aspect**axis
        broad = read_lattice(values, 3 * (rows + self.risen), 4 * columns) - 0.5
        fine = read_lattice(values, 7 * (rows + 1.3 * self.risen), 11 * columns + 50) - 0.5
        return reach * (1.15 - rows).clip(0, 1) * (broad + 0.35 * fine)


def key_black(plate: np.ndarray) -> np.ndarray:
    """Key out the black of a plate of light, and return it as premultiplied RGBA."""
    light = plate.max(2)
    ramp = np.linspace(0, 1, len(light), dtype=np.float32)
    inside = np.minimum(ramp, 1 - ramp)
    # What is bright comes nearer to the border, so that no straight edge shows.
    inside = smoothstep(np.minimum(inside, inside[:, None]) * (0.4 + light), 0.01, 0.14)
    cooled = plate * inside[..., None] ** np.array([0, 0.5, 1.2], np.float32)
    return np.dstack([cooled, light]) * (smoothstep(light, 0.06, 0.3) * inside)[..., None]


def lay_over(
    layer: np.ndarray, plate: np.ndarray, spot: Spot, eddies: Eddies, hides: float = 1.0
) -> None:
    """Lay a plate over a layer in place, with the middle of its foot at a spot. A negative width mirrors it.

    Args:
        hides: how much of the light behind it is lost where it is opaque. The rest adds up.
    """
    row, column, height, width = len(layer) * np.array(astuple(spot)[:4])
    top, bottom = np.clip([row - 1.1 * height, row + 1], 0, len(layer)).astype(int)
    left, right = np.clip(column + abs(width) * np.array([-0.6, 0.6]), 0, layer.shape[1]).astype(
        int
    )
    if min(bottom - top, right - left) < 2:
        return
    rows, columns = np.mgrid[top:bottom, left:right].astype(np.float32)
    rows, columns = (
        1 + (rows - float(row)) / float(height),
        0.5 + (columns - float(column)) / float(width),
    )
    rows, columns = rows + 1.3 * eddies.at(rows, columns, 0), columns + eddies.at(rows, columns, 1)
    plate = blur(plate, 0.4 * (len(plate) / height - 1))
    seen = cv2.remap(plate, plate.shape[1] * columns, len(plate) * rows, cv2.INTER_CUBIC).clip(
        0, None
    )
    below = layer[top:bottom, left:right]
    alpha = np.minimum(seen[..., 3:], 1)
    below[..., :3] *= 1 - hides * alpha - (1 - hides) * np.minimum(seen[..., :3], 1)
    below[..., 3:] *= 1 - alpha
    below += seen


def _with_layer(
    scene: Scene, picture: np.ndarray, layer: np.ndarray, hidden: np.ndarray
) -> np.ndarray:
    """Composite a layer behind figures. As far as it has a colour, it lights the scene and gets a halo."""
    colours = cv2.cvtColor(layer, cv2.COLOR_RGBA2RGB)
    small = scene.coarse(colours)
    glow = small * np.ptp(small, axis=2, keepdims=True)
    around = 0.5 * blur(glow, 0.05 * len(glow)) + 1.5 * blur(glow, 0.16 * len(glow))
    front = scene.coarse(hidden)
    facing = (1 - scene.coarse_parts("sky").clip(0, 1)) * (1 - (1 - BACKLIT) * front)
    light = SHINE * scale(around, facing)
    soot = SOOT * np.tanh(3 * blur(glow.max(2), 0.09 * len(glow)))
    factors = scale(lit_by(scene.coarse(picture), light), 1 - soot * (1 - front))
    picture = picture * scene.enlarged(factors)
    picture = add_scaled(scale(colours, 1 - hidden), picture, 1 - layer[..., 3] * (1 - hidden))
    picture = picture.clip(0, 1)
    screen(picture, scene.enlarged(BLOOM * bloom(scale(glow, 1 - front))))
    return picture
