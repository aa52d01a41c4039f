"""Follow a thing through a shot, and measure what a shader needs of it: its form, its relief, and what is behind it."""

from dataclasses import dataclass
from functools import cache, cached_property

import cv2
import numpy as np

from soundini.base.boxes import Box
from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import blur, box_above, grey, read, scale, smoothstep
from soundini.base.resize import shrink
from soundini.rendering.materials.rim import remove_rim
from soundini.scene.footage import Seen
from soundini.scene.parts import FOREGROUND, PARTS

GRID = 192
"""Side in pixels of the square around a thing, in which it is followed and its smooth fields are computed."""
PLATE = 2 * GRID
"""The same for the picture of what is behind it."""
MARGIN = 1.3
"""Side of that square, in longer sides of the thing."""
SOLID = 0.97
"""Share of a mask's highest level from which a pixel is no part of its feather."""
DEEP = 0.03
"""Widest feather that is taken off a mask, as a share of its shorter side."""
CRUMB = 0.006
"""Share of a thing's area below which a hole in its mask, or a loose piece, is taken for a flaw."""
MOSTLY = 0.55
"""Least share of figures in the mask of a thing, and its largest share of the frame."""
CONVEX = 0.97
"""Share of its convex hull from which a mask counts as a drawn shape."""
BANDS = (0.006, 0.016, 0.05, 0.2)
"""Blurs that divide a thing's light into bands, in sizes of the thing."""
FRINGE = 0.035
"""Distance up to which a material may stand out from a thing, in the same unit."""
LEAST_CONTRAST = 0.1
"""Added to the local contrast, by which light is divided. Without it, the noise of a plain surface would become its relief."""
MEMORY = 0.75
"""Weight of the frame before in the form and the light of a thing. Masks tremble, and a mirror shows the footage's grain."""
CHANGED = 0.16
"""Difference in log brightness from which the frame before is not trusted."""
DIMMED = 0.15
"""Contrast that the scene keeps while the flow of a thing is found. Otherwise it would drag thin limbs along."""
FLOW_MARGIN = 16
"""Margin around a thing, in pixels of the grid, beyond which no flow is computed."""
SKIN_HUES = (0.04, 0.1)
"""Logarithms of the ratio of red to green between which a colour becomes that of skin, of any tone."""
STRIKING = (0.85, 1.35)
"""Local contrast, relative to a thing's mean, between which a place becomes one of its features."""
FREE_STRETCH = 0.25
"""Distortion up to which a texture follows the flow exactly. Beyond it, it slides until it is smooth again."""
ROW = 1024
"""The measured pixels of a thing are laid out in rows of this length. OpenCV takes no side of 32,767 or more."""


