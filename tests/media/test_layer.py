"""A layer as an editor takes it: opened by another program's means, and laid over the source."""

import errno
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

import media_factory as make
from soundini import MediaError, layer
from soundini.media.layer import check_layer, writing_layer
from soundini.media.video_info import FrameFormat

TIMES = [Fraction(t, 600) for t in (0, 25, 75, 100, 150)]
"""Of frames that do not come evenly."""
SIZE = (65, 97)


CLOCK = (("timecode", "01:00:00:00"),)


def laid(rgba, source):
    alpha = rgba[..., 3:] / 255
    return source * (1 - alpha) + rgba[..., :3] * alpha


def opened(path):
    """Frames and their times; of WebM by the decoder that knows its alpha."""
    if path.is_dir():
        return [
            av.open(str(file)).__enter__().decode(video=0).__next__().to_ndarray(format="rgba")
            for file in sorted(path.iterdir())
        ], TIMES
    with av.open(str(path)) as container:
        stream = container.streams.video[0]
        decoder = stream
        if path.suffix == ".webm":
            decoder = av.CodecContext.create("libvpx-vp9", "r")
        frames = [frame for packet in container.demux(stream) for frame in decoder.decode(packet)]
        times = [frame.pts * stream.time_base for frame in frames]
        settings = {"src_colorspace": 1, "dst_colorspace": 1, "src_color_range": 1}
        pictures = [f.reformat(format="rgba", dst_color_range=2, **settings) for f in frames]
        return [picture.to_ndarray() for picture in pictures], times


@pytest.fixture
def clip():
    """Five frames, and the same with a bright disc that fades outwards."""
    source = np.stack(make.moving_frames(5, SIZE))
    rows, columns = np.mgrid[: SIZE[0], : SIZE[1]]
    share = np.clip(1.3 - np.hypot(rows - 30, columns - 40) / 20, 0, 1)[..., None]
    edit = source * (1 - share) + np.array([255, 170, 40]) * share
    return source, np.rint(edit).astype(np.uint8)


def test_a_layer_over_the_source_gives_the_edit():
    source, edit = np.random.default_rng(0).integers(0, 256, (2, 3, 40, 50, 3)).astype(np.uint8)
    edit[:, 20:] = source[:, 20:]
    rgba = layer(source, edit)
    assert np.abs(laid(rgba, source) - edit).max() <= 0.5
    assert not rgba[:, 20:].any()


