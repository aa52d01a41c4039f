"""Sparks: showers that bounce off the ground, and electric arcs along outlines."""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.effects.sparks.showers import shower
from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, Spot, effect, pointed, rgb
from soundini.kit.action import eager
from soundini.kit.fragments import thing_unit
from soundini.kit.strokes import draw_arcs, draw_strokes, shine

COUNT = 450  # of sparks in the air of a square picture
TAPER = (0.2, 0.5, 1.0)  # brightness of a trail, from its end to its head
ARCS = 7
FOUNTAIN = 0.4  # width of the dense spray around one source, frame heights
DIM = 0.4  # fraction of the daylight that is lost: sparks would not show in it
DARK = (0.0, 0.01, 0.04)
BEHIND = 0.6  # fraction of the sparks that fly behind people
THICK = 0.04  # and of those that pass close to the camera


class SparksSettings(Settings):
    density: Factor = 1.0
    """Factor on the number of sparks."""
    color: Color = "#ff9a38"
    """Colour of the sparks and their light."""
    arcs: Factor = 1.0
    """Factor on the number of electric arcs around people, animals, vehicles or the region."""
    arc_color: Color = "#70b0ff"
    """Colour of the arcs."""


def _spot(scene: Scene[SparksSettings]) -> Spot:
    """Return the source of the sparks, or the point between the two from which they fall."""
    height, width = scene.size
    row, column, _ = pointed(scene) or (FOUNTAIN * height / 2, width / 2, 1.0)
    return Spot(row / height, column / height, FOUNTAIN, FOUNTAIN)


@effect(
    "sparks",
    labels={"ko": "불똥"},
    color="#fcd34d",
    spreads=True,
    takes_things=True,
    edge="none",
    needs={"layout"},
    settings=SparksSettings,
    spot=_spot,
)
def sparks(scene: Scene[SparksSettings], canvas: Canvas) -> Iterator[Layer]:
    """Shower the scene with sparks that bounce off the ground, and let electric arcs creep along outlines."""
    settings = scene.settings
    height, width = scene.size
    point = scene.thing.centre if scene.thing else pointed(scene)
    if point or scene.has_region:
        row, column = point[:2] if point else scene.centre
        sources = np.array([complex(column, row)] * 2)
    else:
        sources = np.array([0.02j * height, width + 0.02j * height])
    canvas.amount = eager(scene.amount)  # so that the exposure does not flicker with each crackle
    rows, columns = scene.coarse_grid
    far = np.abs((columns + 1j * rows)[..., None] - sources).min(-1) / height
    dim = DIM * min(scene.brightness, 1.0) * (1 - 0.5 * scene.coarse(scene.subject))
    canvas.paint(dim * scene.coarse(scene.soft_matte), DARK)
    yield "light"
    glow = 0.55 * np.exp(-far / 0.14) + 0.25 * scene.coarse_parts("ground") * np.exp(-far)
    canvas.light(min(settings.density, 1.0) * glow, rgb(settings.color) ** 1.5)

    count = COUNT * settings.density * scene.amount * width / height
    trails, heat, depth = shower(scene, sources, count)
    behind, before = np.zeros((2, height, width), np.uint8)
    for field, chosen, thick in (
        (behind, depth < BEHIND, 0.9),
        (before, depth >= BEHIND, 1.0),
        (before, depth > 1 - THICK, 2.0),
    ):
        for part, light in enumerate(TAPER):
            lines = trails[chosen, part : part + 2]
            draw_strokes(field, lines, light * heat[chosen], thick * thing_unit(scene))
    # Few cross a face.
    before = cv2.multiply(before, 1 - 0.7 * scene.close_up * scene.layers.front, dtype=cv2.CV_8U)
    seen = (behind * (scene.at_thing if scene.thing else scene.behind(0))).astype(np.uint8)
    shine(canvas.picture, scene, np.maximum(seen, before), settings.color)

    shape = scene.matte > 0.6 * scene.matte.max() if scene.has_region else scene.subject > 0.5
    field = np.zeros(scene.size, np.uint8)
    draw_arcs(field, scene, shape, ARCS * settings.arcs * scene.amount)
    shine(canvas.picture, scene, field, settings.arc_color)
