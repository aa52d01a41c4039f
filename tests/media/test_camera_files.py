"""Files as cameras write them: fast timecodes, Apple's keys, raw and HDR photographs."""

import av
import numpy as np
import pytest
from PIL import ExifTags, Image
from PIL.PngImagePlugin import PngInfo

import media_factory as make
from soundini import MediaError, edit_file
from soundini.media.color import BT709, HLG, PQ
from soundini.media.hdr import sdr_from_hdr
from soundini.media.notes import input_notes
from soundini.media.photograph import Photograph
from soundini.media.video_info import read_info


def tagged(path, about, fps=24):
    plain = make.write_video(path.with_name("plain.mp4"), 3, fps=fps)
    options = {"movflags": "use_metadata_tags"} if path.suffix == ".mov" else {}
    with av.open(str(plain)) as source, av.open(str(path), "w", options=options) as out:
        out.metadata.update(about)
        stream = out.add_stream_from_template(source.streams.video[0])
        for packet in source.demux():
            if packet.size:
                packet.stream = stream
                out.mux(packet)
    return path


def test_a_timecode_of_three_digits_is_kept(tmp_path):
    video = tagged(tmp_path / "in.mov", {"timecode": "10:20:30:099"}, 120)
    edit_file(video, output=tmp_path / "a.mp4", layer=tmp_path / "a.mov", effect="rain", start=1)
    for name in ("a.mp4", "a.mov"):
        assert dict(read_info(tmp_path / name).about)["timecode"] == "10:20:30:100"


def test_a_timecode_that_cannot_be_written_is_named(tmp_path):
    (note,) = input_notes(tagged(tmp_path / "in.mkv", {"timecode": "10:20:30:29"}))
    assert "timecode 10:20:30:29 cannot be written" in str(note)


def test_the_day_of_filming_is_kept(tmp_path):
    about = {
        "com.apple.quicktime.creationdate": "2021-06-26T14:00:00+0200",
        "com.apple.quicktime.title": "Lake",
        "creation_time": "2024-01-09T10:00:00Z",
    }
    edit_file(tagged(tmp_path / "in.mov", about), output=tmp_path / "a.mp4", effect="rain")
    kept = dict(read_info(tmp_path / "a.mp4").about)
    assert kept["creation_time"][:13] == "2021-06-26T12"


@pytest.mark.parametrize("tags", [{"NewSubfileType": 1, "SubIFDs": 8}, {"DNGVersion": b"\1\4\0\0"}])
def test_a_raw_photograph_is_refused(tmp_path, tags):
    tags = {ExifTags.Base[name].value: value for name, value in tags.items()}
    Image.fromarray(make.field()).save(tmp_path / "a.tif", tiffinfo=tags)
    with pytest.raises(MediaError, match="develop it, and save it as JPEG"):
        edit_file(tmp_path / "a.tif", output=tmp_path / "a.mp4", effect="rain")


@pytest.mark.parametrize("name", ["a.png", make.avif("a.avif")])
@pytest.mark.parametrize("transfer", [PQ, HLG])
def test_hdr_with_ordinary_primaries_is_converted(tmp_path, name, transfer):
    signal, path, about = np.full((32, 32, 3), 140, np.uint8), tmp_path / name, PngInfo()
    about.add(b"cICP", bytes([BT709, transfer, 0, 1]))
    Image.fromarray(signal).save(path, pnginfo=about)
    before, mark, after = path.read_bytes().partition(b"colrnclx")
    if mark:
        path.write_bytes(before + mark + bytes([0, BT709, 0, transfer]) + after[4:])
    shown = next(Photograph(path).frames()).rgb
    assert np.abs(shown - 255 * sdr_from_hdr(signal / 255, transfer, BT709)).max() < 4
