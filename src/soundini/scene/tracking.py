"""Moves a mask through a video along the optical flow."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Collection, Iterable, Iterator

import cv2
import numpy as np

from soundini.base.boxes import bounds
from soundini.base.threads import one_thread
from soundini.errors import MaskError

Flow = Callable[[np.ndarray, np.ndarray], np.ndarray]
"""Computes the flow from one RGB frame to another, ``[H, W, 2]`` in pixels."""

FLOW_SIDE = 640
"""Pixels of the longer side of the frames on which flow is measured. Masks do not need more."""

_EDGE = 4
"""Pixels from an edge within which the flow is not used: half the size of the patches that DIS matches."""

_REACH = 0.25
"""Width of the surroundings of a mask in which flow is computed, as a share of the mask's longer side."""

_MIN_REACH = 32
"""Its least width, in pixels."""

_MIN_LIKENESS = 0.85
"""Bhattacharyya's coefficient of two colour histograms from which a mask still covers the same object."""


def dis_flow(here: np.ndarray, there: np.ndarray) -> np.ndarray:
    """Compute where each pixel of ``here`` is in ``there``, by OpenCV's DIS."""
    grey = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in (here, there)]
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    estimator.setFinestScale(0)  # the preset stops at half the size, which is too coarse for edges
    with one_thread():
        return estimator.calc(grey[0], grey[1], np.zeros((*grey[0].shape, 2), np.float32))


