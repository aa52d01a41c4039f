"""The image that level water shows of what stands on it."""

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, mirrored_rows, read, scale, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit.scene import Scene
from soundini.kit.water import Basin
from soundini.scene.parts import FOREGROUND

SPACING = 4  # units between its points
ABOVE = 0.6  # how far the backdrop goes on above the picture, relative to its height
HIGHLIGHTS = 1.6  # light that a camera has cut off from what is white
BLUR = 0.05  # how far the roughest water draws out images, picture heights
SKYWARD = 0.5  # fraction of tall things that it replaces by the sky
OFFSHORE = (
    0.01,
    0.04,
)  # distance from the shore between which a thing has its own image, picture heights
WIDEST_THING = 0.4  # picture heights
SMALLEST_FIGURE = 30  # points


def mirror_image(
    scene: Scene,
    basin: Basin,
    cover: np.ndarray,
    sky: np.ndarray,
    roughness: float,
    spacing: float = SPACING,
) -> np.ndarray:
    """Return the linear light of the scene upside down, small. Each thing is mirrored about its own foot.

    It is twice as high as the picture, so that waves can show what is above that.

    Args:
        cover: how much of each pixel is water, ``[r, W]``.
        sky: linear light of the sky above the picture.
        roughness: of the water, in [0, 1]. Rough water blurs images, and shows the sky sooner.
    """
    width, height = scene.grid_size(spacing)
    small = np.square(scene.shrunk((width, height)))
    small *= 1 + HIGHLIGHTS * (1 - float(small.mean())) ** 2 * small * small
    count = max(1, round(height * len(cover) / scene.size[0]))
    wet = np.pad(shrink(cover, (width, count)), ((height - count, 0), (0, 0)))
    figures = shrink(scene.layers.front, (width, height))
    backdrop = _without_figures(scene, small)

    feet = _feet(scene, basin, wet, figures)
    rows, columns = np.indices((2 * height, width), np.float32)
    rows = feet - np.abs(rows - feet)
    padded = cv2.cvtColor(backdrop, cv2.COLOR_RGB2RGBA)
    image = cv2.remap(padded, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
    image = cv2.cvtColor(image, cv2.COLOR_RGBA2RGB)
    # What is high in the picture goes on above it.
    reach = 0.05 * height + ABOVE * float(feet.mean())
    clouds = scene.noise("mirrored clouds", (55 * scene.unit, 260 * scene.unit), octaves=2)
    overhead = tint(cv2.resize(0.45 + 1.5 * smoothstep(clouds, 0.35, 0.75), rows.shape[::-1]), sky)
    skyward = smoothstep(rows, 0.03 * height, -reach)
    torn = SKYWARD * roughness * smoothstep(feet - rows, 0.03 * height, 0.4 * height)
    image = blend(image, overhead, np.maximum(skyward, torn))

    image[:height] = _with_things(image[:height], backdrop, wet, figures, feet)
    figures = figures * (1 - wet)
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((figures > 0.3).view(np.uint8))
    for number in 1 + np.argsort(boxes[1:, 1] + boxes[1:, 3]):
        left, top, wide, high, area = boxes[number].tolist()
        if area >= SMALLEST_FIGURE * (SPACING / spacing) ** 2:
            box = np.s_[top : top + high, left : left + wide]
            below = np.s_[top + high - 1 : top + 2 * high - 1, left : left + wide]
            alpha = figures[box] * (labels[box] == number)
            image[below] = blend(image[below], small[box][::-1], alpha[::-1])
    return cv2.blur(image, (1, round(roughness * BLUR * height) | 1))


def _with_things(
    image: np.ndarray, backdrop: np.ndarray, wet: np.ndarray, figures: np.ndarray, shore: np.ndarray
) -> np.ndarray:
    """Mirror what stands in the water, nearer than its shore, about its own foot."""
    free = np.maximum(wet, cv2.dilate(figures, np.ones((3, 3))))
    rows, columns = np.mgrid[: len(wet), : wet.shape[1]].astype(np.float32)
    mirrored = mirrored_rows(free)
    is_near = smoothstep(((rows + mirrored) / 2 - shore) / len(wet), *OFFSHORE)
    alpha = is_near * (1 - read(free, mirrored, columns)) * smoothstep(mirrored, 0, 0.1 * len(wet))
    # A wide one is part of the shore.
    wide = np.ones((1, round(WIDEST_THING * len(wet)) | 1), np.uint8)
    alpha -= cv2.blur(cv2.morphologyEx(alpha, cv2.MORPH_OPEN, wide), (5, 1)).clip(0, alpha)
    return blend(image, read(backdrop, mirrored, columns), cv2.blur(alpha, (3, 1)))


def _without_figures(scene: Scene, small: np.ndarray) -> np.ndarray:
    """Fill the places of people, animals and vehicles in a small picture with the colours beside them."""
    hidden = np.minimum(2 * cv2.dilate(scene.coarse_parts(*FOREGROUND), np.ones((3, 3))), 1)
    known = 1.001 - hidden
    side = len(known) // 2 | 1, 3
    beside = cv2.blur(scale(cv2.resize(small, known.shape[::-1]), known), side)
    beside = scale(beside, 1 / cv2.blur(known, side))
    size = small.shape[1::-1]
    return blend(small, cv2.resize(beside, size), cv2.resize(hidden, size))


def _feet(scene: Scene, basin: Basin, wet: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Return the row on which the backdrop stands in each column of small fields, ``[1, w]``."""
    height, width = wet.shape
    level = wet
    if not basin.in_front:
        level = np.maximum(wet, cv2.resize(scene.coarse_parts("ground", "water"), (width, height)))
    # Behind a figure it is level or not, as it is beside it.
    known = 1.001 - np.minimum(2 * cv2.dilate(figures, np.ones((3, 5))), 1)
    side = height | 1, 1
    beside = cv2.blur(level * known, side) / cv2.blur(known, side)
    level = smoothstep(lerp(beside, level, known), 0.3, 0.7)
    return height - cv2.blur(level.sum(0, keepdims=True), (height // 4 | 1, 1))


def seen_in_waves(
    image: np.ndarray, first: float, down: np.ndarray, right: np.ndarray, last: float = 1.0
) -> np.ndarray:
    """Read a :func:`mirror_image` for the water from a row on, shifted by two fields ``[r, w]``. Lengths are picture heights."""
    count, width = down.shape
    height = len(image) // 2
    rows = np.linspace(first * height, last * height, count, dtype=np.float32)[:, None] - 0.5
    columns = np.linspace(0, image.shape[1] - 1, width, dtype=np.float32)
    padded = cv2.cvtColor(image, cv2.COLOR_RGB2RGBA)  # OpenCV reads four channels faster than three
    seen = read(padded, rows + height * down, columns + height * right)
    return cv2.cvtColor(seen, cv2.COLOR_RGBA2RGB)
