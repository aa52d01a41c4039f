"""How hard a sound pushes, and where its onsets are."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import shower
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.onsets import FLASH_GAP
from soundini.sound.track.push import PACE, Push
from voices import talked_over

RATE, FPS = 16_000, 20
SECONDS = np.arange(8 * RATE) / RATE
HISS = np.random.default_rng(0).normal(0, 0.05, len(SECONDS))
SWELL = HISS * 10 ** (-0.4 * np.cos(2 * np.pi * SECONDS / 4) - 0.4)
"""16 dB louder at 2 and 6 s than at 0, 4 and 8 s."""
SOFT, LOUD = 4 * FPS, 6 * FPS


def push_of(samples, begin=0, end=8, borders=(), **settings):
    sound = samples if isinstance(samples, Sound) else Sound(np.float32(samples[None]), RATE)
    config = SoundConfig(**{"envelope": "loudness", "speech": "followed", **settings})
    times = np.arange(begin * FPS, end * FPS) / FPS
    driver = PlacedSound.alone(sound, config).along(times + 0.5 / FPS, (begin, end))
    return Push.of(replace(driver, borders=borders), times)


def with_knocks(seconds):
    ages = SECONDS[:, None] - np.array(seconds)
    return HISS * (0.03 + np.exp(-np.abs(ages) / 0.03).sum(1, where=ages > 0))


def test_a_swell_pushes_and_runs_the_clock():
    push = push_of(SWELL)
    assert push.force[SOFT] < -0.9 < 0.9 < push.force[LOUD]
    assert np.diff(push.clock)[[SOFT, LOUD]] * FPS == pytest.approx([1 / PACE, PACE], rel=0.1)


def test_a_steady_sound_moves_the_picture_steadily():
    push = push_of(HISS)
    assert not push.force.any()
    assert not push.onsets[..., 1].any()
    assert push.clock == pytest.approx(np.arange(8 * FPS) / FPS)


def test_neither_the_gain_nor_a_rumble_pushes():
    usual = push_of(SWELL).force
    assert push_of(SWELL, gain=0.1).force == pytest.approx(usual)
    assert push_of(SWELL / 30).force == pytest.approx(usual, abs=0.01)
    gusts = 0.3 * np.sin(2 * np.pi * 40 * SECONDS) * np.sin(np.pi * SECONDS / 4) ** 2
    assert np.abs(push_of(HISS + gusts).force).max() < 0.1


@pytest.mark.long
def test_talk_does_not_push():
    talked = talked_over(shower(8), 4)
    ignored, followed = (
        push_of(talked, speech=x).force for x in (SoundConfig().speech, "followed")
    )
    assert np.ptp(followed[FPS:]) > 1.2
    assert np.abs(ignored[FPS:]).mean() < 0.15


def test_each_passage_has_its_own_range():
    samples = HISS * np.where(SECONDS < 4, 0.1, 1)
    assert np.ptp(push_of(samples).force) > 1.5
    assert np.abs(push_of(samples, borders=(4,)).force[[3 * FPS, 5 * FPS]]).max() < 0.05


def test_an_excerpt_is_pushed_as_in_the_whole():
    samples = SWELL + 8 * with_knocks([2.8, 4.2])
    whole, part = push_of(samples)[3 * FPS : 5 * FPS], push_of(samples, 3, 5)
    assert part.force == pytest.approx(whole.force, abs=1e-3)
    assert part.onsets == pytest.approx(whole.onsets, abs=1e-3)
    assert part.onsets[0, 0, 0] == pytest.approx(0.2, abs=0.06), "it began before the excerpt"


def test_onsets_come_within_a_frame_and_too_seldom_to_flash():
    def seconds_of(knocks):
        ages = push_of(with_knocks(knocks)).onsets[:, 0, 0]
        return (np.flatnonzero(np.diff(ages) < 0) + 1) / FPS

    assert seconds_of([1, 2.5, 6]) == pytest.approx([1, 2.5, 6], abs=1.01 / FPS)
    assert np.diff(seconds_of(np.arange(1, 7, 0.2))).min(initial=1) >= FLASH_GAP - 1 / FPS


@pytest.mark.parametrize("settings", [{}, {"envelope": "onset", "release": 0.05}])
def test_a_quick_rhythm_swings_the_force_at_most_three_times_a_second(settings):
    force = push_of(with_knocks(np.arange(1, 7, 0.28)), **settings).force[2 * FPS : 6 * FPS]
    falls = np.diff(force) < -0.05
    assert (falls[1:] & ~falls[:-1]).sum() <= 3 * 4


def test_what_the_user_asks_for_rules():
    off = push_of(SWELL + with_knocks([3]), envelope="off")
    assert not off.force.any()
    assert not off.onsets[..., 1].any()
    drawn = push_of(SWELL, envelope="0s:1,8s:0").force
    assert drawn == pytest.approx(np.linspace(1, -1, 8 * FPS), abs=0.02)
    assert push_of(SWELL, envelope="loudness*0s:0,8s:0").force[LOUD] < -0.8
    ages = push_of(with_knocks([1]), times="5").onsets[:, 0, 0]
    assert np.flatnonzero(ages < 1 / FPS).tolist() == [5 * FPS]
