"""The music's style ``lights``: beams sweep through haze to the music, and make pools of light on the ground.

The style ``neon`` shares the darkening of the scene. *Figures* are people, animals and vehicles, or the object that the user
chose. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, lerp, scale, screen, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit import Scene
from soundini.kit.region import region_mean
from soundini.kit.strokes import draw_lines

UNLIT_COLOR = (0.85, 0.8, 1.35)
FIGURE_LIGHT = 0.42  # fraction of their filmed light that figures keep
SPOT_LIGHT = 0.4  # additional fraction that a soft spotlight restores
SPACING = 3  # units between the points at which light is computed
LAMPS_PER_FRAME_HEIGHT = 3.4  # lamps per frame height of width
LAMP_RADIUS = 0.007  # frame heights
POOL_ASPECT = 0.26  # height of a pool of light, relative to its width
POOL_WIDTH = 1.3  # relative to the beam's width
HAZE_SWIRL_SIZE = (60, 130)  # height and width of the haze's swirls, in units
HAZE_DRIFT = 25.0  # units a second
LASERS_PER_FAN = 9
LASER_SECONDS = (3.0, 7.0)  # the lasers fade out between these times after a drop in the music


@dataclass(frozen=True)
class Beam:
    """A cone of light. Points are column + i row, in frame heights.

    Args:
        target: where the beam meets the ground, if there is any.
        spread: how much its radius grows with its length.
        color: RGB, premultiplied by the beam's brightness.
    """

    lamp: complex
    target: complex
    spread: float
    color: np.ndarray


def render_stage_lights(scene: Scene, colors: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the darkened frame, and the light of beams in two colours, ``[2, 3]``."""
    air, pools = _render_beams(scene, _aim_beams(scene, colors))
    size = air.shape[1::-1]
    front = smoothstep(performers(scene), 0.15, 0.85)
    figures = shrink(front, size)
    wash = cv2.resize(blur(shrink(air, scene.grid_size(24)), 2.5), size)
    # Light from above and behind catches the rim of a figure.
    above = cv2.copyMakeBorder(blur(figures, 2.5), 2, 0, 0, 0, cv2.BORDER_REPLICATE)[:-2]
    rim = np.clip(figures - above, 0, 1)
    incident = scale(0.25 * air + 0.4 * wash + 2.2 * pools, 1 - 0.6 * figures)
    incident += scale(wash + 0.4 * air, 0.5 * figures + 6 * rim)
    incident /= 0.45 + 0.55 * scene.brightness
    lit = scene.enlarged(roll_off_highlights(incident)) * (0.9 * scene.filmed + np.float32(0.1))
    scattered = scene.enlarged(roll_off_highlights(air + 0.12 * pools))
    _add_lasers(scattered, scene, colors)
    screen(lit, scale(scattered, 1 - 0.9 * front))
    return dim_house_lights(scene, blur(figures, 1)), lit


def performers(scene: Scene) -> np.ndarray:
    """Return the matte of the figures that occlude the beams. It is empty if the chosen region is itself mostly a figure."""
    share = region_mean(scene, scene.coarse(scene.subject)) if scene.has_region else 0
    return scene.subject * (1 - smoothstep(share, 0.3, 0.5))


def dim_house_lights(scene: Scene, figures: np.ndarray) -> np.ndarray:
    """Return the frame dark and bluish, except for the figures in a matte of any size.

    Half of the figures' light is blurred, so that an error in their matte looks like the edge of a spotlight.
    """
    spot = smoothstep(blur(scene.coarse(figures), 2.5 * scene.unit), 0, 0.8)
    kept = FIGURE_LIGHT * figures + SPOT_LIGHT * cv2.resize(spot, figures.shape[::-1])
    gain = np.array(UNLIT_COLOR) * 0.125 / (0.1 + 0.42 * scene.brightness)
    matrix = gain[:, None] * (0.65 * np.eye(3) + 0.35 * LUMA)
    dark = cv2.transform(scene.picture, np.column_stack([matrix, -0.06 * gain]))
    sky = scene.enlarged(1 - 0.4 * blur(scene.coarse_parts("sky"), 2))
    return blend(scale(cv2.max(dark, 0), sky), scene.picture, scene.enlarged(kept))


