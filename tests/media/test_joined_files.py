"""Files that were joined by their bytes are read to their end, or refused. None is cut short."""

import itertools
import wave
from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
import strange_media as strange
from soundini.errors import MediaError
from soundini.media.containers import BLOCK_BYTES
from soundini.media.sound import load_sound
from soundini.media.video import Video
from thinning import extra

JOINED = "because several files were joined by their bytes; remux it"


def sine(hertz, channels, rate):
    """A second of a tone."""
    line = 0.5 * np.sin(2 * np.pi * hertz * np.arange(rate) / rate)
    return np.tile(line.astype(np.float32), (channels, 1))


def write(path, samples, rate):
    if path.suffix == ".wav":
        with wave.open(str(path), "wb") as file:
            file.setnchannels(len(samples))
            file.setsampwidth(2)
            file.setframerate(rate)
            file.writeframes((samples.T * 32767).astype("<i2").tobytes())
        return path
    codec = {
        **{".flac": "flac", ".oga": "flac", ".opus": "libopus"},
        **{".aiff": "pcm_s16be", ".w64": "pcm_s16le", ".caf": "pcm_s16le", ".tta": "tta"},
        **{".voc": "pcm_u8", ".au": "pcm_s16be"},
    }[path.suffix]
    with av.open(str(path), "w") as out:
        stream = out.add_stream(codec, rate=rate)
        stream.codec_context.layout = "mono" if len(samples) == 1 else "stereo"
        frame = av.AudioFrame.from_ndarray(
            samples, format="fltp", layout=stream.codec_context.layout.name
        )
        frame.sample_rate, frame.pts = rate, 0
        resampler = av.AudioResampler(
            stream.codec_context.format.name,
            stream.codec_context.layout.name,
            rate,
            stream.codec_context.frame_size or 1024,
        )
        for part in (*resampler.resample(frame), *resampler.resample(None)):
            out.mux(stream.encode(part))
        out.mux(stream.encode(None))
    return path


def pitch(sound, begin):
    """Hertz of the strongest tone in a quarter of a second."""
    at, count = round(begin * sound.sample_rate), sound.sample_rate // 4
    spectrum = np.abs(np.fft.rfft(sound.samples[0][at : at + count] * np.hanning(count)))
    return int(spectrum.argmax()) * 4


def joined_tones(folder, suffix, channels=1):
    """A second in mono at 48 kHz, and then a higher one."""
    first = write(folder / f"0{suffix}", sine(400, 1, 48000), 48000)
    second = write(folder / f"1{suffix}", sine(1000, channels, 48000), 48000)
    assert load_sound(first).duration == pytest.approx(1.0, abs=0.02)
    return strange.join(folder / f"both{suffix}", first, second)


@pytest.mark.parametrize("kind", ["wav", "flac", "oga", "aiff", "w64", "caf", "tta", "voc", "au"])
def test_joined_sounds_are_refused(tmp_path, kind):
    path = joined_tones(tmp_path, f".{kind}")
    with pytest.raises(MediaError, match=JOINED):
        load_sound(path, end=0.5, needed=0.5)


@pytest.mark.parametrize("before", [1, 6, 11])
def test_a_second_header_is_found_across_two_blocks(tmp_path, before):
    path = make.write_sound(tmp_path / "a.wav", make.tone(0.1))
    part = path.read_bytes()
    path.write_bytes(part.ljust(BLOCK_BYTES - before, b"\0") + part)
    with pytest.raises(MediaError, match=JOINED):
        load_sound(path)


def test_a_chain_of_opus_goes_on(tmp_path):
    sound = load_sound(joined_tones(tmp_path, ".opus"))
    assert sound.duration == pytest.approx(2.0, abs=0.05)
    assert [pitch(sound, 0.4), pitch(sound, 1.4)] == [400, 1000]


def test_a_chain_of_opus_that_changes_its_channels_is_refused(tmp_path):
    with pytest.raises(MediaError, match="remux it"):
        load_sound(joined_tones(tmp_path, ".opus", channels=2))


def film(path, seconds, flash, **options):
    """Grey frames, one of them white with a click: its picture and its sound belong together."""
    count = round(24 * seconds)
    pictures = [np.full((64, 96, 3), 235 if i == flash else 60, np.uint8) for i in range(count)]
    return make.write_video(path, pictures, audio=make.clicks(seconds, (flash / 24,)), **options)


def flashes(path):
    with Video(path) as reader:
        frames = list(reader.frames())
    steps = [b.time - a.time for a, b in itertools.pairwise(frames)]
    assert max(steps) < Fraction(1, 10)
    return len(frames), [float(f.time) for f in frames if f.rgb.mean() > 150]


def clicks(path):
    sound = load_sound(path)
    loud = np.flatnonzero(np.abs(sound.samples).max(0) > 0.2) / sound.sample_rate
    begins = [True, *(np.diff(loud) > 0.5)]
    return [float(t) for t, begin in zip(loud, begins, strict=True) if begin]


def check_refused(parts, words=JOINED):
    """Each part can be read, but not their join."""
    assert all(len(Video(part)) >= 48 for part in parts)
    path = strange.join(parts[0].with_stem("both"), *parts)
    for read in (lambda path: len(Video(path)), flashes, load_sound):
        with pytest.raises(MediaError, match=words):
            read(path)


