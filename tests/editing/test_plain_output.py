"""A plain edit plays everywhere, in step, and tells nothing that it does not show."""

import json
import struct

import av
import numpy as np
import pytest

import media_factory as make
import phone
from soundini.base.files import write_error
from soundini.main import main
from soundini.media.output_sound import limited
from soundini.media.sound import load_sound
from soundini.media.video import Video

pytestmark = pytest.mark.long


@pytest.fixture
def edit(tmp_path, capfd):
    def call(video, *more):
        out = tmp_path / "out.mp4"
        words = ("edit", video, "--effect", "rain", "--no-job", "-o", out, *more)
        assert main(list(map(str, words))) == 0
        assert "warning" not in "".join(capfd.readouterr())
        return out

    return call


def formats_of(path):
    with av.open(str(path)) as file:
        video, *audio = (stream.codec_context for stream in file.streams)
        return video.pix_fmt, (video.height, video.width), *(each.name for each in audio)


@pytest.mark.parametrize(
    ("pixels", "size", "even", "codec"),
    [
        ("yuv420p10le", (64, 96), (64, 96), "ac3"),
        ("yuv422p", (64, 96), (64, 96), "flac"),
        ("yuv444p", (63, 95), (64, 96), "libopus"),
    ],
)
def test_it_is_8_bit_420_with_aac_unless_the_source_is_asked_for(
    edit, tmp_path, pixels, size, even, codec
):
    sound = {"audio": make.tone(0.25), "audio_codec": codec}
    video = make.write_video(tmp_path / "in.mkv", 6, size=size, pixel_format=pixels, **sound)
    assert formats_of(edit(video)) == ("yuv420p", even, "aac")
    kept = edit(video, "--set", "output.pixel_format=source", "--audio", "source")
    assert formats_of(kept) == formats_of(video)


def with_edit_list(data, pieces, scale=None):
    """Give each track of an MP4, whose index is at its end, an edit list of some pieces: first second and seconds."""
    scale = scale or struct.unpack_from(">I", data, data.rindex(b"mvhd") + 16)[0]
    out, at = b"", 0
    while at < len(data):
        size, kind = struct.unpack_from(">I4s", data, at)
        content = data[at + 8 : at + size]
        if kind == b"trak":
            (ticks,) = struct.unpack_from(">I", content, content.index(b"mdhd") + 16)
            (lead,) = struct.unpack_from(">i", content, content.index(b"elst") + 16)
            rows = (struct.pack(">IiI", scale * n, lead + ticks * x, 1 << 16) for x, n in pieces)
            listed = struct.pack(">II", 0, len(pieces)) + b"".join(rows)
            edts = struct.pack(">I4sI4s", 16 + len(listed), b"edts", 8 + len(listed), b"elst")
            begin = content.index(b"edts") - 4
            (old,) = struct.unpack_from(">I", content, begin)
            content = content[:begin] + edts + listed + content[begin + old :]
        elif kind == b"moov":
            content = with_edit_list(content, pieces, scale)
        out += struct.pack(">I4s", 8 + len(content), kind) + content
        at += size
    return out


@pytest.mark.parametrize("pieces", [[(0, 1), (3, 1)], [(3, 1), (0, 1)]], ids=["cut", "reordered"])
def test_a_film_whose_middle_was_removed_stays_in_step(edit, tmp_path, pieces):
    flashes = [np.full((64, 96, 3), 250 if n in (2, 26) else 30, np.uint8) for n in range(32)]
    sound = make.clicks(4, [0.25, 2.0, 3.25])
    whole = make.write_video(
        tmp_path / "whole.mp4", flashes, fps=8, audio=sound, options={"g": "8"}
    )
    (video := tmp_path / "cut.mp4").write_bytes(with_edit_list(whole.read_bytes(), pieces))
    with Video(result := edit(video)) as reader:
        assert len(reader) == 16
        assert [float(x.time) for x in reader.frames() if x.rgb.mean() > 128] == [0.25, 1.25]
    heard = load_sound(result)
    loud = np.flatnonzero(np.abs(heard.samples[0]) > 0.2) / heard.sample_rate
    assert [loud[0], loud[loud > 0.5][0], loud[-1]] == pytest.approx([0.25, 1.25, 1.25], abs=0.03)


def test_the_disk_is_not_blamed_for_what_ffmpeg_refuses(tmp_path):
    refused = av.error.ArgumentError(22, "Invalid argument")
    assert "check the disk" not in str(write_error(tmp_path / "a.mp4", refused))
    assert "check the disk" in str(write_error(tmp_path / "a.mp4", OSError(5, "I/O error")))


@pytest.mark.parametrize(("release", "is_kept"), [("0.34.1", False), ("0.35.0", True)])
def test_a_recipe_keeps_the_position_only_if_its_user_asked(edit, tmp_path, release, is_kept):
    clip = phone.write_clip(tmp_path / "in.mov")
    recipe = edit(clip, "--end", "2", "--set", "output.location=true").with_suffix(".recipe.json")
    record = json.loads(recipe.read_text())
    stored = record["request"]["recipe"]
    del stored["preset"]
    # Settings that are gone show that an earlier release wrote it, and not a person.
    stored |= {"sampling": {}, "guidance": {"rule": "normalised"}, "window": {"fade": 4}}
    recipe.write_text(json.dumps(record | {"format": 3, "versions": {"soundini": release}}))
    assert main(["edit", "--recipe", str(recipe), "-o", str(tmp_path / "again.mp4")]) == 0
    with av.open(str(tmp_path / "again.mp4")) as file:
        assert file.metadata.keys() & phone.PERSONAL.keys() == ({"location"} if is_kept else set())


def test_a_loud_clip_is_not_turned_down_outside_the_edit():
    """This looks at the mix before AAC, whose encoder lowers such peaks too."""
    loud = make.tone(6, level=0.99)
    is_added = np.arange(loud.shape[1]) // make.RATE == 1
    blocks = limited(iter(np.hsplit(loud, 60)), make.RATE, lambda at, n: is_added[at:][:n].any())
    mixed = np.hstack(list(blocks))
    before, within, *_, after = (np.abs(second[:, :9600]).max() for second in np.hsplit(mixed, 6))
    assert (before, after) == pytest.approx((0.99, 0.99), abs=0.001)
    assert within < 0.86
