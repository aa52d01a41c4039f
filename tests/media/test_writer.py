from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.media.color import ColorTags
from soundini.media.sound import Sound, load_sound
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat, Orientation
from soundini.media.writer import VideoWriter
from thinning import extra

FORMAT = FrameFormat(96, 64, Fraction(24), Fraction(1, 24))


def copy_video(source, target, **settings):
    """Every frame of ``source`` into ``target``; the warnings come back."""
    with Video(source) as video, VideoWriter(target, video.info, **settings) as out:
        for frame in video.frames():
            out.write(frame.rgb, frame.time, frame.duration)
    return out.warnings


def write_frames(path, frames, like=FORMAT, **settings):
    with VideoWriter(path, like, **settings) as out:
        for i, frame in enumerate(frames):
            out.write(frame, i / Fraction(like.frame_rate))
    return path


def frames_of(path):
    with Video(path) as video:
        return list(video.frames())


def guide(seconds=1.0, times=(0.5,), channels=1):
    return Sound(make.clicks(seconds, times, channels=channels), make.RATE)


@pytest.mark.long
@pytest.mark.parametrize(
    "color",
    [(1, 1, 1, 1), (1, 6, 6, 6), extra((1, 5, 5, 6)), (2, 1, 1, 1), (0, 2, 2, 2), (1, 1, 12, 13)],
)
def test_a_round_trip_keeps_pictures_and_tags(tmp_path, color):
    source = make.write_video(tmp_path / "a.mp4", 24, color=color)
    copy_video(source, tmp_path / "b.mp4")
    before, after = Video(source).info, Video(tmp_path / "b.mp4").info
    assert after.color == before.color == ColorTags(*color)
    assert (after.width, after.height) == (before.width, before.height)
    assert after.frame_rate == before.frame_rate
    assert after.duration == before.duration
    pairs = list(zip(frames_of(source), frames_of(tmp_path / "b.mp4"), strict=True))
    assert len(pairs) == 24
    for one, other in pairs:
        assert one.time == other.time
        assert make.psnr(one.rgb, other.rgb) > 33
        assert np.abs(one.rgb.mean((0, 1)) - other.rgb.mean((0, 1))).max() < 0.8


def test_many_generations_do_not_drift_in_colour(tmp_path):
    picture = np.full((64, 96, 3), (200, 60, 90), np.uint8)
    for color in ((1, 1, 1, 1), (2, 1, 1, 1), (1, 6, 6, 6)):
        path = make.write_video(tmp_path / "0.mp4", [picture] * 2, color=color)
        first = frames_of(path)[0].rgb.astype(int)
        for i in range(6):
            copy_video(path, tmp_path / f"{i + 1}.mp4")
            path = tmp_path / f"{i + 1}.mp4"
        assert np.abs(frames_of(path)[0].rgb.astype(int) - first).max() <= 2


@pytest.mark.parametrize("suffix", [".mkv", ".mp4"])
def test_variable_rate_is_kept_to_the_tick(tmp_path, suffix):
    ticks = [0, 40, 73, 200, 210, 455, 456, 999]
    source = make.write_video(
        tmp_path / f"a{suffix}", 8, pts=ticks, time_base=Fraction(1, 1000), fps=30
    )
    copy_video(source, tmp_path / "b.mp4")
    assert [f.time for f in frames_of(tmp_path / "b.mp4")] == [Fraction(t, 1000) for t in ticks]


@pytest.mark.parametrize("rate", [Fraction(30000, 1001), Fraction(25), Fraction(24000, 1001)])
def test_rates_are_exact(tmp_path, rate):
    source = make.write_video(tmp_path / "a.mp4", 40, fps=rate)
    copy_video(source, tmp_path / "b.mp4")
    frames = frames_of(tmp_path / "b.mp4")
    assert [f.time for f in frames] == [i / rate for i in range(40)]
    assert frames[-1].duration == 1 / rate


@pytest.mark.parametrize("size", [(64, 96), (63, 96), (64, 97), (65, 97)])
def test_an_odd_size_gets_one_more_row_or_column(tmp_path, size):
    like = FrameFormat(size[1], size[0], Fraction(24), Fraction(1, 24))
    path = write_frames(tmp_path / "a.mp4", make.moving_frames(3, size), like)
    info = Video(path).info
    assert (info.height, info.width) == tuple(side + side % 2 for side in size)
    assert info.pixel_format == "yuv420p"
    for frame, picture in zip(frames_of(path), make.moving_frames(3, size), strict=True):
        assert make.psnr(frame.rgb[: size[0], : size[1]], picture) > 33


