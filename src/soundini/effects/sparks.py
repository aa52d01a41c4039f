"""The effect ``sparks``: showers of sparks that bounce off the ground, and electric arcs that creep along outlines.

Each spark's path is a function of the time, so frames can be drawn in any order. Points are complex numbers: column + i row. A
*unit* is a pixel of a frame that is 540 pixels high.
"""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, Spot, effect, pointed, rgb
from soundini.kit.amounts import fast_rising_amount
from soundini.kit.fragments import fragment_unit
from soundini.kit.strokes import add_glowing_lines, draw_strokes

SPARK_COUNT = 450  # number of sparks at any time in a square frame
TRAIL_BRIGHTNESS = (0.2, 0.5, 1.0)  # from the tail of a spark to its head
ARC_COUNT = 7
FOUNTAIN_WIDTH = 0.4  # width of the dense spray around one source, in frame heights
DIMMING = 0.4  # fraction of the daylight that is taken away, so that sparks show
DIMMING_COLOR = (0.0, 0.01, 0.04)
BEHIND_FRACTION = 0.6  # fraction of the sparks that fly behind people
CLOSE_FRACTION = 0.04  # fraction that pass close to the camera

SPARK_SECONDS = 1.5  # each spark is emitted again after this time
GRAVITY = 2.3  # frame heights per second squared
RESTITUTION = 0.36  # fraction of its speed that a spark keeps when it bounces
TRAIL_AGES = (0.055, 0.034, 0.016, 0.0)
"""The time offsets into the past of the points of a spark's trail, in seconds."""
SPURT_SECONDS = 0.45

ARC_SECONDS = 0.2  # lifetime of an arc, which then jumps elsewhere
ARC_SHAPES_PER_SECOND = 24
ARC_STEP = 5.0  # units from one kink to the next
ARC_LENGTHS = (90, 260)  # minimum and maximum, in units
ARC_SWAY = 3.0  # deviation of an arc's kinks from the outline, in units
FORK_KINKS = 9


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
    """Return the position of the sparks' source, or the midpoint of the two default sources."""
    height, width = scene.size
    row, column, _ = pointed(scene) or (FOUNTAIN_WIDTH * height / 2, width / 2, 1.0)
    return Spot(row / height, column / height, FOUNTAIN_WIDTH, FOUNTAIN_WIDTH)


