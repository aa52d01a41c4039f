"""The entries of a sampling plan, and the ways to split a video into their windows. This needs no torch."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from itertools import pairwise
from typing import Any, Literal

import numpy as np

from soundini.base.boxes import MAX_ASPECT, Box, area_size, edit_size, roi_box
from soundini.config.recipe import RegionConfig, WindowConfig

Span = tuple[int, int, list[int]]
"""The start, the stop and the keyframes of a window."""
Kind = Literal[
    "copy",
    "frame",
    "surface",
    "swatch",
    "still",
    "texture",
    "tile",
    "plate",
    "fire",
    "explosion",
    "burning",
    "coat",
    "depths",
]
Target = Literal["sound", "steady", "clouds", "fireball", "cooling"]
SHAPE_NOISE = 0.46
"""The noise level from which shapes are sampled again, while the layout stays."""


@dataclass(frozen=True)
class Window:
    """Frames ``start`` to ``stop - 1`` (of the edited part), edited in ``box``.

    Args:
        box: of the region in the native frame, or None if no frame of the window has a mask.
        size: height and width of that box at the model.
        keyframes: frames that are sampled, counted from ``start``, in rising order from 0; None for all.
    """

    index: int
    start: int
    stop: int
    box: Box | None
    size: tuple[int, int]
    keyframes: tuple[int, ...] | None = None

    def __len__(self) -> int:
        return self.stop - self.start

    @property
    def sampled(self) -> tuple[int, ...]:
        """Frames that are sampled, counted from ``start``."""
        return tuple(range(len(self))) if self.keyframes is None else self.keyframes

    @property
    def sampled_rows(self) -> list[int]:
        """The same, counted from the start of the edited part."""
        return [self.start + i for i in self.sampled]

    @property
    def served(self) -> list[range]:
        """For each keyframe, the frames between its neighbours, which use its change."""
        borders = [-1, *self.sampled, len(self)]
        return [range(a + 1, b) for a, b in zip(borders, borders[2:], strict=False)]


@dataclass(frozen=True)
class PlanEntry:
    """One entry of a plan: one run of the denoising loop, and the frames that are made from it.

    Args:
        window: the frames that are made.
        kind: selects the renderer. The frames of a ``copy`` have no mask or no sound, and pass unchanged.
        rows: the frames that are sampled, counted from the start of the edited part. Without any, the predecessor is held.
        pictures: how many of them pass the network. Silent ones do not.
        predecessor: the position in the plan of the entry that it continues, which is the one before.
        depth: the number of its predecessors. It seeds the noise of a tile, which can then serve any video.
        noise_level: at which sampling starts from the predecessor, or 1 to start from noise.
        target: what guidance aims at, see :meth:`~soundini.legacy.keyframes.chain.KeyframeSampler.embed`.
        extra: the phrase of one more picture that is sampled with it, such as the bolt of a storm.
        settings: those that differ from the recipe, as arguments of its ``replace``.
        is_draft: whether it is not shown, and only starts the next entry.
        fades_in: whether its frames cross-fade from the sound before.
    """

    window: Window
    kind: Kind = "copy"
    rows: list[int] = field(default_factory=list)
    pictures: int = 0
    predecessor: int | None = None
    depth: int = 0
    noise_level: float = 1.0
    target: Target = "sound"
    extra: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict)
    is_draft: bool = False
    fades_in: bool = False

    @property
    def canvas(self) -> str:
        """What the losses see: the ``frame``, a ``tile`` or a ``plate``."""
        return {"texture": "tile", "swatch": "tile", "tile": "tile", "plate": "plate"}.get(
            self.kind, "frame"
        )

    @property
    def is_layer(self) -> bool:
        """Whether its picture is composited into each frame, and does not replace the window's box."""
        return self.kind in ("tile", "plate", "fire", "explosion", "burning")


def place_keyframes(count: int, stride: int) -> list[int]:
    """Return the sampled frames: every ``stride``-th one, and the last."""
    return [*range(0, count - 1, stride), count - 1]