def roll_off_highlights(light: np.ndarray) -> np.ndarray:
    """Roll off coloured light of any strength towards 1. The strongest turns white, as on film."""
    spilled = cv2.transform(light, np.full((3, 3), 0.17, np.float32))
    return 1 - cv2.exp(-1.3 * (light + spilled * spilled))


def _aim_beams(scene: Scene, colors: np.ndarray) -> list[Beam]:
    """Aim a row of lamps that hang at the top of the frame. They sweep once per bar, and each bar has a random formation."""
    music = scene.moment.music
    width = scene.size[1] / scene.size[0]
    count = 2 * int(np.clip(round(LAMPS_PER_FRAME_HEIGHT * width / 2), 2, 4))
    places = np.linspace(-1, 1, count)
    transition = smoothstep(music.phase, 0, 1 - 0.6 * music.clarity)
    before, now = (_formation(scene, bar, places) for bar in (music.bar_before, music.bar))
    aims, depths = lerp(before, now, transition).tolist()
    # The beams gather and narrow before a drop, and burst apart with it.
    convergence = max(music.build**2, music.rush(0.12))
    far_row = float(np.clip(scene.horizon / scene.size[0] + 0.12, 0.62, 0.9))
    kick = music.pulse(0.22)
    leading = scene.draws("chase", music.hit).rng.integers(2)
    base_level = 0.35 + 0.15 * music.energy + 0.5 * music.swell + 0.25 * music.build
    base_level += music.rush(0.4)
    spread = (0.085 + 0.02 * kick) * (1 - 0.5 * convergence) * min(1, 0.3 + 0.7 * width)
    beams = []
    for number, place in enumerate(places.tolist()):
        pair = min(number, count - 1 - number) % 2
        level = base_level + kick * (1.2 if pair == leading else 0.4)
        lamp = complex(width * (0.5 + 0.42 * place), 0.015)
        across = 0.5 + 0.5 * aims[number] * (1 - 0.7 * convergence)
        target = complex(width * across, far_row + (0.97 - far_row) * depths[number])
        beams.append(Beam(lamp, target, spread, level * colors[pair]))
    return beams


def _formation(scene: Scene, bar: int, places: np.ndarray) -> np.ndarray:
    """Return two rows with each lamp's target in a bar: from left (-1) to right (1), and from far (0) to near (1)."""
    music = scene.moment.music
    angle = 2 * np.pi * music.phase
    rng = scene.draws("formation", bar).rng
    swing = 0.4 + 0.6 * music.energy
    formations = (
        places * (0.65 + 0.5 * swing * np.cos(angle)),  # a fan that opens and closes
        0.7 * places + 0.45 * swing * np.sin(angle),  # all sway together
        0.6 * places - 0.45 * np.sign(places) * (0.5 + swing * np.sin(angle)),  # scissors
        0.75 * places + 0.35 * swing * np.sin(angle + 2.2 * places),  # a wave
    )
    depths = 0.5 + 0.45 * swing * np.sin(angle + 5 * np.abs(places) + rng.uniform(0, 2 * np.pi))
    return np.array([formations[rng.integers(len(formations))], depths])


