import struct

import av
import numpy as np
import pytest
import soundfile

import media_factory as make
from soundini.errors import MediaError
from soundini.media.output_sound import limited
from soundini.media.sound import Sound, fit_sound, load_sound, require_audible, resample

SLOW = 1000
"""Samples a second of sounds that are counted by hand."""


def float_wav(path, samples):
    """A mono 32-bit float WAV, written by hand: it can hold what no encoder would write."""
    data = samples.astype("<f4").tobytes()
    form = struct.pack("<HHIIHH", 3, 1, make.RATE, 4 * make.RATE, 4, 32)
    body = (
        b"WAVEfmt " + struct.pack("<I", 16) + form + b"data" + struct.pack("<I", len(data)) + data
    )
    path.write_bytes(b"RIFF" + struct.pack("<I", len(body)) + body)
    return path


@pytest.mark.parametrize("channels", [1, 2])
def test_a_wav_is_read_as_it_is(tmp_path, channels):
    tone = make.tone(0.5, channels=channels)
    sound = load_sound(make.write_sound(tmp_path / "a.wav", tone))
    assert sound.sample_rate == make.RATE
    assert sound.samples.shape == tone.shape
    assert np.abs(sound.samples - tone).max() < 1e-4
    assert sound.duration == 0.5
    assert sound.mono().samples.shape == (1, tone.shape[1])


def test_agrees_with_libsndfile(tmp_path):
    path = make.write_sound(tmp_path / "a.flac", make.tone(0.3, channels=2))
    theirs, rate = soundfile.read(path, dtype="float32")
    ours = load_sound(path)
    assert rate == ours.sample_rate
    assert np.abs(ours.samples - theirs.T).max() < 1e-6


