"""Get the footage of a part without waiting: read it while a draft plays, or cut it out of a longer part."""

from collections.abc import Generator, Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import islice, repeat

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.editing.request.part import FootageKey
from soundini.effects.registry import all_effects
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.rendering.placement.placement import Placements
from soundini.scene.camera import JPEG, VIEW_SIDE, VIEW_STEP, CameraPath
from soundini.scene.figures import FigureTracker
from soundini.scene.footage import Footage, FootageReader, footage_reader
from soundini.scene.mattes import Mattes, MatteSource, groups_of
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.propagation import Carried, propagate
from soundini.scene.shot import BY_FRAME
from soundini.scene.tracking import FLOW_SIDE
from soundini.web.small_frames import SmallFrames
from soundini.web.views import VideoFacts

_FRAME_SECONDS = 0.010
_PIXELS_SECONDS = 0.008
"""Processor time that reading takes for a frame, and more for a million pixels."""
_PATIENCE = 2.0
"""Processor seconds of reading that a visitor waits for."""
_DECODED_SHARE = 0.85
"""Share of that time until all frames are decoded. Then the shots are looked at."""
_REPORTED_FRAMES = 5


def is_slow_to_read(facts: VideoFacts, frames: int) -> bool:
    each = _FRAME_SECONDS + _PIXELS_SECONDS * facts.width * facts.height / 1e6
    return frames * each > _PATIENCE and not facts.is_photograph


def reading(
    info: VideoInfo, key: FootageKey, models: str, kept: SmallFrames
) -> Generator[float, None, Footage]:
    """Read a part as an edit does, find the places of all effects in it, and yield the share that is done."""
    _, first, stop = key
    ends = [end for end in (stop, info.frame_count) if end is not None]
    total = max(1, min(ends, default=first) - first)
    reader = footage_reader(info, first, stop, models)
    unread = () if reader.recall(FLOW_SIDE) else reader.frames(FLOW_SIDE)
    for done, frame in enumerate(unread, 1):
        kept.keep(info, frame.index, frame.rgb)
        if done % _REPORTED_FRAMES == 0:
            yield _DECODED_SHARE * min(1, done / total)
    footage = reader.read(FLOW_SIDE)
    layouts = Placements(footage, Recipe()).layouts(list(all_effects().values()))
    for shot in footage.camera.shots:
        yield _DECODED_SHARE + (1 - _DECODED_SHARE) * shot.first / len(footage.frames)
        _ = layouts[shot.first]
    return footage


def still_footage(reader: Video, key: FootageKey, mattes: MatteSource) -> Footage:
    """Return a part of a video as if every frame were one from its middle."""
    _, first, stop = key
    times = list(islice(reader.times(), first, stop))
    with Video(reader.info.path, side=FLOW_SIDE) as small:
        picture = next(small.near([float(times[len(times) // 2])]), None)
        picture = next(small.frames(first)).rgb if picture is None else picture
    step = 1 / reader.info.frame_rate
    frames = [VideoFrame(index, time, step, picture) for index, time in enumerate(times, first)]
    aspect = float(reader.info.sample_aspect_ratio)
    return FootageReader(lambda *_: frames, mattes, pixel_aspect=aspect, is_still=True).read(None)


def cut_footage(whole: Footage, frames: range, info: VideoInfo, kept: SmallFrames) -> Footage:
    """Return some frames of what was read.

    Shots get the copies that reading only these frames would keep, so that effects choose the same places.
    """
    start = frames.start - whole.frames.start
    stop = start + len(frames)
    shots = []
    for shot in whole.camera.shots:
        first, last = max(start - shot.first, 0), min(stop - shot.first, len(shot))
        if first >= last:
            continue
        copies = {n: copy for n, copy in shot.copies.items() if n < last}
        if first or not copies:
            numbers = whole.frames[shot.first + first : shot.first + last : VIEW_STEP]
            small = (fit_within(rgb, VIEW_SIDE) for rgb in kept.read(info, numbers, FLOW_SIDE))
            coded = (cv2.imencode(".jpg", rgb[..., ::-1], JPEG)[1] for rgb in small)
            copies = {VIEW_STEP * n: copy for n, copy in enumerate(coded)}
        by_frame = {name: getattr(shot, name)[first:last] for name in BY_FRAME}
        matches = shot.matches[first : last - 1]
        begins = shot.first + first - start
        shots.append(replace(shot, first=begins, matches=matches, copies=copies, **by_frame))
    camera = CameraPath.of(shots, whole.camera.pixel_aspect)
    return replace(whole, frames=frames, times=whole.times[start : stop + 1], camera=camera)


@dataclass(frozen=True)
class FadedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` for coarse playing. It fades from one parsed picture to the next."""

    exact: MatteSource

    @property
    def parser(self) -> Parser:
        return self.exact.parser

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self.exact.parts(picture)

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        before = None
        for group in groups_of(pictures, first):
            after = self.parts(group[-1])
            frames, between = range(len(group) + 1), ()
            if before is not None:
                between = propagate(repeat(Carried(before)), after, frames, lambda still, *_: still)
            for parts in (*between, after):
                yield Mattes(parts, tracker and tracker.figures(total_share(parts, *FOREGROUND)))
            before = after
