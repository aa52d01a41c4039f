"""Place the sea or a river in a scene, and compute what its water covers. Water sampled by diffusion uses this module too.

The *nearness* of a row is the size of things there, relative to the frame's lowest row; *figures* are people, animals and
vehicles. Waves raise the water, so a pixel shows a point of the surface that belongs to a nearer row. ``shown_rows`` holds
that row for each pixel.

Shapes: ``r`` is the number of rows from the water's top to the bottom of the frame. ``R`` adds a margin below the frame, for
waves that rise into view. ``w`` is the frame's width divided by ``scene.layers.step``, because waves are wider than high.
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

MIN_WATER_COVERAGE = 0.2  # a region with more filmed water gets waves on it, instead of a flood
MIN_GROUND_COVERAGE = 0.1  # fraction of a region that must be ground for water to cover it
MAX_WADING_FRACTION = 0.25  # maximum fraction of a figure's height that water covers
UNSEEN_SKY_COLOR = np.array([0.88, 0.95, 1.0], np.float32)  # relative to the frame's highlights

# Foreground water, the fallback for a scene without ground. See ``Basin.in_front``.
FRONT_COVERAGE = 0.38  # fraction of the region that it covers at the full amount
FRONT_EYE_LEVEL = 0.14  # frame heights from its far edge up to its horizon
FRONT_WATERLINE = 0.88  # row below which people are under water, in frame heights
FRONT_VISIBLE_DEPTH = 0.1  # frame heights below that row over which people fade out

# Lengths in frame heights.
ROWS_BELOW_FRAME = 0.22  # margin for waves that rise into the frame
ROWS_ABOVE_EDGE = 0.14  # margin for waves that rise above the far edge of foreground water
BULGE_WIDTH = 0.05  # window in which an object's top is taken from its highest column

# Lengths in pixels of a frame that is 540 pixels high.
SLIVER_WIDTH = 30.0  # narrower strips of ground outside the region create no shore
LEG_REACH = 130.0  # search radius for the legs that support a pixel

OVERHANG_RANGE = (1.0, 2.0)  # clearance, in water depths, at which a part is treated as overhanging
MAX_WALL_SLOPE = 0.7  # maximum slope of the line along which a wall meets the ground
FOOT_LENGTH = 0.2  # width of a foot, relative to the figure's height
CUT_OFF_DEPTH = 0.5  # depth of cropped feet below the frame, in frame heights per crop width


@dataclass(frozen=True)
class Basin:
    """The area of a scene that the water fills.

    Args:
        first: the row of the frame at which the water begins.
        near: the nearness of each row from there on, ``[R]``.
        has_water: whether the footage already shows water there.
        in_front: whether this is *foreground water*: no ground is visible, so the water lies in front of everything but people.
        far_edge: the row at which foreground water ends, relative to ``first``.
        waterline: the row of the frame below which foreground water covers people.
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
    """Place the water on the filmed water if there is enough, else on the ground, else in the foreground.

    Args:
        is_portrait: whether the shot is a portrait. The scraps of ground beside its subject are too small for water.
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
    """Return a signed matte of the water in the footage, from -1 on land to 1 on water: ``[R, w]``."""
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
        The added height, ``[r, w]``, in pixels at a nearness of 1. It is a single 0 if the edge does not cross the ground.
    """
    region, ground = scene.matte > 0.05, scene.ground
    if region.all():
        return np.zeros((1, 1), np.float32)
    # Ignore slivers of ground along legs and walls, which flicker from frame to frame.
    side = round(SLIVER_WIDTH * scene.unit) | 1
    outside = (~region & (ground > 0.5)).view(np.uint8)
    inside = cv2.morphologyEx(outside, cv2.MORPH_OPEN, np.ones((side, side))) == 0
    if inside.all():
        return np.zeros((1, 1), np.float32)
    noise = scene.noise("rim", 60 * scene.unit)
    distance = distance_inside(inside) * scene.enlarged(0.1 + 1.8 * noise)
    slope_width = min(0.15 * min(scene.box_size), 0.5 * float((distance * region * ground).max()))
    distance = distance[basin.first :, :: scene.layers.step]
    return 0.4 * scene.size[0] * (1 - smoothstep(distance / max(slope_width, 1), 0, 1))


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
    """Sample up to four fields of the surface at ``shown_rows``. The fields may be narrower than ``shown_rows``."""
    columns = _column_map(*fields[0].shape, shown_rows.shape[1])[: len(shown_rows)]
    packed = pack_channels([field.astype(np.float32, copy=False) for field in fields])
    values = read(packed, shown_rows, columns)
    return [cv2.extractChannel(values, channel) for channel in range(len(fields))]


@lru_cache(maxsize=4)
def _column_map(height: int, field_width: int, width: int) -> np.ndarray:
    columns = (np.arange(width, dtype=np.float32) + 0.5) * (field_width / width) - 0.5
    return np.tile(columns.clip(0, field_width - 1), (height, 1))


