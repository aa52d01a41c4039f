"""An explosion in flat colours."""

import cv2
import numpy as np

from soundini.base.pixels import grey, scale, tint
from soundini.effects.explosion import Burst, ExplosionSettings, burst_of, cloud_place, paste_cloud
from soundini.effects.explosion.billows import billows
from soundini.kit import (
    Canvas,
    Scene,
    blend,
    lerp,
    recolor,
)
from soundini.kit.flames import FIRE
from soundini.kit.particles import debris
from soundini.legacy.effects.fire import heat_color

LIGHT = (1.0, 0.56, 0.2)  # that it throws
GLARE = (1.0, 0.86, 0.6)
FLASH = 0.05  # seconds in which the first flash falls to a third
BURNS = 0.9  # seconds after which the cloud stops burning
DIM = 0.45  # fraction of the daylight that is lost while it burns
GLOW = (1.0, 0.4, 0.11)  # light inside the smoke
SOOT = (1.04, 1.0, 0.94)
PIECES = (20, 110)  # that are thrown at the smallest and at the full amount


def explosion(scene: Scene[ExplosionSettings], canvas: Canvas) -> None:
    """Set off an explosion at every bang, from a small burst to one that towers over the scene."""
    settings = scene.settings
    age = scene.moment.age
    strength = canvas.amount = scene.amount**0.5
    burst = burst_of(scene)
    row = burst.row if burst.row < scene.size[0] else 0
    behind = scene.behind(row)
    burns = float(np.exp(-((age / BURNS) ** 1.5)))
    flash = float(np.exp(-age / FLASH))
    color = recolor(LIGHT, FIRE, settings.color)
    y, x = scene.coarse_grid
    high = np.where(y > burst.row, np.float32(0.5 * burst.size), np.float32(1.6 * burst.size))
    away = np.hypot((x - burst.column) / burst.size, (y - burst.row) / high)
    faces = 0.7 + 0.6 * scene.coarse_parts("ground", "water") - 0.4 * scene.coarse_parts("sky")
    light = strength * (3 * flash + 2.2 * burns) * faces / (0.6 + away**2)
    kept = 1 - scene.amount * (DIM * burns + 0.25 * np.exp(-age / 2 - away**2))

    # Light on what is behind the burst is paler than the things themselves.
    pale = blend(scene.picture, cv2.cvtColor(grey(scene.picture), cv2.COLOR_GRAY2RGB), 0.5 * behind)
    pale *= scene.enlarged(1.2 - 1.2 * np.exp(-0.5 * tint(light, color)))
    lit = scale(scene.picture, scene.enlarged(kept))
    lit += scale(pale, 0.7 + 0.3 * behind)
    np.clip(lit, 0, 1, out=lit)
    _draw_cloud(lit, scene, burst, behind)
    canvas.picture = lit

    foot = np.hypot((x - burst.column) / (0.7 + 0.4 * min(age, 2)), (y - burst.row) / 0.13)
    dust = (1 - burns) * float(np.exp(-age / 1.3)) * np.exp(-((foot / burst.size) ** 3))
    dust *= 0.3 + scene.noise("dust", 45 * scene.unit)
    if strength * float(dust.max()) > 0.004:
        dusty = 0.15 + 0.55 * float(scene.picture.mean()) + 0.3 * burns * color
        canvas.paint(np.minimum(dust, 0.85 / strength), dusty, row=row)
    count = round(settings.sparks * float(lerp(*PIECES, scene.amount)))
    sparks = debris(scene, burst.row, burst.column, burst.size, count)
    canvas.light(sparks, color, row=row, amount=1)
    glare = (1.3 * flash + 0.16 * burns) * np.exp(-away / 0.9)
    canvas.light(glare, recolor(GLARE, FIRE, settings.color))
    canvas.shake(10 * settings.shake, fade=0.3)


def _draw_cloud(picture: np.ndarray, scene: Scene, burst: Burst, visible: np.ndarray) -> None:
    """Draw the cloud into a picture in place, as far as it is visible."""
    age = scene.moment.age
    color = scene.settings.color
    usual = scene.picture[::8, ::8].mean((0, 1))
    daylight = 0.5 * usual + 0.5 * float(usual.mean()) + 0.25
    seen = billows(cloud_place(scene, burst)[0], age)
    colors = tint(seen.smoke, daylight * SOOT) + tint(seen.within, recolor(GLOW, FIRE, color))
    colors *= (1 - seen.burning / np.maximum(seen.cover, 1e-3))[..., None]
    colors += heat_color(seen.hot, color) * seen.burning[..., None]
    cloud = np.dstack([colors, seen.cover])
    cloud *= 1 - min(1, age) * max(0, 1 - 5 * scene.amount)
    # Enlarging twice, smoothly and then linearly, is much faster than warping smoothly.
    cloud = cv2.resize(cloud, None, fx=2, fy=2, interpolation=cv2.INTER_CUBIC)
    paste_cloud(picture, scene, burst, cloud, visible)
