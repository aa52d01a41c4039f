"""Interlaced pictures stay interlaced: the field order and, outside the mask, every sample."""

from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.media.pyav import Filters
from soundini.media.video import Video
from soundini.media.video_info import Orientation, kept_pixel_format, written_fields
from soundini.media.writer import VideoWriter


def write_fields(path, order, size=(64, 96), pixel_format="yuv420p", codec="libx264"):
    """A bar whose two fields are half a step apart."""
    options = {"flags": "+ilme+ildct"} | ({"crf": "0"} if codec == "libx264" else {})
    mark = Filters(("setparams", {"field_mode": order}))
    with av.open(str(path), "w") as out:
        stream = out.add_stream(codec, rate=25, options=options)
        stream.codec_context.height, stream.codec_context.width = size
        stream.codec_context.pix_fmt = pixel_format
        for index in range(8):
            picture = make.texture(*size, 3)
            for row in range(size[0]):
                late = (row % 2 == 0) == (order == "bff")
                picture[row, 8 * index + 4 * late :][:6] = 235
            frame = av.VideoFrame.from_ndarray(picture, "rgb24").reformat(format=pixel_format)
            frame.pts, frame.time_base = index, Fraction(1, 25)
            out.mux(stream.encode(mark(frame)))
        out.mux(stream.encode(None))
    return path


def edited(path, target):
    info = Video(path).info
    pixels = kept_pixel_format(info, "source")
    fields = written_fields(info, pixels)
    with (
        Video(path, planes=pixels) as reader,
        VideoWriter(target, info, crf=0, pixel_format=pixels, fields=fields) as writer,
    ):
        for frame in reader.frames():
            rgb = frame.rgb.copy()
            rgb[:16, :32] = 255 - rgb[:16, :32]
            writer.write(rgb, frame.time, frame.duration, frame)
    return target


def luma(path):
    with av.open(str(path)) as container:
        return np.stack([f.to_ndarray(format="gray") for f in container.decode(video=0)])


@pytest.mark.parametrize("order", ["tff", "bff"])
@pytest.mark.parametrize("pixel_format", ["yuv420p", "yuv422p"])
def test_output_keeps_the_field_order_of_the_source(tmp_path, order, pixel_format):
    path = write_fields(tmp_path / "a.mp4", order, pixel_format=pixel_format)
    assert Video(path).info.fields == order
    target = edited(path, tmp_path / "b.mp4")
    assert Video(target).info.fields == order
    before, after = luma(path), luma(target)
    assert (before[:, 16:] == after[:, 16:]).all()
    assert (before[:, :, 34:] == after[:, :, 34:]).all()
    assert np.abs(before[:, :16, :32].astype(int) - after[:, :16, :32]).mean() > 20


def test_mpeg2_of_cameras(tmp_path):
    path = write_fields(tmp_path / "a.mpg", "tff", codec="mpeg2video")
    assert Video(path).info.fields == "tff"
    assert Video(edited(path, tmp_path / "b.mp4")).info.fields == "tff"


def test_outputs_that_cannot_hold_fields(tmp_path):
    """A field of 33 rows has no whole number of chroma rows; rows of a picture that is turned become columns."""
    info = Video(write_fields(tmp_path / "a.mp4", "tff")).info
    assert written_fields(info, None) == "tff"
    assert written_fields(info, "gbrp") is None
    odd = replace(info, height=66)
    assert written_fields(odd, "yuv420p") is None
    assert written_fields(odd, "yuv422p") == "tff"
    assert written_fields(replace(info, orientation=Orientation(transpose=True)), None) is None
    assert written_fields(replace(info, orientation=Orientation(flip_y=True)), None) is None


def test_progressive_pictures_have_none(tmp_path):
    path = make.write_video(tmp_path / "a.mp4", 4)
    assert Video(path).info.fields is None
    assert Video(edited(path, tmp_path / "b.mp4")).info.fields is None
