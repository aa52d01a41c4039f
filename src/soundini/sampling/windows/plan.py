"""The records of a sampling plan, and the ways to split a video into windows. Jobs store these records. This needs no torch.

A *window* is a run of frames that is sampled together. Only its *keyframes* are sampled, and the others are interpolated. A *row*
is the index of a frame within the edited part. ``sampling/README.md`` describes each :data:`Kind` of entry.

A plan is complete before sampling begins, so the total number of steps is known, and a resumed job takes the same steps.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, Literal

import numpy as np

from soundini.base.boxes import Box
from soundini.config.recipe import WindowConfig

Kind = Literal[
    "copy",
    "frame",
    "surface",
    "scenery",
    "swatch",
    "still",
    "texture",
    "fire",
    "explosion",
    "burning",
    "coat",
    "depths",
]


@dataclass(frozen=True)
class Window:
    """The rows ``start`` to ``stop - 1``, which are edited in the crop ``box``.

    Args:
        box: in pixels of the video, or None if no frame of the window has a mask.
        size: height and width at which the crop is sampled.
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
        return [self.start + i for i in self.sampled]


@dataclass(frozen=True)
class PlanEntry:
    """One entry of a plan: one run of the denoising loop, and the frames that are made from it.

    Args:
        window: the frames that are made.
        kind: selects the renderer. The frames of a ``copy`` have no mask or no sound, and pass unchanged.
        rows: the frames that it samples, without one that it shares with its predecessor.
        pictures: the number of images that it samples.
        predecessor: the position in the plan of the entry that it continues, which is the one before.
        noise_level: the initial noise level, which a dry run prints; 1 stands for that of the recipe.
        settings: overrides of the recipe, as keyword arguments of ``Recipe.replace``.
        is_draft: whether it only samples an image that the next entry builds on, and edits no frame.
        fades_in: whether its frames cross-fade from the sound before.
    """

    window: Window
    kind: Kind = "copy"
    rows: list[int] = field(default_factory=list)
    pictures: int = 0
    predecessor: int | None = None
    noise_level: float = 1.0
    settings: Mapping[str, Any] = field(default_factory=dict)
    is_draft: bool = False
    fades_in: bool = False

    @property
    def canvas(self) -> str:
        """What the losses see: the ``frame``, or a ``tile``."""
        return "tile" if self.kind in ("texture", "swatch", "scenery") else "frame"

    @property
    def is_layer(self) -> bool:
        """Whether it samples a layer of flames, in a crop of its own instead of the window's box."""
        return self.kind in ("fire", "explosion", "burning")


def split_frames(count: int, most: int) -> list[tuple[int, int]]:
    """Split ``count`` keyframes into nearly equal windows ``(start, stop)`` of up to ``most``, which overlap by one keyframe."""
    number = max(1, -(-(count - 1) // (most - 1)))
    edges = [round(i * (count - 1) / number) for i in range(number + 1)]
    return [(a, b + 1) for a, b in pairwise(edges)]


def within_shots(
    borders: Sequence[int], config: WindowConfig
) -> Iterator[tuple[int, int, list[int]]]:
    """Yield the start, the stop and the keyframes of windows that cross no cut.

    The keyframes of a shot are spread evenly, at most ``stride`` frames apart. Neighbouring windows share one.

    Args:
        borders: the first row of each shot, and the number of frames.
    """
    gaps = max(1, config.frames - 1)
    for first, stop in pairwise(borders):
        length = stop - 1 - first
        count = gaps * max(1, -(-length // (gaps * config.stride)))
        rows = [first + round(i * length / count) for i in range(count + 1)]
        for i in range(0, count, gaps):
            yield rows[i], rows[i + gaps] + 1, sorted(set(rows[i : i + gaps + 1]))


def stride_at(config: WindowConfig, frame_rate: float) -> int:
    """Return the maximum distance between keyframes, in frames."""
    if not config.rate:
        return config.stride
    return max(1, round(min(frame_rate / config.rate, config.stride)))


def spread_keyframes(
    first: int, stop: int, onsets: Sequence[int], stride: int | np.ndarray
) -> list[int]:
    """Choose keyframes from ``first`` to ``stop - 1``: both ends, the onsets, and others that leave gaps of at most a stride.

    Args:
        stride: the maximum gap, either one for all frames or one per frame if their durations differ.
    """
    rows, steps = [first], 1 / np.resize(stride, stop)
    for a, b in pairwise(sorted({first, stop - 1, *(i for i in onsets if first < i < stop)})):
        strides = np.append(0, steps[a:b].cumsum())  # how many lie between a and each frame
        even = np.linspace(0, strides[-1], 1 + math.ceil(round(strides[-1], 6)))
        rows += [a + round(x) for x in np.interp(even, strides, range(len(strides))).round(6)]
    return sorted({*rows})
