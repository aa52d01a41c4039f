"""What the sea and rivers have in common: a place in the scene, things that stand in the water, and daylight on it.

Waves and reflections are wider than high, so they are computed at every second column of large pictures, see
:attr:`soundini.scene.layers.Layers.step`. ``[r, w]`` is a field with these columns, from the first row of the water on.
``[R, w]`` goes on below the picture, because waves can rise into it from there.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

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
from soundini.kit.ground import FARTHEST, in_view, nearness
from soundini.kit.region import region_mean
from soundini.kit.scene import Scene, accumulate_rows
from soundini.kit.waves import pack
from soundini.scene.layers import Foreground
from soundini.scene.legs import find_dry_part
from soundini.scene.parts import FOREGROUND, total_share

HAS_WATER = 0.2  # fraction of the region from which its own water changes, and no flood comes
HAS_GROUND = 0.1  # fraction of the region that must be ground for water to cover it
IN_FRONT = 0.38  # fraction of a region without ground that water in front of it covers at 1
CLOSE_UP_LEVEL = 0.88  # row at which people stand in water in front, picture heights
SEEN_BELOW = 0.1  # depth to which they are seen in it, picture heights
BELOW = 0.22  # from how far below the picture waves can rise into it, picture heights
ABOVE = 0.14  # how far waves reach above the end of water in front, picture heights
OPEN_SKY = np.array([0.88, 0.95, 1.0], np.float32)  # an unseen sky, relative to the highlights
BROAD_STEP = 8  # columns between the points at which breakers and rapids are computed
SLIVER = 30.0  # width below which ground outside the region does not push the water back, units
WADE = 0.25
OVERHANG = (
    1.0,
    2.0,
)  # height above the feet beside it between which a thing has none, in depths of the water
STEEPEST = 0.7  # slope of the line along which a wall meets the ground
BULGE = 0.05  # width within which a column counts as high as its neighbours, picture heights
FOOT = 0.2  # length of a foot, relative to the height of its figure
CUT_OFF = 0.5  # how far below the picture it stands, in its heights, if the cut is longer by its own height
WADE_GAP = 130.0  # distance from a leg at which the water's level is looked up, units


@dataclass(frozen=True)
class Basin:
    """The place of water in a scene.

    Args:
        first: row of the picture where it begins.
        near: size of things at each row from there on, relative to the lowest row of the picture: ``[R]``.
        has_water: whether the scene has water there.
        in_front: whether no ground is seen, so that the water is in front of everything but people.
        end: row where water in front ends, counted from ``first``.
        level: row of the picture at which people stand in water in front.
        is_portrait: whether it is in front because people fill the picture's foot.
    """

    first: int
    near: np.ndarray
    has_water: bool = False
    in_front: bool = False
    end: float = 0.0
    level: float = 0.0
    is_portrait: bool = False

    @property
    def below_end(self) -> np.ndarray:
        """Distance of each row below :attr:`end`, pixels: ``[R, 1]``."""
        return np.arange(len(self.near), dtype=np.float32)[:, None] - np.float32(self.end)


def find_basin(scene: Scene, eye_level: float = 0.3, portrait: float = 0.0) -> Basin:
    """Choose the scene's own water, its ground, or a place in front of everything: the first that is possible.

    Args:
        eye_level: how far the horizon is above the end of water in front, picture heights.
        portrait: how surely the shot is one. The scraps of ground beside a portrait are too small for water.
    """
    height = scene.size[0]
    is_portrait = portrait > 0.5 and not scene.has_region
    water, ground = (0, 0) if is_portrait else _water_and_ground(scene)
    has_water = water > HAS_WATER
    in_front = not has_water and ground <= HAS_GROUND
    end = 0.0
    if in_front:
        rows = scene.box[0]
        line = rows.stop - IN_FRONT * scene.amount * (rows.stop - rows.start)
        top = line - eye_level * height
        below = height - top
        if not scene.has_region:  # it stays where it is in the scene
            zoom, middle = scene.layout.zoom, height / 2
            moved = middle * (1 - zoom) + height * scene.layout.tilt
            line, top = zoom * line + moved, zoom * top + moved
        near = np.maximum((np.arange(height, dtype=np.float32) - top) / below, FARTHEST)
        first = min(max(0, int(line - ABOVE * height)), height - 1)
        end = line - first
    else:
        near = nearness(scene)
        first = max(0, int(np.argmax(near > FARTHEST)) - round(0.02 * height))
    # A shore or a bank is in front of other water.
    below = np.arange(1, (has_water or in_front) * round(BELOW * height) + 1)
    near = np.append(near, near[-1] + (near[-1] - near[-2]) * below).astype(np.float32)
    # In a chosen region, people get wet like everything else.
    level = 0.0 if scene.has_region else CLOSE_UP_LEVEL * height
    if is_portrait:  # in an upright picture, the face is higher up
        level -= 0.35 * max(0, height - scene.size[1])
    return Basin(first, near[first:], has_water, in_front, end, level, is_portrait)


def _water_and_ground(scene: Scene) -> tuple[float, float]:
    """Return the fractions of the region that usually are water, and water or ground."""
    if not scene.has_region:
        return scene.layout.water, scene.layout.ground
    layout = scene.layout
    water, ground = (region_mean(scene, in_view(scene, m)) for m in (layout.waters, layout.low))
    return water, ground


def own_water(scene: Scene, basin: Basin) -> np.ndarray:
    """Return where the scene has water: ``[R, w]``, from -1 on land to 1."""
    height, width = scene.size
    size = len(range(0, width, scene.layers.step)), height
    # Spray and thin things make no holes in the water.
    free = cv2.blur(1 - scene.coarse_parts(*FOREGROUND), (9, 3))
    water = cv2.blur(scene.coarse_parts("water"), (9, 3)) / np.maximum(free, 0.05)
    water = cv2.resize(np.clip(3 * water - 1.5, -1, 1), size)[basin.first :]
    return with_rows_below(water, basin)


def with_rows_below(field: np.ndarray, basin: Basin) -> np.ndarray:
    """Continue a field below the picture, ``[r, w]`` -> ``[R, w]``."""
    more = len(basin.near) - len(field)
    return cv2.copyMakeBorder(field.astype(np.float32), 0, more, 0, 0, cv2.BORDER_REPLICATE)


def rim_height(scene: Scene, basin: Basin) -> np.ndarray | float:
    """Return how much the ground rises towards the region's rim, so that water is not cut off there.

    It is in pixels of the lowest row, ``[r, w]``, or 0 if no rim is on the ground.
    """
    region = scene.matte > 0.05
    if region.all():
        return 0.0
    ground = scene.ground
    # Slivers of ground along legs and walls do not count as rim. They come and go from frame to frame.
    side = round(SLIVER * scene.unit) | 1
    outside = (~region & (ground > 0.5)).view(np.uint8)
    inside = cv2.morphologyEx(outside, cv2.MORPH_OPEN, np.ones((side, side))) == 0
    if inside.all():
        return 0.0
    noise = scene.noise("rim", 60 * scene.unit)
    distance = distance_inside(inside) * scene.enlarged(0.1 + 1.8 * noise)
    reach = min(0.15 * min(scene.box_size), 0.5 * float((distance * region * ground).max()))
    distance = distance[basin.first :, :: scene.layers.step]
    return 0.4 * scene.size[0] * (1 - smoothstep(distance / max(reach, 1), 0, 1))


def nearest_points(rows: np.ndarray) -> np.ndarray:
    """Return which point of a surface each pixel shows: the nearest one that is seen there.

    Args:
        rows: where each point is seen. The last point of a column is the nearest.

    Shape:
        ``[R, w]`` -> ``[R, w]``.
    """
    count, width = rows.shape
    number = np.arange(count, dtype=np.float32)[:, None]

    def flat_index(whole_rows: np.ndarray) -> np.ndarray:
        index = whole_rows.astype(np.intp)
        index *= width
        index += np.arange(width)
        return index

    point = np.zeros(rows.shape, np.float32)
    # Of several points at one pixel, the last one is kept.
    point.ravel()[flat_index(np.ceil(rows).clip(0, count - 1)).ravel()] = np.repeat(number, width)
    index = flat_index(accumulate_rows(np.maximum, point))
    row, next_row = rows.take(index), rows[1:].take(index, mode="clip")
    return point + np.clip((number - row) / (next_row - row).clip(0.25, np.inf), 0, 1)


def as_seen(seen: np.ndarray, *fields: np.ndarray) -> list[np.ndarray]:
    """Return what each pixel shows of up to four fields of one width: ``[R, any]`` -> ``[r, w]``.

    Args:
        seen: which row of the field each pixel shows, see :func:`nearest_points`.
    """
    columns = _column_map(fields[0].shape[1], seen.shape[1], len(fields[0]))[: len(seen)]
    values = read(pack([field.astype(np.float32, copy=False) for field in fields]), seen, columns)
    return [cv2.extractChannel(values, channel) for channel in range(len(fields))]


@lru_cache(maxsize=4)
def _column_map(field_width: int, width: int, height: int) -> np.ndarray:
    columns = (np.arange(width, dtype=np.float32) + 0.5) * (field_width / width) - 0.5
    return np.tile(columns.clip(0, field_width - 1), (height, 1))


def covered(
    scene: Scene, basin: Basin, seen: np.ndarray, wet: np.ndarray, wade: float = WADE
) -> np.ndarray:
    """Return how much of each pixel water covers: ``[H - first, W]``. It hides what stands behind the point that is seen.

    Args:
        seen: which row of the water each pixel shows: ``[r, w]``.
        wet: how much water there is, in [0, 1]: ``[r, w]``.
        wade: fraction of a person's height that it covers at most.
    """
    size = scene.size[1], len(seen)
    if basin.in_front:
        # A body fades below a smooth waterline.
        above = blur(basin.level - basin.first - seen, 4 * scene.unit)
        fading = smoothstep(above, -SEEN_BELOW * scene.size[0], 0)
        behind = lerp(np.clip(above, 0, 1), fading, 0.45)
        people = 1 - scene.layers.background[basin.first :]
        return cv2.resize(wet, size) * (1 - cv2.resize(behind, size) * people)
    sunk = wet * _submerged(scene, scene.contact, seen, wade, 1.0)
    ground = scene.ground[basin.first :]
    return cv2.accumulateProduct(cv2.resize(wet - sunk, size), ground, cv2.resize(sunk, size))


def submerged(
    scene: Scene, contact: np.ndarray, seen: np.ndarray, wade: float = WADE, lapping: float = 1.0
) -> np.ndarray:
    """Return how much of what stands on a surface is below its water or its grass, in the lowest rows: ``[r, W]``.

    Figures and things wade alike. What has no foot of its own stays dry, such as a table top or somebody who jumps.

    Args:
        contact: see :meth:`~soundini.kit.Scene.contact_with`.
        seen: see :func:`covered`, as for ``wade``.
        lapping: how far a wall is covered at most, picture heights.
    """
    sunk = _submerged(scene, contact, seen, wade, lapping)
    return cv2.resize(sunk, (scene.size[1], len(seen)))


def _submerged(
    scene: Scene, contact: np.ndarray, seen: np.ndarray, wade: float, lapping: float
) -> np.ndarray:
    height, step, people = scene.size[0], scene.layers.step, scene.layers.foreground
    first, rows = height - len(seen), np.arange(height, dtype=np.float32)[:, None]
    is_surface = contact == rows
    tops = accumulate_rows(np.maximum, is_surface * rows)[first:]
    contact, rows, is_surface, seen = (
        contact[first:],
        rows[first:],
        is_surface[first:],
        seen + first,
    )
    labels = people.labels[first:]
    is_figure = labels > 0
    # Few rows have a pixel in which water passes in front of something. Only those are computed.
    is_reached = (seen + 1 > contact) & ~is_surface
    beside = np.ones((1, 2 * round(WADE_GAP * scene.unit / step) + 1), np.uint8)
    sunk = np.zeros(seen.shape, np.float32)

    def contact_in(chosen: Any) -> np.ndarray:
        # What the frame cuts off stands far below it.
        return np.where(contact[chosen] < height, contact[chosen], np.float32(2 * height))

    if (chosen := (is_reached & ~is_figure).any(1)).any():
        foot = contact_in(chosen)
        top = cv2.erode(tops[chosen], np.ones((1, round(BULGE * height / step) | 1), np.uint8))
        legs = _legs_of_things(foot, beside, STEEPEST * step)
        overhang = (legs - foot) / (np.abs(seen[chosen] - rows[chosen]) + 2)
        feet = lerp(foot, legs, smoothstep(overhang, *OVERHANG))
        is_narrow = cv2.morphologyEx(is_surface[chosen].view(np.uint8), cv2.MORPH_CLOSE, beside) > 0
        deepest = np.minimum(wade * (foot - top), np.where(is_narrow, height, lapping * height))
        below = np.minimum(seen[chosen] - feet, rows[chosen] - (foot - deepest))
        sunk[chosen] = (below + 1).clip(0, 1) * ~is_figure[chosen]
    if chosen := box_above((is_reached & is_figure).view(np.uint8), 0):
        reach = beside.size
        chosen = chosen[0], slice(max(0, chosen[1].start - reach), chosen[1].stop + reach)
        feet = _feet_of_figures(people, labels[chosen], contact_in(chosen), beside, step)
        waterlines = people.bottom - wade * (people.bottom - people.top)
        below = np.minimum(
            seen[chosen] - feet,
            rows[chosen[0]] - waterlines.astype(np.float32).take(labels[chosen]),
        )
        sunk[chosen] += (below + 1).clip(0, 1) * is_figure[chosen]
    for dry in _dry_parts_of_animals(scene):
        sunk *= 1 - cv2.resize(dry, people.labels.shape[::-1])[first:]
    # The soft edge of a thing is as wet as the thing.
    np.maximum(sunk, is_surface, out=sunk)
    cv2.copyTo(cv2.erode(sunk, np.ones((3, 3), np.uint8)), is_surface.view(np.uint8), sunk)
    return sunk


def _legs_of_things(contact: np.ndarray, beside: np.ndarray, steepest: float) -> np.ndarray:
    """Return the row on which the legs stand that may carry each pixel.

    A wall meets the ground along a slant. What overhangs has legs on both sides, or a steeper step beside it.
    """
    slant = steepest * np.arange(contact.shape[1], dtype=np.float32)
    left = np.maximum.accumulate(contact + slant, 1) - slant
    right = np.maximum.accumulate((contact - slant)[:, ::-1], 1)[:, ::-1] + slant
    return np.maximum(cv2.morphologyEx(contact, cv2.MORPH_CLOSE, beside), np.maximum(left, right))


def _feet_of_figures(
    people: Foreground, labels: np.ndarray, contact: np.ndarray, beside: np.ndarray, step: int
) -> np.ndarray:
    """Return the row on which each pixel of a figure stands. A raised leg is as deep in the water as the foot next to it."""
    height = len(people.labels)
    soles = np.where(people.last < height - 2, people.last + 1, 2 * height)
    nearest = cv2.blur(cv2.dilate(contact, beside), (beside.size // 2 | 1, 1))
    lifts = (people.bottom - people.last).clip(0)
    labels = labels.astype(np.intp)
    feet = np.maximum(np.minimum(nearest, soles.astype(np.float32).take(labels)), contact)
    # Where the frame cuts off no more than a foot, the figure stands on its last row. The more it cuts, the farther below.
    widths = step * np.bincount(people.labels[-1], minlength=len(soles))
    beyond = CUT_OFF * (widths / (people.last - people.top + 1) - FOOT).clip(0)
    return np.minimum(feet, (height * (1 + beyond)).astype(np.float32).take(labels)) + lifts.astype(
        np.float32
    ).take(labels)


def _dry_parts_of_animals(scene: Scene) -> Iterator[np.ndarray]:
    """Yield where water must not cover each animal that the parser sees, since it may have lowered its head there."""
    animals = total_share(scene.layers.shares, "animal")
    for figure in scene.layers.figures or ():
        alpha = shrink(figure.alpha, animals.shape[::-1])
        if not figure.exact_part and (animals * alpha).sum() > 0.5 * alpha.sum():
            yield find_dry_part(alpha)


def pour(
    scene: Scene, picture: np.ndarray, colors: np.ndarray, cover: np.ndarray, rows: slice = np.s_[:]
) -> None:
    """Composite water over the lowest rows of a picture in place. Its colours are enlarged to its alpha, ``cover``."""
    front = scene.layers.front[-len(cover) :][rows]
    picture, cover = picture[rows], cover[rows]
    decontaminate(picture, front, cover)
    colors = cv2.resize(colors, cover.shape[::-1])
    for box in patches(cover, 0):
        picture[box] = blend(picture[box], colors[box], cover[box])


def daylight(scene: Scene) -> np.ndarray:
    """Return the colour of the daylight, ``[3]``: the sky's, or that of the picture's bright parts if no sky is seen."""
    small = scene.shrunk((64, 36))
    bright = grey(small)
    lit = bright >= np.quantile(bright, 0.8)
    usual = small[lit].mean(0)
    unseen = lerp(usual, usual.max() ** 0.7 * OPEN_SKY, 0.8)
    sky = shrink(scene.coarse_parts("sky"), (64, 36))[..., None]
    light = ((small * sky).mean((0, 1)) + 0.03 * unseen) / (sky.mean() + 0.03)
    # A dark background can be taken for sky.
    return np.maximum(light, 0.8 * unseen).astype(np.float32)


def sunlight(light: np.ndarray) -> np.ndarray:
    """Return the light on white things in the open. It is less blue than the sky."""
    return lerp(light, light.max(), 0.8)
