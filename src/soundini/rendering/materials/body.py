"""Track a *thing*, such as a person or a car, through a shot, and measure what a shader needs to give it a material.

A :class:`Follower` returns a :class:`Pose` per frame, with smooth fields on a small square *grid* around the thing.
:meth:`Body.of` resamples those fields at full resolution. The unit of length is the thing's *size*, the square root of its area.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.boxes import Box
from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import blur, box_above, grey, read, scale, smoothstep
from soundini.base.resize import shrink
from soundini.rendering.materials import estimates
from soundini.rendering.materials.estimates import BAND_BLURS, GRID, PLATE, PREVIOUS_WEIGHT, remap
from soundini.rendering.materials.rim import remove_rim
from soundini.scene.footage import Seen
from soundini.scene.parts import FOREGROUND, PARTS

FRINGE = 0.035  # maximum distance that a material extends beyond a thing, relative to its size
_SQUARE_MARGIN = 1.3  # side of the square around a thing, relative to the thing's longer side
_SCENE_CONTRAST = 0.15
"""Factor that dims the background before optical flow, which would otherwise drag thin limbs along with the background."""
_MIN_FIGURE_SHARE = 0.55  # minimum fraction of a thing's mask that lies on figures
_MAX_FRAME_SHARE = 0.55  # maximum fraction of the frame that a thing's mask covers
_MAX_CONVEXITY = 0.97  # a mask that fills more of its convex hull is treated as a drawn shape
_ROW_LENGTH = 1024  # a thing's pixels are packed into rows; OpenCV needs sides below 32,767


@dataclass(frozen=True)
class Square:
    """A square in a frame, in pixels. It may reach beyond the frame."""

    x: float
    y: float
    side: float

    def cut(self, image: np.ndarray, pixels: int) -> np.ndarray:
        """Crop the square from an image, and resample it to ``pixels`` per side. Beyond the frame, the border repeats."""
        height, width = image.shape[:2]
        ratio = min(1.0, 1.5 * pixels / self.side)
        size = max(1, round(ratio * width)), max(1, round(ratio * height))
        ratios = np.array([[size[0] / width], [size[1] / height]])
        step = self.side / pixels
        matrix = ratios * [(step, 0, self.x + step / 2), (0, step, self.y + step / 2)]
        matrix[:, 2] -= 0.5
        return _warp(shrink(image, size), matrix, (pixels, pixels))

    def paste(self, image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
        """Invert :meth:`cut` for a frame whose height and width are ``size``. Beyond the square, the border repeats."""
        matrix = len(image) / self.side * np.array([(1, 0, 0.5 - self.x), (0, 1, 0.5 - self.y)])
        matrix[:, 2] -= 0.5
        return _warp(image, matrix, (size[1], size[0]), cubic=True)

    def in_box(self, box: Box) -> Square:
        """Return the same square relative to the top left corner of ``box``."""
        return Square(self.x - box.x, self.y - box.y, self.side)

    def to_grid(self, box: Box) -> np.ndarray:
        """Return the affine map from the pixels of a box to those of the grid."""
        step = GRID / self.side
        matrix = step * np.array([(1, 0, box.x - self.x + 0.5), (0, 1, box.y - self.y + 0.5)])
        return matrix - (0, 0, 0.5)

    def positions(self, pixels: int) -> np.ndarray:
        """Return the frame coordinates (x, y) of a grid over the square, ``[pixels, pixels, 2]``."""
        from_corner = (estimates.grid_indices(pixels) + 0.5) * (self.side / pixels)
        return cv2.add(from_corner, (self.x, self.y, 0, 0))


@dataclass(frozen=True, eq=False)
class Pose:
    """A thing in one frame. Unless said otherwise, its fields lie on the grid over ``square``.

    Args:
        box: the thing's bounding box.
        view: the slightly larger box that a material on it may cover.
        size: the square root of the thing's area in pixels, smoothed over time.
        skin: texture coordinates, which move with the thing's surface.
        form: four channels: the normal (x, y) and the thickness of the inflated outline, and the height from 0 at the foot to 1.
        face: 1 on a person's face, or on the high-contrast features of any other thing.
        log_light: its log brightness in the pixels of ``view``, smoothed over time.
        light: that brightness under three blurs, and its local contrast.
        behind: the square as a clean plate without the thing, ``uint8``. If none was requested, it still shows the thing.
        solid: 255 on the thing, in the pixels of ``view``.
    """

    square: Square
    box: Box
    view: Box
    size: float
    skin: np.ndarray
    form: np.ndarray
    face: np.ndarray
    log_light: np.ndarray
    light: np.ndarray
    behind: np.ndarray
    solid: np.ndarray


class Follower:
    """Tracks a thing through the frames of one shot. Call it with each frame in turn."""

    def __init__(self) -> None:
        self._previous: Pose | None = None
        self._previous_scene = self._previous_figure = np.empty(0)
        self._is_person = False

    def __call__(
        self, seen: Seen, source: np.ndarray, mask: np.ndarray, *, is_clear: bool = True
    ) -> Pose | None:
        """Return the thing's pose in the next frame, or None if the mask is empty.

        Args:
            seen: the unedited frame. The latest frame with mattes decides whether the thing is a person.
            source: the frame with the edits of earlier sounds, which show through a transparent material.
            is_clear: whether the material is transparent, so that the scene behind the thing must be estimated.
        """
        if (around := box_above(mask, 0, 2)) is None:
            return None
        if seen.mattes is not None:
            self._is_person = _is_person(seen.mattes.parts, seen.stage.inside(mask))
        previous, solid = self._previous, np.zeros(mask.shape, np.uint8)
        solid[around] = estimates.solid_mask(mask[around])
        box = Box(*cv2.boundingRect(solid))
        side = _SQUARE_MARGIN * max(box.width, box.height, 8)
        square = Square(box.x + (box.width - side) / 2, box.y + (box.height - side) / 2, side)
        size = max(4.0, float(np.sqrt(cv2.countNonZero(solid))))
        if previous:
            size = 0.85 * previous.size + 0.15 * size
        pad = round(FRINGE * size) + 3
        left, top = max(0, box.x - pad), max(0, box.y - pad)
        right, bottom = min(mask.shape[1], box.right + pad), min(len(mask), box.bottom + pad)
        view = Box(left, top, right - left, bottom - top)

        # Measure this frame alone.
        unit, positions = size * GRID / side, square.positions(GRID)
        inside = square.cut(255 * solid, GRID).astype(np.float32) / 255
        scene = shrink(square.cut(seen.picture, PLATE), (GRID, GRID))
        dimming = _SCENE_CONTRAST + (1 - _SCENE_CONTRAST) * blur(inside, 0.9)
        figure = cv2.convertScaleAbs(scale(scene.astype(np.float32), dimming))
        brightness = grey(seen.picture[top:bottom, left:right]).astype(np.float32)
        log_light = np.log(brightness / 255 + 0.08)
        find_face = estimates.find_face if self._is_person else estimates.find_features
        skin, face = positions / size, find_face(scene, inside, unit)
        heights = (box.bottom - positions[..., 1]) / box.height
        form = np.dstack([estimates.inflate(inside, unit), heights])

        # Smooth the measurements over time, with the previous pose warped along the optical flow.
        if previous:
            core = cv2.erode(inside, np.ones((3, 3))) + 0.01 * inside
            flow = estimates.flow_around(inside, figure, self._previous_figure)
            back = estimates.grid_indices(GRID) + estimates.blur_within(flow, core, 0.012 * unit)
            skin += estimates.relax_texture(remap(previous.skin, back) - skin, inside, unit)
            form += PREVIOUS_WEIGHT * (remap(previous.form, back) - form)
            face += PREVIOUS_WEIGHT * (remap(previous.face, back) - face)
            then = previous.square.in_box(previous.view)
            back = cv2.add((back + 0.5) * (then.side / GRID), (then.x - 0.5, then.y - 0.5, 0, 0))
            back = _warp(back, square.to_grid(view), (view.width, view.height))
            earlier_light = remap(previous.log_light, back, cubic=True)
            log_light = estimates.steady_light(log_light, earlier_light)

        light = estimates.light_bands(square.in_box(view).cut(log_light, GRID), inside, unit)
        behind = self._clean_plate(square.cut(source, PLATE), scene, inside) if is_clear else scene
        solid = 255 * solid[top:bottom, left:right]
        pose = Pose(square, box, view, size, skin, form, face, log_light, light, behind, solid)
        self._previous, self._previous_figure, self._previous_scene = pose, figure, scene
        return pose

    def _clean_plate(self, plate: np.ndarray, scene: np.ndarray, inside: np.ndarray) -> np.ndarray:
        """Replace the thing with what earlier frames showed behind it, or else with a guess."""
        behind = plate.astype(np.float32)
        hidden = cv2.dilate(cv2.resize(inside, (PLATE, PLATE)), np.ones((9, 9)))
        if self._previous is None or len(self._previous.behind) != PLATE:
            behind = estimates.guess_behind(behind, hidden > 0.01)
        else:
            flow = estimate_flow(scene, self._previous_scene, "rough")
            motion = estimates.fit_scene_motion(flow, inside)
            earlier = _warp(self._previous.behind, motion, (PLATE, PLATE), cubic=True)
            behind = cv2.blendLinear(earlier.astype(np.float32), behind, hidden, 1 - hidden)
        return cv2.convertScaleAbs(behind.clip(0))


@dataclass(frozen=True, eq=False)
class Body:
    """A thing that is ready to be shaded. Only the pixels on it and at its edge are measured.

    Args:
        source: the frame within the pose's view, ``uint8 [h, w, 3]``.
        scene: the whole frame in [0, 1], for reflections, ``[3, 8, 12]``.
        points: the flat index of each measured pixel in the view. The last index is repeated to pad its row.
        matte: 1 on the thing, with a sharp edge.
        allowed: the maximum opacity of the material per pixel.
        outside: the distance from the thing, relative to its size.
        skin, form, face: see :class:`Pose`.
        bands: the thing's original shading in frequency bands from fine to broad, divided by the local contrast.
        fine_relief: the surface slope of the finest details, with brightness taken as height.
        relief: the same slope for larger features, such as folds.
        position: coordinates in the pose's square, from -1 to 1.
        exposure: see :func:`~soundini.scene.stock.exposure_of`.

    Shape:
        ``points`` to ``position``: ``[rows, 1024]``, or ``[C, rows, 1024]`` with several channels.
    """

    pose: Pose
    source: np.ndarray
    scene: np.ndarray
    points: np.ndarray
    matte: np.ndarray
    allowed: np.ndarray
    outside: np.ndarray
    skin: np.ndarray
    form: np.ndarray
    face: np.ndarray
    bands: np.ndarray
    fine_relief: np.ndarray
    relief: np.ndarray
    position: np.ndarray
    exposure: float

    @classmethod
    def of(
        cls,
        pose: Pose,
        source: np.ndarray,
        mask: np.ndarray,
        *,
        spills: bool,
        exposure: float = 1.0,
    ) -> Body:
        """Measure a thing at the pixels of ``pose.view``.

        Args:
            spills: whether pixels outside the mask may change.
        """
        view, pixels = pose.view, pose.size
        in_view = np.s_[view.y : view.bottom, view.x : view.right]
        image, mask = source[in_view], mask[in_view]
        outside = cv2.distanceTransform(255 - pose.solid, cv2.DIST_L2, 3)
        points = np.flatnonzero(outside < FRINGE * pixels + 2)
        padding = -len(points) % _ROW_LENGTH
        points = np.pad(points, (0, padding), mode="edge").reshape(-1, _ROW_LENGTH)
        rows, columns = np.divmod(points.astype(np.int32), view.width)
        to_grid = pose.square.to_grid(view).astype(np.float32)
        positions = np.array([columns, rows], np.float32) * to_grid[0, 0]
        positions += to_grid[:, 2, None, None]
        # Masks are often a little too tight, and a rim of the old colour would give the edit away.
        edge = blur(pose.solid / np.float32(255), max(0.9, 0.006 * pixels)).take(points)

        def read_grid(fields: np.ndarray) -> np.ndarray:
            """Sample up to four fields of the grid at the measured pixels. Four take no longer than one."""
            return np.array(cv2.split(read(fields, positions[1], positions[0])))

        *blurs, contrast = read_grid(pose.light)
        # At the outline and beyond it, the frame shows the scene rather than the thing.
        contrast /= smoothstep(edge, 0.3, 0.95) + 1e-3
        log_light = cv2.bilateralFilter(pose.log_light, 5, 0.12, 2)
        bands = -np.diff([log_light.take(points), *blurs], axis=0) / contrast

        def slope(gradient: np.ndarray, blurred: float) -> np.ndarray:
            """Limit steep gradients: they usually come from changes of colour rather than of shape."""
            steep = gradient * (blurred / contrast)
            return steep / np.sqrt(1 + 4 * (steep**2).sum(0))

        sigma = max(0.7, BAND_BLURS[0] * pixels)
        finest, fine = (
            np.stack([each.take(points) for each in _gradient(blur(log_light, share * sigma))])
            for share in (0.4, 1)
        )
        # The gradient of an enlarged grid would show its cells.
        slopes = [each for band in cv2.split(pose.light)[:2] for each in _gradient(band)]
        middle, wide = np.split(read_grid(cv2.merge(slopes)), 2)
        cells = pixels * GRID / pose.square.side
        return cls(
            pose,
            remove_rim(image, outside, FRINGE * pixels + 2) if spills else image,
            _to_planes(cv2.resize(shrink(source, (48, 32)), (12, 8), interpolation=cv2.INTER_AREA)),
            points,
            matte=smoothstep(edge, 0.08, 0.55),
            allowed=np.full_like(edge, mask.max()) if spills else mask.take(points),
            outside=outside.take(points) / pixels,
            skin=read_grid(pose.skin),
            form=read_grid(pose.form),
            face=read_grid(pose.face)[0],
            bands=1.5 * np.tanh(bands / 1.5),
            fine_relief=slope(finest, sigma) + slope(fine, 1.5 * sigma),
            relief=slope(middle, BAND_BLURS[1] * cells) + slope(wide, BAND_BLURS[2] * cells),
            position=(positions + 0.5) * (2 / GRID) - 1,
            exposure=exposure,
        )

    @property
    def pixels(self) -> float:
        """The thing's size in pixels."""
        return self.pose.size

    @property
    def unit(self) -> float:
        """The thing's size in the coordinates of ``position``."""
        return 2 * self.pose.size / self.pose.square.side

    @property
    def colours(self) -> np.ndarray:
        """The source at the measured pixels, in [0, 1]."""
        return _to_planes(self.source.reshape(-1, 3).take(self.points, 0))

    @cached_property
    def behind(self) -> np.ndarray:
        """The pose's square without the thing, in [0, 1]."""
        return _to_planes(self.pose.behind)

    def to_image(self, values: np.ndarray, background: np.ndarray | None = None) -> np.ndarray:
        """Return an image of the view, ``[h, w, C]``, with values at the measured pixels. The rest is black by default."""
        shape = *self.source.shape[:2], len(values)
        result = np.zeros(shape, values.dtype) if background is None else background.copy()
        for channel, plane in zip(result.reshape(-1, len(values)).T, values, strict=True):
            channel[self.points] = plane
        return result


