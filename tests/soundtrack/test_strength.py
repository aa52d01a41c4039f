"""What an effect's strength may follow besides the whole sound's loudness."""

import numpy as np
import pytest

from cue_factory import aligned
from soundini import ConfigError, Sound
from soundini.cli.files import write_curve
from soundini.config.parsing import with_points
from soundini.config.recipe import Recipe

RATE = 8000
TIMES = np.arange(0.05, 3, 0.1)


def strength(sound, **settings):
    named = {f"sound__{name}": value for name, value in settings.items()}
    return aligned(sound, TIMES, 3.0, Recipe().replace(**named).sound).strength()[1]


@pytest.fixture
def sound():
    """A deep tone in the second second, below a high one that swells all along."""
    time = np.arange(3 * RATE) / RATE
    deep = np.sin(2 * np.pi * 80 * time) * ((time > 1) & (time < 2))
    high = np.sin(2 * np.pi * 1500 * time) * time / 3
    return Sound((0.4 * deep + 0.4 * high).astype(np.float32)[None], RATE)


def test_a_curve_stands_for_the_loudness_or_multiplies_it(sound):
    curve = np.interp(TIMES, (0.5, 1.5, 2.5), (0, 1, 0.2))
    assert strength(sound, envelope="0.5s:0,1.5s:1,2.5s:0.2") == pytest.approx(curve, abs=1e-6)
    both = strength(sound, envelope="loudness*0.5s:0,1.5s:1,2.5s:0.2")
    assert both == pytest.approx(curve * strength(sound), abs=1e-6)


def test_a_band_drives_by_itself(sound):
    bass = strength(sound, band="bass", release=0.05)
    assert bass[12:18].min() > 0.9
    assert bass[[0, 4, -5, -1]].max() < 0.1
    highs = strength(sound, band="1k-2kHz")
    assert (np.diff(highs[2:-2]) > 0).all()


@pytest.mark.parametrize(
    ("setting", "value", "words"),
    [
        ("envelope", "loudnes", "choose off, loudness, onset or beat, or write a curve"),
        ("envelope", "0s:2", "from 0 to 1"),
        ("envelope", "", "choose off"),
        ("band", "150-20Hz", "choose bass, mids or highs"),
        ("band", "drums", "choose bass, mids or highs"),
    ],
)
def test_what_can_be_followed_is_said(setting, value, words):
    with pytest.raises(ConfigError, match=words):
        Recipe().replace(**{f"sound__{setting}": value})


@pytest.mark.parametrize("name", ["fade.csv", "fade.json"])
def test_a_curve_is_read_as_it_is_written(tmp_path, name):
    write_curve(tmp_path / name, [0.0, 1.5], [0.25, 1.0])
    points = "0.0000s:0.2500,1.5000s:1.0000"
    assert with_points(f"loudness*{tmp_path / name}") == f"loudness*{points}"
    assert with_points(str(tmp_path / name)) == points


def test_a_file_without_a_curve_is_refused(tmp_path):
    (tmp_path / "fade.csv").write_text("a,b\n1,2\n")
    with pytest.raises(ConfigError, match="it needs the columns time"):
        with_points(str(tmp_path / "fade.csv"))


@pytest.mark.parametrize("offset", [0.0, 0.5, -0.25])
def test_a_curve_that_was_written_gives_the_same_curve_again(tmp_path, offset):
    """It counts from the start of the sound, wherever that is in the video."""
    fading = np.sin(np.arange(88200) / 9) * np.linspace(1, 0, 88200)
    sound = Sound(fading[None].astype(np.float32), 44100)
    times = [(i + 0.5) / 10 for i in range(10)]
    config = Recipe().sound.replace(offset=offset)
    _, strengths = aligned(sound, times, 1.0, config).strength()
    write_curve(tmp_path / "used.csv", times, strengths.tolist(), [t - offset for t in times])
    again = config.replace(envelope=with_points(str(tmp_path / "used.csv")))
    assert aligned(sound, times, 1.0, again).strength()[1] == pytest.approx(strengths, abs=1e-4)
