"""Estimate from one frame what the shader needs to know about a *thing* (a person or object): outline, shape, light and face.

:mod:`.body` calls these functions. Most work on a *grid*, a fixed number of pixels over a square around the thing. There,
``inside`` is the thing's alpha, and ``unit`` the square root of its area in pixels of the grid.
"""

from functools import cache

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import blur, box_above, grey, smoothstep
from soundini.base.resize import shrink

GRID = 192  # side of the grid in pixels
PLATE = 2 * GRID  # side of the clean plate, the image of what is behind the thing
BAND_BLURS = (0.006, 0.016, 0.05, 0.2)  # sigmas, times ``unit``, that split shading into bands
PREVIOUS_WEIGHT = 0.75
"""Weight of the previous frame when smoothing shape and light over time. Masks jitter, and shiny materials reveal film grain."""
_REAL_CHANGE = 0.16  # log brightness difference at which the previous frame loses its weight
_MIN_CONTRAST = 0.1
"""Added to the local contrast that divides the shading. Without it, noise on a plain surface would be amplified into relief."""
_FULL_LEVEL = 0.97  # fraction of a mask's maximum above which a pixel is outside the feather
_MAX_FEATHER = 0.03  # widest feather that is removed, as a fraction of the mask's shorter side
_SPECK_AREA = 0.006  # holes and islands below this fraction of a thing's area are mask errors
_FLOW_MARGIN = 16  # pixels around a thing beyond which no flow is computed
_SKIN_HUES = (0.04, 0.1)  # the skin score ramps up across this range of log(red / green)
_FEATURE_CONTRAST = (0.85, 1.35)  # the feature score ramps up across this relative contrast
_FREE_STRETCH = 0.25  # maximum stretch at which a texture follows the flow without sliding


def solid_mask(mask: np.ndarray) -> np.ndarray:
    """Binarise a mask at half its maximum, and erode it by the width of its feather. Return ``uint8``.

    A matte breaks up where its tracker is unsure. So small holes are filled, and small islands far from the thing are dropped.
    """
    highest = mask.max()
    likely = (mask >= highest / 2).view(np.uint8)
    speck_area = _SPECK_AREA * cv2.countNonZero(likely)
    _fill_small(likely, speck_area, 1)
    is_full = mask >= _FULL_LEVEL * highest
    depth = cv2.distanceTransform(likely, cv2.DIST_L2, 3)
    beyond = cv2.distanceTransform((~is_full).view(np.uint8), cv2.DIST_L2, 3)
    rim = beyond[(depth > 0) & (depth < 1.5)]
    feather = np.quantile(rim, 0.25) if len(rim) else 0
    widest = min(feather, 2 + _MAX_FEATHER * min(cv2.boundingRect(likely)[2:]))
    # Every matte fades over one pixel, which is no feather.
    solid = ((depth > np.clip(3 * (feather - 1), 0, widest)) | is_full).view(np.uint8)
    without_specks = solid.copy()
    _fill_small(without_specks, speck_area, 0)
    reach = 1 + 4 * round(speck_area**0.5)
    return (
        solid & cv2.dilate(without_specks, np.ones((reach, reach), np.uint8))
        if without_specks.any()
        else solid
    )


def _fill_small(mask: np.ndarray, area: float, level: int) -> None:
    """Fill a mask's holes (``level=1``) or erase its islands (``level=0``) that are smaller than ``area``, in place."""
    outlines, tree = cv2.findContours(mask, cv2.RETR_CCOMP, cv2.CHAIN_APPROX_SIMPLE)
    for outline, (*_, parent) in zip(outlines, tree[0], strict=True):
        if (parent >= 0) == level and cv2.contourArea(outline) < area:
            cv2.drawContours(mask, [outline], 0, (level,), cv2.FILLED)


def inflate(inside: np.ndarray, unit: float) -> np.ndarray:
    """Inflate an outline like a balloon, and return x and y of its normal, and its thickness.

    The square root of the solution of Poisson's equation turns a disc into a ball and a limb into a cylinder, without the
    creases of a distance transform.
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
    normal = blur_within(np.dstack([-right / length, -down / length]), inside, 1.0)
    return np.dstack([normal, thickness / unit])


def light_bands(log_light: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Return a thing's light under the three wider :data:`BAND_BLURS`, and its local contrast, ``[h, w, 4]``."""
    core = cv2.erode(inside, np.ones((3, 3))) + 0.01 * inside
    middle, wide, broad = (blur_within(log_light, core, band * unit) for band in BAND_BLURS[1:])
    variance = blur_within((log_light - wide) ** 2, core, 2 * BAND_BLURS[2] * unit)
    return np.dstack([middle, wide, broad, np.sqrt(variance) + _MIN_CONTRAST])


def steady_light(log_light: np.ndarray, earlier: np.ndarray) -> np.ndarray:
    """Blend a thing's log brightness with that of the warped previous frame, with less weight where the two differ."""
    change = earlier - log_light
    error = blur(change * change, max(1.0, max(log_light.shape) / GRID))
    return log_light + PREVIOUS_WEIGHT * np.exp(-error / _REAL_CHANGE**2) * change


