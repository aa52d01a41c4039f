"""How the passages of a soundtrack are timed, levelled and named."""

from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest
import torch

from soundini.config.sound import SoundConfig
from soundini.media.loudness import levelled
from soundini.media.sound import Sound
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.pictures import phrase_of
from soundini.sound.hearing.table import read_table
from soundini.sound.hearing.windows import class_shares
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.changes import QUICKEST, time_change
from soundini.sound.track.deciding import decided, said_shares
from soundini.sound.track.guesses import Guess
from soundini.sound.track.hearing import Classes, listen
from soundini.sound.track.opening import quiet_opening
from soundini.sound.track.stems import with_drawn_knocks

RATE = 16_000
TIMES = np.arange(6 * RATE) / RATE
HISS = np.random.default_rng(0).normal(0, 0.05, len(TIMES))
RUMBLE = np.convolve(HISS[::-1], np.hanning(40) / 4, "same")
CLASSES = np.array([*read_table()])


def sound_of(samples):
    return Sound(samples[None].astype(np.float32), RATE)


def along(samples, seconds, **settings):
    times = np.arange(0.05, seconds, 0.1)
    return PlacedSound.alone(sound_of(samples), SoundConfig(**settings)).along(times, (0, seconds))


@pytest.mark.parametrize("seconds", [0, 1, 3])
def test_a_change_takes_as_long_as_it_does_in_the_sound(seconds):
    new = ((TIMES - 3) / (seconds + 1e-6) + 0.5).clip(0, 1)
    begin, end = time_change(sound_of((1 - new) * HISS + new * RUMBLE), 0, 3, 6)
    assert begin == pytest.approx(3 - seconds / 2, abs=0.2)
    assert end - begin == pytest.approx(max(seconds, QUICKEST), abs=0.3)


def test_a_soft_passage_is_raised_with_its_swell_but_noise_is_not():
    gains = np.array([1, 1, 0.05, 0.1, 0.01, 0.01]).repeat(RATE)
    raised = levelled(sound_of(gains * HISS), (2, 4), 0.05, [30] * 3).samples.reshape(6, 4, -1)
    assert raised[:, 1].std(1) / 0.05 == pytest.approx([1, 1, 0.5, 1, 0.01, 0.01], rel=0.06)


def test_the_first_frames_of_a_swell_do_not_anticipate_it():
    pack, config = (
        Mock(has_looks=False, device="cpu", denoiser=Mock(reads_text=False)),
        PipelineConfig(follow_loudness=True),
    )
    sound = sound_of(np.where(TIMES < 0.125, 1 / 16, 1) * HISS)
    track = hear_audio(pack, config, sound, (np.arange(6) + 0.5) / 24)
    levels = make_timeline(pack, config, track, torch.ones(6, 2)).sound.peak
    assert levels[-1] > 2 * levels[0]


@pytest.mark.parametrize(("share", "last"), [(0.4, "Cricket"), (0.05, "Owl")])
def test_a_kind_that_returns_keeps_its_class_unless_that_is_unlikely(share, last):
    cricket, fire, owl = (1.0 * (name == CLASSES) for name in ("Cricket", "Fire", "Owl"))
    tags = np.array([cricket, fire, share * cricket + (1 - share) * owl])
    rows = decided(tags, ["night", "fire", "night"], np.arange(3.0), read_table(), ())
    assert [row.name for row in rows] == ["Cricket", "Fire", last]


def test_the_scores_choose_the_kind_and_the_logits_its_class():
    shares = class_shares(
        12.0 * (CLASSES == "Owl"), 5.0 * (CLASSES == "Cricket") + 9 * (CLASSES == "Fire")
    )
    assert (CLASSES[shares.argmax()], shares.sum()) == ("Cricket", pytest.approx(1))


@pytest.mark.parametrize(("beneath", "picture"), [(1, "drawn"), (0, "still")])
def test_a_knock_is_drawn_only_over_an_ambience(beneath, picture):
    track = listen(along(HISS[:RATE], 1), embedded_ear(), "knock")
    also = Classes(("Cricket",), np.full((10, 1), beneath))
    assert (
        with_drawn_knocks(replace(track, also_heard=also, is_labelled=False))
        .table["Knock"]
        .treatment
        == picture
    )


@pytest.mark.parametrize(
    ("gain", "seconds", "settings", "is_told"),
    [
        (0, 1, {}, True),
        (0.05, 1, {}, True),
        (0.4, 1, {}, False),
        (0.05, 4, {}, False),
        (0.05, 1, {"envelope": "off"}, False),
    ],
)
def test_only_a_quiet_part_before_the_sound_is_told(gain, seconds, settings, is_told):
    aligned = along(np.where(TIMES < 3.05, gain, 1) * HISS, seconds, speech="followed", **settings)
    assert ("begins at 2.9 s" in str(quiet_opening(aligned, is_own=False))) == is_told


@pytest.mark.parametrize(
    "row", [x for x in read_table().values() if x.effect != "none"], ids=lambda x: x.name
)
def test_the_word_in_a_plan_asks_for_the_same_picture(row):
    table, guess = read_table(), Guess.of(row, 1.0)
    shares = said_shares(guess.said, [0.0], table, (), ())
    assert phrase_of([*table.values()][shares[0].argmax()]) == guess.picture
