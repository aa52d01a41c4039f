"""The levels of a result's sound, and what else leaves with it."""

from fractions import Fraction

import av
import numpy as np
import pytest

import media_factory as make
from soundini.main import main
from soundini.media.sound import load_sound
from soundini.media.video import Video
from thinning import extra

pytestmark = pytest.mark.long

RATE = 48000
PLACE = "+48.1000+011.5000/"


def noise(decibels, seconds=2.0):
    """Noise without the highest frequencies, which AAC leaves out."""
    white = np.random.default_rng(0).normal(size=round(seconds * RATE))
    soft = np.convolve(white, np.hanning(9), "same")
    return (soft / soft.std() * 10 ** (decibels / 20)).astype(np.float32)[None]


def level(samples, begin=0.1, end=1.9):
    return 20 * np.log10(samples[:, round(begin * RATE) : round(end * RATE)].std() + 1e-9)


def talk(peak):
    return (peak * np.sin(np.arange(2 * RATE) / 20)).astype(np.float32)[None]


@pytest.fixture
def edit(tmp_path, capfd):
    """Edit a film with a tone of some peak; return the sound of the result, its last frame, and what was printed."""

    def call(sound, *more, peak=0.1, fps=2):
        if not (film := tmp_path / f"film-{peak}-{fps}.mp4").exists():
            make.write_video(film, 2 * fps, fps=fps, audio=talk(peak))
        if not isinstance(sound, str):
            sound = make.write_sound(tmp_path / "sound.wav", sound)
        out = tmp_path / "out.mp4"
        words = ("edit", film, "-s", sound, "--effect", "impact", "--no-job", "-o", out, *more)
        assert main(list(map(str, words))) == 0
        with Video(out) as reader:
            frames = np.stack([frame.rgb for frame in reader.frames()])
        return load_sound(out).samples, frames, capfd.readouterr().out

    return call


def test_a_recording_keeps_its_level_and_its_volume_leaves_the_picture_alone(edit):
    hit = ("--times", "0.5", "--audio", "mix")
    plain, picture, _ = edit(noise(-44), *hit, peak=0, fps=6)
    louder, same, _ = edit(noise(-44), *hit, "--volume", "4", peak=0, fps=6)
    assert (level(plain), level(louder)) == pytest.approx((-44, -32), abs=0.5)
    assert np.array_equal(picture, same)


def test_a_loud_sum_does_not_clip(edit):
    heard, _, _ = edit(noise(-13), "--audio", "mix", "--volume", "3", peak=0.9)
    assert 0.7 < np.abs(heard).max() < 1


def talk_levels(heard):
    """The peak of the film's tone in each tenth of a second."""
    tone = np.exp(1j * np.arange(heard.shape[1]) / 20)
    tenths = (heard[0] * tone)[: 2 * RATE].reshape(20, -1)
    return 2 * np.abs(tenths.mean(1))


@pytest.mark.parametrize(("more", "peak"), [("", 0.1), ("--audio mix", 0.1), ("--audio guide", 0)])
def test_the_film_is_heard_under_a_sound_unless_it_is_replaced(edit, more, peak):
    heard, _, told = edit(noise(-30), *more.split(), fps=6)
    assert talk_levels(heard)[1:-1] == pytest.approx(peak, abs=0.01)
    assert "warning" not in told


@pytest.mark.parametrize("more", ["--during 0-0.5,1.3-2", "--volume 0"])
def test_the_film_is_heard_where_the_user_takes_a_sound_away(edit, more):
    assert talk_levels(edit(noise(-30), *more.split())[0])[6:12] == pytest.approx(0.1, abs=0.01)


@pytest.mark.parametrize("more", ["--volume 0.2 --audio mix", "--gain 0.2"])
def test_a_driver_keeps_its_level(edit, more):
    heard = edit(noise(-20), "--driven-by", "self", *more.split())[0][:, : 2 * RATE]
    assert level(heard - talk(0.1)) == pytest.approx(-34, abs=0.5)


def test_a_driver_of_two_effects_is_heard_once(edit, tmp_path):
    driven = ("--driven-by", make.write_sound(tmp_path / "song.wav", talk(0.2)), "--volume", "0.1")
    more = ("--and", "-s", tmp_path / "sound.wav", "--effect", "impact", *driven)
    heard, _, _ = edit(noise(-30, 3), *driven, *more, peak=0)
    assert talk_levels(heard)[1:-1] == pytest.approx(0.2, abs=0.01)


