"""Draw masks from the boxes, ellipses and polygons that a user writes, and grow, feather and display masks.

A mask is ``[H, W]`` in [0, 1], and 1 is edited.
"""

import math
import re
from collections.abc import Iterator
from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import box_above
from soundini.base.settings_files import parse_number
from soundini.errors import MaskError, Message
from soundini.media.limits import MAX_PIXELS

ShapeKind = Literal["box", "ellipse", "polygon"]

_FORM = {
    "point": "x,y",
    "box": "x,y,w,h",
    "ellipse": "cx,cy,rx,ry",
    "polygon": "x1,y1,x2,y2,x3,y3,...",
}
_MAX_COORDINATE = 1e12
"""Maximum coordinate in pixels. Sums of larger coordinates overflow."""
_SUBPIXEL_BITS = 4
_SUPERSAMPLING = 4
_DECIMALS = 6
"""Decimals to which positions in pixels are rounded."""
_MIN_RAMP_PIXELS = 1e-3
"""A narrower ramp ends before the next pixel, and dividing by its width overflows."""
_MAX_HOLE_RAMP = 0.25
"""Maximum width of the feathered edge inside a hole, as a fraction of the distance to the hole's centre."""
_MAX_SPARED_AREA = 0.1
"""If a mask excludes less than this fraction of the frame, all of the excluded area is treated as an object, even in a corner."""
_MAX_OVERHANG = 0.1
"""Fraction of a box's side that may lie beyond the frame without a note to the user."""
_TINT = np.array([255, 96, 0], np.float32)


def shape_mask(kind: ShapeKind, text: str, frame_size: tuple[int, int]) -> np.ndarray:
    """Rasterise a shape, antialiased.

    Numbers are fractions of the frame if all of them are at most 1 and at least one is written with a decimal point. Otherwise
    they are pixels. Fractions of x and widths are of the frame's width, those of y and heights of its height.

    Args:
        text: ``x,y,w,h`` for a box, ``cx,cy,rx,ry`` for an ellipse, ``x1,y1,x2,y2,...`` for a
            polygon.
        frame_size: height and width in pixels.
    """
    pairs = read_numbers(kind, text, frame_size)
    height, width = frame_size
    # The mask of a huge photograph is scaled down anyway, and would take gigabytes.
    step = math.ceil(math.sqrt(height * width / MAX_PIXELS))
    pairs, frame_size = pairs / step, (math.ceil(height / step), math.ceil(width / step))
    if kind == "ellipse":
        angles = np.linspace(0, 2 * np.pi, 256, endpoint=False)
        pairs = pairs[0] + pairs[1] * np.stack([np.cos(angles), np.sin(angles)], 1)
    mask = _draw_box(pairs, frame_size) if kind == "box" else _draw_polygon(pairs, frame_size)
    if not mask.any():
        raise MaskError(
            "the {kind} {numbers} is outside the {width}x{height} frame; give {form} inside it",
            kind=kind,
            numbers=text,
            width=width,
            height=height,
            form=_FORM[kind],
        )
    return mask


def box_notes(text: str, frame_size: tuple[int, int]) -> Iterator[Message]:
    """Yield a note if a box reaches far beyond the frame, and would fit if its numbers were two corners."""
    corner, sides = read_numbers("box", text, frame_size)
    frame = np.array(frame_size[::-1])
    are_corners = (corner < sides).all() and (sides <= frame).all()
    if are_corners and (corner + sides - frame > _MAX_OVERHANG * sides).any():
        yield Message(
            "the box {numbers} leaves the frame and is cut; its last two numbers are width and height, "
            "so if you meant two corners, write {box}",
            {"numbers": text, "box": ",".join(f"{n:.0f}" for n in (*corner, *sides - corner))},
        )


def _draw_box(pairs: np.ndarray, frame_size: tuple[int, int]) -> np.ndarray:
    """Draw a box, with the exact coverage of each pixel."""
    (x, y), (w, h) = pairs

    def coverage(begin: float, end: float, count: int) -> np.ndarray:
        pixel = np.arange(count)
        return np.clip(np.minimum(pixel + 1, end) - np.maximum(pixel, begin), 0, 1)

    covered = np.outer(coverage(y, y + h, frame_size[0]), coverage(x, x + w, frame_size[1]))
    return covered.astype(np.float32)


def _draw_polygon(points: np.ndarray, frame_size: tuple[int, int]) -> np.ndarray:
    height, width = frame_size
    canvas = np.zeros((height * _SUPERSAMPLING, width * _SUPERSAMPLING), np.uint8)
    limit = 4 * max(height, width)
    scaled = np.clip(points, -limit, limit) * _SUPERSAMPLING - 0.5
    fixed = np.rint(scaled * (1 << _SUBPIXEL_BITS)).astype(np.int32)
    cv2.fillPoly(canvas, [fixed], 255, shift=_SUBPIXEL_BITS)
    mask = cv2.resize(canvas, (width, height), interpolation=cv2.INTER_AREA)
    return mask.astype(np.float32) / 255


