"""Shade the water of the sea and of rivers: its reflection, the light that comes up through it, and its foam.

*Foam* lies flat on the water, as a net. *Whitewater* stands up and boils, where a wave breaks or a river meets a stone.
Colours are linear light, the square of an image's values. A *unit* is a pixel of a frame that is 540 pixels high. The shapes
``[r, w]`` are those of :mod:`soundini.kit.water`, and ``alpha`` is the water's alpha in the frame's lowest rows, ``[r, W]``.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache, lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, box_above, lerp, patches, read, scale, smoothstep
from soundini.base.resize import shrink
from soundini.kit.ground import FOCAL_LENGTH
from soundini.kit.mirror import SPACING, mirror_image, sample_reflection
from soundini.kit.scene import Scene
from soundini.kit.water import Basin, daylight, sunlight

MIN_REFLECTANCE = 0.04  # when looking straight down
OVERHEAD_SKY_COLOR = np.array([0.85, 1.2, 1.7], np.float32)  # relative to the brightest daylight
REFLECTION_SHIFT_DOWN = 1.8  # displacement of the reflection at a slope of 1, in frame heights
REFLECTION_SHIFT_RIGHT = 0.2
ROUGH_REFLECTION_SPACING = 8  # units between the points of the roughest water's reflection
FROTH_TILE = 512  # side of the whitewater's texture, in units
FROTH_ASPECT = 1.4  # width of its heaps of bubbles, relative to their height
FROTH_VELOCITIES = ((30.0, 9.0), (-16.0, -13.0))  # (down, right) per layer, units a second
FROTH_SHADOW_COLOR = (0.36, 0.44, 0.47)
WET_DARKENING = 0.42  # fraction of its brightness that wet ground loses
OPAQUE_MURK = 0.97  # water at least this opaque hides the ground completely
REFRACTION_UNITS = 90.0  # displacement of the ground below at a slope of 1
WASH_HEIGHT = 14.0  # height of the foam in front of figures in the water, in units


@dataclass(frozen=True)
class Surface:
    """The water's properties per pixel, in the slice ``rows``. The slopes and the body may have fewer columns than the foam.

    Args:
        slope_down: above 0 where the surface faces the camera.
        body: the light that comes up from below the surface, with three channels.
        foam: how much foam there is: thin threads near 0, and full coverage at 1 and above.
        lace: the pattern of the foam, see :func:`soundini.kit.waves.foam_texture`.
        whitewater: how far the foam stands up as whitewater, in [0, 1].
        froth: the pattern of whitewater in all rows, see :func:`froth_pattern`.
    """

    rows: slice
    slope_down: np.ndarray
    slope_right: np.ndarray
    body: np.ndarray
    foam: np.ndarray
    lace: np.ndarray
    whitewater: np.ndarray
    froth: Sequence[np.ndarray]


@dataclass(frozen=True)
class Daylight:
    """The light that falls on water.

    Args:
        sky: the colour of the sky above the frame.
        white: the colour of something white that lies in the open.
    """

    sky: np.ndarray
    white: np.ndarray

    @classmethod
    def of(cls, scene: Scene) -> Daylight:
        # A lamp or a fire in a dark scene is no bright sky.
        limit = min(1.0, 0.06 + 1.05 * scene.brightness)
        sky = daylight(scene)
        sky *= min(1.0, limit / max(float(sky.max()), 0.01))
        overhead = lerp(sky**2, float(sky.max()) ** 2 * OVERHEAD_SKY_COLOR, 0.7)
        return cls(overhead, np.square(np.minimum(0.17 + sunlight(sky), limit), dtype=np.float32))


def find_wet_rows(alpha: np.ndarray) -> slice | None:
    """Return the rows that must be shaded, or None if no water is visible."""
    box = box_above(alpha, 0, margin=_whitewater_height(alpha) + 1)
    return box and box[0]


def _whitewater_height(alpha: np.ndarray) -> int:
    """Return the length in rows of the shadow that whitewater casts."""
    return max(1, len(alpha) // 40)


def mix_colors(*terms: tuple[np.ndarray, np.ndarray]) -> np.ndarray:
    """Return the sum of up to four fields, each multiplied by a colour, in one pass."""
    fields, colors = zip(*terms, strict=True)
    return cv2.transform(cv2.merge(fields), np.column_stack(colors))


def shade_water(
    scene: Scene,
    basin: Basin,
    surface: Surface,
    alpha: np.ndarray,
    light: Daylight,
    roughness: float,
) -> np.ndarray:
    """Shade a surface, and return its image in display values instead of linear light.

    Args:
        roughness: the strength of waves that are too fine to resolve, in [0, 1].
    """
    height, near = scene.size[0], basin.near[surface.rows, None]
    spacing = max(SPACING, ROUGH_REFLECTION_SPACING * roughness)
    reflection = mirror_image(scene, basin, alpha, light.sky, roughness, spacing)
    view_angle = near / np.float32((basin.near[-1] - basin.near[-2]) * height * FOCAL_LENGTH)
    # Far away, the backs of waves are hidden.
    slope = np.maximum(surface.slope_down, -0.6 * view_angle)
    # Steep waves would leave nothing of a reflection, so rough water displaces it less.
    down = (1 - 0.55 * roughness) * REFLECTION_SHIFT_DOWN * slope
    right = REFLECTION_SHIFT_RIGHT * near * surface.slope_right
    top, bottom = basin.first + surface.rows.start, basin.first + surface.rows.stop
    reflection = sample_reflection(reflection, top / height, down, right, bottom / height)
    water = blend(surface.body, reflection, _fresnel(slope + (0.06 + 0.65 * view_angle)))
    water = shrink(water, surface.foam.shape[::-1])
    water = _add_foam(water, surface, light.white, _whitewater_height(alpha))
    return cv2.sqrt(water.clip(0, np.inf, out=water), water)


def _fresnel(angle: np.ndarray) -> np.ndarray:
    """Return the reflectance of water at the given grazing angles, by Schlick's approximation."""
    return MIN_REFLECTANCE + 0.85 * np.square(np.square(np.clip(1 - angle, 0, 1)))