def covered(scene: Scene, basin: Basin, shown_rows: np.ndarray, wet: np.ndarray) -> np.ndarray:
    """Return the alpha of the water, ``[r, W]``. At each pixel, the water hides whatever stands farther away.

    Args:
        wet: the water's coverage before occlusion, in [0, 1]: ``[r, w]``.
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
    """Return the matte of the parts of objects that are sunk into a surface such as water or grass, ``[r, W]``.

    Whatever does not touch the surface stays dry, such as a table top or somebody who jumps.

    Args:
        contact: see :meth:`~soundini.kit.Scene.contact_with`.
        lapping: the maximum height to which a wall is covered, in frame heights.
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
    # Objects that the frame's bottom crops are assumed to stand far below it.
    contact = np.where(contact < height, contact, np.float32(2 * height))
    kernel = np.ones((1, 2 * round(LEG_REACH * scene.unit / step) + 1), np.uint8)
    sunk = np.zeros(shown_rows.shape, np.float32)

    if (part := (is_reached & ~is_figure).any(1)).any():
        foot, legs = contact[part], _legs_of_things(contact[part], kernel, MAX_WALL_SLOPE * step)
        overhang = (legs - foot) / (np.abs(water_rows[part] - rows[part]) + 2)
        feet = lerp(foot, legs, smoothstep(overhang, *OVERHANG_RANGE))
        top = cv2.erode(tops[part], np.ones((1, round(BULGE_WIDTH * height / step) | 1), np.uint8))
        is_narrow = cv2.morphologyEx(is_surface[part].view(np.uint8), cv2.MORPH_CLOSE, kernel) > 0
        deepest = np.minimum(
            MAX_WADING_FRACTION * (foot - top), np.where(is_narrow, height, lapping * height)
        )
        depth = np.minimum(water_rows[part] - feet, rows[part] - (foot - deepest))
        sunk[part] = (depth + 1).clip(0, 1) * ~is_figure[part]

    if box := box_above((is_reached & is_figure).view(np.uint8), 0):
        box = box[0], slice(max(0, box[1].start - kernel.size), box[1].stop + kernel.size)
        box_labels = labels[box].astype(np.intp)
        feet = _feet_of_figures(figures, box_labels, contact[box], kernel, step)
        waterlines = (figures.bottom - MAX_WADING_FRACTION * (figures.bottom - figures.top)).astype(
            np.float32
        )
        depth = np.minimum(water_rows[box] - feet, rows[box[0]] - waterlines.take(box_labels))
        sunk[box] += (depth + 1).clip(0, 1) * is_figure[box]

    for dry in _dry_parts_of_animals(scene):
        sunk *= 1 - cv2.resize(dry, figures.labels.shape[::-1])[first:]
    # Give the soft edge of an object the same value as its inside.
    np.maximum(sunk, is_surface, out=sunk)
    return cv2.copyTo(cv2.erode(sunk, np.ones((3, 3), np.uint8)), is_surface.view(np.uint8), sunk)


def _legs_of_things(contact: np.ndarray, kernel: np.ndarray, max_slope: float) -> np.ndarray:
    """Return for each pixel the ground row of the nearby legs that may support it, such as those of a table.

    A wall meets the ground along a slant. An overhang has legs on both sides, or a step in ``contact`` that is steeper.
    """
    slant = max_slope * np.arange(contact.shape[1], dtype=np.float32)
    left = np.maximum.accumulate(contact + slant, 1) - slant
    right = np.maximum.accumulate((contact - slant)[:, ::-1], 1)[:, ::-1] + slant
    return np.maximum(cv2.morphologyEx(contact, cv2.MORPH_CLOSE, kernel), np.maximum(left, right))


def _feet_of_figures(
    figures: Foreground, labels: np.ndarray, contact: np.ndarray, kernel: np.ndarray, step: int
) -> np.ndarray:
    """Return the row on which each pixel of a figure stands. A raised leg is as deep in the water as the foot next to it."""

    def per_pixel(per_figure: np.ndarray) -> np.ndarray:
        return per_figure.astype(np.float32).take(labels)

    height = len(figures.labels)
    soles = np.where(figures.last < height - 2, figures.last + 1, 2 * height)
    nearest = cv2.blur(cv2.dilate(contact, kernel), (kernel.size // 2 | 1, 1))
    feet = np.maximum(np.minimum(nearest, per_pixel(soles)), contact)
    # If the frame cuts off no more than a foot, the figure stands on the last row. A wider cut puts its feet farther below.
    cuts = step * np.bincount(figures.labels[-1], minlength=len(soles))
    beyond = CUT_OFF_DEPTH * (cuts / (figures.last - figures.top + 1) - FOOT_LENGTH).clip(0)
    jumps = (figures.bottom - figures.last).clip(0)
    return np.minimum(feet, per_pixel(height * (1 + beyond))) + per_pixel(jumps)


def _dry_parts_of_animals(scene: Scene) -> Iterator[np.ndarray]:
    """Yield for each detected animal the matte that must stay dry, since the animal may have lowered its head."""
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
        colors: the water's image for the slice ``rows`` of ``image``, at any resolution.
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
    # A dark background can be misclassified as sky.
    return np.maximum(light, 0.8 * unseen_sky).astype(np.float32)


def sunlight(sky_color: np.ndarray) -> np.ndarray:
    """Return the colour of white surfaces in daylight, which is less blue than the sky."""
    return lerp(sky_color, sky_color.max(), 0.8)
