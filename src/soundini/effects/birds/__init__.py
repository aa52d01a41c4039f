"""Birds: a flock crosses the morning sky, and more start up at loud calls."""

import numpy as np

from soundini.effects.birds.flock import draw_birds
from soundini.kit import (
    Canvas,
    Factor,
    Moment,
    Scene,
    Settings,
    Shot,
    Size,
    effect,
    rgb,
    smoothstep,
)
from soundini.kit.action import recent_strikes
from soundini.kit.fragments import Sheet, ambient, background_defocus
from soundini.kit.light import SMALL_SKY, far_backdrop, open_place, open_rows, sunrise
from soundini.kit.volumes import steady

SUNLIGHT = (1.0, 0.76, 0.42)
DARK = (0.13, 0.11, 0.12)
WHITE = (1.0, 0.97, 0.92)
BRIGHT = 0.55  # light of a background on which white birds would be lost
FLOCK = 20  # birds in a square of the frame's height
WINGS = (8.0, 21.0)  # length at the farthest and at the nearest bird of the flock, units
SPEED = 7.0  # wing lengths per second
SMEAR = 2.5 + 2.5j  # units by which their flight and their wings blur them
BEATS = 3.4  # per second
STARTLED = 5  # birds at each call
STARTLED_WINGS = (22.0, 44.0)
STARTLED_SECONDS = 2.5


class BirdSettings(Settings):
    density: Factor = 1.0
    """Factor on the number of birds."""
    size: Size = 1.0
    """Factor on their size."""
    sunlight: Factor = 1.0
    """Factor on the morning light."""


def _plumage(shot: Shot) -> list[tuple[float, float, float]]:
    """Choose dark birds for a sky or a bright background, and white ones otherwise."""
    light = np.median([view.colors[: len(view.colors) // 2].mean(-1) for view in shot.views])
    return [DARK if shot.layout.sky >= SMALL_SKY or light > BRIGHT else WHITE] * len(shot)


@effect(
    "birds",
    labels={"ko": "새"},
    color="#facc15",
    lingers=3.0,
    settings=BirdSettings,
    place=_plumage,
)
def birds(scene: Scene[BirdSettings], canvas: Canvas) -> None:
    """Send a flock through the morning light, and startle birds at every loud call."""
    sunlight = scene.settings.sunlight
    canvas.amount = steady(scene.amount)
    canvas.grade(gain=1 + sunlight * rgb((0.0, -0.1, -0.22)), contrast=1.1)
    draw_flying_birds(scene, canvas)
    canvas.light(sunlight * min(1.0, 0.4 + 0.6 * scene.brightness) * sunrise(scene), SUNLIGHT)


def draw_flying_birds(scene: Scene[BirdSettings], canvas: Canvas) -> None:
    """Draw only the birds, in the light and the focus of the scene."""
    amount = canvas.amount = steady(scene.amount)
    color = rgb(scene.sites) * ambient(scene).clip(max=1)
    defocus = max(0.5 + scene.close_up, background_defocus(scene))
    sheet = Sheet(scene, defocus, smear=SMEAR * scene.unit)
    _flock(scene, sheet, color, amount)
    for call in recent_strikes(scene, STARTLED_SECONDS):
        _startled(scene, sheet, call, color)
    sheet.lay_over(canvas.picture, min(1.0, 3 * amount) * far_backdrop(scene, canvas.sky))


def _flock(scene: Scene[BirdSettings], sheet: Sheet, color: np.ndarray, amount: float) -> None:
    """Draw birds that cross the frame along a wavy way, and come in again behind."""
    height, width = scene.size
    count = round(FLOCK * scene.settings.density * max(1.0, width / height))
    along, high, depth, phase, rank = scene.draws("flock").rng.random((count, 5)).T
    time = scene.moment.time
    right, down = scene.moment.camera
    wings = scene.unit * np.interp(depth**2, (0, 1), WINGS)
    sizes = scene.settings.size * wings
    way = width + 4 * sizes
    speed = SPEED * np.sqrt(wings * scene.unit * WINGS[1])
    column = (along * way + speed * time + right) % way - 2 * sizes
    wave = 3.5 * (column - right) / height + 0.7 * time
    room = open_rows(scene)
    row = room * (0.18 + 0.55 * high + 0.16 * np.sin(wave) + 0.04 * np.sin(2 * time + 40 * phase))
    # They follow a camera that tilts only a little, or they would soon be out of sight.
    row += scene.box[0].start + 0.3 * room * np.tanh(down / (0.3 * room))
    heading = 1 + 0.5j * room / height * np.cos(wave)
    beats = phase + BEATS * (0.85 + 0.3 * high) * time
    effort = smoothstep(np.sin(1.7 * time + 70 * phase), -0.8, -0.2)
    opacity = smoothstep(1.3 * amount - rank, 0, 0.15) * (0.75 + 0.25 * depth)
    draw_birds(sheet, column + 1j * row, heading, sizes, beats, effort, color, opacity)


def _startled(scene: Scene[BirdSettings], sheet: Sheet, call: Moment, color: np.ndarray) -> None:
    """Draw birds that start up from the skyline at a call, come nearer, and leave the frame at its top."""
    height = scene.size[0]
    rng = scene.draws("call", call.strike).rng
    column, clear = open_place(scene, call, rng)
    row = scene.box[0].start + 0.5 * clear * scene.box_size[0] + call.camera_since_onset[1]
    perch = complex(column - 0.1 * height, row)
    count = round(STARTLED * scene.settings.density)
    offset, depth, phase = rng.random((count, 3)).T
    aside = (np.arange(count) + 0.6 * offset) / max(count, 1)
    heading = np.exp(-1j * (1.3 - 0.85 * aside))
    flown = height * (0.42 + 0.25 * depth) * (call.age + 0.08 * phase)
    places = perch + 0.4 * height * (aside - 0.5) + heading * flown
    sizes = np.interp(depth, (0, 1), STARTLED_WINGS) * scene.settings.size * scene.unit
    sizes *= 0.55 + 0.45 * np.tanh(2 * call.age)
    beats = phase + 1.5 * BEATS * call.age
    opacity = np.full(count, smoothstep(min(call.age + 0.04, STARTLED_SECONDS - call.age), 0, 0.12))
    draw_birds(sheet, places, heading + 0.6, sizes, beats, np.ones(count), color, opacity)
