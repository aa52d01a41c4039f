"""A video for masks to lie on."""

import pytest

import media_factory as make
from soundini.media.video import Video


@pytest.fixture
def clip(tmp_path):
    """Twelve frames."""
    return Video(make.write_video(tmp_path / "clip.mp4", make.moving_frames(12, motion=(0, 2))))
