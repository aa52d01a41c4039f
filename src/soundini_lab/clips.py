"""Turn frames in memory into a file, so that a benchmark can edit them as a user would."""

import tempfile
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.editing.editor import edit_file
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import write_wav
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat
from soundini.media.writer import VideoWriter


def write_clip(path: Path, frames: np.ndarray, fps: float) -> None:
    """Write ``uint8 [T, H, W, 3]`` as H.264, without visible loss."""
    rate, (_, height, width, _) = Fraction(fps).limit_denominator(1001), frames.shape
    with VideoWriter(path, FrameFormat(width, height, rate, 1 / rate), crf=10) as writer:
        for number, frame in enumerate(frames):
            writer.write(frame, number / rate, 1 / rate)


def edit_whole_frame(frames: np.ndarray, fps: float, sound: Sound, seed: int) -> np.ndarray:
    """Edit frames as ``soundini edit --whole-frame`` does. The name of the sound's file gives the ear no hint."""
    with tempfile.TemporaryDirectory() as folder:
        source, take, edited = (Path(folder, name) for name in ("in.mp4", "take.wav", "out.mp4"))
        write_clip(source, frames, fps)
        write_wav(take, sound)
        edit_file(source, take, edited, whole_frame=True, preset="pipeline", seed=seed)
        with Video(edited) as video:
            result = np.stack([frame.rgb for frame in video.frames()])
    return result[:, : frames.shape[1], : frames.shape[2]]  # an odd side has grown by a pixel
