"""The masks that a user gives: shapes, files and arrays. They are held still, or tracked through their shots."""

from collections.abc import Callable, Collection, Generator, Iterator, Mapping
from dataclasses import dataclass
from itertools import repeat
from typing import get_args

import numpy as np

from soundini.base.boxes import bounds
from soundini.config.recipe import RegionConfig
from soundini.errors import MaskError, Message, Option
from soundini.events import MaskMade
from soundini.masks.clip import ClipToMask
from soundini.masks.masks import Masks, listed
from soundini.masks.shapes import ShapeKind, box_doubts, shape_mask
from soundini.masks.values import LARGEST_LABEL, Meaning, Picture
from soundini.request.edit import MaskRequest
from soundini.request.paths import keyed_path
from soundini.scene.tracking import FLOW_SIDE, track_masks

SMALL_SHAPE = 8
"""Side of a shape, in pixels, below which there is a warning."""

Making = Generator[MaskMade, None, Iterator[np.ndarray]]
"""Does what has to come before the first mask, and returns the masks, which are made as they are asked for."""


def shapes_in(request: MaskRequest) -> list[ShapeKind]:
    return [kind for kind in get_args(ShapeKind) if getattr(request, kind) is not None]


@dataclass(frozen=True)
class GivenMasks:
    """Reads the masks of a clip.

    Args:
        notes: a list to which assumptions are added, one line each.
    """

    clip: ClipToMask
    region: RegionConfig
    notes: list[Message]

    def files(self, request: MaskRequest) -> list[tuple[int | None, Masks]]:
        """Open the files of a request, each with its frame if it names one."""
        clip, region = self.clip, self.region
        first, stop = clip.whole or (clip.first, clip.stop)
        return [
            (
                frame,
                Masks(path, clip.given_size, clip.video, region.label, region.invert, stop, first),
            )
            for frame, path in map(keyed_path, request.paths)
        ]

    def of_files(self, files: list[tuple[int | None, Masks]]) -> Making:
        stills: dict[int, np.ndarray] = {}
        for frame, masks in files:
            self.notes.extend(masks.notes)
            if frame in stills:
                self.notes.append(
                    Message(
                        "frame {frame} has several masks, and only {file} is used; paint them into one",
                        {"frame": frame, "file": masks.path},
                    )
                )
            if masks.still is not None and (frame is not None or len(files) == 1):
                stills[self.clip.first if frame is None else frame] = masks.still
            elif frame is None and len(files) == 1:
                return (yield from self._of_film(masks))
            else:
                raise MaskError(
                    "{file}: with several masks, each is a still image at a frame, such as {option}",
                    file=masks.path,
                    option=Option("mask", f"{frame or 0}=mask.png"),
                )
        return (yield from self._of_stills(stills))

    def of_shape(self, kind: ShapeKind, text: str) -> Making:
        """Draw a shape, and add a note if it is very small or may be misread."""
        mask = shape_mask(kind, text, self.clip.given_size)
        self.notes.extend(box_doubts(text, self.clip.given_size) if kind == "box" else ())
        covered = bounds(mask)
        if covered is not None and min(covered.width, covered.height) < SMALL_SHAPE:
            self.notes.append(
                Message(
                    "the {kind} {numbers} covers only {width}x{height} pixels; "
                    "numbers are shares of the frame where none is above 1 and one has a decimal point",
                    {
                        "kind": kind,
                        "numbers": text,
                        "width": covered.width,
                        "height": covered.height,
                    },
                )
            )
        return self._of_stills({self.clip.first: mask})

    def of_array(self, values: np.ndarray) -> Making:
        given, shape = _levels(values), (self.clip.length, *self.clip.given_size)
        if given.shape not in (shape, shape[1:]):
            raise MaskError(
                "the mask is {mask}, the frames are {frames}; make them equal",
                mask=list(given.shape),
                frames=list(shape),
            )
        if not (given.any() or self.region.invert):
            raise MaskError("the mask is empty: nothing in it is white; white is what is edited")
        return iter(given) if given.ndim == 3 else (yield from self._of_stills({0: given}))

    def held(self, stills: Mapping[int, np.ndarray]) -> Iterator[np.ndarray]:
        """Yield for each frame the last mask at or before it; before all of them, the first."""
        first = self.clip.first
        current = stills[max((frame for frame in stills if frame <= first), default=min(stills))]
        for frame, _ in enumerate(self.clip.each_frame(), first):
            current = stills.get(frame, current)
            yield current

    def _of_stills(self, stills: Mapping[int, np.ndarray]) -> Making:
        if not self.region.track or all(mask.min() == 1 for mask in stills.values()):
            return self.held(stills)
        return (yield from self._tracked(stills, stills.__getitem__))

    def _of_film(self, masks: Masks) -> Making:
        """Read a mask for each frame. Those that a folder lacks are tracked."""
        clip = self.clip
        assert clip.video is not None
        part = range(len(clip.video))[clip.first : clip.stop]
        gaps = [frame for frame in part if masks.files and frame not in masks.files]
        if not gaps:  # frames come first: when they end, no mask is asked for
            pairs = zip(clip.each_frame(), masks.frames(clip.first), strict=False)
            return (mask for _, mask in pairs)
        known = masks.files.keys() & set(part)
        if not self.region.track or not known:
            raise masks.lacking(gaps, lacks_all=not known)
        self.notes.append(
            Message(
                "the mask folder {folder} has no image for frames {frames}, counted from 0; the others are carried there",
                {"folder": masks.path, "frames": listed(gaps)},
            )
        )
        return (yield from self._tracked(known, masks.at))

    def _tracked(self, keyframes: Collection[int], mask_at: Callable[[int], np.ndarray]) -> Making:
        clip = self.clip
        footage = yield from clip.reading()
        if outside := [frame for frame in keyframes if frame not in footage.frames]:
            raise MaskError(
                "there is a mask for frame {frame}, but the frames edited are {first} to {last}; move the "
                "mask to one of them",
                frame=outside[0],
                first=footage.frames[0],
                last=footage.frames[-1],
            )

        def shot_by_shot() -> Iterator[np.ndarray]:
            for shot in footage.camera.shots:
                rows = range(shot.first, shot.first + len(shot))
                frames = footage.frames[rows.start : rows.stop]
                if own := {frame for frame in keyframes if frame in frames}:
                    scenes = clip.reader.scenes(FLOW_SIDE, rows)
                    yield from track_masks(
                        own, lambda n: clip.fit(mask_at(n)), scenes, frames[0], self._report_drift
                    )
                else:
                    self._report_cut(frames)
                    yield from repeat(np.zeros(clip.frame_size, np.float32), len(frames))

        return shot_by_shot()

    def _report_drift(self, frame: int) -> None:
        self.notes.append(
            Message(
                "from frame {frame} on, counted from 0, the tracked region holds other colours than at first; "
                "if it has lost its object, give a mask for that frame too: {option}",
                {"frame": frame, "option": Option("mask", f"{frame}=mask.png")},
            )
        )

    def _report_cut(self, frames: range) -> None:
        self.notes.append(
            Message(
                "a tracked mask ends at a cut, and the shot of frames {first} to {last} has none; give it one: {option}",
                {
                    "first": frames[0],
                    "last": frames[-1],
                    "option": Option("mask", f"{frames[0]}=mask.png"),
                },
            )
        )


def _levels(values: np.ndarray) -> np.ndarray:
    """Scale a mask to [0, 1], by the same rules as for mask files."""
    kind = values.dtype.kind
    largest = float(values.max(initial=0))
    if values.dtype == np.uint8 and largest > LARGEST_LABEL:
        return values.astype(np.float32) / 255
    if kind == "b" or (kind == "f" and values.min(initial=0) >= 0 and largest <= 1):
        return values.astype(np.float32)
    picture = Picture(values, "float" if kind == "f" else "integer")
    meaning = Meaning("array")
    meaning.see(picture)
    return meaning.mask(picture)
