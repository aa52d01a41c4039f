"""HDR video is read as ordinary video; the reference conversion is written out here from the standards."""

from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.media.color import ColorTags
from soundini.media.notes import input_notes
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from thinning import crossed

PQ, HLG = 16, 18
WHITE, PEAK = 203.0, 1000.0
"""cd/m²: white paper in HDR video (ITU-R BT.2408), and the peak of an HLG display."""
LUMA_2020 = np.array([0.2627, 0.6780, 0.0593])
TO_2020 = np.array([[0.6274, 0.3293, 0.0433], [0.0691, 0.9195, 0.0114], [0.0164, 0.0880, 0.8956]])
"""Linear BT.709 to BT.2020 (ITU-R BT.2087)."""
PATCHES = {
    "black": (0, 0, 0),
    "grey card": (0.18 * WHITE,) * 3,
    "dark skin": (36, 20, 13),
    "light skin": (95, 62, 48),
    "grass": (22, 40, 9),
    "blue sky": (90, 150, 260),
    "paper": (WHITE,) * 3,
    "cloud": (420, 430, 440),
    "bright cloud": (700, 700, 700),
    "sun": (PEAK,) * 3,
}
"""Light of red, green and blue in BT.709, in cd/m²."""


def pq_of(light):
    """ITU-R BT.2100, table 4, inverse EOTF."""
    y = (np.asarray(light, float) / 10000) ** 0.1593017578125
    return ((0.8359375 + 18.8515625 * y) / (1 + 18.6875 * y)) ** 78.84375


def light_of_pq(signal):
    """ITU-R BT.2100, table 4, EOTF."""
    p = np.asarray(signal, float) ** (1 / 78.84375)
    return 10000 * (np.maximum(p - 0.8359375, 0) / (18.8515625 - 18.6875 * p)) ** (
        1 / 0.1593017578125
    )


def hlg_of(light):
    """ITU-R BT.2100, table 5, inverse OOTF at 1000 cd/m² and OETF."""
    luminance = (light @ LUMA_2020)[..., None] / PEAK
    scene = light / PEAK * np.maximum(luminance, 1e-9) ** (1 / 1.2 - 1)
    a, b, c = 0.17883277, 0.28466892, 0.55991073
    return np.where(
        scene <= 1 / 12, np.sqrt(3 * scene), a * np.log(np.maximum(12 * scene - b, 1e-9)) + c
    )


def expected(light):
    """The picture of ordinary video for light in BT.709, with the tone curve of ITU-R BT.2390, 5.4.1."""
    light = np.array(light, float)
    brightest = max(light.max(), 1e-9)
    top = pq_of(PEAK)
    level, white = min(pq_of(brightest) / top, 1), pq_of(WHITE) / top
    knee = 1.5 * white - 0.5
    if level > knee:
        t = (level - knee) / (1 - knee)
        level = (2 * t**3 - 3 * t**2 + 1) * knee + (t**3 - 2 * t**2 + t) * (1 - knee)
        level += (-2 * t**3 + 3 * t**2) * white
    light = light * light_of_pq(level * top) / brightest
    return 255 * (light / WHITE).clip(0, 1) ** (1 / 2.4)  # ITU-R BT.1886


def write_hdr(path, transfer, codec="libx265"):
    """A clip of the patches side by side, 32 pixels each, as a phone codes them."""
    wide = np.array(list(PATCHES.values()), float) @ TO_2020.T
    signal = pq_of(wide) if transfer == PQ else hlg_of(wide)
    luma = signal @ LUMA_2020
    blue, red = (signal[:, 2] - luma) / 1.8814, (signal[:, 0] - luma) / 1.4746
    levels = [64 + 876 * luma, 512 + 896 * blue, 512 + 896 * red]
    with av.open(str(path), "w") as out:
        options = (
            {"crf": "1", "x265-params": "log-level=none"} if codec == "libx265" else {"qp": "1"}
        )
        stream = out.add_stream(codec, rate=24, options=options)
        context = stream.codec_context
        context.width, context.height, context.pix_fmt = 32 * len(PATCHES), 32, "yuv420p10le"
        context.color_range, context.colorspace = 1, 9
        context.color_primaries, context.color_trc = 9, transfer
        for index in range(3):
            frame = av.VideoFrame(context.width, context.height, "yuv420p10le")
            for plane, row, width in zip(frame.planes, levels, (32, 16, 16), strict=True):
                target = np.frombuffer(plane, np.uint16).reshape(plane.height, -1)
                target[:, : plane.width] = np.repeat(np.rint(row), width)
            frame.pts, frame.time_base = index, Fraction(1, 24)
            out.mux(stream.encode(frame))
        out.mux(stream.encode(None))
    return path


