"""The effect ``snow_wind``: flakes blow through cold fog in four layers, over ground that turns white."""

from collections.abc import Iterator

from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Layer,
    Particles,
    Scene,
    Settings,
    Size,
    Wind,
    effect,
    rgb,
)
from soundini.kit.amounts import weather_amount
from soundini.kit.sites import flag_portraits

AIR_COLOR = (0.97, 1.0, 1.03)
SNOW_COLOR = (0.89, 0.91, 0.94)
SHADOW_COLOR = (0.48, 0.54, 0.63)
FLAKES = (
    Particles("far", 7, 1.2, 0.6, speed=0.5, opacity=0.75, hidden=0.95),
    Particles("middle", 17, 3.6, 1.4, speed=0.8, opacity=0.95, hidden=0.85),
    Particles("near", 70, 8.3, 3.0, speed=1.3, opacity=0.85),
    Particles("close", 190, 9.4, 9.0, speed=1.9, opacity=0.55),
)


class SnowSettings(Settings):
    density: Factor = 1.0
    """Factor on the number of flakes."""
    size: Size = 1.0
    """Factor on the size of the flakes."""
    wind: Wind = 0.0
    """How far the wind drives flakes to the right for each step that they fall."""
    color: Color = "#ffffff"
    """Colour of the snow and the air. Grey makes ash."""


@effect(
    "snow_wind",
    labels={"en": "snow and wind", "ko": "눈과 바람"},
    color="#a5b4fc",
    velocity=(0.12, 0.35),
    sway=(0.05, 1.9),
    place=flag_portraits,
    layer="cover",
    settings=SnowSettings,
)
def snow_wind(scene: Scene[SnowSettings], canvas: Canvas) -> Iterator[Layer]:
    """Let it snow, from a few flakes to a blizzard over white ground."""
    settings = scene.settings
    color = rgb(settings.color) * min(1.0, 0.25 + 0.75 * scene.brightness)
    air = color * AIR_COLOR
    canvas.amount = weather_amount(scene.amount)
    canvas.grade(gain=(0.80, 0.87, 0.96), saturation=0.5, contrast=0.7)
    canvas.key_light()
    is_portrait = scene.sites > 0.5
    # Beside a portrait, snow would settle in patches that come and go.
    if scene.has_region or not is_portrait:
        canvas.settle(color * SNOW_COLOR, color * SHADOW_COLOR)
    canvas.clouds(air, brightness=0.9, shade=0.155, roughness=0.4)
    canvas.fog(air, 0.55, brightness=0.8, gusts=1.0)
    yield "light"  # so that flakes still show if another effect darkens the scene
    canvas.particles(
        FLAKES,
        air,
        brightness=0.97 * canvas.dimmed**0.3,
        density=settings.density,
        size=settings.size,
        wind=settings.wind,
    )