def split_frames(count: int, config: WindowConfig) -> list[tuple[int, int]]:
    """Cut sampled frames into overlapping windows ``(start, stop)`` of nearly equal length."""
    if count <= config.frames:
        return [(0, count)]
    step = config.frames - config.overlap
    number = -(-(count - config.overlap) // step)
    edges = [round(i * (count - config.overlap) / number) for i in range(number + 1)]
    return [(a, b + config.overlap) for a, b in pairwise(edges)]


def plan_windows(
    spans: Iterable[Span],
    bounds: Sequence[Box | None],
    frame_size: tuple[int, int],
    region: RegionConfig,
    stride: int,
    *,
    by_area: bool = False,
    aspect: float = MAX_ASPECT,
) -> list[Window]:
    """Give each span of frames its box.

    Every window's box follows its own masks but has the size that the largest one needs, so that the effect keeps its scale.

    Args:
        bounds: of the mask in each frame, in native pixels; None if it is empty.
        frame_size: height and width of the frame.
        region: padding and model size; if effects may spread, every box is the whole frame.
        stride: the model's stride.
        by_area: give a box of any shape the pixels of a square of ``region.size``.
        aspect: largest ratio of a box's sides.
    """
    if region.spread:
        bounds = [box and Box(0, 0, frame_size[1], frame_size[0]) for box in bounds]
    layout = list(spans)
    unions = [_union(bounds[a:b]) for a, b, _ in layout]
    present = [u for u in unions if u is not None]
    if not present:
        raise ValueError("no frame has a mask")
    width = max(u.width for u in present)
    height = max(u.height for u in present)
    windows = []
    for index, ((start, stop, keyframes), union) in enumerate(zip(layout, unions, strict=True)):
        box = None
        if union is not None:
            grown = _recentred(union, width, height)
            box = roi_box(grown, frame_size, pad=region.pad, min_size=2 * stride, aspect=aspect)
        inside = tuple(keyframe - start for keyframe in keyframes)
        windows.append(Window(index, start, stop, box, (0, 0), inside))
    # The frame's edge may shorten one window's box: the largest box sets the size at the model.
    largest = max((w.box for w in windows if w.box), key=lambda b: (b.width * b.height, b.width))
    size = (area_size if by_area else edit_size)(largest, region.size, stride)
    return [replace(w, size=size) for w in windows]


def by_stride(count: int, config: WindowConfig) -> Iterator[Span]:
    """Yield windows in which every ``stride``-th frame is a keyframe.

    They start and end on keyframes. Without an overlap, a window also has the frames up to the next one's first keyframe.
    """
    keyframes = place_keyframes(count, config.stride)
    for first, stop in split_frames(len(keyframes), config):
        is_apart = config.overlap == 0 and stop < len(keyframes)
        end = keyframes[stop] if is_apart else keyframes[stop - 1] + 1
        yield keyframes[first], end, keyframes[first:stop]


def within_shots(borders: Sequence[int], config: WindowConfig) -> Iterator[Span]:
    """Yield windows that cross no cut, given the first frame of each shot and the number of frames.

    The keyframes of a shot are spread evenly, at most ``stride`` frames apart. Two of its windows share one.
    """
    gaps = max(1, config.frames - 1)
    for first, stop in pairwise(borders):
        length = stop - 1 - first
        count = gaps * max(1, -(-length // (gaps * config.stride)))
        places = [first + round(i * length / count) for i in range(count + 1)]
        for i in range(0, count, gaps):
            yield places[i], places[i + gaps] + 1, sorted(set(places[i : i + gaps + 1]))


def stride_at(config: WindowConfig, frame_rate: float) -> int:
    """Return the most frames from one that is sampled to the next."""
    if not config.is_pipeline:
        return config.stride
    return max(1, round(min(frame_rate / config.rate, config.stride)))


def spread_keyframes(
    first: int, stop: int, hits: Sequence[int], stride: int | np.ndarray
) -> list[int]:
    """Return both ends of some frames, their hits, and frames evenly between that are at most a stride apart.

    Args:
        stride: one for all frames, or one for each if their durations differ.
    """
    places, steps = [first], 1 / np.resize(stride, stop)
    for a, b in pairwise(sorted({first, stop - 1, *(i for i in hits if first < i < stop)})):
        way = np.append(0, steps[a:b].cumsum())
        even = np.linspace(0, way[-1], 1 + math.ceil(round(way[-1], 6)))
        places += [a + round(x) for x in np.interp(even, way, range(len(way))).round(6)]
    return sorted({*places})


def _union(boxes: Sequence[Box | None]) -> Box | None:
    return reduce(Box.union, filter(None, boxes)) if any(boxes) else None


def _recentred(box: Box, width: int, height: int) -> Box:
    return Box(box.x - (width - box.width) // 2, box.y - (height - box.height) // 2, width, height)