@dataclass(frozen=True)
class Square:
    """A square in a frame, in pixels. It may reach beyond the frame."""

    x: float
    y: float
    side: float

    def cut(self, picture: np.ndarray, pixels: int) -> np.ndarray:
        """Resample what lies in the square. Beyond the frame, its border goes on."""
        height, width = picture.shape[:2]
        ratio = min(1.0, 1.5 * pixels / self.side)
        size = max(1, round(ratio * width)), max(1, round(ratio * height))
        ratios = np.array([[size[0] / width], [size[1] / height]])
        step = self.side / pixels
        matrix = ratios * [(step, 0, self.x + step / 2), (0, step, self.y + step / 2)]
        matrix[:, 2] -= 0.5
        return _warped(shrink(picture, size), matrix, (pixels, pixels))

    def paste(self, picture: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
        """Invert :meth:`cut` for a frame of some height and width. The picture's border goes on."""
        matrix = len(picture) / self.side * np.array([(1, 0, 0.5 - self.x), (0, 1, 0.5 - self.y)])
        matrix[:, 2] -= 0.5
        return _warped(picture, matrix, (size[1], size[0]), cubic=True)

    def in_box(self, box: Box) -> Square:
        """Return the same square in a part of the frame."""
        return Square(self.x - box.x, self.y - box.y, self.side)

    def to_grid(self, box: Box) -> np.ndarray:
        """Return the affine map from the pixels of a box to those of the grid."""
        step = GRID / self.side
        matrix = step * np.array([(1, 0, box.x - self.x + 0.5), (0, 1, box.y - self.y + 0.5)])
        return matrix - (0, 0, 0.5)

    def places(self, pixels: int) -> np.ndarray:
        """Return x and y in the frame of a grid over the square, ``[pixels, pixels, 2]``."""
        return cv2.add((_indices(pixels) + 0.5) * (self.side / pixels), (self.x, self.y, 0, 0))


@dataclass(frozen=True, eq=False)
class Pose:
    """A thing in one frame, on grids over a square around it.

    Args:
        box: what it covers.
        view: what a material on it may cover.
        size: the root of its area in pixels, steadied. It is the unit of all lengths on it.
        skin: position of each pixel on its surface, which moves with it.
        form: x and y of the normal of its inflated outline, its thickness, and its height from 0 at the foot to 1.
        face: 1 on a person's face, or on the features of anything else.
        own: its log brightness in the pixels of ``view``, steadied.
        light: the same under three blurs, and its local contrast.
        behind: the scene without it, ``uint8``, if that was asked for; otherwise with it.
        solid: 255 on it, in the pixels of ``view``.
    """

    square: Square
    box: Box
    view: Box
    size: float
    skin: np.ndarray
    form: np.ndarray
    face: np.ndarray
    own: np.ndarray
    light: np.ndarray
    behind: np.ndarray
    solid: np.ndarray


class Follower:
    """Follows a thing through the frames of one shot."""

    def __init__(self) -> None:
        self._before: tuple[Pose, np.ndarray, np.ndarray] | None = None
        self._is_person = False

    def __call__(
        self, seen: Seen, source: np.ndarray, mask: np.ndarray, *, is_clear: bool = True
    ) -> Pose | None:
        """Return the thing's pose in the next frame, or None if the mask is empty.

        Args:
            seen: the last frame that had mattes tells whether the thing is a person.
            source: the frame with what earlier effects did, which is seen through a clear thing.
            is_clear: whether to make up the scene behind it.
        """
        if (around := box_above(mask, 0, 2)) is None:
            return None
        if seen.mattes is not None:
            self._is_person = _is_person(seen.mattes.parts, seen.stage.inside(mask))
        solid = np.zeros(mask.shape, np.uint8)
        solid[around] = _solid(mask[around])
        box = Box(*cv2.boundingRect(solid))
        side = MARGIN * max(box.width, box.height, 8)
        square = Square(box.x + (box.width - side) / 2, box.y + (box.height - side) / 2, side)
        size = max(4.0, float(np.sqrt(cv2.countNonZero(solid))))
        if self._before is not None:
            size = 0.85 * self._before[0].size + 0.15 * size
        unit = size * GRID / side
        inside = square.cut(255 * solid, GRID).astype(np.float32) / 255
        pad = round(FRINGE * size) + 3
        left, top = max(0, box.x - pad), max(0, box.y - pad)
        right, bottom = min(mask.shape[1], box.right + pad), min(len(mask), box.bottom + pad)
        view = Box(left, top, right - left, bottom - top)
        own = _log_light(seen.picture[top:bottom, left:right])
        scene = shrink(square.cut(seen.picture, PLATE), (GRID, GRID))
        face = (_face if self._is_person else _features)(scene, inside, unit)
        places = square.places(GRID)
        skin = places / size
        form = np.dstack(
            [_inflated(inside, unit), (box.y + box.height - places[..., 1]) / box.height]
        )
        dimming = DIMMED + (1 - DIMMED) * blur(inside, 0.9)
        figure = cv2.convertScaleAbs(scale(scene.astype(np.float32), dimming))
        if self._before is not None:
            before, earlier_figure, _ = self._before
            core = cv2.erode(inside, np.ones((3, 3))) + 0.01 * inside
            flow = _within(_flow_around(inside, figure, earlier_figure), core, 0.012 * unit)
            back = _indices(GRID) + flow
            skin += _relaxed(_moved(before.skin, back) - skin, inside, unit)
            form += MEMORY * (_moved(before.form, back) - form)
            face += MEMORY * (_moved(before.face, back) - face)
            then = before.square.in_box(before.view)
            back = cv2.add((back + 0.5) * (then.side / GRID), (then.x - 0.5, then.y - 0.5, 0, 0))
            back = _warped(back, square.to_grid(view), (view.width, view.height))
            own = _steadied(own, _moved(before.own, back, cubic=True))
        light = _light(square.in_box(view).cut(own, GRID), inside, unit)
        plate = self._behind(square.cut(source, PLATE), scene, inside) if is_clear else scene
        pose = Pose(
            square,
            box,
            view,
            size,
            skin,
            form,
            face,
            own,
            light,
            plate,
            255 * solid[top:bottom, left:right],
        )
        self._before = pose, figure, scene
        return pose

    def _behind(self, plate: np.ndarray, scene: np.ndarray, inside: np.ndarray) -> np.ndarray:
        """Replace the thing with what earlier frames showed there, or else with a guess."""
        behind = plate.astype(np.float32)
        hidden = cv2.dilate(cv2.resize(inside, (PLATE, PLATE)), np.ones((9, 9)))
        if self._before is None or len(self._before[0].behind) != PLATE:
            behind = _mirrored(behind, hidden > 0.01)
        else:
            before, _, earlier_scene = self._before
            motion = _scene_motion(estimate_flow(scene, earlier_scene, "rough"), inside)
            known = _warped(before.behind, motion, (PLATE, PLATE), cubic=True)
            behind = cv2.blendLinear(known.astype(np.float32), behind, hidden, 1 - hidden)
        return cv2.convertScaleAbs(behind.clip(0))


@dataclass(frozen=True, eq=False)
class Body:
    """A thing that is ready to be shaded. Only the pixels on it and at its edge are measured.

    Args:
        source: the picture of its view, ``uint8 [h, w, 3]``.
        scene: the whole frame in [0, 1], for reflections, ``[3, 8, 12]``.
        points: number of each measured pixel in the view. The last one is repeated to fill its row.
        matte: 1 = the thing, with a sharp edge.
        allowed: how much a pixel may change.
        outside: distance from the thing, in its sizes.
        skin: see :class:`Pose`.
        form: see :class:`Pose`.
        face: see :class:`Pose`.
        bands: its own light from fine to broad, in units of the local contrast.
        fine_relief: the slope of its finest details, as if brighter were nearer.
        relief: the same of its folds.
        place: in its square, from -1 to 1.
        exposure: see :func:`~soundini.scene.stock.exposure_of`.

    Shape:
        ``points`` to ``place``: ``[rows, ROW]``, or ``[C, rows, ROW]`` with several channels.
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
    place: np.ndarray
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
        """Measure a thing in its view.

        Args:
            spills: whether pixels outside the mask may change.
        """
        view, pixels = pose.view, pose.size
        inside = np.s_[view.y : view.bottom, view.x : view.right]
        outside = cv2.distanceTransform(255 - pose.solid, cv2.DIST_L2, 3)
        points = np.flatnonzero(outside < FRINGE * pixels + 2)
        points = np.pad(points, (0, -len(points) % ROW), mode="edge").reshape(-1, ROW)
        rows, columns = np.divmod(points.astype(np.int32), view.width)
        to_grid = pose.square.to_grid(view).astype(np.float32)
        at = np.array([columns, rows], np.float32) * to_grid[0, 0] + to_grid[:, 2, None, None]
        # Masks are often a little too tight, and a rim of the old colour would give the edit away.
        edge = blur(pose.solid / np.float32(255), max(0.9, 0.006 * pixels)).take(points)

        def measured(fields: np.ndarray) -> np.ndarray:
            """Read up to four fields of the grid, which takes as long as one."""
            return np.array(cv2.split(read(fields, at[1], at[0])))

        *blurs, contrast = measured(pose.light)
        # At the outline and beyond it, the picture shows the scene rather than the thing.
        contrast /= smoothstep(edge, 0.3, 0.95) + 1e-3
        own = cv2.bilateralFilter(pose.own, 5, 0.12, 2)
        bands = -np.diff([own.take(points), *blurs], axis=0) / contrast

        def slope(gradient: np.ndarray, blurred: float) -> np.ndarray:
            """Limit steep gradients: they are edges of paint rather than of form."""
            steep = gradient * (blurred / contrast)
            return steep / np.sqrt(1 + 4 * (steep**2).sum(0))

        sigma = max(0.7, BANDS[0] * pixels)
        finest, fine = (
            np.stack([each.take(points) for each in _gradient(blur(own, share * sigma))])
            for share in (0.4, 1)
        )
        # The gradient of an enlarged grid would show its cells.
        slopes = [each for band in cv2.split(pose.light)[:2] for each in _gradient(band)]
        middle, wide = np.split(measured(cv2.merge(slopes)), 2)
        cells = pixels * GRID / pose.square.side
        return cls(
            pose,
            remove_rim(source[inside], outside, FRINGE * pixels + 2) if spills else source[inside],
            _planes(cv2.resize(shrink(source, (48, 32)), (12, 8), interpolation=cv2.INTER_AREA)),
            points,
            matte=smoothstep(edge, 0.08, 0.55),
            allowed=np.full_like(edge, mask[inside].max()) if spills else mask[inside].take(points),
            outside=outside.take(points) / pixels,
            skin=measured(pose.skin),
            form=measured(pose.form),
            face=measured(pose.face)[0],
            bands=1.5 * np.tanh(bands / 1.5),
            fine_relief=slope(finest, sigma) + slope(fine, 1.5 * sigma),
            relief=slope(middle, BANDS[1] * cells) + slope(wide, BANDS[2] * cells),
            place=(at + 0.5) * (2 / GRID) - 1,
            exposure=exposure,
        )

    @property
    def pixels(self) -> float:
        """Its size in pixels."""
        return self.pose.size

    @property
    def unit(self) -> float:
        """Its size in the coordinates of ``place``."""
        return 2 * self.pose.size / self.pose.square.side

    @property
    def colours(self) -> np.ndarray:
        """The source at the measured pixels, in [0, 1]."""
        return _planes(self.source.reshape(-1, 3).take(self.points, 0))

    @cached_property
    def behind(self) -> np.ndarray:
        """Its square without it, in [0, 1]."""
        return _planes(self.pose.behind)

    def scattered(self, values: np.ndarray, picture: np.ndarray | None = None) -> np.ndarray:
        """Return a picture of the view, ``[h, w, C]``, with values at the measured pixels. It is black by default."""
        shape = *self.source.shape[:2], len(values)
        result = np.zeros(shape, values.dtype) if picture is None else picture.copy()
        for channel, plane in zip(result.reshape(-1, len(values)).T, values, strict=True):
            channel[self.points] = plane
        return result


def outlines_thing(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask follows the outline of a thing, given the shares of the parts of its frame.

    A box, an ellipse or another shape without dents does not: it would become a slab.
    """
    if not covers_figures(parts, mask) or mask.mean() > MOSTLY:
        return False
    solid = _solid(mask)
    hull = cv2.convexHull(cv2.findNonZero(solid))
    return cv2.countNonZero(solid) < CONVEX * cv2.contourArea(hull)


def covers_figures(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is mostly on figures, and not on scenery."""
    weights = cv2.resize(mask, parts.shape[:0:-1], interpolation=cv2.INTER_AREA)
    figures = parts[np.isin(PARTS, (*FOREGROUND, "other"))].sum(0)
    return bool((figures * weights).sum() > MOSTLY * weights.sum())


def _is_person(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a thing is mostly a person. A brown horse would be taken for its rider's face."""
    person = parts[PARTS.index("person")]
    weights = shrink(mask, person.shape[::-1])
    return bool((person * weights).sum() > 0.5 * weights.sum())


def _solid(mask: np.ndarray) -> np.ndarray:
    """Return the pixels of a thing: all that its mask outlines at half level, less a feather that runs all around it.

    Where a follower is unsure, its matte crumbles. So small holes are filled, and crumbs are dropped unless they are near.
    """
    highest = mask.max()
    likely = (mask >= highest / 2).view(np.uint8)
    crumb = CRUMB * cv2.countNonZero(likely)
    _draw_small(likely, crumb, 1)
    is_full = mask >= SOLID * highest
    depth = cv2.distanceTransform(likely, cv2.DIST_L2, 3)
    beyond = cv2.distanceTransform((~is_full).view(np.uint8), cv2.DIST_L2, 3)
    rim = beyond[(depth > 0) & (depth < 1.5)]
    feather = np.quantile(rim, 0.25) if len(rim) else 0
    widest = min(feather, 2 + DEEP * min(cv2.boundingRect(likely)[2:]))
    # Every matte fades over one pixel, which is no feather.
    solid = ((depth > np.clip(3 * (feather - 1), 0, widest)) | is_full).view(np.uint8)
    whole = solid.copy()
    _draw_small(whole, crumb, 0)
    reach = 1 + 4 * round(crumb**0.5)
    return solid & cv2.dilate(whole, np.ones((reach, reach), np.uint8)) if whole.any() else solid


def _draw_small(mask: np.ndarray, area: float, level: int) -> None:
    """Fill a mask's holes below some area with 1, or such pieces of it with 0."""
    outlines, tree = cv2.findContours(mask, cv2.RETR_CCOMP, cv2.CHAIN_APPROX_SIMPLE)
    for outline, (*_, parent) in zip(outlines, tree[0], strict=True):
        if (parent >= 0) == level and cv2.contourArea(outline) < area:
            cv2.drawContours(mask, [outline], 0, (level,), cv2.FILLED)


def _planes(picture: np.ndarray) -> np.ndarray:
    """Turn ``uint8 [H, W, C]`` into ``[C, H, W]`` in [0, 1]."""
    return np.array(cv2.split(picture), np.float32) / 255


@cache
def _indices(side: int) -> np.ndarray:
    return np.dstack([*np.indices((side, side), np.float32)[::-1]])


def _warped(
    picture: np.ndarray, matrix: np.ndarray, size: tuple[int, int], *, cubic: bool = False
) -> np.ndarray:
    flags = cv2.WARP_INVERSE_MAP | (cv2.INTER_CUBIC if cubic else cv2.INTER_LINEAR)
    return cv2.warpAffine(picture, matrix, size, flags=flags, borderMode=cv2.BORDER_REPLICATE)


def _moved(field: np.ndarray, back: np.ndarray, *, cubic: bool = False) -> np.ndarray:
    how = cv2.INTER_CUBIC if cubic else cv2.INTER_LINEAR
    return cv2.remap(field, back, None, how, borderMode=cv2.BORDER_REPLICATE)  # pyright: ignore[reportCallIssue, reportArgumentType]


def _gradient(field: np.ndarray) -> list[np.ndarray]:
    return [cv2.Sobel(field, cv2.CV_32F, *axis, scale=1 / 8) for axis in ((1, 0), (0, 1))]


def _log_light(picture: np.ndarray) -> np.ndarray:
    return np.log(grey(picture).astype(np.float32) / 255 + 0.08)


def _filled(field: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Continue a field ``[H, W]`` or ``[H, W, C]`` smoothly where its weight is 0."""
    if len(field) < 2:
        return field
    coarse = cv2.pyrDown(weight)
    mean = _times(cv2.pyrDown(_times(field, weight)), 1 / (coarse + 1e-12))
    around = cv2.pyrUp(_filled(mean, np.minimum(4 * coarse, 1)), dstsize=weight.shape[::-1])
    return around + _times(field - around, weight)


def _times(field: np.ndarray, factor: np.ndarray) -> np.ndarray:
    """Multiply each channel of a field. Broadcasting over a few channels takes five times as long."""
    return field * (factor if field.ndim == 2 else cv2.merge([factor] * field.shape[2]))


def _mirrored(picture: np.ndarray, hidden: np.ndarray) -> np.ndarray:
    """Guess what a thing hides, by mirroring its surroundings at its outline. A smooth guess would make glass look like paint."""
    if hidden.all():
        return picture
    depth = cv2.distanceTransform(hidden.view(np.uint8), cv2.DIST_L2, 5)
    down, right = np.gradient(blur(depth**2, 3))
    guess = _moved(
        _filled(picture, (~hidden).astype(np.float32)), _indices(PLATE) - np.dstack([right, down])
    )
    return np.where(hidden[..., None], guess, picture)


def _within(field: np.ndarray, weight: np.ndarray, sigma: float) -> np.ndarray:
    """Blur a field by weights, and continue it where they are 0."""
    if sigma > 4 and len(field) % 2 == 0:
        half = cv2.pyrDown(weight)
        mean = _times(cv2.pyrDown(_times(field, weight)), 1 / (half + 1e-12))
        return cv2.pyrUp(_within(mean, half, sigma / 2))
    total = blur(weight, sigma)
    mean = _times(blur(_times(field, weight), sigma), 1 / (total + 1e-12))
    return _filled(mean, np.minimum(20 * total, 1))


def _flow_around(inside: np.ndarray, figure: np.ndarray, earlier: np.ndarray) -> np.ndarray:
    """Return the flow from a figure to the frame before. It is 0 far from the figure."""
    flow = np.zeros((GRID, GRID, 2), np.float32)
    box = box_above(inside, 0, FLOW_MARGIN) or np.s_[:, :]
    flow[box] = estimate_flow(figure[box], earlier[box], "rough")
    return flow


def _steadied(own: np.ndarray, earlier: np.ndarray) -> np.ndarray:
    """Mix a thing's light with that of the frame before, which was moved onto it, as far as the two agree."""
    change = earlier - own
    error = blur(change * change, max(1.0, max(own.shape) / GRID))
    return own + MEMORY * np.exp(-error / CHANGED**2) * change


def _face(picture: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Guess where a person's face is: the highest large patch in the colour of skin."""
    red, green, blue = cv2.split(np.log(blur(picture, 1.0) + np.float32(10)))
    skin = inside * smoothstep(red - green, *SKIN_HUES) * (green - blue > -0.15)
    reach = np.ones((1 + 2 * round(0.03 * unit),) * 2, np.uint8)
    patches = cv2.morphologyEx((skin > 0.5).view(np.uint8), cv2.MORPH_CLOSE, reach)
    depth = cv2.distanceTransform(patches, cv2.DIST_L2, 3)
    places = _indices(GRID)
    best = np.unravel_index((depth * np.exp(-2 * places[..., 1] / unit)).argmax(), depth.shape)
    radius = float(np.clip(depth[best], 0.11 * unit, 0.4 * unit))
    x, y = places[best].tolist()
    distance = cv2.magnitude(places[..., 0] - x, 0.8 * (places[..., 1] - y - 0.2 * radius))
    near_skin = smoothstep(blur(patches.astype(np.float32), 0.3 * radius), 0.1, 0.6)
    return smoothstep(distance / radius, 1.5, 1.0) * near_skin


def _features(picture: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Find what a thing is known by, such as eyes, a muzzle or wheels: where it has more contrast than elsewhere."""
    light = grey(picture).astype(np.float32)
    core = cv2.erode(inside, np.ones((5, 5))) + 1e-3 * inside
    detail = _within(light, core, 0.008 * unit) - _within(light, core, 0.04 * unit)
    contrast = np.sqrt(_within(detail**2, core, 0.08 * unit))
    usual = float((contrast * core).sum() / (core.sum() + 1e-6)) + 1
    return smoothstep(contrast / usual, *STRIKING)


def _light(own: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    core = cv2.erode(inside, np.ones((3, 3))) + 0.01 * inside
    middle, wide, broad = (_within(own, core, band * unit) for band in BANDS[1:])
    contrast = np.sqrt(_within((own - wide) ** 2, core, 2 * BANDS[2] * unit)) + LEAST_CONTRAST
    return np.dstack([middle, wide, broad, contrast])


def _inflated(inside: np.ndarray, unit: float) -> np.ndarray:
    """Blow an outline up like a balloon, and return x and y of its normal, and its thickness.

    The root of the solution of Poisson's equation makes a disc a ball and a limb a cylinder, without the creases of a distance.
    """
    neighbours = np.array([(0, 1, 0), (1, 1, 1), (0, 1, 0)], np.float32) / 5
    height = np.zeros((GRID // 16, GRID // 16), np.float32)
    for step in (16, 8, 4, 2, 1):
        side = GRID // step
        free = smoothstep(shrink(inside, (side, side)), 0.2, 0.8)
        height = cv2.resize(height, (side, side))
        box = box_above(free, 0, 1) or np.s_[:, :]
        part, free = height[box], free[box].copy()
        for _ in range(40):
            part = cv2.filter2D(part, -1, neighbours, delta=step**2 / 5)
            part *= free
        height = np.zeros_like(height)
        height[box] = part
    thickness = blur(np.sqrt(2.5 * height), 1.0)
    height = blur(height, 1.0)
    down, right = np.gradient(height)
    length = np.sqrt(right**2 + down**2 + 1.3 * height + 1e-6)
    normal = _within(np.dstack([-right / length, -down / length]), inside, 1.0)
    return np.dstack([normal, thickness / unit])


def _relaxed(offset: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Smooth the offset between a texture and the picture where the texture is torn or stretched."""
    offset = _within(offset, inside, 0.6)
    stretch = unit * np.sqrt(sum(d**2 for plane in cv2.split(offset) for d in np.gradient(plane)))
    share = blur(smoothstep(stretch, FREE_STRETCH, 3 * FREE_STRETCH), 0.04 * unit)
    for reach in (0.08, 0.25):
        offset += _times(_within(offset, inside, reach * unit) - offset, share)
        share *= 0.6 * share
    return offset


def _scene_motion(flow: np.ndarray, inside: np.ndarray) -> np.ndarray:
    """Fit a similarity to the flow around a thing, in pixels of the plate."""
    grid = np.s_[4::8, 4::8]
    outside = cv2.dilate(inside, np.ones((13, 13)))[grid] < 0.01
    here = _indices(GRID)[grid][outside]
    fitted = None
    if len(here) > 8:
        fitted, _ = cv2.estimateAffinePartial2D(here, here + flow[grid][outside], method=cv2.LMEDS)
    return np.eye(2, 3) if fitted is None else fitted * (1, 1, PLATE / GRID)
