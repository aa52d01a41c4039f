"""PyAV's ratios, and tags that are not UTF-8."""

from fractions import Fraction

import av
import pytest

import media_factory as make
from soundini.media.decoding import describe_tracks
from soundini.media.opening import contents_of
from soundini.media.pyav import as_fraction
from soundini.media.video import Video
from soundini.media.writer import VideoWriter


@pytest.fixture
def damaged(tmp_path):
    """A video whose comment, sound track and chapter have names with bytes that are not UTF-8."""
    source = make.write_video(tmp_path / "source.mkv", 4, audio=make.tone(0.2))
    chapter = {"id": 1, "start": 0, "end": 100, "metadata": {"title": "Dawn####"}}
    path = tmp_path / "a.mkv"
    with av.open(str(source)) as given, av.open(str(path), "w") as out:
        streams = [out.add_stream_from_template(stream) for stream in given.streams]
        out.metadata["comment"] = "Café####"
        streams[1].metadata["title"] = "Mic####"
        out.set_chapters([{**chapter, "time_base": Fraction(1, 1000)}])
        for packet in given.demux():
            if packet.size:
                packet.stream = streams[packet.stream.index]
                out.mux(packet)
    path.write_bytes(path.read_bytes().replace(b"####", b"\xff\xfe\xe9\xe9"))
    return path


def test_tags_that_are_shown_lose_only_their_illegible_bytes(damaged):
    with Video(damaged) as video:
        assert dict(video.info.about)["comment"] == "Café"
    contents = contents_of(damaged)
    assert contents.tags["title"] == "Mic"
    assert b"Mic" in describe_tracks(damaged).encode()


def test_a_title_that_is_copied_keeps_its_bytes(damaged, tmp_path):
    output = tmp_path / "b.mp4"
    with (
        Video(damaged) as video,
        VideoWriter(output, video.info, audio="source", audio_source=damaged) as writer,
    ):
        for frame in video.frames():
            writer.write(frame.rgb, frame.time, frame.duration)
    assert b"Dawn\xff\xfe\xe9\xe9" in output.read_bytes()


def test_a_ratio_becomes_a_fraction_and_an_unstated_one_the_default():
    frame = av.VideoFrame(2, 2)
    assert as_fraction(frame.time_base, Fraction(1, 25)) == Fraction(1, 25)
    frame.time_base = Fraction(1001, 30000)
    assert repr(as_fraction(frame.time_base)) == "Fraction(1001, 30000)"