@pytest.mark.parametrize("suffix", [".ogg", ".mp3", ".flac"])
def test_other_formats(tmp_path, suffix):
    sound = load_sound(make.write_sound(tmp_path / f"a{suffix}", make.tone(1.0)))
    assert sound.duration == pytest.approx(1.0, abs=0.06)
    spectrum = np.abs(np.fft.rfft(sound.samples[0][: make.RATE // 2]))
    assert np.argmax(spectrum) * 2 == 440


def test_the_sound_of_a_video_begins_with_its_first_picture(tmp_path):
    video = make.write_video(
        tmp_path / "a.mkv", 48, audio=make.clicks(1.0, (0.25,)), audio_start=make.RATE
    )
    sound = load_sound(video)
    assert make.onset(sound.samples, make.RATE) == pytest.approx(1.25, abs=0.01)


def test_files_without_sound_are_refused(tmp_path):
    (tmp_path / "empty.wav").write_bytes(b"")
    (tmp_path / "text.wav").write_text("no sound\n" * 50)
    make.write_sound(tmp_path / "none.wav", np.zeros((1, 0), np.float32))
    make.write_video(tmp_path / "mute.mp4", 4)
    whole = make.write_sound(tmp_path / "whole.wav", make.tone(2.0)).read_bytes()
    (tmp_path / "cut.wav").write_bytes(whole[: len(whole) // 2])
    flac = make.write_sound(tmp_path / "whole.flac", make.tone(4.0)).read_bytes()
    (tmp_path / "cut.flac").write_bytes(flac[: len(flac) // 2])
    bad = make.tone(0.1)[0]
    for name, value in {"nan.wav": np.nan, "inf.wav": np.inf}.items():
        bad[100] = value
        float_wav(tmp_path / name, bad)
    for name, words in {
        "missing.wav": "no such file",
        "empty.wav": "is empty",
        "text.wav": "not a video, sound",
        "none.wav": "sound",
        "mute.mp4": "holds no sound",
        "nan.wav": "NaN",
        "inf.wav": "infinite",
        "cut.wav": "incomplete|cannot be decoded",
        "cut.flac": "incomplete|cannot be decoded",
        ".": "is a folder",
    }.items():
        with pytest.raises(MediaError, match=words) as error:
            load_sound(tmp_path / name)
        assert "\n" not in str(error.value)


def test_absurd_lengths_are_refused(tmp_path, monkeypatch):
    path = make.write_sound(tmp_path / "a.wav", make.tone(3.0))
    monkeypatch.setenv("SOUNDINI_MAX_SOUND_SECONDS", "2")
    with pytest.raises(MediaError, match=r"lasts 3 s, more than the limit of 2 seconds; .* raise"):
        load_sound(path)
    monkeypatch.setenv("SOUNDINI_MAX_SOUND_SECONDS", "3")
    assert load_sound(path).duration == 3


def test_silence_is_refused():
    quiet = Sound(np.tile(np.float32([[9e-5, -9e-5]]), 50), 48000)
    with pytest.raises(MediaError, match=r"rain\.wav: is silent"):
        require_audible(quiet, "rain.wav")
    with pytest.raises(MediaError, match="silent"):
        require_audible(Sound(np.zeros((1, 0), np.float32), 48000))
    require_audible(Sound(quiet.samples * 2, 48000))


@pytest.mark.parametrize("rate", [8000, 16000, 44100, 96000])
def test_resampling_keeps_a_tone(rate):
    sound = Sound(make.tone(1.0, channels=2), make.RATE)
    out = resample(sound, rate)
    assert out.samples.shape == (2, rate)
    expected = 0.5 * np.sin(2 * np.pi * 440 * np.arange(rate) / rate)
    middle = slice(rate // 10, -rate // 10)
    assert np.abs(out.samples[0][middle] - expected[middle]).max() < 1e-3
    assert np.array_equal(resample(sound, rate).samples, out.samples)
    assert resample(sound, make.RATE) is sound


def test_resampling_removes_aliases():
    high = resample(Sound(make.tone(1.0, 7000), make.RATE), 8000)
    assert np.abs(high.samples[0][800:-800]).max() < 1e-3


@pytest.mark.parametrize(
    "bad", [np.zeros(4, np.float32), np.zeros((3, 4), np.float32), np.zeros((1, 4))]
)
def test_a_sound_has_one_form(bad):
    with pytest.raises(ValueError, match="samples must be"):
        Sound(bad, 48000)


def bar_in(path, codec):
    """Encode a sound that does not fill its last packet, and return its samples."""
    samples = make.tone(0.5)
    with av.open(str(path), "w") as file:
        stream = file.add_stream(codec, rate=make.RATE, layout="mono")
        file.metadata["comment"] = "x" * 110
        frame = av.AudioFrame.from_ndarray(samples, "fltp", "mono")
        frame.sample_rate, frame.pts = make.RATE, 0
        file.mux([*stream.encode(frame), *stream.encode(None)])
    return samples


@pytest.mark.parametrize(
    ("name", "codec"), [("a.m4a", "aac"), ("a.mp4", "mp3"), ("a.mp4", "libopus"), ("a.m4a", "alac")]
)
def test_a_recording_ends_where_its_file_says(tmp_path, name, codec):
    samples = bar_in(tmp_path / name, codec)
    assert load_sound(tmp_path / name).samples.shape == samples.shape


@pytest.mark.parametrize(("stated", "kept"), [(23_000, 23_000), (9_000, 24_000)])
def test_apples_length_counts_unless_it_is_far_off(tmp_path, stated, kept):
    path = tmp_path / "a.m4a"
    bar_in(path, "aac")
    file = path.read_bytes()
    begin = file.index(b"\xa9cmt")
    size = int.from_bytes(file[begin - 4 : begin]) - 4
    lengths = f" 00000000 00000400 00000000 {stated:016X}".encode()
    parts = (b"mean\0\0\0\0com.apple.iTunes", b"name\0\0\0\0iTunSMPB")
    tag = b"----" + b"".join((len(part) + 4).to_bytes(4) + part for part in parts)
    data = (b"data\0\0\0\1\0\0\0\0" + lengths).ljust(size - len(tag) - 4)
    tag += (len(data) + 4).to_bytes(4) + data
    assert len(tag) == size
    path.write_bytes(file[:begin] + tag + file[begin + size :])
    assert load_sound(path).samples.shape[1] == kept


def test_the_limiter_keeps_soft_samples_and_never_clips():
    tone = 0.8 * np.sin(np.arange(96000, dtype=np.float32) / 10)[None]
    loud = tone.copy()
    loud[:, 10000:20000] *= 4
    out = np.concatenate(list(limited(iter([loud[:, :700], loud[:, 700:]]), 48000)), 1)
    assert np.abs(out).max() <= 0.851
    assert np.array_equal(out[:, :8000], tone[:, :8000])
    assert np.array_equal(out[:, 60000:], tone[:, 60000:])
    assert np.corrcoef(out[0, 11000:19000], tone[0, 11000:19000])[0, 1] > 0.9999, "no distortion"


@pytest.fixture
def ramp():
    """One second; each sample tells its own number."""
    return Sound(np.arange(1, SLOW + 1, dtype=np.float32)[None] / SLOW, SLOW)


def test_as_long_as_the_video(ramp):
    for seconds in (0.0, 0.3, 1.0, 2.5):
        assert fit_sound(ramp, seconds).samples.shape == (1, round(seconds * SLOW))
    assert np.array_equal(fit_sound(ramp, 1.0).samples, ramp.samples)


def test_too_long_is_cut_and_too_short_is_padded(ramp):
    assert np.array_equal(fit_sound(ramp, 0.4).samples, ramp.samples[:, :400])
    longer = fit_sound(ramp, 1.5).samples
    assert np.array_equal(longer[:, :1000], ramp.samples)
    assert not longer[:, 1000:].any()


def test_a_positive_offset_starts_later(ramp):
    late = fit_sound(ramp, 1.5, offset_s=0.2).samples
    assert not late[:, :200].any()
    assert np.array_equal(late[:, 200:1200], ramp.samples)
    early = fit_sound(ramp, 0.5, offset_s=-0.3).samples
    assert np.array_equal(early, ramp.samples[:, 300:800])
    assert not fit_sound(ramp, 1.0, offset_s=5).samples.any()
    assert not fit_sound(ramp, 1.0, offset_s=-5).samples.any()


def test_a_loop_repeats_without_a_click():
    tone = Sound(np.sin(np.arange(730) / 30, dtype=np.float32)[None], SLOW)
    out = fit_sound(tone, 5.0, loop=True).samples[0]
    period = 730
    assert np.allclose(out[2 * period : 3 * period], out[period : 2 * period])
    assert np.array_equal(out[period : 2 * period - 20], tone.samples[0, :-20])
    # A seam that is not bent would jump by the difference of the two ends.
    assert np.abs(np.diff(out)).max() < 0.15
    assert np.abs(tone.samples[0, 0] - tone.samples[0, -1]) > 0.5


def test_a_loop_leaves_no_silence_whatever_the_offset(ramp):
    for offset in (-2.7, -0.4, 0.4, 3.1):
        looped = fit_sound(ramp, 3.0, offset_s=offset, loop=True).samples
        assert looped.shape == (1, 3000)
        assert (looped > 0).all()


def test_a_sound_of_one_sample_loops():
    one = Sound(np.full((2, 1), 0.5, np.float32), SLOW)
    assert (fit_sound(one, 0.1, loop=True).samples == 0.5).all()


def test_gain(ramp):
    assert np.allclose(fit_sound(ramp, 1.0, gain=3).samples, 3 * ramp.samples)


def test_bad_arguments(ramp):
    with pytest.raises(ValueError, match="duration_s"):
        fit_sound(ramp, -1)
    with pytest.raises(ValueError, match="empty"):
        fit_sound(Sound(np.zeros((1, 0), np.float32), SLOW), 1)