def test_it_is_as_transparent_as_it_can_be():
    source = np.array([[[100, 100, 100]]], np.uint8)
    assert layer(source, source // 2)[0, 0].tolist() == [0, 0, 0, 128]


@pytest.mark.parametrize(("name", "far"), [("l.mov", 2), ("l.webm", 10), ("l", 0.5)])
def test_every_kind_holds_it(tmp_path, clip, name, far):
    source, edit = clip
    like = FrameFormat(SIZE[1], SIZE[0], Fraction(24), Fraction(1, 600), about=CLOCK)
    with writing_layer(tmp_path / name, like, first=48, start=Fraction(2)) as write:
        for before, after, time in zip(source, edit, TIMES, strict=True):
            write(layer(before, after), time, Fraction(1, 24))
    pictures, times = opened(tmp_path / name)
    assert [float(t) for t in times] == pytest.approx([float(t) for t in TIMES], abs=6e-4)
    pictures = np.stack(pictures)
    assert not pictures[..., 3][(source == edit).all(-1)].any()
    assert np.percentile(np.abs(laid(pictures, source) - edit), 99) <= far
    assert [path.name for path in tmp_path.iterdir()] == [name]
    if name == "l.mov":
        with av.open(str(tmp_path / name)) as container:
            assert container.streams.video[0].metadata["timecode"] == "01:00:02:00"


def test_the_layer_of_a_part_says_where_it_belongs_without_a_timecode_of_the_source(tmp_path, clip):
    like = FrameFormat(SIZE[1], SIZE[0], Fraction(24), Fraction(1, 600))
    with writing_layer(tmp_path / "l.mov", like, start=Fraction(5, 2)) as write:
        write(layer(clip[0][0], clip[1][0]), TIMES[0], TIMES[1])
    with av.open(str(tmp_path / "l.mov")) as container:
        assert container.streams.video[0].metadata["timecode"] == "00:00:02:12"


def test_a_stopped_layer_keeps_the_earlier_one(tmp_path, clip):
    like = FrameFormat(SIZE[1], SIZE[0], Fraction(24), Fraction(1, 600))

    def write_one(first, stop=False):
        with writing_layer(tmp_path / "l", like, first=first) as write:
            write(layer(clip[0][0], clip[1][0]), TIMES[0], TIMES[1])
            if stop:
                raise KeyboardInterrupt

    write_one(48)
    with pytest.raises(KeyboardInterrupt):
        write_one(0, stop=True)
    assert [str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.png")] == ["l/000048.png"]
    for name in (".DS_Store", "Thumbs.db", "desktop.ini", "._000048.png"):
        (tmp_path / "l" / name).write_bytes(b"made by a system")
    write_one(7)  # an earlier layer is replaced, as a file is
    assert [str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.png")] == ["l/000007.png"]


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("fire.mp4", "MP4 holds no transparency; choose .mov"),
        ("fire.avi", "a layer is a .mov, a .webm, or a folder"),
        ("taken", "a layer is a .mov, a .webm, or a folder"),
        ("photos", "holds other files, such as 000001.png; choose an empty folder"),
        ("nowhere/fire.mov", "no such folder"),
    ],
)
def test_unsuitable_layer_paths_are_refused(tmp_path, name, words):
    (tmp_path / "taken").touch()
    (tmp_path / "photos").mkdir()
    make.write_image(tmp_path / "photos" / "000001.png", np.zeros((4, 4), np.float32))
    with pytest.raises(MediaError, match=words):
        check_layer(tmp_path / name)


@pytest.mark.parametrize(("refusals", "kept"), [(2, "000007.png"), (10**6, "000048.png")])
def test_a_rename_that_windows_refuses_loses_no_layer(tmp_path, clip, monkeypatch, refusals, kept):
    like = FrameFormat(SIZE[1], SIZE[0], Fraction(24), Fraction(1, 600))

    def write_one(first):
        with writing_layer(tmp_path / "l", like, first=first) as write:
            write(layer(clip[0][0], clip[1][0]), TIMES[0], TIMES[1])

    def replace(self, target, plain=Path.replace):
        nonlocal refusals
        if (self / "000007.png").exists() and refusals:  # a virus scanner reads the new picture
            refusals -= 1
            raise PermissionError(errno.EACCES, "Access is denied", str(self), None, str(target))
        return plain(self, target)

    write_one(48)
    monkeypatch.setattr("soundini.base.files.ON_WINDOWS", True)
    monkeypatch.setattr(Path, "replace", replace)
    if kept == "000007.png":
        write_one(7)
    else:
        monkeypatch.setattr("soundini.base.files._RENAME_TIMEOUT_SECONDS", 0.1)
        with pytest.raises(MediaError, match="another program has it open"):
            write_one(7)
    assert sorted(tmp_path.rglob("*")) == [tmp_path / "l", tmp_path / "l" / kept]


def test_pictures_that_cannot_be_deleted_do_not_hide_the_error(tmp_path, clip, monkeypatch):
    def unlink(path, missing_ok=False):
        raise PermissionError(errno.EACCES, "used by another process", str(path))

    def write_and_fail():
        like = FrameFormat(SIZE[1], SIZE[0], Fraction(24), Fraction(1, 600))
        with writing_layer(tmp_path / "l", like) as write:
            write(layer(clip[0][0], clip[1][0]), TIMES[0], TIMES[1])
            raise MediaError("the first reason")

    monkeypatch.setattr("pathlib.Path.unlink", unlink)
    with pytest.raises(MediaError, match="the first reason"):
        write_and_fail()
