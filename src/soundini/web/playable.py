"""Copy uploads into formats that every browser plays."""

from dataclasses import replace
from pathlib import Path

import cv2

from soundini.demo.sounds import write_wav
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from soundini.web.playing import MAX_SIDE
from soundini.web.uploads import StoredFile

_CRF = 23


def playable_copy(file: StoredFile) -> Path:
    """Return a sound as WAV, or a video as a small H.264 with AAC. The copy is written once, next to the upload."""
    if file.kind not in ("video", "sound"):
        return file.path
    copy = file.path.with_name("view.mp4" if file.kind == "video" else "view.wav")
    if copy.is_file():
        return copy
    if file.kind == "video":
        _write_film(file.path, copy)
    else:
        write_wav(copy, load_sound(file.path))
    return copy


def _write_film(source: Path, copy: Path) -> None:
    with Video(source, side=MAX_SIDE) as reader:
        info = reader.info
        scale = min(1.0, MAX_SIDE / max(info.width, info.height))
        width, height = (2 * max(1, round(scale * side / 2)) for side in (info.width, info.height))
        with VideoWriter(
            copy,
            replace(info, width=width, height=height),
            crf=_CRF,
            preset="ultrafast",
            audio="guide" if info.has_audio else "none",  # "source" would keep AC-3
            sound=load_sound(source) if info.has_audio else None,
        ) as writer:
            for frame in reader.frames():
                writer.write(cv2.resize(frame.rgb, (width, height)), frame.time, frame.duration)