def find_face(image: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Guess where a person's face is: the highest large patch in the colour of skin. That fails in monochrome footage."""
    red, green, blue = cv2.split(np.log(blur(image, 1.0) + np.float32(10)))
    skin = inside * smoothstep(red - green, *_SKIN_HUES) * (green - blue > -0.15)
    reach = np.ones((1 + 2 * round(0.03 * unit),) * 2, np.uint8)
    patches = cv2.morphologyEx((skin > 0.5).view(np.uint8), cv2.MORPH_CLOSE, reach)
    depth = cv2.distanceTransform(patches, cv2.DIST_L2, 3)
    positions = grid_indices(GRID)
    best = np.unravel_index((depth * np.exp(-2 * positions[..., 1] / unit)).argmax(), depth.shape)
    radius = float(np.clip(depth[best], 0.11 * unit, 0.4 * unit))
    x, y = positions[best].tolist()
    distance = cv2.magnitude(positions[..., 0] - x, 0.8 * (positions[..., 1] - y - 0.2 * radius))
    near_skin = smoothstep(blur(patches.astype(np.float32), 0.3 * radius), 0.1, 0.6)
    return smoothstep(distance / radius, 1.5, 1.0) * near_skin


def find_features(image: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Find the features of a thing, such as eyes, a muzzle or wheels: where it has more contrast than elsewhere."""
    light = grey(image).astype(np.float32)
    core = cv2.erode(inside, np.ones((5, 5))) + 1e-3 * inside
    detail = blur_within(light, core, 0.008 * unit) - blur_within(light, core, 0.04 * unit)
    contrast = np.sqrt(blur_within(detail**2, core, 0.08 * unit))
    mean_contrast = float((contrast * core).sum() / (core.sum() + 1e-6)) + 1
    return smoothstep(contrast / mean_contrast, *_FEATURE_CONTRAST)


def flow_around(inside: np.ndarray, figure: np.ndarray, earlier: np.ndarray) -> np.ndarray:
    """Return the backward optical flow around a thing, from the image ``figure`` to ``earlier``. It is 0 far from the thing."""
    flow = np.zeros((GRID, GRID, 2), np.float32)
    box = box_above(inside, 0, _FLOW_MARGIN) or np.s_[:, :]
    flow[box] = estimate_flow(figure[box], earlier[box], "rough")
    return flow


def relax_texture(offset: np.ndarray, inside: np.ndarray, unit: float) -> np.ndarray:
    """Smooth the offset between a texture and the frame where the texture is torn or stretched."""
    offset = blur_within(offset, inside, 0.6)
    stretch = unit * np.sqrt(sum(d**2 for plane in cv2.split(offset) for d in np.gradient(plane)))
    share = blur(smoothstep(stretch, _FREE_STRETCH, 3 * _FREE_STRETCH), 0.04 * unit)
    for reach in (0.08, 0.25):
        offset += _multiply(blur_within(offset, inside, reach * unit) - offset, share)
        share *= 0.6 * share
    return offset


def guess_behind(image: np.ndarray, hidden: np.ndarray) -> np.ndarray:
    """Guess what a thing hides, by mirroring its surroundings at its outline. A smooth guess would make glass look like paint."""
    if hidden.all():
        return image
    depth = cv2.distanceTransform(hidden.view(np.uint8), cv2.DIST_L2, 5)
    down, right = np.gradient(blur(depth**2, 3))
    filled = _inpaint(image, (~hidden).astype(np.float32))
    guess = remap(filled, grid_indices(PLATE) - np.dstack([right, down]))
    return np.where(hidden[..., None], guess, image)


def fit_scene_motion(flow: np.ndarray, inside: np.ndarray) -> np.ndarray:
    """Fit a similarity transform to the flow around a thing, in pixels of the clean plate."""
    grid = np.s_[4::8, 4::8]
    outside = cv2.dilate(inside, np.ones((13, 13)))[grid] < 0.01
    here = grid_indices(GRID)[grid][outside]
    fitted = None
    if len(here) > 8:
        fitted, _ = cv2.estimateAffinePartial2D(here, here + flow[grid][outside], method=cv2.LMEDS)
    return np.eye(2, 3) if fitted is None else fitted * (1, 1, PLATE / GRID)


def blur_within(field: np.ndarray, weight: np.ndarray, sigma: float) -> np.ndarray:
    """Blur a field by normalised convolution, and inpaint it where the weights are 0."""
    if sigma > 4 and len(field) % 2 == 0:
        half = cv2.pyrDown(weight)
        mean = _multiply(cv2.pyrDown(_multiply(field, weight)), 1 / (half + 1e-12))
        return cv2.pyrUp(blur_within(mean, half, sigma / 2))
    total = blur(weight, sigma)
    mean = _multiply(blur(_multiply(field, weight), sigma), 1 / (total + 1e-12))
    return _inpaint(mean, np.minimum(20 * total, 1))


def _inpaint(field: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Fill a field ``[H, W]`` or ``[H, W, C]`` smoothly where its weight is 0, using an image pyramid."""
    if len(field) < 2:
        return field
    coarse = cv2.pyrDown(weight)
    mean = _multiply(cv2.pyrDown(_multiply(field, weight)), 1 / (coarse + 1e-12))
    around = cv2.pyrUp(_inpaint(mean, np.minimum(4 * coarse, 1)), dstsize=weight.shape[::-1])
    return around + _multiply(field - around, weight)


def _multiply(field: np.ndarray, factor: np.ndarray) -> np.ndarray:
    """Multiply each channel of a field. Broadcasting over a few channels takes five times as long."""
    return field * (factor if field.ndim == 2 else cv2.merge([factor] * field.shape[2]))


def remap(field: np.ndarray, back: np.ndarray, *, cubic: bool = False) -> np.ndarray:
    """Sample a field at the (x, y) positions ``back``, ``[h, w, 2]``."""
    how = cv2.INTER_CUBIC if cubic else cv2.INTER_LINEAR
    return cv2.remap(field, back, None, how, borderMode=cv2.BORDER_REPLICATE)  # pyright: ignore[reportCallIssue, reportArgumentType]


@cache
def grid_indices(side: int) -> np.ndarray:
    """Return x and y of each pixel of a square, ``[side, side, 2]``."""
    return np.dstack([*np.indices((side, side), np.float32)[::-1]])
