"""The light that comes from water: what it mirrors, what shines up through it, and its foam. Fields are as in ``water``."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache, lru_cache

import cv2
import numpy as np

from soundini.base.pixels import (
    blend,
    blur,
    box_above,
    lerp,
    patches,
    read,
    scale,
    smoothstep,
)
from soundini.base.resize import shrink
from soundini.kit.ground import FOCAL_LENGTH
from soundini.kit.mirror import SPACING, mirror_image, seen_in_waves
from soundini.kit.scene import Scene
from soundini.kit.water import Basin, daylight, sunlight

EYE_LEVEL = 0.14  # above the end of water in front, picture heights
LEAST_GLOSS = 0.04  # reflectance when seen from above
UNSEEN_SKY = np.array([0.85, 1.2, 1.7], np.float32)  # relative to the brightest daylight
SHIFT = (1.8, 0.2)  # of mirror images down and aside by a slope of 1, picture heights
FROTH_TILE = 512
FROTH_SQUASH = 1.4  # how much wider than high its heaps are
FROTH_SPEEDS = ((30.0, 9.0), (-16.0, -13.0))  # of its two layers, down and right, units a second
FROTH_SHADE = (0.36, 0.44, 0.47)  # light in the hollows of white water
WET = 0.42  # fraction of its value that wet ground loses
OPAQUE = 0.97  # murk from which the ground is not seen
BEND = 90.0  # how far a slope of 1 shifts the ground below, units
WASH = 14.0  # height of the foam in front of what stands in water, units


@dataclass(frozen=True)
class Surface:
    """What each pixel shows of water, ``[r, w]``.

    Args:
        down: slope of the surface, above 0 where it faces the camera.
        right: its slope to the right.
        body: linear light that comes up from below it, ``[r, w, 3]``.
        white: how much foam there is: threads near 0, a blanket from 1 on.
        lace: pattern of the foam, see :func:`soundini.kit.waves.foam_texture`.
        tumbling: how far the foam stands up as white water, in [0, 1].
        froth: pattern of that, see :func:`froth`.
    """

    rows: slice
    down: np.ndarray
    right: np.ndarray
    body: np.ndarray
    white: np.ndarray
    lace: np.ndarray
    tumbling: np.ndarray
    froth: Sequence[np.ndarray]


@dataclass(frozen=True)
class Daylight:
    """The light on water.

    Args:
        sky: linear light of the sky above the picture.
        white: linear light from something white that lies in the open.
    """

    sky: np.ndarray
    white: np.ndarray

    @classmethod
    def of(cls, scene: Scene) -> Daylight:
        # A lamp or a fire in a dark scene is no bright sky.
        most = min(1.0, 0.06 + 1.05 * scene.brightness)
        sky = daylight(scene)
        sky *= min(1.0, most / max(float(sky.max()), 0.01))
        overhead = lerp(sky**2, float(sky.max()) ** 2 * UNSEEN_SKY, 0.7)
        return cls(overhead, np.square(np.minimum(0.17 + sunlight(sky), most), dtype=np.float32))


def shaded(
    scene: Scene,
    basin: Basin,
    surface: Surface,
    cover: np.ndarray,
    light: Daylight,
    roughness: float,
) -> np.ndarray:
    """Return the picture of a surface, ``[r, w, 3]``.

    Args:
        cover: how much of each pixel is water, ``[r, W]``.
        roughness: by waves that are too fine to be seen, in [0, 1].
    """
    height = scene.size[0]
    near = basin.near[surface.rows, None]
    image = mirror_image(scene, basin, cover, light.sky, roughness, max(SPACING, 8 * roughness))
    # Far away, the backs of waves are hidden.
    grazing = near / np.float32((basin.near[-1] - basin.near[-2]) * height * FOCAL_LENGTH)
    down = np.maximum(surface.down, -0.6 * grazing)
    shift = 1 - 0.55 * roughness  # steep waves would leave nothing of an image
    mirrored = seen_in_waves(
        image,
        (basin.first + surface.rows.start) / height,
        shift * SHIFT[0] * down,
        SHIFT[1] * near * surface.right,
        (basin.first + surface.rows.stop) / height,
    )
    look = blend(surface.body, mirrored, _fresnel(down + (0.06 + 0.65 * grazing)))
    look = _with_foam(
        shrink(look, surface.white.shape[::-1]), surface, light.white, _foam_height(cover)
    )
    return cv2.sqrt(look.clip(0, np.inf, out=look), look)


def wet_rows(cover: np.ndarray) -> slice | None:
    box = box_above(cover, 0, margin=_foam_height(cover) + 1)
    return box and box[0]


def _foam_height(cover: np.ndarray) -> int:
    return max(1, len(cover) // 40)


def mix_colors(*pairs: tuple[np.ndarray, np.ndarray]) -> np.ndarray:
    fields, colors = zip(*pairs, strict=True)
    return cv2.transform(cv2.merge(fields), np.column_stack(colors))


def _fresnel(angle: np.ndarray) -> np.ndarray:
    """Return the reflectance of water at angles between the view and its surface, after Schlick."""
    rest = np.clip(1 - angle, 0, 1)
    rest *= rest
    rest *= rest
    return LEAST_GLOSS + 0.85 * rest


def _with_foam(look: np.ndarray, surface: Surface, white: np.ndarray, gap: int) -> np.ndarray:
    """Lay foam on water in linear light. Thin foam is a net that lets the water through, and thick foam has shadows."""
    fine, heaps = surface.froth
    tumbling = surface.tumbling
    thick = surface.white + lerp(surface.lace, fine, 0.3 + 0.55 * tumbling)
    alpha = smoothstep(thick, 0.95, 1.55)
    alpha *= 0.4 + 0.6 * alpha
    # White water is bright on top, and shades its own foot.
    top = np.zeros_like(tumbling)
    np.subtract(tumbling[2 * gap :], tumbling[: -2 * gap], out=top[gap:-gap])
    lit = 0.6 + (0.25 + 0.75 * tumbling) * (heaps - 0.5) + 0.55 * top + 0.3 * (thick - 1.6)
    shade = white * np.array(FROTH_SHADE, np.float32)
    color = cv2.merge([lit.clip(-0.3, 1.1, out=lit)] * 3)
    color = cv2.transform(color, np.column_stack([np.diag(white - shade), shade]))
    return blend(look, color, alpha)


def froth(scene: Scene, size: tuple[int, ...]) -> list[np.ndarray]:
    """Return boiling white water that faces the camera, from the water's first row on: its thickness and light, ``[r, w, 2]``."""
    count, width = size
    step = scene.size[1] / width
    side = FROTH_TILE * scene.unit
    wide, high = max(2, round(side / step)), max(2, round(side / FROTH_SQUASH))
    tiled = _tiled_heaps((wide, high), (width, scene.size[0]))
    right, down = scene.moment.camera
    layers = []
    # Two layers that slide over each other never show the same pattern again.
    for number, speeds in enumerate(FROTH_SPEEDS):
        slid = np.array(speeds) * scene.unit * scene.moment.time + 0.4 * number * side
        top = round(scene.size[0] - count - down - slid[0]) % high
        left = round(-(right + slid[1]) / step) % wide
        layers.append([field[top : top + count, left : left + width] for field in tiled])
    return [cv2.addWeighted(a, 0.85, b, 0.5, 0.5) for a, b in zip(*layers, strict=True)]