def test_rotated_and_anamorphic_sources_come_out_upright(tmp_path):
    source = make.write_video(tmp_path / "a.mp4", 4, rotation=90, aspect=Fraction(4, 3))
    copy_video(source, tmp_path / "b.mp4")
    info = Video(tmp_path / "b.mp4").info
    assert (info.width, info.height, info.orientation) == (64, 96, Orientation())
    assert info.sample_aspect_ratio == Video(source).info.sample_aspect_ratio == Fraction(3, 4)
    assert make.psnr(frames_of(source)[1].rgb, frames_of(tmp_path / "b.mp4")[1].rgb) > 33


@pytest.mark.long
def test_the_same_frames_give_the_same_bytes(tmp_path):
    frames = make.moving_frames(30, (128, 160))
    like = FrameFormat(160, 128, Fraction(24), Fraction(1, 24))
    outputs = set()
    for i in range(4):
        junk = [np.full(1000 * n, i, np.uint8) for n in range(1, 200)]  # what lay in memory before
        del junk
        sound = guide(1.25, (0.3,), 2)
        path = write_frames(tmp_path / "a.mp4", frames, like, audio="guide", sound=sound)
        outputs.add(path.read_bytes())
    assert len(outputs) == 1


def test_the_index_comes_first_and_no_clock_is_written(tmp_path):
    data = write_frames(tmp_path / "a.mp4", make.moving_frames(4)).read_bytes()
    assert data.index(b"moov") < data.index(b"mdat")
    header = data.index(b"mvhd")
    assert data[header + 8 : header + 16] == bytes(8)
    assert b"Lavf" not in data


# ---- sound


def test_the_guide_is_heard_when_it_should_be(tmp_path):
    sound = guide(2.0, (0.7,))
    path = write_frames(tmp_path / "a.mp4", make.moving_frames(48), audio="guide", sound=sound)
    heard = load_sound(path)
    assert make.onset(heard.samples, heard.sample_rate) == pytest.approx(0.7, abs=0.002)
    assert heard.duration == pytest.approx(2.0, abs=0.03)


@pytest.mark.parametrize("rate", [44100, 22050, 8000, 37000])
def test_guides_of_any_rate(tmp_path, rate):
    sound = Sound((0.5 * np.sin(np.arange(rate) / 20)).astype(np.float32)[None], rate)
    path = write_frames(tmp_path / "a.mp4", make.moving_frames(24), audio="guide", sound=sound)
    assert load_sound(path).duration == pytest.approx(1.0, abs=0.15)


def test_a_guide_longer_than_the_pictures_is_cut(tmp_path):
    path = write_frames(
        tmp_path / "a.mp4", make.moving_frames(12), audio="guide", sound=guide(5.0, (0.1,))
    )
    assert load_sound(path).duration == pytest.approx(0.5, abs=0.03)


def test_a_loud_guide_is_turned_down(tmp_path):
    loud = Sound(3 * make.tone(1.0), make.RATE)
    path = write_frames(tmp_path / "a.mp4", make.moving_frames(24), audio="guide", sound=loud)
    assert 0.8 < load_sound(path).peak < 1


SOURCES = [
    (".mp4", "aac", "libx264"),
    extra(".mkv", "flac", "libx264"),
    (".mkv", "libopus", "libx264"),
    extra(".mkv", "pcm_s16le", "libx264"),
    (".ts", "aac", "libx264"),
    (".avi", "libmp3lame", "mpeg4"),
    extra(".mov", "alac", "libx264"),
    (".mov", "pcm_s16le", "libx264"),
    extra(".mp4", "ac3", "libx264"),
]