def _render_beams(scene: Scene, beams: list[Beam]) -> tuple[np.ndarray, np.ndarray]:
    """Return the light that beams scatter in the haze, and that they throw on the ground: both ``[h, w, 3]``."""
    rows, columns = scene.grid(SPACING)
    y = rows[:, :1] / np.float32(scene.size[0])
    x = columns[:1] / np.float32(scene.size[0])
    ground = cv2.resize(blur(scene.coarse_parts("ground", "water"), 1), rows.shape[::-1])
    air, pools, lamps = np.zeros((3, *rows.shape, 3), np.float32)
    for number, beam in enumerate(beams):
        length = abs(beam.target - beam.lamp)
        direction = (beam.target - beam.lamp) / length
        right, down = x - beam.lamp.real, y - beam.lamp.imag
        # The cone in the air, with faint rays in it.
        along = right * direction.real + down * direction.imag
        radius = LAMP_RADIUS + beam.spread * np.maximum(along, 0)
        aside = (right * direction.imag - down * direction.real) / radius
        square = aside * aside
        turn = 1.3 * scene.moment.time + 2 * number
        rays = 1 + 0.13 * np.sin(5 * aside + turn) + 0.1 * np.sin(11 * aside - turn)
        cone = rays / (1 + np.square(square * square)) + 0.1 / (1 + 0.3 * square)
        cone *= np.clip(along / LAMP_RADIUS, 0, 1) / (0.2 + 27 * radius)
        # The pool on the ground, which ends the cone.
        pool_width = POOL_WIDTH * (LAMP_RADIUS + beam.spread * length)
        below = (y - beam.target.imag) / (POOL_ASPECT * pool_width)
        pool_distance = np.square((x - beam.target.real) / pool_width) + np.square(below)
        pool = 1 / (1 + np.square(pool_distance * pool_distance)) + 0.25 / (1 + 0.4 * pool_distance)
        pools += tint(ground * pool, beam.color)
        air += tint(cone * (1 - ground * smoothstep(below, -1.5, 1)), beam.color)
        # The lamp itself.
        distance = (right * right + down * down) / LAMP_RADIUS**2
        lamps += tint(7 / (1 + distance), beam.color + 0.3 * beam.color.max())
    return scale(air, cv2.resize(_haze(scene), rows.shape[::-1])) + lamps, pools


def _haze(scene: Scene) -> np.ndarray:
    """Return the density of slowly curling haze, about 1."""
    unit = scene.unit
    rows, columns = scene.coarse_grid
    curl = 130 * unit * scene.noise("curl", 120 * unit, period=5, octaves=2)
    at = rows + curl, columns - curl - HAZE_DRIFT * unit * scene.moment.time
    swirl_size = HAZE_SWIRL_SIZE[0] * unit, HAZE_SWIRL_SIZE[1] * unit
    return 0.5 + smoothstep(scene.noise("haze", swirl_size, at, period=4), 0.2, 0.8)


def _add_lasers(light: np.ndarray, scene: Scene, colors: np.ndarray) -> None:
    """Add two fans of laser beams that rise from the back of the stage after a drop."""
    music = scene.moment.music
    level = (1 - float(smoothstep(music.since_drop, *LASER_SECONDS))) * music.energy
    if level <= 0:
        return
    height, width = scene.size
    lines = np.zeros((height, width, 3), np.uint8)
    row = height * float(np.clip(scene.horizon / scene.size[0] + 0.05, 0.5, 0.85))
    angle = 2 * np.pi * music.phase
    for side, color in zip((-1, 1), colors, strict=True):
        source = complex(width * (0.5 + 0.36 * side), row)
        middle = -np.pi / 2 - side * (0.5 + 0.3 * np.sin(angle))
        centre = round(source.real), round(source.imag)
        cv2.circle(lines, centre, round(4 * scene.unit), (255, 255, 255), -1, cv2.LINE_AA)
        for direction in middle + (0.6 + 0.2 * np.cos(angle)) * np.linspace(-1, 1, LASERS_PER_FAN):
            points = np.array([source, source + (width + height) * np.exp(1j * direction)])
            draw_lines(lines, points, 0.25 + 0.75 * color, 1.3 * scene.unit)
    beams = np.multiply(lines, level * (0.45 + 0.3 * music.pulse(0.22)) / 255, dtype=np.float32)
    light += beams + scene.enlarged(1.6 * blur(shrink(beams, scene.grid_size(4)), 1.2))
