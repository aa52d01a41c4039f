"""Day for night: darken a scene and replace its sky. The night, the fireworks and the siren begin with these two steps.

The *subject* is the object that the user has chosen, or else the large people, animals and vehicles. It keeps most of its
light.
"""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, grey, lerp, scale, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit.canvas import Canvas
from soundini.kit.scene import Scene
from soundini.kit.settings import RGB, rgb

DARK_SCENE_BRIGHTNESS = 0.35  # darker scenes are graded as if they had this brightness
KEY_TINT_POWER = 0.35  # how much of the night's tint the subject's key light gets, as an exponent
ADDED_CONTRAST = 0.3  # between sunlight and shadow
VIGNETTE_FALLOFF = 0.5


def darken(scene: Scene, canvas: Canvas, gain: RGB, saturation: float, key: float = 1.0) -> None:
    """Darken the scene. The subject, and a scene that is dark already, are darkened less.

    Args:
        gain: factor on red, green and blue, for a scene of normal daylight brightness.
        key: brightness of the key light on the subject. Lower it if the effect lights the subject itself.
    """
    amount = canvas.amount
    daylight = max(scene.brightness, DARK_SCENE_BRIGHTNESS)
    night_gain = np.minimum(rgb(gain) / daylight**0.8, 1)
    kept_saturation = float(lerp(1, saturation, min(1, 0.3 + daylight)))
    contrast = 1 + ADDED_CONTRAST * min(1, daylight) ** 2
    canvas.grade(gain=night_gain, saturation=kept_saturation, contrast=contrast)
    rows, columns = scene.coarse_grid
    height, width = scene.size
    squared_radius = (2 * rows / height - 0.9) ** 2 + (2 * columns / width - 1) ** 2
    vignette = 1 + amount * (np.exp(-VIGNETTE_FALLOFF * squared_radius) - 1)
    canvas.picture = scale(canvas.picture, scene.enlarged(vignette))
    key_color = key * (night_gain / night_gain.max()) ** KEY_TINT_POWER
    canvas.key_light(np.maximum(key_color, night_gain))


def draw_night_sky(scene: Scene, canvas: Canvas, zenith: RGB, horizon: RGB) -> None:
    """Replace the sky by a gradient between two colours, in which the filmed clouds stay faintly visible."""
    sky = canvas.sky
    if float(sky.max()) < 0.05:
        return
    rows, _ = scene.grid(4)
    small_sky = shrink(sky, scene.grid_size())
    elevation = (scene.horizon - rows) / scene.size[0]
    horizon_share = np.exp(-np.maximum(elevation, 0) / 0.3)
    luminance = grey(scene.shrunk(scene.grid_size()))
    sky_luminance = float((luminance * small_sky).sum() / (small_sky.sum() + 1e-3))
    clouds = 1 + np.clip(1.3 * (luminance - sky_luminance), -0.3, 0.4) * small_sky
    colors = tint((1 - horizon_share) * clouds, rgb(zenith))
    colors += tint(horizon_share * clouds, rgb(horizon))
    colors = scene.enlarged(colors)
    # Daylight between twigs and along outlines would be a bright rim, so limit it to the brightness of the new sky.
    is_bright = smoothstep(luminance / max(sky_luminance, 0.05), 0.55, 0.9)
    is_like_sky = cv2.dilate(is_bright, np.ones((3, 3), np.uint8))
    sky_nearby = cv2.blur(cv2.blur(small_sky, (25, 25)), (25, 25))
    glare = scene.enlarged(np.clip(3 * blur(small_sky, 1.2) + 6 * sky_nearby * is_like_sky, 0, 1))
    glare *= canvas.amount * (1 - scene.layers.front**2)
    image = canvas.picture
    excess = np.maximum(grey(image) / (grey(colors) + 1e-3), 1)
    dimmed = scale(image, 1 + glare * (1 / excess - 1))
    canvas.picture = blend(dimmed, colors, canvas.amount * sky)