@pytest.mark.parametrize(("suffix", "codec", "video"), SOURCES)
@pytest.mark.long
def test_source_sound_stays_in_step(tmp_path, suffix, codec, video):
    source = make.write_video(
        tmp_path / f"a{suffix}",
        60,
        codec=video,
        audio=make.clicks(2.5, (1.3,), channels=2),
        audio_codec=codec,
    )
    heard_before = make.onset(load_sound(source).samples, make.RATE)
    assert heard_before == pytest.approx(1.3, abs=0.03)
    later = Fraction(17, 24)
    for mode, start in (("source", Fraction(0)), ("source", later), ("mix", later)):
        settings = {"sound": guide(2.0, ())} if mode == "mix" else {}
        with (
            Video(source) as video_in,
            VideoWriter(
                tmp_path / "b.mp4",
                video_in.info,
                audio=mode,
                audio_source=source,
                start=start,
                end=Fraction(2),
                keeps_codecs=True,
                **settings,
            ) as out,
        ):
            for frame in video_in.frames(round(start * 24), 48):
                out.write(frame.rgb, frame.time - start, frame.duration)
        assert not out.warnings
        with av.open(str(tmp_path / "b.mp4")) as made:
            written_codec = made.streams.audio[0].codec_context.name
        copied = mode == "source" and not codec.startswith("pcm")
        assert (written_codec == "aac") == (codec == "aac" or not copied)
        heard = load_sound(tmp_path / "b.mp4")
        at = make.onset(heard.samples, heard.sample_rate)
        slack = 0.06 if suffix == ".avi" else 0.004  # AVI has no place for MP3's delay
        assert at == pytest.approx(heard_before - float(start), abs=slack), (mode, start)
        assert heard.duration == pytest.approx(2.0 - float(start), abs=0.06), (mode, start)
        assert frames_of(tmp_path / "b.mp4")[0].time == 0


@pytest.mark.long
def test_copied_sound_is_bit_identical(tmp_path):
    source = make.write_video(tmp_path / "a.mp4", 48, audio=make.tone(2.0, channels=2))
    copy_video(source, tmp_path / "b.mp4", audio="source", audio_source=source)

    def packets(path):
        with av.open(str(path)) as container:
            return [bytes(p) for p in container.demux(audio=0) if p.size]

    assert packets(tmp_path / "b.mp4") == packets(source)
    assert np.array_equal(load_sound(tmp_path / "b.mp4").samples, load_sound(source).samples)


@pytest.mark.long
def test_sound_that_starts_late_stays_late(tmp_path):
    source = make.write_video(
        tmp_path / "a.mkv", 48, audio=make.clicks(1.0, (0.2,)), audio_start=make.RATE // 2
    )
    for mode in ("source", "mix"):
        copy_video(
            source, tmp_path / "b.mp4", audio=mode, audio_source=source, sound=guide(2.0, ())
        )
        heard = load_sound(tmp_path / "b.mp4")
        assert make.onset(heard.samples, heard.sample_rate) == pytest.approx(0.7, abs=0.01)


@pytest.mark.long
def test_a_mix_holds_both_and_does_not_clip(tmp_path):
    source = make.write_video(tmp_path / "a.mp4", 48, audio=make.tone(2.0, 440, level=0.9))
    sound = Sound(make.tone(2.0, 2000, level=0.9), make.RATE)
    copy_video(source, tmp_path / "b.mp4", audio="mix", audio_source=source, sound=sound)
    heard = load_sound(tmp_path / "b.mp4")
    assert heard.peak < 1.3  # AAC overshoots a little
    spectrum = np.abs(np.fft.rfft(heard.samples[0][: make.RATE]))
    assert {440, 2000} == {int(i) for i in np.argsort(spectrum)[-2:]}


def test_a_silent_source_is_reported(tmp_path):
    source = make.write_video(tmp_path / "a.mp4", 24)
    warnings = copy_video(source, tmp_path / "b.mp4", audio="source", audio_source=source)
    assert len(warnings) == 1
    assert "silent" in str(warnings[0])
    assert not Video(tmp_path / "b.mp4").info.has_audio
    warnings = copy_video(
        source, tmp_path / "b.mp4", audio="mix", audio_source=source, sound=guide()
    )
    assert "only the guide" in str(warnings[0])
    assert load_sound(tmp_path / "b.mp4").peak > 0.3


def test_none_is_silent(tmp_path):
    source = make.write_video(tmp_path / "a.mp4", 24, audio=make.tone(1.0))
    copy_video(source, tmp_path / "b.mp4")
    assert not Video(tmp_path / "b.mp4").info.has_audio
