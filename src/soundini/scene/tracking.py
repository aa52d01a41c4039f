"""Carry a user's masks from a few keyframes through a video along the optical flow, for ``region.track``."""

import tempfile
from collections.abc import Callable, Collection, Iterable, Iterator
from pathlib import Path

import cv2
import numpy as np

from soundini.base.boxes import bounds
from soundini.base.files import writing
from soundini.base.optical_flow import estimate_flow, inverse_flow
from soundini.base.pixels import box_above, flow_ends
from soundini.base.resize import size_within
from soundini.scene.propagation import Carried, carry, propagate

FLOW_SIDE = 640
"""Longer side in pixels of the frames on which flow is measured. Masks do not need more."""

_EDGE_PIXELS = 4
"""Distance from a mask's edge within which the flow is not used: half the size of the patches that DIS matches."""
_MARGIN = 0.25
"""Width of the surroundings of a mask in which flow is computed, as a fraction of the mask's longer side."""
_MIN_MARGIN_PIXELS = 64
"""DIS finds no motion that is large against its picture, so a small mask needs this much in a fast pan."""


def move_mask(mask: np.ndarray, here: np.ndarray, there: np.ndarray) -> np.ndarray:
    """Move a mask from one frame to another.

    Dense flow blurs across the edge of an object, and the background that it uncovers has no flow at all, so a mask that is
    warped by it leaves a trail. Only the flow well inside the mask is used here. It is smoothed and continued outwards before
    the mask is warped. The edge is steepened a little, against the blur of repeated warping. The frames may be smaller than the
    mask.
    """
    ahead = _motion_of(mask, here, there)
    height, width = mask.shape
    grow = np.array([width / ahead.shape[1], height / ahead.shape[0]], np.float32)
    ahead = cv2.resize(ahead, (width, height)) * grow
    rows, columns = flow_ends(inverse_flow(ahead))
    moved = cv2.remap(mask, columns, rows, cv2.INTER_LINEAR)
    return np.clip((moved - 0.5) * 1.2 + 0.5, 0, 1).astype(np.float32)


def _motion_of(mask: np.ndarray, here: np.ndarray, there: np.ndarray) -> np.ndarray:
    """Compute the flow inside a mask, smoothed. Each pixel outside gets that of the nearest one inside."""
    solid = cv2.resize(mask, here.shape[1::-1], interpolation=cv2.INTER_AREA)
    motion = np.zeros((*solid.shape, 2), np.float32)
    solid = (solid >= 0.5).astype(np.float32)
    box = bounds(solid)
    if box is None:
        return motion
    reach = max(_MIN_MARGIN_PIXELS, round(_MARGIN * max(box.width, box.height)))
    near = box_above(solid, 0, reach)
    area = float(solid.sum())
    core = cv2.erode(solid, np.ones((2 * _EDGE_PIXELS + 1, 2 * _EDGE_PIXELS + 1), np.uint8))
    if core.sum() < 0.1 * area:
        core = solid
    spread = max(3.0, 0.08 * area**0.5)
    found = estimate_flow(here[near].copy(), there[near].copy())
    weight = cv2.GaussianBlur(core[near], (0, 0), spread)
    smooth = cv2.GaussianBlur(found * core[near][..., None], (0, 0), spread)
    motion[near] = smooth / np.maximum(weight, 1e-6)[..., None]
    _, nearest = cv2.distanceTransformWithLabels(
        (core == 0).view(np.uint8), cv2.DIST_L2, 3, labelType=cv2.DIST_LABEL_PIXEL
    )
    return motion[core > 0][nearest.astype(np.intp) - 1]


def track_masks(
    keyframes: Collection[int],
    mask_at: Callable[[int], np.ndarray],
    frames: Iterable[np.ndarray],
    first: int = 0,
) -> Iterator[np.ndarray]:
    """Make a mask for every frame of a shot from a few keyframes.

    After the last keyframe its mask is moved forward, frame by frame. Between two keyframes, the earlier mask is moved forward
    and the later one backward, and they are mixed by their distance in time. Before the first keyframe, its mask is moved
    backward. The frames between two keyframes are buffered on disk, so memory does not grow with their number.

    Args:
        keyframes: the numbers of the frames that have a mask, at least one.
        frames: the frames from number ``first`` on.
    """
    last = max(keyframes)
    mask: np.ndarray | None = None
    previous: np.ndarray | None = None
    with Reel() as buffered:
        for number, frame in enumerate(map(shrink_for_flow, frames), first):
            if number <= last:
                buffered.append(frame)
            if number in keyframes:
                after = mask_at(number)
                yield from _between(buffered, mask, after)
                buffered.clear()
                buffered.append(frame)
                mask = after
                yield mask
            elif number > last and mask is not None and previous is not None:
                mask = move_mask(mask, previous, frame)
                yield mask
            previous = frame


def shrink_for_flow(frame: np.ndarray) -> np.ndarray:
    size = [max(16, side) for side in size_within(frame.shape, FLOW_SIDE)[::-1]]
    return cv2.resize(frame, size, interpolation=cv2.INTER_AREA)


def _between(reel: Reel, before: np.ndarray | None, after: np.ndarray) -> Iterator[np.ndarray]:
    """Yield the masks between the first and the last frame of ``reel``. If ``before`` is None, include the first frame."""

    def move(carried: Carried, here: int, there: int) -> Carried:
        return Carried(move_mask(carried.matte, reel[here], reel[there]))

    frames = range(len(reel))
    if before is not None:
        forwards = carry(before, frames, move)
        return propagate(forwards, after, frames, move, reverse=_reversed_on_disk)
    return (each.matte for each in _reversed_on_disk(carry(after, frames[::-1], move)))


def _reversed_on_disk(masks: Iterable[Carried]) -> Iterator[Carried]:
    with Reel() as reel:
        for mask, _ in masks:
            reel.append(np.rint(mask * 255).astype(np.uint8))
        yield from (Carried(reel[n] / np.float32(255)) for n in reversed(range(len(reel))))


class Reel:
    """A list of images in a temporary file, so that they can be read backwards and memory does not grow.

    Args:
        suffix: the file extension of the image format in which they are stored.
    """

    def __init__(self, suffix: str = ".bmp") -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 -- closed with the reel
        self._suffix = suffix
        self._ends = [0]

    def __enter__(self) -> Reel:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()

    def __len__(self) -> int:
        return len(self._ends) - 1

    def clear(self) -> None:
        self._ends = [0]

    def append(self, image: np.ndarray) -> None:
        bgr = cv2.cvtColor(image, cv2.COLOR_RGB2BGR) if image.ndim == 3 else image
        _, data = cv2.imencode(self._suffix, bgr)
        with writing(Path(tempfile.gettempdir())):
            self._ends.append(self._file.seek(self._ends[-1]) + self._file.write(data.tobytes()))

    def __getitem__(self, index: int) -> np.ndarray:
        self._file.seek(self._ends[index])
        data = np.frombuffer(self._file.read(self._ends[index + 1] - self._ends[index]), np.uint8)
        image = np.asarray(cv2.imdecode(data, cv2.IMREAD_UNCHANGED))
        return cv2.cvtColor(image, cv2.COLOR_BGR2RGB) if image.ndim == 3 else image
