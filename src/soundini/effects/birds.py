"""The effect ``birds``: a flock crosses the morning sky, and more birds take off at each loud call.

A bird is three polygons, seen from the side and a little from below. Points are complex numbers: column + i row. A *unit* is a
pixel of a frame that is 540 pixels high.
"""

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit import Canvas, Factor, Moment, Scene, Settings, Shot, Size, effect, rgb
from soundini.kit.amounts import recent_onsets, weather_amount
from soundini.kit.fragments import Sheet, ambient_light, background_defocus
from soundini.kit.open_sky import MIN_SKY_COVERAGE, choose_open_column, distant_matte, sky_height

SUNLIGHT_COLOR = (1.0, 0.76, 0.42)
DARK_PLUMAGE = (0.13, 0.11, 0.12)
WHITE_PLUMAGE = (1.0, 0.97, 0.92)
BRIGHT_BACKGROUND = 0.55  # luminance above which white birds would be hard to see
FLOCK_SIZE = 20  # number of birds in a square frame
WING_LENGTHS = (8.0, 21.0)  # units, of the farthest and of the nearest bird of the flock
FLIGHT_SPEED = 7.0  # wing lengths a second
MOTION_BLUR = 2.5 + 2.5j  # width + i height, in units
BEATS_PER_SECOND = 3.4
BIRDS_PER_CALL = 5
STARTLED_WING_LENGTHS = (22.0, 44.0)
STARTLED_SECONDS = 2.5

# Outlines as (forwards, upwards) of the body and (forwards, outwards) of a wing, in lengths of a wing.
BODY_OUTLINE = np.array(
    [
        (0.56, 0.03), (0.46, 0.06), (0.39, 0.11), (0.3, 0.1), (0.18, 0.08), (-0.1, 0.07),
        (-0.36, 0.03), (-0.68, 0.06), (-0.7, -0.07), (-0.36, -0.05), (-0.1, -0.12),
        (0.15, -0.13), (0.33, -0.06), (0.46, 0.01),
    ]
)  # fmt: skip
WING_OUTLINE = np.array(
    [
        (0.17, 0.0), (0.22, 0.22), (0.28, 0.43), (0.24, 0.66), (0.08, 0.88), (-0.16, 1.08),
        (-0.1, 0.9), (-0.17, 0.86), (-0.11, 0.72), (-0.18, 0.64), (-0.14, 0.48), (-0.21, 0.25),
        (-0.2, 0.0),
    ]
)  # fmt: skip
WRIST_POSITION = 0.43  # wing lengths from the body, at which a wing bends
STROKE_ANGLE = 0.75  # radians by which a wing rises and falls
HAND_LAG = 0.9  # phase lag of the outer wing behind the inner wing, in radians
FAR_WING_LIGHT = 0.72


class BirdSettings(Settings):
    density: Factor = 1.0
    """Factor on the number of birds."""
    size: Size = 1.0
    """Factor on their size."""
    sunlight: Factor = 1.0
    """Factor on the morning light."""