def middles(picture):
    """The colour in the middle of each patch."""
    return picture[12:20, 12::32].mean(0)


@pytest.mark.long
@pytest.mark.parametrize(("codec", "transfer"), crossed(["libx265", "libx264"], [HLG, PQ]))
def test_light_comes_out_as_the_standards_say(tmp_path, transfer, codec):
    path = write_hdr(tmp_path / "a.mp4", transfer, codec)
    with Video(path, planes="yuv420p") as reader:
        assert reader.info.color == ColorTags(1, 1, 1, 1)
        assert reader.info.pixel_format == "yuv420p"
        frame = next(reader.frames())
        (mapped,) = reader.near([0])
    wanted = np.array([expected(light) for light in PATCHES.values()])
    assert np.abs(middles(frame.rgb) - wanted).max() < 4
    assert np.abs(middles(frame.rgb) - wanted).mean() < 1
    assert np.array_equal(mapped, frame.rgb)
    luma = 16 + 219 / 255 * wanted @ np.array([0.2126, 0.7152, 0.0722])
    assert np.abs(frame.planes[0][16, 16::32] - luma).max() < 3


@pytest.mark.parametrize("transfer", [HLG, PQ])
def test_skin_stays_and_the_sky_keeps_its_shades(tmp_path, transfer):
    with Video(write_hdr(tmp_path / "a.mp4", transfer)) as reader:
        shown = dict(zip(PATCHES, middles(next(reader.frames()).rgb), strict=True))
    for name in ("grey card", "dark skin", "light skin"):
        assert shown[name] == pytest.approx(
            255 * (np.array(PATCHES[name]) / WHITE) ** (1 / 2.4), abs=4
        )
    shades = [shown[name][0] for name in ("paper", "cloud", "bright cloud", "sun")]
    assert shades == pytest.approx([231, 247, 253, 255], abs=2)


def test_an_edit_of_hdr_video_is_ordinary_video(tmp_path):
    path = write_hdr(tmp_path / "a.mp4", HLG)
    with (
        Video(path, planes="yuv420p") as reader,
        VideoWriter(tmp_path / "b.mp4", reader.info, crf=0) as writer,
    ):
        frames = list(reader.frames())
        for frame in frames:
            writer.write(frame.rgb, frame.time, source=frame)
    with Video(tmp_path / "b.mp4", planes="yuv420p") as reader:
        assert reader.info.color == ColorTags(1, 1, 1, 1)
        assert reader.info.hdr is None
        for before, after in zip(frames, reader.frames(), strict=True):
            assert all(map(np.array_equal, before.planes, after.planes, strict=True))


def test_a_note_reports_the_conversion(tmp_path):
    assert "has HDR or wide colours (HLG" in input_notes(write_hdr(tmp_path / "a.mp4", HLG))[0]
    assert input_notes(make.write_video(tmp_path / "b.mp4", 2)) == ()


@pytest.mark.long
@pytest.mark.parametrize("color", [(1, 2, 2, PQ), (1, 2, 2, HLG), (1, 9, 9, 14), (1, 2, 9, 2)])
def test_incomplete_tags_and_wide_colours_are_read(tmp_path, color):
    path = make.write_video(tmp_path / "a.mp4", 2, color=color)
    with Video(path) as reader:
        assert reader.info.hdr == ColorTags(*color)
        assert 60 < next(reader.frames()).rgb.mean() < 200
