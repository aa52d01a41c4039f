"""Properties of a video that only its container states, and sounds and projects as other programs save them."""

from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.errors import MediaError
from soundini.media.loudness import envelope, full_level
from soundini.media.sound import Sound, load_sound
from soundini.media.video import Video
from soundini.media.writer import VideoWriter, timecode_after


def with_box(path, kind, numbers):
    """Add a box of 32-bit numbers to the description of an MP4's video. The index must end the file."""
    content = bytearray(path.read_bytes())
    box = (8 + 4 * len(numbers)).to_bytes(4) + kind
    box += b"".join(number.to_bytes(4, signed=True) for number in numbers)
    index = content.rindex(b"moov")
    for parent in (b"moov", b"trak", b"mdia", b"minf", b"stbl", b"stsd", b"avc1"):
        at = content.index(parent, index) - 4
        length = int.from_bytes(content[at : at + 4])
        content[at : at + 4] = (length + len(box)).to_bytes(4)
    content[at + length : at + length] = box
    path.write_bytes(content)
    return path


def test_hidden_margins_are_cropped(tmp_path):
    frames = make.moving_frames(3, (80, 96))
    path = make.write_video(tmp_path / "a.mp4", frames)
    with Video(path) as reader:
        whole = [frame.rgb for frame in reader.frames()]
    with_box(path, b"clap", [92, 1, 64, 1, 2, 1, -4, 1])
    with Video(path, planes="yuv420p") as reader:
        assert (reader.info.width, reader.info.height) == (92, 64)
        for shown, stored in zip(reader.frames(), whole, strict=True):
            assert shown.planes[0].shape == (64, 92)
            assert np.abs(shown.rgb.astype(int) - stored[4:68, 4:96]).mean() < 0.5


def test_a_clean_aperture_of_an_odd_width_is_read(tmp_path):
    path = with_box(make.write_video(tmp_path / "a.mp4", 2), b"clap", [91, 1, 64, 1, 0, 1, 0, 1])
    with Video(path) as reader:
        assert [frame.rgb.shape for frame in reader.frames()] == [(64, reader.info.width, 3)] * 2
        assert reader.info.width == 90


def test_dolby_vision_without_an_ordinary_picture_is_refused(tmp_path):
    path = make.write_video(tmp_path / "a.mp4", 2, color=(0, 2, 2, 2))
    with_box(path, b"dvcC", [0x01000A05, 0, 0, 0, 0, 0])
    with pytest.raises(MediaError, match=r"is Dolby Vision .*; export it as SDR"):
        Video(path)


def test_the_track_that_players_show_is_edited(tmp_path):
    with av.open(str(tmp_path / "a.mkv"), "w") as out:
        streams = [out.add_stream("ffv1", rate=24) for _ in range(2)]
        for stream, shown in zip(streams, (0, 1), strict=True):
            stream.codec_context.width = 96
            stream.codec_context.height = 64
            stream.codec_context.pix_fmt = "yuv420p"
            stream.disposition = shown
        for stream, level in zip(streams, (0, 200), strict=True):
            frame = av.VideoFrame.from_ndarray(np.full((64, 96, 3), level, np.uint8))
            out.mux([*stream.encode(frame), *stream.encode(None)])
    with Video(tmp_path / "a.mkv") as reader:
        assert abs(next(reader.frames()).rgb.mean() - 200) < 2


def test_the_date_and_the_timecode_are_kept_and_no_other_tag(tmp_path):
    said = {
        "title": "Harbour",
        "creation_time": "2024-06-01T10:20:30.000000Z",
        "location": "+48.1000+011.5000/",
    }
    with av.open(str(tmp_path / "a.mp4"), "w") as out:
        out.metadata.update(said, timecode="01:00:59:24")
        stream = out.add_stream("libx264", rate=25)
        stream.codec_context.width = 96
        stream.codec_context.height = 64
        stream.codec_context.pix_fmt = "yuv420p"
        for picture in make.moving_frames(4):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(picture)))
        out.mux(stream.encode(None))
    with Video(tmp_path / "a.mp4") as reader:
        start = Fraction(1, 25)
        with VideoWriter(tmp_path / "b.mp4", reader.info, start=start) as writer:
            for frame in reader.frames(1):
                writer.write(frame.rgb, frame.time - start)
    with av.open(str(tmp_path / "b.mp4")) as made:
        assert dict(said.items() & made.metadata.items()) == {
            "creation_time": said["creation_time"]
        }
        assert made.streams.video[0].metadata["timecode"] == "01:01:00:00"


@pytest.mark.parametrize(
    ("timecode", "frames", "later"),
    [
        ("01:00:59;29", 1, "01:01:00;02"),
        ("01:09:59;29", 1, "01:10:00;00"),
        ("00:00:00;00", 107892, "01:00:00;00"),
        ("23:59:59:29", 1, "00:00:00:00"),
        ("soon", 1, ""),
    ],
)
def test_timecodes_that_drop_numbers(timecode, frames, later):
    assert timecode_after(timecode, frames, Fraction(30000, 1001)) == later


def test_a_wav_that_begins_with_the_tag_of_an_mp3(tmp_path):
    path = make.write_sound(tmp_path / "a.wav", make.tone(0.3))
    plain = load_sound(path).samples
    path.write_bytes(b"ID3\x03\0\0\0\0\x02\x01" + bytes(257) + path.read_bytes())
    assert np.array_equal(load_sound(path).samples, plain)


def test_the_effect_begins_with_the_sound():
    rng = np.random.default_rng(0)
    noise = rng.normal(0, 0.2, (1, 48000)).astype(np.float32)
    bang = Sound(np.concatenate([noise * 1e-4, noise], 1), 48000)
    times = (np.arange(50) + 0.5) / 25
    strength = envelope(bang, times, kind="loudness", reference=full_level(bang).reference)
    assert strength[:25].max() == 0
    assert strength[25:28].min() > 0.3