def move_mask(
    mask: np.ndarray, here: np.ndarray, there: np.ndarray, flow: Flow = dis_flow
) -> np.ndarray:
    """Move a mask from one frame to another.

    Dense flow blurs across the edge of an object, and the background that it uncovers has no flow at all, so a mask that is
    warped by it leaves a trail. Only the flow well inside the mask is used here. It is smoothed and continued outwards before
    the mask is warped. The edge is steepened a little, against the blur of repeated warping. The frames may be smaller than the
    mask.
    """
    ahead = _motion_of(mask, here, there, flow)
    height, width = mask.shape
    if ahead.shape[:2] != mask.shape:
        grow = np.array([width / ahead.shape[1], height / ahead.shape[0]], np.float32)
        ahead = cv2.resize(ahead, (width, height), interpolation=cv2.INTER_LINEAR) * grow
    x, y = np.meshgrid(np.arange(width, dtype=np.float32), np.arange(height, dtype=np.float32))
    from_x = x
    from_y = y
    for _ in range(2):  # where a pixel came from: q = p - ahead(q), by fixed-point iteration
        step = cv2.remap(ahead, from_x, from_y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        from_x = x - step[..., 0]
        from_y = y - step[..., 1]
    moved = cv2.remap(
        mask, from_x, from_y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_CONSTANT, borderValue=0
    )
    return np.clip((moved - 0.5) * 1.2 + 0.5, 0, 1).astype(np.float32)


def _motion_of(mask: np.ndarray, here: np.ndarray, there: np.ndarray, flow: Flow) -> np.ndarray:
    """Compute the flow inside a mask, smoothed, and continued into its surroundings. Far from the mask it is 0."""
    solid = cv2.resize(mask, here.shape[1::-1], interpolation=cv2.INTER_AREA)
    motion = np.zeros((*solid.shape, 2), np.float32)
    box = bounds(solid)
    if box is None:
        return motion
    reach = max(_MIN_REACH, round(_REACH * max(box.width, box.height)))
    rows = slice(max(0, box.y - reach), box.bottom + reach)
    columns = slice(max(0, box.x - reach), box.right + reach)
    solid = (solid[rows, columns] >= 0.5).astype(np.float32)
    area = float(solid.sum())
    core = cv2.erode(solid, np.ones((2 * _EDGE + 1, 2 * _EDGE + 1), np.uint8))
    if core.sum() < 0.1 * area:
        core = solid
    spread = max(3.0, 0.08 * area**0.5)
    found = flow(here[rows, columns].copy(), there[rows, columns].copy())
    weight = cv2.GaussianBlur(core, (0, 0), spread)
    smooth = cv2.GaussianBlur(found.astype(np.float32) * core[..., None], (0, 0), spread)
    motion[rows, columns] = smooth / np.maximum(weight, 1e-6)[..., None]
    return motion


def track_masks(
    keyframes: Collection[int],
    mask_at: Callable[[int], np.ndarray],
    frames: Iterable[np.ndarray],
    first: int = 0,
    flow: Flow = dis_flow,
    strayed: Callable[[int], None] | None = None,
) -> Iterator[np.ndarray]:
    """Make a mask for every frame from a few keyframes.

    After the last keyframe its mask is moved forward, frame by frame. Between two keyframes, the earlier mask is moved forward
    and the later one backward, and they are mixed by their distance in time. Before the first keyframe, its mask is moved
    backward. The frames between two keyframes wait on disk, so memory does not grow with their number.

    Args:
        keyframes: numbers of the frames that have a mask, at least one.
        frames: the frames from number ``first`` on.
        flow: computes the optical flow between two frames, of at most 640 pixels a side.
        strayed: called with the first frame in which the last keyframe's mask no longer covers the same colours.
    """
    if not keyframes or min(keyframes) < first:
        raise _keyframe_outside(min(keyframes, default=0), first)
    last = max(keyframes)
    mask: np.ndarray | None = None
    previous: np.ndarray | None = None
    held = np.zeros(0)
    number = first - 1
    with _Stretch() as stretch:
        for number, frame in enumerate(map(_shrunk, frames), first):
            if number in keyframes:
                stretch.append(frame)
                after = mask_at(number)
                yield from stretch.between(mask, after, flow)
                stretch.clear()
                stretch.append(frame)
                mask = after
                if strayed and number == last:
                    held = _colours(mask, frame)
                yield mask
            elif number < last:
                stretch.append(frame)
            elif mask is not None and previous is not None:
                mask = move_mask(mask, previous, frame, flow)
                if (
                    strayed
                    and np.sqrt(held * _colours(mask, frame)).sum() < _MIN_LIKENESS * held.sum()
                ):
                    strayed(number)
                    strayed = None
                yield mask
            previous = frame
    if number < last:
        raise _keyframe_outside(last, first, number)


def _colours(mask: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """Return the histogram of the colours inside a mask. It is 0 if the mask is empty."""
    inside = cv2.resize(mask, frame.shape[1::-1], interpolation=cv2.INTER_AREA) > 0.5
    lab = cv2.cvtColor(frame, cv2.COLOR_RGB2LAB)
    counts = cv2.calcHist(
        [lab], [0, 1, 2], inside.astype(np.uint8), [6, 16, 16], [0, 256, 0, 256, 0, 256]
    )
    return counts / max(float(counts.sum()), 1.0)


def _keyframe_outside(keyframe: int, first: int, last: int | None = None) -> MaskError:
    if last is None:
        return MaskError(
            "there is a mask for frame {frame}, but the frames edited are {first} and later; move "
            "the mask to one of them",
            frame=keyframe,
            first=first,
        )
    return MaskError(
        "there is a mask for frame {frame}, but the frames edited are {first} to {last}; move the "
        "mask to one of them",
        frame=keyframe,
        first=first,
        last=last,
    )


def _shrunk(frame: np.ndarray) -> np.ndarray:
    """Shrink a frame to the size at which flow is computed."""
    scale = FLOW_SIDE / max(frame.shape[:2])
    if scale >= 1:
        return frame
    size = (max(16, round(frame.shape[1] * scale)), max(16, round(frame.shape[0] * scale)))
    return cv2.resize(frame, size, interpolation=cv2.INTER_AREA)


class _Stretch:
    """Frames between two keyframes in a temporary file. Use it as a context manager."""

    def __init__(self) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 -- lives as long as the stretch
        self._shape: tuple[int, ...] = ()
        self._count = 0

    def __enter__(self) -> _Stretch:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()

    def clear(self) -> None:
        self._file.truncate(0)
        self._count = 0

    def append(self, frame: np.ndarray) -> None:
        self._shape = frame.shape
        self._file.seek(self._count * frame.nbytes)
        self._file.write(frame.tobytes())
        self._count += 1

    def frame(self, index: int) -> np.ndarray:
        size = int(np.prod(self._shape))
        self._file.seek(index * size)
        return np.frombuffer(self._file.read(size), np.uint8).reshape(self._shape)

    def between(
        self, before: np.ndarray | None, after: np.ndarray, flow: Flow
    ) -> Iterator[np.ndarray]:
        """Yield the masks of the frames after one keyframe, up to the next.

        If ``before`` is None, there is no first keyframe, and the first frame gets a mask too.
        """
        begin = 0 if before is None else 1
        with tempfile.TemporaryFile() as spool:
            mask = after
            for i in range(self._count - 2, begin - 1, -1):
                mask = move_mask(mask, self.frame(i + 1), self.frame(i), flow)
                spool.write(np.rint(mask * 255).astype(np.uint8).tobytes())
            forward = before
            for i in range(begin, self._count - 1):
                spool.seek((self._count - 2 - i) * mask.size)
                levels = np.frombuffer(spool.read(mask.size), np.uint8).reshape(mask.shape)
                backward = levels / np.float32(255)
                if forward is None:
                    yield backward
                    continue
                forward = move_mask(forward, self.frame(i - 1), self.frame(i), flow)
                share = i / (self._count - 1)
                yield ((1 - share) * forward + share * backward).astype(np.float32)