def test_the_films_own_sound_has_a_volume_too(edit):
    assert level(edit("self", "--volume", "0.5")[0]) == pytest.approx(level(talk(0.05)), abs=0.5)
    assert level(edit("self", "--volume", "0")[0]) < -90


@pytest.mark.parametrize("more", ["--audio mix", "--during 0.3-1"])
def test_a_sound_keeps_what_the_films_sample_rate_cannot_hold(tmp_path, more):
    film, out = tmp_path / "call.mov", tmp_path / "out.mp4"
    with av.open(str(film), "w") as file:
        pictures = file.add_stream("libx264", rate=2, width=96, height=64)
        voice = file.add_stream("pcm_f32le", rate=8000, layout="mono")
        frame = av.AudioFrame.from_ndarray(talk(0.1)[:, :8000], "flt", "mono")
        frame.sample_rate = 8000
        file.mux(voice.encode(frame))
        for picture in (*map(av.VideoFrame.from_ndarray, make.moving_frames(2)), None):
            file.mux(pictures.encode(picture))
    high = make.write_sound(tmp_path / "high.wav", make.tone(1, 10_000))
    words = ("edit", film, "-s", high, "--effect", "impact", "--no-job", "-o", out, *more.split())
    assert main(list(map(str, words))) == 0
    heard = load_sound(out)
    assert np.abs(np.fft.rfft(heard.samples[0], heard.sample_rate)).argmax() == 10_000


@pytest.mark.parametrize("hertz", [0, extra(100), 440], ids=["noise", "low", "square"])
def test_a_clipped_sound_does_not_clip_once_it_is_encoded(edit, hertz):
    random = np.random.default_rng(0).normal(size=(2, 2 * RATE))
    clipped = np.sign(make.tone(2, hertz) if hertz else random).astype(np.float32)
    assert 0.4 < np.abs(edit(clipped, peak=0)[0]).max() < 1


def phone_film(path, rate, timecode):
    """A film with a position and a timecode, of which some frames were dropped."""
    with av.open(str(path), "w") as out:
        out.metadata.update(location=PLACE, timecode=timecode)
        stream = out.add_stream("libx264", rate=rate)
        stream.codec_context.width = 96
        stream.codec_context.height = 64
        stream.codec_context.pix_fmt = "yuv420p"
        for number, picture in zip((0, 1, 3, 4, 6, 7), make.moving_frames(6), strict=True):
            frame = av.VideoFrame.from_ndarray(picture)
            frame.pts = number
            out.mux(stream.encode(frame))
        out.mux(stream.encode(None))
    return str(path)


def info_of(path):
    with Video(path) as reader:
        return reader.info


def test_only_a_result_that_says_so_holds_the_position(tmp_path, capfd, monkeypatch):
    monkeypatch.chdir(tmp_path)
    film = phone_film(tmp_path / "phone.mov", 30, "01:00:00:00")
    edit = ["edit", film, "--effect", "rain", "--no-job"]
    position = ("--set", "output.location=true")
    assert main([*edit, "-o", "kept.mp4", "--layer", "layer.mov", *position]) == 0
    assert main([*edit, "-o", "without.mp4"]) == 0
    assert main(["mask", "export", film, "--box", "9,9,40,40", "-o", "mask.mp4"]) == 0
    assert "GPS" not in capfd.readouterr().out
    names = ("kept.mp4", "layer.mov", "without.mp4", "mask.mp4")
    assert [name for name in names if "location" in dict(info_of(name).about)] == ["kept.mp4"]


@pytest.mark.parametrize(("rate", "mark"), [(Fraction(30), ":"), (Fraction(30000, 1001), ";")])
def test_a_timecode_keeps_its_rate_when_frames_were_dropped(tmp_path, rate, mark):
    film = phone_film(tmp_path / "phone.mov", rate, f"01:00:00{mark}28")
    outputs = tmp_path / "out.mp4", tmp_path / "layer.mov"
    more = ("--start", "2", "-o", str(outputs[0]), "--layer", str(outputs[1]))
    assert main(["edit", film, "--effect", "rain", "--no-job", *more]) == 0
    for info in map(info_of, outputs):
        assert (dict(info.about)["timecode"], info.timecode_rate) == (f"01:00:01{mark}01", rate)