def read_numbers(
    kind: ShapeKind | Literal["point"], text: str, frame_size: tuple[int, int]
) -> np.ndarray:
    """Return the numbers of a shape in pixels, as pairs for x and y."""
    text = text.strip(" ()[]")
    # Four numbers between spaces or semicolons may have decimal commas. Otherwise commas separate the numbers.
    parts = re.split(r"\s*;\s*|\s+", text)
    if kind == "polygon" or len(parts) != 4 or any(part[-1:] == "," for part in parts):
        parts = re.split(r"\s*,\s*|\s+" if "," in text else r"\s*;\s*|\s+", text)
    try:
        values = [parse_number(p) for p in parts]
    except ValueError:
        values = []
    percentages = text.count("%")
    if percentages and any(v for p, v in zip(parts, values, strict=False) if "%" not in p):
        values = []
    is_polygon = len(values) >= 6 and len(values) % 2 == 0
    enough = is_polygon if kind == "polygon" else len(values) == len(_FORM[kind].split(","))
    if not enough or not all(abs(v) <= _MAX_COORDINATE for v in values):
        raise MaskError(
            "{numbers!r} is not a valid {kind}; write it as {form}, in pixels or fractions",
            numbers=text,
            kind=kind,
            form=_FORM[kind],
        )
    pairs = np.array(values, float).reshape(-1, 2)
    has_decimals = any(re.search("[.,]", part) for part in parts)
    if np.abs(pairs).max() <= 1 and (percentages or has_decimals):
        pairs = np.round(pairs * (frame_size[1], frame_size[0]), _DECIMALS)
    if kind in ("box", "ellipse") and (pairs[1] <= 0).any():
        raise MaskError(
            "the {kind} {numbers} has no area; its last two numbers must be above 0",
            kind=kind,
            numbers=text,
        )
    return pairs


def dilate(mask: np.ndarray, pixels: float) -> np.ndarray:
    """Grow a mask by a radius in pixels. A negative one shrinks it."""
    radius = round(abs(pixels))
    if radius == 0:
        return mask
    if radius >= np.hypot(*mask.shape):  # the disc covers the image from anywhere in it
        return np.full_like(mask, mask.max() if pixels > 0 else mask.min())
    y, x = np.mgrid[-radius : radius + 1, -radius : radius + 1]
    disc = (x * x + y * y <= (radius + 0.5) ** 2).astype(np.uint8)
    operation = cv2.dilate if pixels > 0 else cv2.erode
    return np.asarray(operation(np.ascontiguousarray(mask), disc), np.float32)


def feather(mask: np.ndarray, pixels: float, *, spares: bool = False) -> np.ndarray:
    """Soften a mask's edge outwards: 1 inside, falling to exactly 0 at ``pixels`` outside.

    The ramp is a raised cosine of the distance to the region, so the effect keeps its full strength inside, and nothing farther
    away is touched. A level between 0 and 1 stays where it is higher than the ramp. In a small hole the ramp is shorter, so
    that the excluded area is not edited.

    Args:
        spares: whether holes, and dents at the border, are treated as the outlines of objects, and get no ramp.
    """
    margin = round(pixels / _MAX_HOLE_RAMP) + 2  # a hole that is deeper has the whole ramp
    if pixels < _MIN_RAMP_PIXELS or (box := box_above(mask >= 0.5, 0, margin)) is None:
        return mask
    outside = (mask[box] < 0.5).astype(np.uint8)
    distance = cv2.distanceTransform(outside, cv2.DIST_L2, cv2.DIST_MASK_PRECISE)
    count, holes = cv2.connectedComponents(outside)
    holes = np.asarray(holes, np.int32)
    depths = np.full(count, distance.max() if count == 2 else 0, np.float32)
    if count > 2:
        np.maximum.at(depths, holes.ravel(), distance.ravel())
    if spares:
        borders = (holes[0], holes[-1], holes[:, 0], holes[:, -1])
        touched = sum(np.bincount(border, minlength=count) > 0 for border in borders)
        depths[(touched <= 1) | (mask.mean() > 1 - _MAX_SPARED_AREA)] = 0
    reach = np.clip(_MAX_HOLE_RAMP * depths, _MIN_RAMP_PIXELS, pixels)
    near = (distance > 0) & (distance < pixels)
    ramp = (distance == 0).astype(np.float32)
    ramp[near] = 0.5 * (1 + np.cos(np.pi * np.minimum(distance[near] / reach[holes[near]], 1)))
    feathered = mask.astype(np.float32)
    feathered[box] = np.maximum(feathered[box], ramp)
    return feathered


def overlay(rgb: np.ndarray, mask: np.ndarray) -> np.ndarray:
    """Tint and outline the mask in a frame, ``uint8 [H, W, 3]``, and dim the rest."""
    weight = mask[..., None].astype(np.float32)
    image = rgb.astype(np.float32)
    out = np.rint((1 - weight) * 0.55 * image + weight * (0.65 * image + 0.35 * _TINT))
    out = np.ascontiguousarray(out.clip(0, 255).astype(np.uint8))
    solid = (mask >= 0.5).view(np.uint8)
    outlines, _ = cv2.findContours(solid, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
    thickness = max(1, round(max(mask.shape) / 500))
    cv2.drawContours(out, outlines, -1, (255, 255, 255), thickness)
    return out
