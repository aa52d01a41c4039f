"""Shatter: the picture cracks like a pane of glass, and its shards fall."""

import numpy as np

from soundini.base.seeds import Draws
from soundini.effects.shatter.glass import Shards, break_pane
from soundini.kit import Canvas, Factor, Scene, Settings, Size, Spot, effect, pointed, smoothstep
from soundini.kit.action import beside_people, loudest, region_side

SECTORS = 15
STAR = 0.4  # width of the dense cracks around a hit, frame heights
CRACK_SPEED = 14.0  # sizes of the pane a second
HOLDS = (0.1, 0.55)  # seconds until the innermost and the outermost shards come loose
GRAVITY = 3.4  # sizes of the pane a second squared
BEND = 16.0  # of the picture in a shard, units
CLEARS = (0.5, 1.25)  # seconds between which what the shards have left comes back
OVER = 2.5  # seconds after which all shards have fallen


class ShatterSettings(Settings):
    size: Size = 1.0
    """Factor on the size of the shards."""
    refraction: Factor = 1.0
    """Factor on how far each shard displaces the picture."""
    fall: bool = True
    """Whether the shards fall. Otherwise the cracks stay until the sound has faded."""
    shake: Factor = 1.0
    """How hard each hit jolts the camera. Under a mask it does not."""


def _hit(scene: Scene, draws: Draws) -> complex:
    """Return where the pane is hit: column + i row, pixels."""
    aside = region_side(scene) * complex(draws.normal(0.12), draws.normal(0.1))
    if scene.thing:
        return complex(*scene.thing.centre[::-1]) + 0.3 * aside
    if point := pointed(scene):
        return complex(point[1], point[0])
    row, column = scene.centre if scene.has_region else scene.size[0] * np.array(scene.sites)
    return complex(column, row) + aside


def _spot(scene: Scene[ShatterSettings]) -> Spot:
    hit = _hit(scene, scene.draws("pane", scene.moment.strike)) / scene.size[0]
    side = STAR * scene.settings.size
    return Spot(hit.imag, hit.real, side, side)


@effect(
    "shatter",
    labels={"ko": "유리 깨짐"},
    color="#bae6fd",
    moves_picture=True,
    edge="none",
    takes_things=True,
    layer="lens",
    settings=ShatterSettings,
    place=beside_people,
    spot=_spot,
)
def shatter(scene: Scene[ShatterSettings], canvas: Canvas) -> None:
    """Crack the picture like glass at every hit, and let the shards fall. A soft hit leaves a small star."""
    settings = scene.settings
    age = scene.moment.age
    if settings.fall and age > OVER:
        return
    force = canvas.amount = loudest(scene)
    size = region_side(scene)
    draws = scene.draws("pane", scene.moment.strike)
    hit = _hit(scene, draws)
    pane = break_pane(draws.rng, round(SECTORS / settings.size**0.6))
    inner = np.abs(pane).min(1)
    reach = min(1.3 * force**1.2, CRACK_SPEED * (age + 0.02))
    cracked = smoothstep(reach - inner, 0, 0.25 * reach + 1e-6) * min(1.0, 6 * force)
    cracked *= np.abs(pane).max(1) < 8 * reach
    order = np.argsort(-inner)
    order = order[cracked[order] > 0]
    lets_go, spin, tip, bend, shine = draws.rng.uniform(-1, 1, (5, len(pane)))[:, order]
    pane, inner, cracked = pane[order], inner[order], cracked[order]

    holds = np.interp(np.sqrt(inner), (0, 0.9), HOLDS) * (1 + 0.35 * lets_go)
    loose = np.maximum(age - holds, 0) * settings.fall * (inner < 0.75 * reach)
    outwards = np.exp(1j * np.angle(pane.mean(1)))
    moved = outwards * loose * 0.1 / (0.14 + inner) + 0.5j * GRAVITY * loose**2
    fading = cracked * (1 - settings.fall * smoothstep(age - loose, 0.8, 1.4))
    shards = Shards(
        corners=hit + size * pane,
        moved=size * moved,
        turn=spin * loose * 0.5 / (0.12 + inner),
        tilt=tip * loose * 1.3 / (0.2 + inner),
        bend=BEND * scene.unit * settings.refraction * fading * bend * np.exp(9j * spin),
        shine=fading
        * (0.02 + 0.24 * shine**4 + 0.6 * np.exp(-inner / 0.025) + 0.6 * np.minimum(loose, 0.3)),
        edge=0.95 * fading,
    )
    if len(pane):
        gone = force**0.5 * (1 - float(smoothstep(age, *CLEARS)))
        canvas.picture = shards.over(scene, scene.picture, gone)
    rows, columns = scene.coarse_grid
    far = np.hypot(columns - hit.real, rows - hit.imag) / size
    if age < 0.3:
        canvas.light(np.exp(-age / 0.07 - far / 0.2) * 1.4)
    canvas.zoom(0.035 * settings.shake * float(np.exp(-age / 0.12)))
    canvas.shake(11 * settings.shake, fade=0.1)