def _add_foam(water: np.ndarray, surface: Surface, white: np.ndarray, gap: int) -> np.ndarray:
    """Lay foam on water. Thin foam is a net that lets the water through, and thick foam casts shadows over ``gap`` rows."""
    froth, froth_light = (field[surface.rows] for field in surface.froth)
    whitewater = surface.whitewater
    thickness = surface.foam + lerp(surface.lace, froth, 0.3 + 0.55 * whitewater)
    alpha = smoothstep(thickness, 0.95, 1.55)
    alpha *= 0.4 + 0.6 * alpha
    # Whitewater is bright on top, and shades its own foot.
    top = np.zeros_like(whitewater)
    np.subtract(whitewater[2 * gap :], whitewater[: -2 * gap], out=top[gap:-gap])
    lit = 0.6 + (0.25 + 0.75 * whitewater) * (froth_light - 0.5) + 0.55 * top
    lit += 0.3 * (thickness - 1.6)
    shadow = white * np.array(FROTH_SHADOW_COLOR, np.float32)
    shadow_to_white = np.column_stack([np.diag(white - shadow), shadow])
    color = cv2.transform(cv2.merge([lit.clip(-0.3, 1.1, out=lit)] * 3), shadow_to_white)
    return blend(water, color, alpha)


def froth_pattern(scene: Scene, shape: tuple[int, ...]) -> list[np.ndarray]:
    """Return the thickness of boiling whitewater and the light on it, both of the ``shape`` ``[r, w]``."""
    count, width = shape
    step = scene.size[1] / width
    side = FROTH_TILE * scene.unit
    tile_width, tile_height = max(2, round(side / step)), max(2, round(side / FROTH_ASPECT))
    tiled = _tile_froth((tile_width, tile_height), (width, scene.size[0]))
    right, down = scene.moment.camera
    layers = []
    # Two layers that slide over each other never show the same pattern again.
    for number, velocity in enumerate(FROTH_VELOCITIES):
        shift = np.array(velocity) * scene.unit * scene.moment.time + 0.4 * number * side
        top = round(scene.size[0] - count - down - shift[0]) % tile_height
        left = round(-(right + shift[1]) / step) % tile_width
        layers.append([field[top : top + count, left : left + width] for field in tiled])
    return [cv2.addWeighted(a, 0.85, b, 0.5, 0.5) for a, b in zip(*layers, strict=True)]


