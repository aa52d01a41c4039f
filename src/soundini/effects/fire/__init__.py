"""The effect ``fire``: flames on the most flammable part of the scene, with their light, sparks and smoke.

:mod:`.fuel` chooses the *sites* that burn, once for each shot. :mod:`.placing` puts flames on them in each frame,
:mod:`soundini.kit.flames` renders the flames, and :mod:`.lighting` adds their light and smoke. A *thing* is an object that the
user has chosen to burn.
"""

from dataclasses import replace
from typing import Any

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, scale, smoothstep
from soundini.effects.fire.fuel import PASSED_ROW, FireSite, choose_what_burns, site_along_path
from soundini.effects.fire.lighting import draw_light_and_smoke
from soundini.effects.fire.placing import (
    ellipses_at_feet,
    ground_sites,
    is_on_vehicle,
    place_flames,
)
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Shot,
    Size,
    Spot,
    Thing,
    effect,
    recolor,
)
from soundini.kit.flames import FIRE_COLOR, Blaze, Flames, combine_flames, draw_flames, draw_sparks
from soundini.kit.scene import COARSE_STEP
from soundini.scene.parts import LIVING

SPARK_COLOR = (1.0, 0.7, 0.3)
CHAR_AXES = (0.085, 0.42)
"""Half height and width of the charred ground, relative to a flame's height."""
CHAR_OPACITY = 0.82
EMBER_GLOW = 0.45

THING_TRANSPARENCY = 0.4  # fraction of the flames' glow that is missing in front of a thing
THING_CHARRING = 0.5  # maximum charring of a thing, in [0, 1]
THING_RIM = 0.07  # width of a thing's rim, where flames are not thinned; relative to its size
POINTED_HEIGHTS = (0.3, 0.65)
"""The height of a fire that the user places at the horizon, and at the bottom of the frame. In frame heights."""
POINTED_ASPECT = 0.7  # width of that fire, relative to its height
FARTHER_RATIO = 0.8  # a fire below this fraction of the tallest one's height is in the background
NUDGE_RANGE = (0.1, 0.4)
"""A fire that the user moves away from an automatic site loses that site's size across this distance, in frame heights."""


class FireSettings(Settings):
    size: Size = 1.0
    """Factor on the height of the flames."""
    color: Color = FIRE_COLOR
    """Colour of the flames and their light."""
    smoke: Factor = 1.0
    """Factor on the smoke."""
    sparks: Factor = 1.0
    """Factor on the brightness of the sparks."""


def _place(shot: Shot) -> list[dict[str, Any]]:
    """Put one fire where the user points. Without a point, choose the sites automatically, and record the horizon."""
    if not shot.pointed:
        horizon = float(np.median([view.horizon - view.camera[1] for view in shot.views]))
        return [{**sites, "farthest": horizon} for sites in choose_what_burns(shot)]
    # The scale is 1 in the frame in which the user pointed.
    frame = int(np.argmin([abs(scale - 1) for *_, scale in shot.pointed]))
    foot, column, _ = shot.pointed[frame]
    height = float(np.interp(foot, (min(shot.layout.horizon, 0.9), 1), POINTED_HEIGHTS))
    width = POINTED_ASPECT * height
    # A fire that is moved only a little from an automatic site keeps that site's shape.
    for site in choose_what_burns(shot)[frame]["ground"]:
        automatic = FireSite(**site).spot
        if automatic.height < height / 2:  # that site is far down the road
            continue
        distance = np.hypot(automatic.row - foot, automatic.column - column)
        width = float(np.interp(distance, NUDGE_RANGE, (automatic.width, width)))
        height = float(np.interp(distance, NUDGE_RANGE, (automatic.height, height)))
    sites = site_along_path(shot.pointed, FireSite(foot, 0.0, width, height))
    return [{"vehicle": None, "ground": [vars(site)]} for site in sites]