@pytest.mark.parametrize(
    ("suffix", "codec", "sound"),
    [
        (".mkv", "libx264", "aac"),
        (".webm", "libvpx", "libopus"),
        (".ts", "libx264", "aac"),
        (".mpg", "mpeg2video", "mp2"),
        extra(".vob", "mpeg2video", "mp2"),
    ],
)
def test_films_whose_timestamps_start_again_are_refused(tmp_path, suffix, codec, sound):
    options = {"codec": codec, "audio_codec": sound, "options": {"g": "12"}}
    check_refused([film(tmp_path / f"{i}{suffix}", 2.0, 12, **options) for i in range(2)])
    with Video(tmp_path / f"both{suffix}") as reader:
        assert len(list(reader.frames(0, 48))) == 48


@pytest.mark.parametrize(
    ("suffix", "options", "second_begins"),
    [(".avi", {"codec": "mpeg4", "audio_codec": "libmp3lame"}, 0), (".ts", {}, 2)],
)
def test_frames_and_sound_go_on_together_if_their_timestamps_do(
    tmp_path, suffix, options, second_begins
):
    """AVI has no timestamps, and the segments of a broadcast continue theirs."""
    parts = []
    for i, begin in enumerate((1, 1 + second_begins) if second_begins else (0, 0)):
        times = {"pts": range(24 * begin, 24 * begin + 48), "audio_start": make.RATE * begin}
        parts.append(film(tmp_path / f"{i}{suffix}", 2.0, 12 + 24 * i, **options, **times))
    path = strange.join(tmp_path / f"both{suffix}", *parts)
    count, seen = flashes(path)
    assert count == len(Video(path)) == 96
    assert seen == pytest.approx([0.5, 3.5], abs=0.1)
    assert clicks(path) == pytest.approx(seen, abs=0.06)


@pytest.mark.parametrize("options", [{}, {"movflags": "frag_keyframe+empty_moov"}])
def test_joined_mp4_is_refused(tmp_path, options):
    parts = []
    for i in range(2):
        whole = film(tmp_path / f"whole{i}.mp4", 2.0, 12, options={"g": "12"})
        parts.append(tmp_path / f"{i}.mp4")
        with av.open(str(whole)) as given, av.open(str(parts[i]), "w", options=options) as out:
            streams = {s.index: out.add_stream_from_template(s) for s in given.streams}
            for packet in given.demux():
                if packet.size:
                    packet.stream = streams[packet.stream.index]
                    out.mux(packet)
    check_refused(parts)


@pytest.mark.parametrize(("suffix", "codec"), [(".h264", "libx264"), (".m2v", "mpeg2video")])
def test_raw_pictures_go_on(tmp_path, suffix, codec):
    parts = [
        make.write_video(tmp_path / f"{i}{suffix}", 24, codec=codec, fps=25, options={"g": "12"})
        for i in range(2)
    ]
    path = strange.join(tmp_path / f"both{suffix}", *parts)
    with Video(path) as reader:
        times = [frame.time for frame in reader.frames()]
    assert len(times) == len(Video(path)) == 48
    assert float(times[-1]) == pytest.approx(47 / 25, abs=0.02)


@pytest.mark.parametrize(
    ("suffix", "codec"), [(".flv", "libx264"), (".nut", "libx264"), (".wmv", "wmv2")]
)
def test_other_joined_films_are_refused(tmp_path, suffix, codec):
    check_refused([film(tmp_path / f"{i}{suffix}", 2.0, 12, codec=codec) for i in range(2)])


def test_joined_mxf_is_refused(tmp_path):
    pictures = [np.full((64, 96, 3), 235 if i == 12 else 60, np.uint8) for i in range(50)]
    sound = make.clicks(2.0, (12 / 25,))
    options = {"codec": "mpeg2video", "pixel_format": "yuv422p", "audio_codec": "pcm_s16le"}
    part = make.write_video(tmp_path / "0.mxf", pictures, fps=25, audio=sound, **options)
    path = strange.join(tmp_path / "both.mxf", part, part)
    assert flashes(part) == (50, [pytest.approx(0.48)])
    with pytest.raises(MediaError, match=JOINED):
        flashes(path)


@pytest.mark.parametrize("codecs", [("aac", "mp2"), ("mp2", "aac"), ("aac", "ac3")])
def test_a_broadcast_that_changes_the_codec_of_its_sound_is_refused(tmp_path, codecs):
    parts = [film(tmp_path / f"{codec}.ts", 2.0, 12, audio_codec=codec) for codec in codecs]
    with pytest.raises(MediaError, match=r"cannot be decoded past 2\.0.*remux it"):
        load_sound(strange.join(tmp_path / "both.ts", *parts))


@pytest.mark.parametrize("seconds", [2, pytest.param(12, marks=pytest.mark.long)])
def test_a_broadcast_that_changes_its_streams_is_refused(tmp_path, seconds):
    """FFmpeg probes the first five seconds, and finds a later stream only when it measures the length."""
    one = film(tmp_path / "0.ts", seconds, 12, options={"g": "12", "preset": "ultrafast"})
    other = tmp_path / "1.ts"
    with (
        av.open(str(film(tmp_path / "short.ts", 2.0, 12))) as given,
        av.open(str(other), "w", options={"mpegts_start_pid": "512"}) as out,
    ):
        streams = {s.index: out.add_stream_from_template(s) for s in given.streams}
        for packet in given.demux():
            if packet.size:
                packet.stream = streams[packet.stream.index]
                out.mux(packet)
    check_refused([one, other], "its pictures continue in another stream; remux it")