@effect(
    "sparks",
    labels={"ko": "불똥"},
    color="#fcd34d",
    spreads=True,
    takes_things=True,
    darkens=True,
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
    canvas.amount = fast_rising_amount(scene.amount)  # or the dimming would flicker
    rows, columns = scene.coarse_grid
    distance = np.abs((columns + 1j * rows)[..., None] - sources).min(-1) / height
    dim = DIMMING * min(scene.brightness, 1.0) * (1 - 0.5 * scene.coarse(scene.subject))
    canvas.paint(dim * scene.coarse(scene.soft_matte), DIMMING_COLOR)
    yield "light"
    glow = 0.55 * np.exp(-distance / 0.14) + 0.25 * scene.coarse_parts("ground") * np.exp(-distance)
    canvas.light(min(settings.density, 1.0) * glow, rgb(settings.color) ** 1.5)

    count = SPARK_COUNT * settings.density * scene.amount * width / height
    trails, heat, depth = throw_sparks(scene, sources, count)
    behind, in_front = np.zeros((2, height, width), np.uint8)
    for field, chosen, thickness in (
        (behind, depth < BEHIND_FRACTION, 0.9),
        (in_front, depth >= BEHIND_FRACTION, 1.0),
        (in_front, depth > 1 - CLOSE_FRACTION, 2.0),
    ):
        for part, light in enumerate(TRAIL_BRIGHTNESS):
            lines = trails[chosen, part : part + 2]
            draw_strokes(field, lines, light * heat[chosen], thickness * fragment_unit(scene))
    # In a close-up, few sparks cross the face.
    dimming = 1 - 0.7 * scene.close_up * scene.layers.front
    in_front = cv2.multiply(in_front, dimming, dtype=cv2.CV_8U)
    visible = (behind * (scene.at_thing if scene.thing else scene.behind(0))).astype(np.uint8)
    add_glowing_lines(canvas.picture, scene, np.maximum(visible, in_front), settings.color)

    shape = scene.matte > 0.6 * scene.matte.max() if scene.has_region else scene.subject > 0.5
    field = np.zeros(scene.size, np.uint8)
    _draw_arcs(field, scene, shape, ARC_COUNT * settings.arcs * scene.amount)
    add_glowing_lines(canvas.picture, scene, field, settings.arc_color)


def throw_sparks(
    scene: Scene, sources: np.ndarray, wanted: float
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Emit about ``wanted`` sparks from two sources, to the right and to the left. Identical sources make an upward fountain.

    Returns:
        The trail of each spark, ``[N, 4]``, and how hot it is and how near it lands, both ``[N]`` in [0, 1].
    """
    height, width = scene.size
    count = int(np.ceil(wanted))
    random = scene.draws("sparks").rng.random((count, 6)).T
    throw, age = np.divmod(scene.moment.time + SPARK_SECONDS * random[0], SPARK_SECONDS)
    # Vary a spark's random numbers each time that it is emitted.
    strides = np.outer(np.sqrt((2, 3, 5, 7, 11)), throw)
    aim, pace, depth, endurance, skid = (random[1:] + strides) % 1
    side = np.arange(count) % 2
    throw_time = scene.moment.time - age
    phase = 2 * np.pi * throw_time / SPURT_SECONDS + 2.2 * side
    spurt = np.sin(phase + 2 * np.sin(2.3 * throw_time))
    angle = 0.15 + 0.3 * np.sin(1.7 * throw_time + 2 * side) + 0.28 * np.arctanh(1.9 * aim - 0.95)
    is_fountain = sources[0] == sources[1]
    angle -= 0.9 * is_fountain
    fastest = 0.6 if is_fountain else 0.8 * width / height
    speed = fastest * (0.2 + 0.95 * pace) * (1 + 0.25 * spurt)
    right, down = speed * np.cos(angle) * (1 - 2 * side), speed * np.sin(angle)
    start = sources[side] / height

    # A spark falls to its own row of the ground, and hops on from there.
    horizon = min(scene.horizon / height + 0.08, 0.95)
    floor = np.maximum(horizon + (1.02 - horizon) * (0.15 + 0.85 * depth), start.imag + 0.1)
    landing_speed = np.sqrt(down**2 + 2 * GRAVITY * (floor - start.imag))
    landing_time = (landing_speed - down) / GRAVITY
    camera = complex(*scene.moment.camera) / height
    landing_column = start.real + right * landing_time
    has_ground = scene.layout.low.at(floor - camera.imag, landing_column - camera.real) > 0.4
    times = np.maximum(age[:, None] - TRAIL_AGES, 0).T
    after = np.maximum(times - landing_time, 0) * has_ground
    before = times - after
    rebound = RESTITUTION * landing_speed * (0.4 + 0.8 * endurance)
    hop = after % (2 * rebound / GRAVITY)
    hop = (rebound * hop - 0.5 * GRAVITY * hop**2) * np.where(hop < after, RESTITUTION, 1)
    columns = right * before + (0.4 * right + 0.9 * (skid - 0.5)) * after
    trails = start + columns + 1j * (down * before + 0.5 * GRAVITY * before**2 - hop)
    life_left = 1 - (age / (SPARK_SECONDS * (0.6 + 0.4 * endurance))) ** 2
    heat = life_left * (0.55 + 0.3 * depth + 0.15 * spurt)
    return height * trails.T, heat * np.minimum(wanted - np.arange(count), 1), depth


def _draw_arcs(field: np.ndarray, scene: Scene, shape: np.ndarray, count: float) -> None:
    """Draw electric arcs into a ``uint8`` field. They creep along the outlines of ``shape``, which is ``bool [H, W]``."""
    found, _ = cv2.findContours(shape.view(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
    step = max(1, round(ARC_STEP * scene.unit))
    outlines = [each[::step, 0] @ (1, 1j) for each in found if len(each) > 20 * step]
    if not outlines:
        return
    height, width = scene.size
    time = scene.moment.time
    points = np.concatenate(outlines)
    for number in range(int(np.ceil(count))):
        life, age = divmod(time / ARC_SECONDS + 0.382 * number, 1)
        draws = scene.draws(f"arc{number}", int(life))
        # The outline changes in every frame, so anchor the arc at the point nearest to a fixed target, which is stable.
        aim = points.mean() + points.std() * np.exp(2j * np.pi * draws.rng.random())
        outline = min(outlines, key=lambda each: np.abs(each - aim).min())
        kinks = min(round(draws.rng.uniform(*ARC_LENGTHS) / ARC_STEP), len(outline) // 2)
        first = int(np.abs(outline - aim).argmin() + (0.6 * age - 0.8) * kinks)
        path = outline.take(np.arange(first, first + kinks), mode="wrap")
        offsets = path - complex(width, height) / 2
        inside = (np.abs(offsets.real) < width / 2 - 3) & (np.abs(offsets.imag) < height / 2 - 3)
        rng = scene.draws(f"kinks{number}", int(time * ARC_SHAPES_PER_SECOND)).rng
        light = min(1.0, count - number) * (1 - 0.5 * age)
        for strand, (share, thickness) in enumerate(((0.55, 1.0), (1.0, 1.6))):
            line = path + (2 - strand) * ARC_SWAY * scene.unit * _random_kinks(rng, kinks)
            pieces = np.stack([line[:-1], line[1:]], 1)
            taper = np.sin(np.linspace(0.2, np.pi - 0.2, kinks - 1)) ** 0.7
            draw_strokes(field, pieces, light * share * taper * inside[1:], thickness * scene.unit)
        # Two forks lead outwards.
        roots = rng.choice(kinks, 2)
        directions = np.exp(1j * (np.angle(path[roots] - outline.mean()) + rng.normal(0, 0.5, 2)))
        steps = step * (directions[:, None] + 0.6 * rng.normal(size=(2, FORK_KINKS, 2)) @ (1, 1j))
        forks = path[roots, None] + steps.cumsum(1) - steps[:, :1]
        draw_strokes(field, forks, 0.45 * light * inside[roots], scene.unit)


def _random_kinks(rng: np.random.Generator, count: int) -> np.ndarray:
    """Return a random walk of about unit size that ends where it begins, with a kink at every step."""
    kinks = rng.normal(size=(count, 2)) @ (1, 1j)
    walk = kinks.cumsum()
    return 0.45 * (walk - np.linspace(walk[0], walk[-1], count)) + 0.35 * kinks
