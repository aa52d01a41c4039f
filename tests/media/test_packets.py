"""A frame is the same wherever decoding begins."""

from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.media.video import Video
from thinning import extra

FRAMES = 90
X264 = {"crf": "20", "g": "24", "bf": "3"}
CODED = {
    "closed.mp4": ("libx264", X264),
    "open.mp4": ("libx264", {**X264, "x264-params": "open-gop=1:keyint=24:bframes=5:b-pyramid=2"}),
    "stream.ts": ("libx264", X264),
    "matroska.mkv": ("libx264", X264),
    "hevc.mp4": ("libx265", {"x265-params": "keyint=24:bframes=4:open-gop=1:log-level=none"}),
    "old.avi": ("mpeg4", {"g": "12", "bf": "2"}),
    "mpeg4.mp4": ("mpeg4", {"g": "12", "bf": "2"}),
    "vp9.webm": ("libvpx-vp9", {"g": "24", "deadline": "realtime", "cpu-used": "8"}),
    "vp8.webm": ("libvpx", {"g": "24", "deadline": "realtime"}),
    "lossless.mkv": ("ffv1", {"g": "12"}),
}


@pytest.fixture(scope="module")
def film(tmp_path_factory):
    """Films of 90 frames that jump about, each made once."""
    folder = tmp_path_factory.mktemp("films")
    rng = np.random.default_rng(0)
    noise = rng.integers(0, 255, (12, 8, 3), dtype=np.uint8).repeat(8, 0).repeat(12, 1)
    pictures = [np.roll(noise, (3 * i, 5 * i), (0, 1)) for i in range(FRAMES)]

    def call(name):
        path = folder / name
        if not path.exists():
            codec, options = CODED[name]
            make.write_video(path, pictures, codec=codec, options=options)
        return path

    return call


@pytest.mark.parametrize(
    "name",
    [extra(name) if name in {"closed.mp4", "mpeg4.mp4", "vp9.webm"} else name for name in CODED],
)
@pytest.mark.long
def test_frames_are_the_same_wherever_decoding_begins(film, name):
    with Video(film(name)) as video:
        whole = list(video.frames())
        assert len(whole) == len(video) == FRAMES
        assert list(video.times()) == [frame.time for frame in whole]
        for start in (24, 25, 47, 48, 49, 60, 71, 72, 73, 89):
            part = list(video.frames(start, start + 30))
            assert [f.index for f in part] == list(range(start, min(start + 30, FRAMES)))
            for here, there in zip(part, whole[start:], strict=False):
                assert (here.time, here.duration) == (there.time, there.duration)
                assert np.array_equal(here.rgb, there.rgb)
        assert list(video.frames(FRAMES + 5)) == []


def test_a_variable_rate_keeps_its_times(tmp_path):
    ticks = np.cumsum(np.random.default_rng(0).integers(1, 5, 60)).tolist()
    path = make.write_video(
        tmp_path / "phone.mp4", 60, pts=ticks, time_base=Fraction(1, 90), options=X264
    )
    with Video(path) as video:
        whole, late = list(video.frames()), list(video.frames(50))
        assert list(video.times()) == [frame.time for frame in whole]
    assert [(f.time, f.duration) for f in late] == [(f.time, f.duration) for f in whole[50:]]


def test_damage_before_the_part_does_not_matter(film, tmp_path):
    source = film("closed.mp4")
    data = bytearray(source.read_bytes())
    with av.open(str(source)) as container:
        packets = [(p.pos, p.size) for p in container.demux(video=0) if p.size]
    position, size = max(packets[20:40], key=lambda packet: packet[1])
    data[position + size // 4 : position + size] = bytes(size - size // 4)
    path = tmp_path / "damaged.mp4"
    path.write_bytes(data)
    with Video(path) as damaged, Video(source) as reader:
        pairs = zip(damaged.frames(80), reader.frames(80), strict=True)
        assert all(np.array_equal(a.rgb, b.rgb) for a, b in pairs)


def test_decoders_do_not_log(film):
    """A decoder that logs can hang as it is closed."""
    av.logging.set_level(av.logging.ERROR)  # as torchvision 0.21 does
    with Video(film("stream.ts")) as video:
        assert len(list(video.frames(24, 30))) == 6
        assert av.logging.get_level() is None
