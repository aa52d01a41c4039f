"""Pictures near some times, for strips and drafts."""

from fractions import Fraction

import av
import numpy as np
import pytest

from soundini.media.video import Video

pytestmark = pytest.mark.long

RATE, KEYS, LEVELS = 6, 15, 4


@pytest.fixture(scope="module")
def large(request, tmp_path_factory):
    """Ten seconds with B-frames. The brightness of a frame tells its number."""
    path = tmp_path_factory.mktemp("near") / f"large.{request.param}"
    options = {"preset": "ultrafast", "bf": "3", "g": str(KEYS), "qp": "8"}
    with av.open(path, "w") as film:
        stream = film.add_stream("libx264", RATE, options, width=960, height=544)
        for number in range(10 * RATE):
            frame = av.VideoFrame.from_ndarray(np.full((544, 960, 3), LEVELS * number, np.uint8))
            frame.pts, frame.time_base = number, Fraction(1, RATE)
            film.mux(stream.encode(frame))
        film.mux(stream.encode())
    return path


def numbers_near(path, numbers):
    with Video(path, side=64) as video:
        levels = np.array([frame.rgb.mean() for frame in video.frames()])
        pictures = video.near([number / RATE for number in numbers])
        return np.array([np.abs(levels - rgb.mean()).argmin() for rgb in pictures])


@pytest.mark.parametrize("large", ["mp4", "mkv", "ts"], indirect=True)
def test_close_times_get_frames_that_keep_step(large):
    wanted = range(19, 59, 2)
    late = numbers_near(large, wanted) - wanted
    assert set(late) == {0, 1}


@pytest.mark.parametrize("large", ["mp4", "mkv"], indirect=True)
def test_far_times_get_the_keyframe_before_each(large):
    assert numbers_near(large, [3, 21, 39, 57]).tolist() == [0, KEYS, 2 * KEYS, 3 * KEYS]
