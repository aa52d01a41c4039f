"""Read the masks that a user gives as shapes, files or arrays, and hold them still or track them through their shots.

A *correction* is a mask of something that the user keeps or adds.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Generator, Iterator, Mapping
from dataclasses import dataclass
from itertools import repeat
from typing import get_args

import cv2
import numpy as np

from soundini.base.boxes import bounds
from soundini.config.pointing import Point
from soundini.config.recipe import RegionConfig
from soundini.editing.request.edit import MaskRequest
from soundini.editing.request.paths import keyed_path
from soundini.errors import MaskError, Message, Option
from soundini.events import MaskMade
from soundini.scene.footage import FootageReader
from soundini.scene.masks.clip import ClipToMask
from soundini.scene.masks.files import Masks, listed
from soundini.scene.masks.shapes import ShapeKind, box_notes, shape_mask
from soundini.scene.tracking import FLOW_SIDE, track_masks

SMALL_SHAPE_PIXELS = 8
"""A shape whose width or height is below this triggers a warning."""
MIN_COLOUR_OVERLAP = 0.85
"""Minimum Bhattacharyya coefficient between the colours under a tracked and a painted mask. Lower values trigger a warning."""

Making = Generator[MaskMade, None, Iterator[np.ndarray]]
"""A generator that yields the progress of preparing, and then returns a lazy iterator over the masks."""


def shapes_in(request: MaskRequest) -> list[ShapeKind]:
    return [kind for kind in get_args(ShapeKind) if getattr(request, kind) is not None]


@dataclass(frozen=True)
class GivenMasks:
    """Reads the masks of a clip.

    Args:
        notes: an output list for warnings, one line each.
        option: the option by which the masks were given: ``mask``, or ``keep`` or ``add`` for a correction.
    """

    clip: ClipToMask
    region: RegionConfig
    notes: list[Message]
    option: str = "mask"

    def files(self, request: MaskRequest) -> list[tuple[int | None, Masks]]:
        """Open the files of a request, each with its keyframe number or None."""
        clip, region = self.clip, self.region
        first, stop = clip.whole or (clip.first, clip.stop)
        shared = clip.given_size, clip.video, region.label, region.invert, stop, first
        return [
            (frame, Masks(path, *shared, is_correction=self.option != "mask"))
            for frame, path in map(keyed_path, request.paths)
        ]

    def from_files(self, files: list[tuple[int | None, Masks]]) -> Making:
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
                stills[self.clip.origin if frame is None else frame] = masks.still
            elif frame is None and len(files) == 1:
                return (yield from self._from_sequence(masks))
            else:
                raise MaskError(
                    "{file}: with several masks, each is a still image at a frame, such as {option}",
                    file=masks.path,
                    option=Option(self.option, f"{frame or 0}=mask.png"),
                )
        if self.option != "mask" and files[0][0] is not None:  # applies only to its own shot
            return (yield from self._tracked(stills, stills.__getitem__, warns_of_cuts=False))
        return (yield from self._from_stills(stills))

    def of_shape(self, kind: ShapeKind, text: str) -> Making:
        """Draw a shape, and add a note if it is very small or may be misread."""
        mask = shape_mask(kind, text, self.clip.given_size)
        self.notes.extend(box_notes(text, self.clip.given_size) if kind == "box" else ())
        covered = bounds(mask)
        if covered is not None and min(covered.width, covered.height) < SMALL_SHAPE_PIXELS:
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
        return self._from_stills({self.clip.origin: mask})

    def of_array(self, given: np.ndarray) -> Making:
        if not (given.any() or self.region.invert):
            raise MaskError("the mask is empty: nothing in it is white; white is what is edited")
        return iter(given) if given.ndim == 3 else (yield from self._from_stills({0: given}))

    def held(self, stills: Mapping[int, np.ndarray]) -> Iterator[np.ndarray]:
        """Yield for each frame the mask of the latest keyframe. Frames before the first keyframe get the first mask."""
        first = self.clip.first
        current = stills[max((frame for frame in stills if frame <= first), default=min(stills))]
        for frame, _ in enumerate(self.clip.each_frame(), first):
            current = stills.get(frame, current)
            yield current

    def _from_stills(self, stills: Mapping[int, np.ndarray]) -> Making:
        if not self.region.track or all(mask.min() == 1 for mask in stills.values()):
            return self.held(stills)
        return (yield from self._tracked(stills, stills.__getitem__))

    def _from_sequence(self, masks: Masks) -> Making:
        """Read one mask per frame from a video or a folder. Gaps in a folder are filled by tracking."""
        clip = self.clip
        frames = range((clip.length or 0) if clip.video is None else len(clip.video))
        part, whole = (
            frames[clip.first : clip.stop],
            frames[clip.origin : (clip.whole or (0, clip.stop))[1]],
        )
        gaps = [frame for frame in part if masks.files and frame not in masks.files]
        if not gaps:  # frames come first in zip, so no mask is read past their end
            pairs = zip(clip.each_frame(), masks.frames(clip.first), strict=False)
            return (mask for _, mask in pairs)
        known = [frame for frame in sorted(masks.files) if frame in whole]
        present = known[max(0, bisect_right(known, part[0]) - 1) : bisect_left(known, part[-1]) + 1]
        if not self.region.track or not present:
            raise masks.lacking(gaps, lacks_all=not present)
        self.notes.append(
            Message(
                "the mask folder {folder} has no image for frames {frames}, counted from 0; the others are carried there",
                {"folder": masks.path, "frames": listed(gaps)},
            )
        )
        return (yield from self._tracked(present, masks.at))

    def _tracked(
        self,
        keyframes: Collection[int],
        mask_at: Callable[[int], np.ndarray],
        *,
        warns_of_cuts: bool = True,
    ) -> Making:
        clip = yield from self.clip.extend_to_marks([Point(0, 0, frame) for frame in keyframes])
        footage, part = clip.reader.read(FLOW_SIDE), self.clip.reader.read(FLOW_SIDE).frames
        if outside := [frame for frame in keyframes if frame not in footage.frames]:
            raise MaskError(
                "there is a mask for frame {frame}, but the frames edited are {first} to {last}; move the "
                "mask to one of them",
                frame=outside[0],
                first=part[0],
                last=part[-1],
            )

        def shot_by_shot() -> Iterator[np.ndarray]:
            for shot in footage.camera.shots:
                frames = footage.frames[shot.first : shot.first + len(shot)]
                edited = range(max(frames.start, part.start), min(frames.stop, part.stop))
                if edited and (shot_keyframes := {frame for frame in keyframes if frame in frames}):
                    yield from self._track_shot(
                        clip.reader, frames, edited, shot_keyframes, mask_at
                    )
                elif edited:
                    if warns_of_cuts:
                        self._report_cut(edited)
                    yield from repeat(np.zeros(clip.frame_size, np.float32), len(edited))

        return shot_by_shot()

    def _track_shot(
        self,
        reader: FootageReader,
        frames: range,
        edited: range,
        keyframes: set[int],
        mask_at: Callable[[int], np.ndarray],
    ) -> Iterator[np.ndarray]:
        """Track masks through the frames of a shot, and yield the edited frames' masks. Warn if they lose their object."""
        first = reader.read(FLOW_SIDE).frames.start
        rows = range(frames.start - first, frames.stop - first)
        scenes = reader.scenes(FLOW_SIDE, rows)
        masks = track_masks(keyframes, lambda n: self.clip.fit(mask_at(n)), scenes, frames[0])
        colours = {}
        for frame, mask, scene in zip(frames, masks, reader.scenes(FLOW_SIDE, rows), strict=True):
            if frame in edited or frame in keyframes:
                colours[frame] = _histogram(mask, scene)
            if frame in edited:
                yield mask
        painted = np.array([colours[frame] for frame in keyframes])
        overlaps = (np.sqrt(painted * colours[frame]).sum(1) for frame in edited)
        needed = MIN_COLOUR_OVERLAP * painted.sum(1)
        if lost := [n for n, each in zip(edited, overlaps, strict=True) if (each < needed).all()]:
            # Corrections add up, so another keyframe would not fix this one. Suggest pointing at the object instead.
            remedy = f"{lost[0]}=mask.png" if self.option == "mask" else f"X,Y@{min(keyframes)}"
            self.notes.append(
                Message(
                    "in frames {frames}, counted from 0, a tracked mask covers other colours than where it was painted; "
                    "if it has lost its object, use {option}",
                    {"frames": listed(lost), "option": Option(self.option, remedy)},
                )
            )

    def _report_cut(self, frames: range) -> None:
        self.notes.append(
            Message(
                "a tracked mask ends at a cut, and the shot of frames {first} to {last} has none; give it one: {option}",
                {
                    "first": frames[0],
                    "last": frames[-1],
                    "option": Option(self.option, f"{frames[0]}=mask.png"),
                },
            )
        )


def _histogram(mask: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """Return the normalised Lab histogram inside a mask, or zeros if the mask is empty."""
    inside = cv2.resize(mask, frame.shape[1::-1], interpolation=cv2.INTER_AREA) > 0.5
    lab = cv2.cvtColor(frame, cv2.COLOR_RGB2LAB)
    counts = cv2.calcHist([lab], [0, 1, 2], inside.view(np.uint8), [6, 16, 16], [0, 256] * 3)
    return counts.ravel() / max(float(counts.sum()), 1.0)