def _spot(scene: Scene[FireSettings]) -> Spot:
    """Return the position of the foremost fire. Among several, choose the one nearest to the middle of the frame."""
    height, width = scene.size
    middle = width / height / 2
    size = scene.settings.size
    if sites := ground_sites(scene):
        shown = [s for s in sites if s.row < PASSED_ROW and 0 < s.spot.column < 2 * middle]
        tallest = max((site.height for site in shown), default=0)
        sites = [site for site in shown if site.height > FARTHER_RATIO * tallest] or sites
        site = min(sites, key=lambda site: abs(site.spot.column - middle))
        return replace(site.spot, height=size * site.height)
    flames = place_flames(scene)
    if not len(flames.feet):
        tallest = POINTED_HEIGHTS[1]
        return Spot(1.0, middle, size * tallest, POINTED_ASPECT * tallest, is_foot=True)
    row, column = np.average(flames.feet, 0, flames.heights) / height
    tallest, extent = flames.heights.max() / height, np.ptp(flames.feet[:, 1]) / height
    return Spot(min(float(row), 1.0), float(column), float(tallest), float(extent), is_foot=True)


@effect(
    "fire",
    labels={"ko": "불"},
    color="#fb923c",
    velocity=(0.0, -0.9),
    spreads=True,
    takes_things=True,
    place=_place,
    spot=_spot,
    edge="narrow",
    layer="light",
    settings=FireSettings,
)
def fire(scene: Scene[FireSettings], canvas: Canvas) -> None:
    """Set fire to what burns best in the scene, from a few low flames to a blaze."""
    settings = scene.settings
    flames = place_flames(scene)
    blaze = combine_flames(scene, flames)
    if blaze is None:
        return
    if scene.thing:
        hidden = np.maximum(1 - scene.at_thing, _thin_in_front(scene, scene.thing))
    else:
        occluders = LIVING if is_on_vehicle(scene) else scene.bystanders
        hidden = scene.layers.hiding(float(flames.feet[:, 0].min()), occluders)
    draw_light_and_smoke(scene, canvas, flames, scene.coarse(blaze.glow))
    _char_fuel(scene, canvas.picture, flames, blaze)
    draw_flames(canvas.picture, scene, blaze, hidden, settings.color)
    spark_color = recolor(SPARK_COLOR, FIRE_COLOR, settings.color)
    canvas.light(draw_sparks(scene, flames), settings.sparks * spark_color)


def _thin_in_front(scene: Scene, thing: Thing) -> np.ndarray:
    """Return how much thinner the flames are in front of a thing, so that the thing stays recognisable."""
    inside = blur(scene.coarse(thing.matte), THING_RIM * thing.size / COARSE_STEP)
    return THING_TRANSPARENCY * thing.matte * scene.enlarged(smoothstep(inside, 0.45, 0.95))


def _char_fuel(scene: Scene, image: np.ndarray, flames: Flames, blaze: Blaze) -> None:
    """Blacken the burning surface in the image, and add embers to the blaze. Both change in place."""
    if scene.thing:
        heat = np.minimum(2 * blur(scene.coarse(blaze.glow), 1.5), THING_CHARRING)
        charring = scene.thing.matte * scene.enlarged(heat)
    else:
        charring = blur(ellipses_at_feet(scene, flames, CHAR_AXES), 1.5)
        charring = charring * scene.coarse(scene.soft_matte)
        if is_on_vehicle(scene):
            charring *= scene.coarse_parts("vehicle")
        charring = scene.enlarged(charring * (1 - scene.coarse_parts("sky", *LIVING, "water")))
    if not (box := box_above(charring, 0.02)):
        return
    step = max(1.0, 2 * scene.unit)
    at = np.mgrid[box[0].start : box[0].stop : step, box[1].start : box[1].stop : 2 * step]
    rows, columns = at.astype(np.float32)
    feature_size = 5 * scene.unit, 13 * scene.unit
    charring = charring[box]
    grain = cv2.resize(scene.noise("burnt", feature_size, (rows, columns)), charring.shape[::-1])
    image[box] = scale(image[box], 1 - CHAR_OPACITY * smoothstep(charring * (2 * grain), 0, 0.9))
    embers = EMBER_GLOW * smoothstep(charring * (1 - grain), 0.5, 0.95)
    np.maximum(blaze.glow[box], embers, out=blaze.glow[box])
