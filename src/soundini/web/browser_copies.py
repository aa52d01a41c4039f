"""Transcode uploads and results to formats that every browser plays. Each copy is stored next to its original."""

import io
import math
from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np
from PIL import Image

from soundini.base.resize import size_within
from soundini.media.color import COMMON_PIXEL_FORMAT
from soundini.media.photograph import Photograph
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import write_wav
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.media.writer import VideoWriter
from soundini.web.uploads import StoredFile

PREVIEW_SIDE = 800
"""Longest side of a frame in the page's player, in pixels."""
_CRF = 23
_JPEG_QUALITY = 82
_LOSSLESS_PROFILE = "High 4:4:4 Predictive"
"""x264 writes this profile at ``crf=0``, whatever the pixel format is. Phones cannot decode it."""
_PHOTOGRAPH_FRAME_SECONDS = 10
"""Frame duration of the video made from a photograph. The page plays that video only as a clock."""


def as_jpeg(frame: np.ndarray) -> bytes:
    data = io.BytesIO()
    Image.fromarray(frame).save(data, "JPEG", quality=_JPEG_QUALITY)
    return data.getvalue()


def playable_upload(file: StoredFile) -> Path:
    """Return a sound as WAV, or a video as a small H.264 with AAC. The copy is written on first use."""
    if file.kind not in ("video", "sound"):
        return file.path
    copy = file.path.with_name("view.mp4" if file.kind == "video" else "view.wav")
    if copy.is_file():
        return copy
    if file.facts is None:
        write_wav(copy, load_sound(file.path))
    elif file.facts.is_photograph:
        photograph, step = Photograph(file.path, side=PREVIEW_SIDE), _PHOTOGRAPH_FRAME_SECONDS
        rgb = next(photograph.frames()).rgb
        starts = enumerate(range(0, math.ceil(file.facts.seconds), step))
        frames = (VideoFrame(n, Fraction(start), Fraction(step), rgb) for n, start in starts)
        _write_small(photograph.info, frames, copy)
    else:
        with Video(file.path, side=PREVIEW_SIDE) as reader:
            _write_small(reader.info, reader.frames(), copy)
    return copy


def _write_small(info: VideoInfo, frames: Iterable[VideoFrame], path: Path) -> None:
    height, width = (n + n % 2 for n in size_within((info.height, info.width), PREVIEW_SIDE))
    with VideoWriter(
        path,
        replace(info, width=width, height=height),
        crf=_CRF,
        preset="ultrafast",
        audio="guide" if info.has_audio else "none",
        sound=load_sound(info.path) if info.has_audio else None,
    ) as writer:
        for frame in frames:
            writer.write(cv2.resize(frame.rgb, (width, height)), frame.time, frame.duration)


def playable_result(video: Path) -> Path:
    """Return the copy that :func:`write_playable_result` wrote, or the video itself if it needed none."""
    copy = video.with_suffix(".view.mp4")
    return copy if copy.is_file() else video


def write_playable_result(video: Path) -> None:
    """Copy an edited video at full size, with its times and sound, if browsers cannot play its pixel format or profile."""
    with av.open(video) as container:
        is_lossless = container.streams.video[0].profile == _LOSSLESS_PROFILE
    with Video(video) as reader:
        info = reader.info
        if info.pixel_format == COMMON_PIXEL_FORMAT and not is_lossless:
            return
        audio = "source" if info.has_audio else "none"
        copy = video.with_suffix(".view.mp4")
        with VideoWriter(copy, info, preset="veryfast", audio=audio, audio_source=video) as writer:
            for frame in reader.frames():
                writer.write(frame.rgb, frame.time, frame.duration)