def _choose_plumage(shot: Shot) -> list[tuple[float, float, float]]:
    """Choose dark birds for a sky or a bright background, and white ones otherwise."""
    luminance = np.median([view.colors[: len(view.colors) // 2].mean(-1) for view in shot.views])
    is_bright = shot.layout.sky >= MIN_SKY_COVERAGE or luminance > BRIGHT_BACKGROUND
    return [DARK_PLUMAGE if is_bright else WHITE_PLUMAGE] * len(shot)


@effect(
    "birds",
    labels={"ko": "새"},
    color="#facc15",
    lingers=3.0,
    settings=BirdSettings,
    place=_choose_plumage,
)
def birds(scene: Scene[BirdSettings], canvas: Canvas) -> None:
    """Send a flock through the morning light, and startle birds at every loud call."""
    sunlight = scene.settings.sunlight
    canvas.amount = weather_amount(scene.amount)
    canvas.grade(gain=1 + sunlight * rgb((0.0, -0.1, -0.22)), contrast=1.1)
    draw_flying_birds(scene, canvas)
    sun = sunlight * min(1.0, 0.4 + 0.6 * scene.brightness)
    canvas.light(sun * _sun_rays(scene), SUNLIGHT_COLOR)


def draw_flying_birds(scene: Scene[BirdSettings], canvas: Canvas) -> None:
    """Draw only the birds, in the light and the focus of the scene. Also used as an overlay on diffusion edits."""
    amount = canvas.amount = weather_amount(scene.amount)
    color = rgb(scene.sites) * ambient_light(scene).clip(max=1)
    defocus = max(0.5 + scene.close_up, background_defocus(scene))
    sheet = Sheet(scene, defocus, smear=MOTION_BLUR * scene.unit)
    _draw_flock(scene, sheet, color, amount)
    for call in recent_onsets(scene, STARTLED_SECONDS):
        _draw_startled(scene, sheet, call, color)
    sheet.lay_over(canvas.picture, min(1.0, 3 * amount) * distant_matte(scene, canvas.sky))


def _draw_flock(scene: Scene[BirdSettings], sheet: Sheet, color: np.ndarray, amount: float) -> None:
    """Draw birds that cross the frame along a wavy line, and wrap around at its sides."""
    height, width = scene.size
    count = round(FLOCK_SIZE * scene.settings.density * max(1.0, width / height))
    along, altitude, depth, phase, rank = scene.draws("flock").rng.random((count, 5)).T
    time = scene.moment.time
    right, down = scene.moment.camera
    wing_lengths = scene.unit * np.interp(depth**2, (0, 1), WING_LENGTHS)
    sizes = scene.settings.size * wing_lengths
    span = width + 4 * sizes
    speed = FLIGHT_SPEED * np.sqrt(wing_lengths * scene.unit * WING_LENGTHS[1])
    column = (along * span + speed * time + right) % span - 2 * sizes
    wave = 3.5 * (column - right) / height + 0.7 * time
    sky_rows = sky_height(scene)
    depth_in_sky = (
        0.18 + 0.55 * altitude + 0.16 * np.sin(wave) + 0.04 * np.sin(2 * time + 40 * phase)
    )
    row = sky_rows * depth_in_sky
    # Limit how far a tilt of the camera shifts the birds, or they would soon be out of sight.
    row += scene.box[0].start + 0.3 * sky_rows * np.tanh(down / (0.3 * sky_rows))
    heading = 1 + 0.5j * sky_rows / height * np.cos(wave)
    beats = phase + BEATS_PER_SECOND * (0.85 + 0.3 * altitude) * time
    effort = smoothstep(np.sin(1.7 * time + 70 * phase), -0.8, -0.2)
    opacity = smoothstep(1.3 * amount - rank, 0, 0.15) * (0.75 + 0.25 * depth)
    _draw_birds(sheet, column + 1j * row, heading, sizes, beats, effort, color, opacity)


def _draw_startled(
    scene: Scene[BirdSettings], sheet: Sheet, call: Moment, color: np.ndarray
) -> None:
    """Draw birds that take off from the skyline at a call, come nearer, and leave the frame at its top."""
    height = scene.size[0]
    rng = scene.draws("call", call.strike).rng
    column, openness = choose_open_column(scene, call, rng)
    row = scene.box[0].start + 0.5 * openness * scene.box_size[0] + call.camera_since_onset[1]
    perch = complex(column - 0.1 * height, row)
    count = round(BIRDS_PER_CALL * scene.settings.density)
    offset, depth, phase = rng.random((count, 3)).T
    aside = (np.arange(count) + 0.6 * offset) / max(count, 1)
    heading = np.exp(-1j * (1.3 - 0.85 * aside))
    flown = height * (0.42 + 0.25 * depth) * (call.age + 0.08 * phase)
    positions = perch + 0.4 * height * (aside - 0.5) + heading * flown
    sizes = np.interp(depth, (0, 1), STARTLED_WING_LENGTHS) * scene.settings.size * scene.unit
    sizes *= 0.55 + 0.45 * np.tanh(2 * call.age)
    beats = phase + 1.5 * BEATS_PER_SECOND * call.age
    opacity = np.full(count, smoothstep(min(call.age + 0.04, STARTLED_SECONDS - call.age), 0, 0.12))
    _draw_birds(sheet, positions, heading + 0.6, sizes, beats, np.ones(count), color, opacity)


def _draw_birds(
    sheet: Sheet,
    places: np.ndarray,
    headings: np.ndarray,
    sizes: np.ndarray,
    beats: np.ndarray,
    efforts: np.ndarray,
    color: np.ndarray,
    opacity: np.ndarray,
) -> None:
    """Draw birds. All arrays but the colour are ``[N]``.

    Args:
        places: column + i row, pixels.
        headings: right + i down, of any length.
        sizes: length of a wing, pixels.
        beats: the phase of the wing beat, in cycles.
        efforts: 1 for beating wings, 0 for gliding.
    """
    forwards = (sizes * headings / np.abs(headings))[:, None]
    upwards = forwards * np.where(np.real(headings) < 0, 1j, -1j)[:, None]
    phase = 2 * np.pi * beats[:, None]
    stroke = STROKE_ANGLE * efforts[:, None]
    arm = 0.2 + stroke * np.sin(phase)
    hand = 0.05 + 1.25 * stroke * np.sin(phase - HAND_LAG)
    inner = np.minimum(WING_OUTLINE[:, 1], WRIST_POSITION)
    outer = WING_OUTLINE[:, 1] - inner
    raised = inner * np.sin(arm) + outer * np.sin(hand)
    spread = inner * np.cos(arm) + outer * np.cos(hand)
    middles = places[:, None] - 0.05 * upwards * stroke * np.sin(phase)

    def fill(ahead: np.ndarray, above: np.ndarray, light: np.ndarray | float) -> None:
        points = middles + forwards * ahead + upwards * above
        colors = np.broadcast_to(light * color, (len(places), 3))
        sheet.fill(points, colors, opacity)

    fill(WING_OUTLINE[:, 0] + 0.4 * spread, 0.85 * raised - 0.55 * spread, FAR_WING_LIGHT)
    fill(BODY_OUTLINE[:, 0], BODY_OUTLINE[:, 1], 0.9)
    near_wing_light = 0.93 + 0.07 * np.sin(phase)
    fill(WING_OUTLINE[:, 0] - 0.4 * spread, 0.85 * raised + 0.55 * spread, near_wing_light)


def _sun_rays(scene: Scene) -> np.ndarray:
    """Return the glow and the rays of a low sun beyond an upper corner of the frame, ``[H, W]``. They are dimmer over people."""
    height, width = scene.size
    rows, columns = scene.grid(4)
    side = scene.draws("sun").rng.choice([0.02, 0.98])
    y = rows / height + 0.06
    x = (columns - np.float32(side * width)) / height
    distance = np.hypot(y, x) / np.float32(max(1.0, width / height) ** 0.5)
    right, down = scene.moment.camera  # cancels the noise's shift, so the rays stay with the sun
    at = (np.full_like(x, down), height * np.arctan2(x, y) + right)
    rays = smoothstep(scene.noise("rays", 0.13 * height, at, period=3, octaves=2), 0.3, 0.85)
    light = 0.9 * np.exp(-distance / 0.24) + (0.16 + 0.5 * rays) * np.exp(-distance / 0.6)
    return scene.enlarged(light) * (1 - 0.5 * scene.layers.front)
