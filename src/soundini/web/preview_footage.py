"""Provide the live preview's ``Footage``, the scene analysis of a range of frames, with low latency.

A long range is analysed step by step, while the visitor watches a *draft*, which treats the video as one still frame. A shorter
range is cut out of a longer one that was analysed already.
"""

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
from soundini.scene.tracking import FLOW_SIDE
from soundini.web.small_frames import SmallFrames
from soundini.web.views import VideoFacts

_SECONDS_PER_FRAME = 0.010
_SECONDS_PER_MEGAPIXEL = 0.008
"""Processor time of the analysis per megapixel, in addition to the fixed time per frame."""
_MAX_WAIT_SECONDS = 2.0
"""If the analysis takes longer, the visitor gets a draft first."""
_DECODING_SHARE = 0.85
"""Fraction of the analysis time that is spent on decoding. The rest is spent on placing effects in the shots."""
_FRAMES_BETWEEN_REPORTS = 5


def is_slow_to_analyse(facts: VideoFacts, frames: int) -> bool:
    frame_seconds = _SECONDS_PER_FRAME + _SECONDS_PER_MEGAPIXEL * facts.width * facts.height / 1e6
    return frames * frame_seconds > _MAX_WAIT_SECONDS and not facts.is_photograph


def analyse_part(
    info: VideoInfo, key: FootageKey, models: str, small_frames: SmallFrames
) -> Generator[float, None, Footage]:
    """Analyse a range of frames as an edit does, precompute the placement of all effects, and yield the fraction done."""
    _, first, stop = key
    ends = [end for end in (stop, info.frame_count) if end is not None]
    total = max(1, min(ends, default=first) - first)
    reader = footage_reader(info, first, stop, models)
    unread = () if reader.recall(FLOW_SIDE) else reader.frames(FLOW_SIDE)
    for done, frame in enumerate(unread, 1):
        small_frames.add(info, frame.index, frame.rgb)
        if done % _FRAMES_BETWEEN_REPORTS == 0:
            yield _DECODING_SHARE * min(1, done / total)
    footage = reader.read(FLOW_SIDE)
    layouts = Placements(footage, Recipe()).layouts(list(all_effects().values()))
    for shot in footage.camera.shots:
        yield _DECODING_SHARE + (1 - _DECODING_SHARE) * shot.first / len(footage.frames)
        _ = layouts[shot.first]  # computed on first access
    return footage


def still_footage(reader: Video, key: FootageKey, mattes: MatteSource) -> Footage:
    """Analyse a range of frames as a still video of its middle frame."""
    _, first, stop = key
    times = list(islice(reader.times(), first, stop))
    with Video(reader.info.path, side=FLOW_SIDE) as small:
        rgb = next(small.near([float(times[len(times) // 2])]), None)
        rgb = next(small.frames(first)).rgb if rgb is None else rgb
    step = 1 / reader.info.frame_rate
    frames = [VideoFrame(index, time, step, rgb) for index, time in enumerate(times, first)]
    aspect = float(reader.info.sample_aspect_ratio)
    return FootageReader(lambda *_: frames, mattes, pixel_aspect=aspect, is_still=True).read(None)


def cut_footage(
    whole: Footage, frames: range, info: VideoInfo, small_frames: SmallFrames
) -> Footage:
    """Cut the analysis of a shorter range of frames out of ``whole``.

    Each shot gets the thumbnails that analysing only these frames would give it, so that effects choose the same places.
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
            small = (
                fit_within(rgb, VIEW_SIDE) for rgb in small_frames.read(info, numbers, FLOW_SIDE)
            )
            coded = (cv2.imencode(".jpg", rgb[..., ::-1], JPEG)[1] for rgb in small)
            copies = {VIEW_STEP * n: copy for n, copy in enumerate(coded)}
        begins = shot.first + first - start
        shots.append(replace(shot.piece(first, last), first=begins, copies=copies))
    camera = CameraPath.of(shots, whole.camera.pixel_aspect)
    return replace(whole, frames=frames, times=whole.times[start : stop + 1], camera=camera)


@dataclass(frozen=True)
class FadedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` for previews that skip frames. It cross-fades between parsed frames."""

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
