"""Where the sea and rivers lie in a scene, and what their water covers. Sampled water uses these functions too.

The *nearness* of a row is the size of things there, relative to the frame's lowest row; *figures* are people, animals and
vehicles. Waves raise the water, so a pixel shows a point of the surface that belongs to a nearer row. ``shown_rows`` holds
that row for each pixel.

Shapes: ``r`` counts the rows from the water's first one to the bottom of the frame. ``R`` continues below the frame, from where
waves can rise into it. ``w`` counts every ``scene.layers.step``-th column, because waves are wider than high.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import (
    blend,
    blur,
    box_above,
    decontaminate,
    distance_inside,
    grey,
    lerp,
    patches,
    read,
    smoothstep,
)
from soundini.base.resize import shrink
from soundini.kit.ground import MIN_NEARNESS, crop_to_frame, nearness
from soundini.kit.region import region_mean
from soundini.kit.scene import Scene, accumulate_rows
from soundini.kit.waves import pack_channels
from soundini.scene.layers import Foreground
from soundini.scene.legs import find_dry_part
from soundini.scene.parts import FOREGROUND, total_share

MIN_WATER_COVERAGE = (
    0.2  # fraction of a region from which its own water gets waves, and no flood comes
)
MIN_GROUND_COVERAGE = 0.1  # fraction of a region that must be ground for water to cover it
MAX_WADING_FRACTION = 0.25  # fraction of a figure's height that water covers at most
UNSEEN_SKY_COLOR = np.array([0.88, 0.95, 1.0], np.float32)  # relative to the frame's highlights

# Water in front of a scene without ground.
FRONT_COVERAGE = 0.38  # fraction of the region that it covers at the full amount
FRONT_EYE_LEVEL = 0.14  # frame heights from its far edge up to its horizon
FRONT_WATERLINE = 0.88  # row below which people are under water, in frame heights
FRONT_VISIBLE_DEPTH = 0.1  # frame heights below that row to which they are still seen

# Lengths in frame heights.
ROWS_BELOW_FRAME = 0.22  # from which waves can rise into the frame
ROWS_ABOVE_EDGE = 0.14  # which waves can reach above the far edge of water in front
BULGE_WIDTH = 0.05  # within which a thing counts as being as high as its neighbouring columns

# Lengths in pixels of a frame that is 540 pixels high.
SLIVER_WIDTH = 30.0  # below which ground outside the region does not push the water back
LEG_REACH = 130.0  # within which the legs that carry a pixel are looked for

OVERHANG_RANGE = (1.0, 2.0)  # height above its legs, in water depths, at which a thing overhangs
MAX_WALL_SLOPE = 0.7  # of the line along which a wall meets the ground
FOOT_LENGTH = 0.2  # relative to the height of its figure
CUT_OFF_DEPTH = 0.5  # frame heights below the frame at which a figure stands, per width of its cut


@dataclass(frozen=True)
class Basin:
    """The place of water in a scene.

    Args:
        first: the row of the frame at which the water begins.
        near: the nearness of each row from there on, ``[R]``.
        has_water: whether the scene has water of its own there.
        in_front: whether no ground is seen, so that the water lies in front of everything but people.
        far_edge: the row at which water in front ends, counted from ``first``.
        waterline: the row of the frame below which water in front covers people.
        is_portrait: whether the water lies in front because people fill the bottom of the frame.
    """

    first: int
    near: np.ndarray
    has_water: bool = False
    in_front: bool = False
    far_edge: float = 0.0
    waterline: float = 0.0
    is_portrait: bool = False

    @property
    def below_far_edge(self) -> np.ndarray:
        """The distance in pixels of each row below :attr:`far_edge`, ``[R, 1]``."""
        return np.arange(len(self.near), dtype=np.float32)[:, None] - np.float32(self.far_edge)


def find_basin(scene: Scene, is_portrait: bool = False) -> Basin:
    """Choose the first possible place: the scene's own water, its ground, or in front of everything.

    Args:
        is_portrait: whether the shot is a portrait. The scraps of ground beside one are too small for water.
    """
    height, layout = scene.size[0], scene.layout
    is_portrait = is_portrait and not scene.has_region
    water, ground = (0, 0) if is_portrait else (layout.water, layout.ground)
    if scene.has_region:
        maps = layout.waters, layout.low
        water, ground = (region_mean(scene, crop_to_frame(scene, each)) for each in maps)
    has_water = water > MIN_WATER_COVERAGE
    in_front = not has_water and ground <= MIN_GROUND_COVERAGE
    far_edge = 0.0
    if in_front:
        rows = scene.box[0]
        edge = rows.stop - FRONT_COVERAGE * scene.amount * (rows.stop - rows.start)
        horizon = edge - FRONT_EYE_LEVEL * height
        below_horizon = height - horizon
        if not scene.has_region:  # the water follows the zoom and the tilt of the camera
            shift = height / 2 * (1 - layout.zoom) + height * layout.tilt
            edge, horizon = layout.zoom * edge + shift, layout.zoom * horizon + shift
        near = (np.arange(height, dtype=np.float32) - horizon) / below_horizon
        near = np.maximum(near, MIN_NEARNESS)
        first = min(max(0, int(edge - ROWS_ABOVE_EDGE * height)), height - 1)
        far_edge = edge - first
    else:
        near = nearness(scene)
        first = max(0, int(np.argmax(near > MIN_NEARNESS)) - round(0.02 * height))
    # Water that floods the ground ends at a shore, so none of it lies below the frame.
    below = np.arange(1, (has_water or in_front) * round(ROWS_BELOW_FRAME * height) + 1)
    near = np.append(near, near[-1] + (near[-1] - near[-2]) * below).astype(np.float32)
    # In a chosen region, people get wet like everything else.
    waterline = 0.0 if scene.has_region else FRONT_WATERLINE * height
    if is_portrait:  # in an upright frame, the face is higher up
        waterline -= 0.35 * max(0, height - scene.size[1])
    return Basin(first, near[first:], has_water, in_front, far_edge, waterline, is_portrait)


def filmed_water(scene: Scene, basin: Basin) -> np.ndarray:
    """Return where the scene has water of its own, from -1 on land to 1: ``[R, w]``."""
    height, width = scene.size
    size = len(range(0, width, scene.layers.step)), height
    # Spray and thin things make no holes in the water.
    uncovered = cv2.blur(1 - scene.coarse_parts(*FOREGROUND), (9, 3))
    water = cv2.blur(scene.coarse_parts("water"), (9, 3)) / np.maximum(uncovered, 0.05)
    water = cv2.resize(np.clip(3 * water - 1.5, -1, 1), size)[basin.first :]
    return extend_below_frame(water, basin)


def extend_below_frame(field: np.ndarray, basin: Basin) -> np.ndarray:
    """Repeat the last row of a field: ``[r, w]`` -> ``[R, w]``."""
    missing = len(basin.near) - len(field)
    return cv2.copyMakeBorder(field.astype(np.float32), 0, missing, 0, 0, cv2.BORDER_REPLICATE)


def rim_height(scene: Scene, basin: Basin) -> np.ndarray:
    """Raise the ground towards the region's edge, so that water ends at a shore there and is not cut off.

    Returns:
        The height in pixels of the lowest row, ``[r, w]``. It is a single 0 if the edge does not cross the ground.
    """
    region, ground = scene.matte > 0.05, scene.ground
    if region.all():
        return np.zeros((1, 1), np.float32)
    # Slivers of ground along legs and walls do not count. They come and go from frame to frame.
    side = round(SLIVER_WIDTH * scene.unit) | 1
    outside = (~region & (ground > 0.5)).view(np.uint8)
    inside = cv2.morphologyEx(outside, cv2.MORPH_OPEN, np.ones((side, side))) == 0
    if inside.all():
        return np.zeros((1, 1), np.float32)
    noise = scene.noise("rim", 60 * scene.unit)
    distance = distance_inside(inside) * scene.enlarged(0.1 + 1.8 * noise)
    reach = min(0.15 * min(scene.box_size), 0.5 * float((distance * region * ground).max()))
    distance = distance[basin.first :, :: scene.layers.step]
    return 0.4 * scene.size[0] * (1 - smoothstep(distance / max(reach, 1), 0, 1))


def find_shown_rows(projected: np.ndarray) -> np.ndarray:
    """Return the row of a wavy surface that each pixel shows. A near wave hides what lies behind it.

    Args:
        projected: the row of the image at which each point of the surface appears. The last point of a column is the nearest.
    """
    count, width = projected.shape
    rows = np.arange(count, dtype=np.float32)[:, None]

    def flat_index(whole_rows: np.ndarray) -> np.ndarray:
        return whole_rows.astype(np.intp) * width + np.arange(width)

    shown = np.zeros(projected.shape, np.float32)
    # Of several points at one pixel, the last is kept. Pixels without a point take the one above them.
    pixels = flat_index(np.ceil(projected).clip(0, count - 1))
    shown.ravel()[pixels.ravel()] = np.repeat(rows, width)
    index = flat_index(accumulate_rows(np.maximum, shown))
    row, next_row = projected.take(index), projected[1:].take(index, mode="clip")
    return shown + np.clip((rows - row) / (next_row - row).clip(0.25, np.inf), 0, 1)


def sample_rows(shown_rows: np.ndarray, *fields: np.ndarray) -> list[np.ndarray]:
    """Return what each pixel shows of up to four fields of the surface. The fields may be narrower than ``shown_rows``."""
    columns = _column_map(*fields[0].shape, shown_rows.shape[1])[: len(shown_rows)]
    packed = pack_channels([field.astype(np.float32, copy=False) for field in fields])
    values = read(packed, shown_rows, columns)
    return [cv2.extractChannel(values, channel) for channel in range(len(fields))]


@lru_cache(maxsize=4)
def _column_map(height: int, field_width: int, width: int) -> np.ndarray:
    columns = (np.arange(width, dtype=np.float32) + 0.5) * (field_width / width) - 0.5
    return np.tile(columns.clip(0, field_width - 1), (height, 1))


def covered(scene: Scene, basin: Basin, shown_rows: np.ndarray, wet: np.ndarray) -> np.ndarray:
    """Return the alpha of the water, ``[r, W]``. Water hides whatever stands behind the point of it that a pixel shows.

    Args:
        wet: how much water there is at that point, in [0, 1]: ``[r, w]``.
    """
    size = scene.size[1], len(shown_rows)
    if basin.in_front:
        # A body fades below a smooth waterline.
        above = blur(basin.waterline - basin.first - shown_rows, 4 * scene.unit)
        fading = smoothstep(above, -FRONT_VISIBLE_DEPTH * scene.size[0], 0)
        behind = lerp(np.clip(above, 0, 1), fading, 0.45)
        figures = 1 - scene.layers.background[basin.first :]
        return cv2.resize(wet, size) * (1 - cv2.resize(behind, size) * figures)
    sunk = wet * _find_submerged(scene, scene.contact, shown_rows, lapping=1.0)
    ground = scene.ground[basin.first :]
    return cv2.accumulateProduct(cv2.resize(wet - sunk, size), ground, cv2.resize(sunk, size))


def submerged(
    scene: Scene, contact: np.ndarray, shown_rows: np.ndarray, lapping: float = 1.0
) -> np.ndarray:
    """Return how much of what stands on a surface is below its water or its grass, ``[r, W]``.

    What has no foot of its own stays dry, such as a table top or somebody who jumps.

    Args:
        contact: see :meth:`~soundini.kit.Scene.contact_with`.
        lapping: how high a wall is covered at most, in frame heights.
    """
    sunk = _find_submerged(scene, contact, shown_rows, lapping)
    return cv2.resize(sunk, (scene.size[1], len(shown_rows)))


def _find_submerged(
    scene: Scene, contact: np.ndarray, shown_rows: np.ndarray, lapping: float
) -> np.ndarray:
    """Return :func:`submerged` as ``[r, w]``. A pixel is submerged if the water there is nearer than the feet that carry it."""
    height, step, figures = scene.size[0], scene.layers.step, scene.layers.foreground
    first, rows = height - len(shown_rows), np.arange(height, dtype=np.float32)[:, None]
    is_surface = contact == rows
    tops = accumulate_rows(np.maximum, is_surface * rows)[first:]
    contact, rows, is_surface = contact[first:], rows[first:], is_surface[first:]
    water_rows, labels = shown_rows + first, figures.labels[first:]
    # Water passes in front of something in few places, so only those are computed.
    is_reached, is_figure = (water_rows + 1 > contact) & ~is_surface, labels > 0
    # What the frame cuts off stands far below the frame.
    contact = np.where(contact < height, contact, np.float32(2 * height))
    reach = np.ones((1, 2 * round(LEG_REACH * scene.unit / step) + 1), np.uint8)
    sunk = np.zeros(shown_rows.shape, np.float32)

    if (part := (is_reached & ~is_figure).any(1)).any():
        foot, legs = contact[part], _legs_of_things(contact[part], reach, MAX_WALL_SLOPE * step)
        overhang = (legs - foot) / (np.abs(water_rows[part] - rows[part]) + 2)
        feet = lerp(foot, legs, smoothstep(overhang, *OVERHANG_RANGE))
        top = cv2.erode(tops[part], np.ones((1, round(BULGE_WIDTH * height / step) | 1), np.uint8))
        is_narrow = cv2.morphologyEx(is_surface[part].view(np.uint8), cv2.MORPH_CLOSE, reach) > 0
        deepest = np.minimum(
            MAX_WADING_FRACTION * (foot - top), np.where(is_narrow, height, lapping * height)
        )
        depth = np.minimum(water_rows[part] - feet, rows[part] - (foot - deepest))
        sunk[part] = (depth + 1).clip(0, 1) * ~is_figure[part]

    if box := box_above((is_reached & is_figure).view(np.uint8), 0):
        box = box[0], slice(max(0, box[1].start - reach.size), box[1].stop + reach.size)
        numbers = labels[box].astype(np.intp)
        feet = _feet_of_figures(figures, numbers, contact[box], reach, step)
        waterlines = (figures.bottom - MAX_WADING_FRACTION * (figures.bottom - figures.top)).astype(
            np.float32
        )
        depth = np.minimum(water_rows[box] - feet, rows[box[0]] - waterlines.take(numbers))
        sunk[box] += (depth + 1).clip(0, 1) * is_figure[box]

    for dry in _dry_parts_of_animals(scene):
        sunk *= 1 - cv2.resize(dry, figures.labels.shape[::-1])[first:]
    # The soft edge of a thing is as wet as the thing.
    np.maximum(sunk, is_surface, out=sunk)
    return cv2.copyTo(cv2.erode(sunk, np.ones((3, 3), np.uint8)), is_surface.view(np.uint8), sunk)


def _legs_of_things(contact: np.ndarray, reach: np.ndarray, max_slope: float) -> np.ndarray:
    """Return the row on which the legs stand that may carry each pixel.

    A wall meets the ground along a slant. What overhangs has legs on both sides, or a steeper step beside it.
    """
    slant = max_slope * np.arange(contact.shape[1], dtype=np.float32)
    left = np.maximum.accumulate(contact + slant, 1) - slant
    right = np.maximum.accumulate((contact - slant)[:, ::-1], 1)[:, ::-1] + slant
    return np.maximum(cv2.morphologyEx(contact, cv2.MORPH_CLOSE, reach), np.maximum(left, right))


def _feet_of_figures(
    figures: Foreground, labels: np.ndarray, contact: np.ndarray, reach: np.ndarray, step: int
) -> np.ndarray:
    """Return the row on which each pixel of a figure stands. A raised leg is as deep in the water as the foot next to it."""

    def per_pixel(per_figure: np.ndarray) -> np.ndarray:
        return per_figure.astype(np.float32).take(labels)

    height = len(figures.labels)
    soles = np.where(figures.last < height - 2, figures.last + 1, 2 * height)
    nearest = cv2.blur(cv2.dilate(contact, reach), (reach.size // 2 | 1, 1))
    feet = np.maximum(np.minimum(nearest, per_pixel(soles)), contact)
    # If the frame cuts off no more than a foot, the figure stands on its last row. The more it cuts, the farther below.
    cuts = step * np.bincount(figures.labels[-1], minlength=len(soles))
    beyond = CUT_OFF_DEPTH * (cuts / (figures.last - figures.top + 1) - FOOT_LENGTH).clip(0)
    jumps = (figures.bottom - figures.last).clip(0)
    return np.minimum(feet, per_pixel(height * (1 + beyond))) + per_pixel(jumps)


def _dry_parts_of_animals(scene: Scene) -> Iterator[np.ndarray]:
    """Yield where water must not cover each animal that the parser sees, since the animal may have lowered its head."""
    animals = total_share(scene.layers.shares, "animal")
    for figure in scene.layers.figures or ():
        alpha = shrink(figure.alpha, animals.shape[::-1])
        if not figure.exact_part and (animals * alpha).sum() > 0.5 * alpha.sum():
            yield find_dry_part(alpha)


def pour(
    scene: Scene, image: np.ndarray, colors: np.ndarray, alpha: np.ndarray, rows: slice = np.s_[:]
) -> None:
    """Composite water in place over an image, which holds the lowest rows of the frame.

    Args:
        colors: of the water in some of the image's ``rows``, at any size.
    """
    figures = scene.layers.front[-len(alpha) :][rows]
    image, alpha = image[rows], alpha[rows]
    decontaminate(image, figures, alpha)
    colors = cv2.resize(colors, alpha.shape[::-1])
    for box in patches(alpha, 0):
        image[box] = blend(image[box], colors[box], alpha[box])


def daylight(scene: Scene) -> np.ndarray:
    """Return the colour of the daylight, ``[3]``: the sky's, or that of the frame's highlights if no sky is seen."""
    small = scene.shrunk((64, 36))
    luminance = grey(small)
    highlights = small[luminance >= np.quantile(luminance, 0.8)].mean(0)
    unseen_sky = lerp(highlights, highlights.max() ** 0.7 * UNSEEN_SKY_COLOR, 0.8)
    sky = shrink(scene.coarse_parts("sky"), (64, 36))[..., None]
    light = ((small * sky).mean((0, 1)) + 0.03 * unseen_sky) / (sky.mean() + 0.03)
    # The parser can take a dark background for sky.
    return np.maximum(light, 0.8 * unseen_sky).astype(np.float32)


def sunlight(sky_color: np.ndarray) -> np.ndarray:
    """Return the light on white things in the open, which is less blue than the sky."""
    return lerp(sky_color, sky_color.max(), 0.8)
