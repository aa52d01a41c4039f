"""Copy uploads into formats that every browser plays."""

import math
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import cv2

from soundini.base.resize import size_within
from soundini.media.photograph import Photograph
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import write_wav
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo
from soundini.media.writer import VideoWriter
from soundini.web.playing import MAX_SIDE
from soundini.web.uploads import StoredFile

_CRF = 23
_STILL_SECONDS = 10


def playable_copy(file: StoredFile) -> Path:
    """Return a sound as WAV, or a video as a small H.264 with AAC. The copy is written once, next to the upload."""
    if file.kind not in ("video", "sound"):
        return file.path
    copy = file.path.with_name("view.mp4" if file.kind == "video" else "view.wav")
    if copy.is_file():
        return copy
    if file.facts is not None and file.facts.is_photograph:
        _write_still(file.path, file.facts.seconds, copy)
    elif file.kind == "video":
        _write_film(file.path, copy)
    else:
        write_wav(copy, load_sound(file.path))
    return copy


def _write_still(source: Path, seconds: float, copy: Path) -> None:
    """Write a photograph as a film of few frames. The page plays it for its clock."""
    reader = Photograph(source, side=MAX_SIDE)
    like = _small(reader.info)
    picture = cv2.resize(next(reader.frames()).rgb, (like.width, like.height))
    with VideoWriter(copy, like, crf=_CRF, preset="ultrafast") as writer:
        for second in range(0, math.ceil(seconds), _STILL_SECONDS):
            writer.write(picture, Fraction(second), Fraction(_STILL_SECONDS))


def _small(info: VideoInfo) -> VideoInfo:
    height, width = (side + side % 2 for side in size_within((info.height, info.width), MAX_SIDE))
    return replace(info, width=width, height=height)


def _write_film(source: Path, copy: Path) -> None:
    with Video(source, side=MAX_SIDE) as reader:
        info = reader.info
        like = _small(info)
        with VideoWriter(
            copy,
            like,
            crf=_CRF,
            preset="ultrafast",
            audio="guide" if info.has_audio else "none",
            sound=load_sound(source) if info.has_audio else None,
        ) as writer:
            for frame in reader.frames():
                writer.write(
                    cv2.resize(frame.rgb, (like.width, like.height)), frame.time, frame.duration
                )
