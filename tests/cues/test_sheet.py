"""What a cue sheet says, and that its slices say the same."""

from dataclasses import replace

import numpy as np
import pytest

import media_factory as make
from cue_factory import RATE, cues_of, footage, layouts_of, steady
from soundini.config.recipe import Recipe
from soundini.effects.registry import builtin_effects
from soundini.media.sound import Sound
from soundini.rendering.placement.placement import Placement


def claps(*moments, rate=8000):
    samples = np.random.default_rng(0).normal(0, 0.01, 2 * rate)
    for at in moments:
        samples[int(at * rate) : int(at * rate) + 800] += 0.5
    return Sound(samples[None].astype(np.float32), rate)


def test_at_every_onset_the_camera_and_the_loudness_count_anew():
    panning = [np.roll(make.texture(54, 96), 2 * i, 1) for i in range(48)]
    fading = np.linspace(1, 0.5, 48)
    cues = steady("thunderstorm", 48, sound=claps(0.5, 1.2), strength=fading, pictures=panning)
    first, second, last = np.unique(cues.onsets)
    assert (first, second, last) == pytest.approx((0, 0.5 * RATE, 1.2 * RATE), abs=1)
    assert cues.ages[-1] == pytest.approx((47 - last) / RATE)
    moved = 54 * cues.camera[-1, 0], 54 * cues.camera_since_onset[-1, 0]
    assert moved == pytest.approx((94, 2 * (47 - last)), rel=0.05)
    assert cues.decay[-1] == pytest.approx(0.5 / fading[last])


def test_nothing_has_struck_before_a_first_bang_after_silence():
    is_loud = np.arange(48) >= int(1.5 * RATE)
    cues = steady("explosion", 48, sound=claps(1.52), strength=1.0 * is_loud)
    assert not ((cues.ages > 1) & (cues.ages < 20) & is_loud).any()  # that would be smoke
    assert cues.ages[-1] < 1


def test_only_effects_that_strike_have_onsets():
    assert not steady("rain", 48, sound=claps(0.5, 1.2)).onsets.any()


def test_a_slice_has_the_cues_that_a_later_part_has():
    part = steady("snow_wind", 8)[5:]
    later = steady("snow_wind", 3, first=5)
    for name in ("frames", "times", "durations", "positions", "shares", "strength"):
        np.testing.assert_allclose(getattr(part, name), getattr(later, name))


def test_no_shot_is_looked_at_until_one_of_its_frames_is_drawn(monkeypatch):
    class Counted(list):
        def __getitem__(self, row):
            asked.append(row)
            return row

    asked = []
    plain = replace(builtin_effects()["rain"], needs=frozenset())
    assert layouts_of(footage(1), [plain]) == ()
    monkeypatch.setattr(Placement, "lay_out", lambda *_: Counted(range(9)))
    few = steady("fire", 9)[2:8][[1, 4]]
    assert asked == []
    assert few.layouts[1] == 6


@pytest.mark.parametrize(
    ("shares", "shown"),
    [
        ((0.7, 0.3), ("rain",)),
        ((0.5, 0.5), ("rain", "fire")),
        ((0.0, 1.0), ("fire",)),
    ],
)
def test_a_doubt_draws_no_mixture(shares, shown):
    cues = cues_of(("rain", "fire"), [shares])
    assert cues.names == shown
    assert cues.shares.sum() == pytest.approx(1)


def test_shares_are_taken_as_they_are_if_nothing_is_typical():
    cues = cues_of(("rain", "fire"), [(0.7, 0.3)], recipe=Recipe().replace(sound__typical=0))
    assert cues.shares[0] == pytest.approx((0.7, 0.3))


def test_the_faint_end_of_a_release_is_silence():
    cues = steady("rain", 3, strength=(0.6, 0.02, 0.004), recipe=Recipe().replace(effect__amount=2))
    assert cues.strength == pytest.approx((1, 0.04, 0))


def test_the_sea_runs_along_the_longer_side():
    cues = steady("sea")
    (right, down), (along, across) = (
        cues.turned(size).positions[-1, 0] for size in ((3, 4), (4, 3))
    )
    assert right > 0 == down
    assert across > 0 == along


def test_nothing_moves_if_that_is_asked():
    still = Recipe().replace(sampling__drift__speed=0)
    assert not steady("snow_wind", recipe=still).positions.any()
