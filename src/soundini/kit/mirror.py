"""The reflection of a scene in level water, whether that water is drawn procedurally or sampled by diffusion.

A single flip about the horizon is not enough: the far shore, each object in the water and each *figure* (a person, an animal or a
vehicle) is mirrored about its own base. The reflection is blurred anyway, so it is computed on a small grid.
"""

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, mirrored_rows, read, scale, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit.scene import Scene
from soundini.kit.water import Basin
from soundini.scene.parts import FOREGROUND

SPACING = 4  # between the points of that grid, in pixels of a frame that is 540 pixels high
BACKDROP_OVERHANG = 0.6  # how far the background continues above the frame, relative to its height
HIGHLIGHT_GAIN = 1.6  # restores light that the camera has clipped
MAX_BLUR = 0.05  # vertical blur of reflections in the roughest water, in frame heights
SKY_SHARE = 0.5  # fraction of a tall object's reflection that the roughest water replaces by sky
OFFSHORE_RANGE = (0.01, 0.04)  # frame heights; objects this far offshore get their own mirror axis
MAX_THING_WIDTH = 0.4  # frame heights; a wider object is treated as part of the shore
MIN_FIGURE_POINTS = 30  # minimum area of a mirrored figure, in grid points


def mirror_image(
    scene: Scene,
    basin: Basin,
    cover: np.ndarray,
    sky: np.ndarray,
    roughness: float,
    spacing: float = SPACING,
) -> np.ndarray:
    """Return the reflection of the scene in linear light, on the small grid.

    The result is twice as high as the frame, so that waves can show what is above the frame.

    Args:
        cover: the alpha of the water in the frame's lowest rows.
        sky: linear light of the sky above the frame.
        roughness: in [0, 1]. Rough water blurs reflections, and reflects more of the sky.
    """
    width, height = scene.grid_size(spacing)
    small = np.square(scene.shrunk((width, height)))
    small *= 1 + HIGHLIGHT_GAIN * (1 - float(small.mean())) ** 2 * small * small
    count = max(1, round(height * len(cover) / scene.size[0]))
    wet = np.pad(shrink(cover, (width, count)), ((height - count, 0), (0, 0)))
    figures = shrink(scene.layers.front, (width, height))
    backdrop = _inpaint_figures(scene, small)

    shoreline = _find_shoreline(scene, basin, wet, figures)
    rows, columns = np.indices((2 * height, width), np.float32)
    rows = shoreline - np.abs(rows - shoreline)
    # OpenCV reads four channels faster than three.
    padded = cv2.cvtColor(backdrop, cv2.COLOR_RGB2RGBA)
    image = cv2.remap(padded, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
    image = cv2.cvtColor(image, cv2.COLOR_RGBA2RGB)
    # The background continues a little above the frame, and then gives way to clouds.
    fade_height = 0.05 * height + BACKDROP_OVERHANG * float(shoreline.mean())
    clouds = scene.noise("mirrored clouds", (55 * scene.unit, 260 * scene.unit), octaves=2)
    overhead = tint(cv2.resize(0.45 + 1.5 * smoothstep(clouds, 0.35, 0.75), rows.shape[::-1]), sky)
    skyward = smoothstep(rows, 0.03 * height, -fade_height)
    broken_up = SKY_SHARE * roughness * smoothstep(shoreline - rows, 0.03 * height, 0.4 * height)
    image = blend(image, overhead, np.maximum(skyward, broken_up))

    image[:height] = _mirror_things_in_water(image[:height], backdrop, wet, figures, shoreline)
    figures = figures * (1 - wet)
    # Figures are mirrored one by one, from far to near.
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((figures > 0.3).view(np.uint8))
    for number in 1 + np.argsort(boxes[1:, 1] + boxes[1:, 3]):
        left, top, wide, high, area = boxes[number].tolist()
        if area >= MIN_FIGURE_POINTS * (SPACING / spacing) ** 2:
            box = np.s_[top : top + high, left : left + wide]
            below = np.s_[top + high - 1 : top + 2 * high - 1, left : left + wide]
            alpha = figures[box] * (labels[box] == number)
            image[below] = blend(image[below], small[box][::-1], alpha[::-1])
    return cv2.blur(image, (1, round(roughness * MAX_BLUR * height) | 1))


def _mirror_things_in_water(
    image: np.ndarray, backdrop: np.ndarray, wet: np.ndarray, figures: np.ndarray, shore: np.ndarray
) -> np.ndarray:
    """Mirror each object that stands in the water, in front of the shore, about its own base."""
    open_water = np.maximum(wet, cv2.dilate(figures, np.ones((3, 3))))
    rows, columns = np.mgrid[: len(wet), : wet.shape[1]].astype(np.float32)
    mirrored = mirrored_rows(open_water)
    is_near = smoothstep(((rows + mirrored) / 2 - shore) / len(wet), *OFFSHORE_RANGE)
    alpha = is_near * (1 - read(open_water, mirrored, columns))
    alpha *= smoothstep(mirrored, 0, 0.1 * len(wet))
    kernel = np.ones((1, round(MAX_THING_WIDTH * len(wet)) | 1), np.uint8)
    alpha -= cv2.blur(cv2.morphologyEx(alpha, cv2.MORPH_OPEN, kernel), (5, 1)).clip(0, alpha)
    return blend(image, read(backdrop, mirrored, columns), cv2.blur(alpha, (3, 1)))


def _inpaint_figures(scene: Scene, small: np.ndarray) -> np.ndarray:
    """Inpaint people, animals and vehicles in a small image with the colours to their left and right."""
    hidden = np.minimum(2 * cv2.dilate(scene.coarse_parts(*FOREGROUND), np.ones((3, 3))), 1)
    weight = 1.001 - hidden
    kernel = len(weight) // 2 | 1, 3
    beside = cv2.blur(scale(cv2.resize(small, weight.shape[::-1]), weight), kernel)
    beside = scale(beside, 1 / cv2.blur(weight, kernel))
    size = small.shape[1::-1]
    return blend(small, cv2.resize(beside, size), cv2.resize(hidden, size))


def _find_shoreline(scene: Scene, basin: Basin, wet: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Return the row of the small grid on which the background stands in each column, ``[1, w]``."""
    height, width = wet.shape
    level = wet
    if not basin.in_front:
        level = np.maximum(wet, cv2.resize(scene.coarse_parts("ground", "water"), (width, height)))
    # Behind a figure, the surface is taken to be the same as beside it.
    weight = 1.001 - np.minimum(2 * cv2.dilate(figures, np.ones((3, 5))), 1)
    kernel = height | 1, 1
    beside = cv2.blur(level * weight, kernel) / cv2.blur(weight, kernel)
    level = smoothstep(lerp(beside, level, weight), 0.3, 0.7)
    return height - cv2.blur(level.sum(0, keepdims=True), (height // 4 | 1, 1))


def sample_reflection(
    image: np.ndarray, first: float, down: np.ndarray, right: np.ndarray, last: float = 1.0
) -> np.ndarray:
    """Sample a :func:`mirror_image` for the water between two rows, displaced by waves. All lengths are frame heights.

    Args:
        down: with ``right``, the displacement at each point of the result.
    """
    count, width = down.shape
    height = len(image) // 2
    rows = np.linspace(first * height, last * height, count, dtype=np.float32)[:, None] - 0.5
    columns = np.linspace(0, image.shape[1] - 1, width, dtype=np.float32)
    padded = cv2.cvtColor(image, cv2.COLOR_RGB2RGBA)  # OpenCV reads four channels faster than three
    reflected = read(padded, rows + height * down, columns + height * right)
    return cv2.cvtColor(reflected, cv2.COLOR_RGBA2RGB)