@lru_cache(maxsize=2)
def _tiled_heaps(size: tuple[int, int], more: tuple[int, int]) -> Sequence[np.ndarray]:
    tile = cv2.resize(_heaps(), size)
    return cv2.split(cv2.copyMakeBorder(tile, 0, more[1], 0, more[0], cv2.BORDER_WRAP))


@cache
def _heaps() -> np.ndarray:
    """Return heaps of bubbles of all sizes and the light from above on them, around 0: ``[FROTH_TILE, FROTH_TILE, 2]``."""
    noise = np.fft.rfft2(np.random.default_rng(0).standard_normal((FROTH_TILE, FROTH_TILE)))
    waves = np.hypot(np.fft.fftfreq(FROTH_TILE)[:, None], np.fft.rfftfreq(FROTH_TILE))
    heaps, lit = np.zeros((2, FROTH_TILE, FROTH_TILE))
    for length in (110, 50, 22, 10, 5, 3):
        octave = np.fft.irfft2(noise * (waves * length) ** 2 * np.exp(-((waves * length) ** 2)))
        octave = np.abs(octave) / octave.std()
        heaps += length**0.08 * octave
        lit += length**0.3 * (1.5 * octave - np.roll(octave, length // 7 + 1, 0))
    fields = np.dstack([heaps, lit])
    return (0.27 * (fields - fields.mean((0, 1))) / fields.std((0, 1))).astype(np.float32)


def through_water(
    scene: Scene,
    first: int,
    slopes: tuple[np.ndarray, np.ndarray],
    deep: np.ndarray,
    murk: np.ndarray,
) -> np.ndarray:
    """Return the linear light that comes up through water, ``[r, w, 3]``: the ground's, or that of the water itself.

    Args:
        slopes: of the surface, down and right. They bend the view of the ground.
        deep: light of deep water, ``[r, w, 3]``. It is overwritten.
        murk: how much the water hides of the ground, in [0, 1].
    """
    shallow = np.flatnonzero(((murk > 0) & (murk < OPAQUE)).any(1))
    if not len(shallow):
        return deep
    part = slice(shallow[0], shallow[-1] + 1)
    murk = murk[part]
    bed = shrink(scene.picture[first:][part], murk.shape[::-1])
    rows, columns = np.indices(murk.shape, np.float32)
    bend = BEND * scene.unit * np.minimum(2 * murk, 1)
    bed = read(bed, rows + bend * slopes[0][part], columns + 0.5 * bend * slopes[1][part])
    bed = cv2.multiply(bed, bed, scale=(1 - WET) ** 2)
    deep[part] = blend(bed, deep[part], murk)
    return deep


def own_light(scene: Scene, first: int, width: int) -> np.ndarray:
    """Return the linear light of the scene's own water without its ripples, ``[r, w, 3]``."""
    own = blur(np.square(scene.coarse(scene.picture)), 1)
    return cv2.resize(own, (width, scene.size[0]))[first:]


def wet_bank(scene: Scene, picture: np.ndarray, wetness: np.ndarray) -> None:
    """Darken ground that has got wet, in place. The wetness is in [0, 1], at any size."""
    columns = np.s_[-len(wetness) :, :: scene.layers.step]
    lost = cv2.resize(WET * wetness * scene.ground[columns], picture.shape[1::-1])
    for box in patches(lost, 0):
        scale(picture[box], 1 - lost[box], out=picture[box])


def wash(scene: Scene, cover: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """Return where water breaks against people, animals and vehicles, in [0, 1].

    Args:
        cover: how much water covers each pixel of the picture's lowest rows, ``[r, W]``.
        size: height and width of the result.
    """
    small = max(2, size[1] // 2), max(2, size[0] // 2)
    dry = shrink(scene.layers.front[-len(cover) :], small) * (1 - shrink(cover, small))
    side = round(WASH * scene.unit / 2) | 1
    above = cv2.blur(dry, (1, side), anchor=(0, side - 1))
    # Foam gathers below the lower end of a thing, not along its sides.
    ends = cv2.blur(np.maximum(above - dry, 0), (2 * side + 1, side))
    # There is none below a belly or a hand that is far above the water.
    lowest = cv2.blur(dry, (2 * side + 1, 2 * side), anchor=(side, 0))
    return cv2.resize(np.clip(5 * ends - 8 * lowest, 0, 1), size[::-1])
