"""Read a long part of a video while a draft of its edit plays, which takes the camera for one that stands still."""

from __future__ import annotations

from collections.abc import Generator
from itertools import islice

from soundini.cues.layouts import shot_layouts
from soundini.effects.registry import all_effects
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.request.part import FootageKey
from soundini.scene.footage import Footage, FootageReader, footage_reader
from soundini.scene.mattes import MatteSource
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
_REPORTED_FRAMES = 10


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
    for done, frame in enumerate(reader.frames(FLOW_SIDE), 1):
        kept.keep(info, frame.index, frame.rgb)
        if done % _REPORTED_FRAMES == 0:
            yield _DECODED_SHARE * min(1, done / total)
    footage = reader.read(FLOW_SIDE)
    layouts = shot_layouts(footage, list(all_effects().values()))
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