def outlines_thing(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask follows the outline of a thing. ``parts`` are the scene parser's class probabilities.

    A box, an ellipse or another convex shape does not: with a material, it would look like a slab.
    """
    if not covers_figures(parts, mask) or mask.mean() > _MAX_FRAME_SHARE:
        return False
    solid = estimates.solid_mask(mask)
    hull = cv2.convexHull(cv2.findNonZero(solid))
    return cv2.countNonZero(solid) < _MAX_CONVEXITY * cv2.contourArea(hull)


def covers_figures(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is mostly on figures, and not on scenery."""
    weights = cv2.resize(mask, parts.shape[:0:-1], interpolation=cv2.INTER_AREA)
    figures = parts[np.isin(PARTS, (*FOREGROUND, "other"))].sum(0)
    return bool((figures * weights).sum() > _MIN_FIGURE_SHARE * weights.sum())


def _is_person(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a thing is mostly a person. The face finder, run on a horse and rider, would pick the brown horse."""
    person = parts[PARTS.index("person")]
    weights = shrink(mask, person.shape[::-1])
    return bool((person * weights).sum() > 0.5 * weights.sum())


def _to_planes(image: np.ndarray) -> np.ndarray:
    """Turn ``uint8 [H, W, C]`` into ``[C, H, W]`` in [0, 1]."""
    return np.array(cv2.split(image), np.float32) / 255


def _warp(
    image: np.ndarray, matrix: np.ndarray, size: tuple[int, int], *, cubic: bool = False
) -> np.ndarray:
    flags = cv2.WARP_INVERSE_MAP | (cv2.INTER_CUBIC if cubic else cv2.INTER_LINEAR)
    return cv2.warpAffine(image, matrix, size, flags=flags, borderMode=cv2.BORDER_REPLICATE)


def _gradient(field: np.ndarray) -> list[np.ndarray]:
    return [cv2.Sobel(field, cv2.CV_32F, *axis, scale=1 / 8) for axis in ((1, 0), (0, 1))]