@lru_cache(maxsize=2)
def _tile_froth(size: tuple[int, int], margin: tuple[int, int]) -> Sequence[np.ndarray]:
    """Resize the froth's two fields, and pad them by wrapping, so that any shifted crop is a slice without a copy."""
    tile = cv2.resize(_froth_texture(), size)
    return cv2.split(cv2.copyMakeBorder(tile, 0, margin[1], 0, margin[0], cv2.BORDER_WRAP))


@cache
def _froth_texture() -> np.ndarray:
    """Generate a zero-mean texture of bubbly heaps, as their height and their lighting: ``[FROTH_TILE, FROTH_TILE, 2]``."""
    noise = np.fft.rfft2(np.random.default_rng(0).standard_normal((FROTH_TILE, FROTH_TILE)))
    frequencies = np.hypot(np.fft.fftfreq(FROTH_TILE)[:, None], np.fft.rfftfreq(FROTH_TILE))
    heaps, lit = np.zeros((2, FROTH_TILE, FROTH_TILE))
    for length in (110, 50, 22, 10, 5, 3):
        band = (frequencies * length) ** 2
        octave = np.fft.irfft2(noise * band * np.exp(-band))
        octave = np.abs(octave) / octave.std()
        heaps += length**0.08 * octave
        lit += length**0.3 * (1.5 * octave - np.roll(octave, length // 7 + 1, 0))
    fields = np.dstack([heaps, lit])
    return (0.27 * (fields - fields.mean((0, 1))) / fields.std((0, 1))).astype(np.float32)


def show_ground(
    scene: Scene,
    first: int,
    slopes: tuple[np.ndarray, np.ndarray],
    body: np.ndarray,
    murk: np.ndarray,
) -> None:
    """Let the filmed ground show through shallow water, by blending it into the water's ``body`` in place.

    Args:
        first: the row of the frame at which the fields begin.
        slopes: the surface's slopes, down and right. They refract the view of the ground.
        murk: the water's opacity, in [0, 1].
    """
    shallow = np.flatnonzero(((murk > 0) & (murk < OPAQUE_MURK)).any(1))
    if not len(shallow):
        return
    part = slice(shallow[0], shallow[-1] + 1)
    murk = murk[part]
    ground = shrink(scene.picture[first:][part], murk.shape[::-1])
    rows, columns = np.indices(murk.shape, np.float32)
    shift = REFRACTION_UNITS * scene.unit * np.minimum(2 * murk, 1)
    ground = read(ground, rows + shift * slopes[0][part], columns + 0.5 * shift * slopes[1][part])
    ground = cv2.multiply(ground, ground, scale=(1 - WET_DARKENING) ** 2)
    body[part] = blend(ground, body[part], murk)


def filmed_water_color(scene: Scene, basin: Basin, width: int) -> np.ndarray:
    """Return the colour of the water in the footage, with its ripples blurred away: ``[r, width, 3]``."""
    color = blur(np.square(scene.coarse(scene.picture)), 1)
    return cv2.resize(color, (width, scene.size[0]))[basin.first :]


def darken_wet_ground(scene: Scene, image: np.ndarray, wetness: np.ndarray) -> None:
    """Darken the ground in the lowest rows of the frame in place, by a wetness ``[r, w]`` in [0, 1]."""
    ground = scene.ground[-len(wetness) :, :: scene.layers.step]
    lost = cv2.resize(WET_DARKENING * wetness * ground, image.shape[1::-1])
    for box in patches(lost, 0):
        scale(image[box], 1 - lost[box], out=image[box])


def foam_at_figures(scene: Scene, alpha: np.ndarray, width: int) -> np.ndarray:
    """Return where water breaks against people, animals and vehicles: ``[r, width]`` in [0, 1]."""
    small = max(2, width // 2), max(2, len(alpha) // 2)
    dry = shrink(scene.layers.front[-len(alpha) :], small) * (1 - shrink(alpha, small))
    side = round(WASH_HEIGHT * scene.unit / 2) | 1
    above = cv2.blur(dry, (1, side), anchor=(0, side - 1))
    # Foam gathers below the lower end of a figure, not along its sides.
    ends = cv2.blur(np.maximum(above - dry, 0), (2 * side + 1, side))
    # Remove the foam below a belly or a hand that is far above the water.
    below = cv2.blur(dry, (2 * side + 1, 2 * side), anchor=(side, 0))
    return cv2.resize(np.clip(5 * ends - 8 * below, 0, 1), (width, len(alpha)))
