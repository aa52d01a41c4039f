"""The effect ``rain``: a grey sky, wet ground with puddles, and three layers of drops."""

from collections.abc import Iterator

from soundini.kit import Canvas, Factor, Layer, Particles, Scene, Settings, Size, Wind, effect

RAIN_COLOR = (0.95, 1.0, 1.04)  # of the drops, the clouds and the mist
KEY_LIGHT_COLOR = (0.9, 0.94, 0.97)  # the key light keeps people visible in the gloom
DROPS = (
    Particles("far", 5.5, 16, 0.32, speed=0.45, opacity=0.24, hidden=0.95),
    Particles("middle", 15, 36, 0.45, speed=0.8, opacity=0.36, hidden=0.5),
    Particles("near", 55, 75, 0.8, speed=1.3, opacity=0.38),
)


class RainSettings(Settings):
    density: Factor = 1.0
    """Factor on the number of drops."""
    size: Size = 1.0
    """Factor on the size of the drops."""
    wind: Wind = 0.0
    """How far the wind drives drops to the right for each step that they fall."""
    wetness: Factor = 1.0
    """Factor on how dark and glossy the ground gets."""


@effect(
    "rain",
    labels={"ko": "비"},
    color="#60a5fa",
    velocity=(0.15, 1.8),
    needs={"layout"},
    layer="cover",
    settings=RainSettings,
)
def rain(scene: Scene[RainSettings], canvas: Canvas) -> Iterator[Layer]:
    """Let it rain, from a drizzle to a downpour on wet ground."""
    day = scene.brightness
    canvas.grade(gain=(0.70, 0.74, 0.78), saturation=0.7)
    canvas.clouds(RAIN_COLOR, brightness=0.82 * day, shade=0.28)
    canvas.wet_ground(scene.settings.wetness, rings=True)
    canvas.key_light(KEY_LIGHT_COLOR)
    canvas.fog(RAIN_COLOR, 0.22, brightness=0.6 * day)
    yield "light"  # so that drops still glint if another effect darkens the scene
    draw_drops(scene, canvas)


def draw_drops(scene: Scene[RainSettings], canvas: Canvas) -> None:
    """Draw only the drops. They are also used as an overlay on diffusion edits."""
    settings, day = scene.settings, scene.brightness
    canvas.particles(
        DROPS,
        RAIN_COLOR,
        brightness=0.84 * day * canvas.dimmed**0.3,
        density=settings.density,
        size=settings.size,
        wind=settings.wind,
        sheets=True,
    )
