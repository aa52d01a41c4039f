"""Where the window of the sound encoder is cut."""

import numpy as np
import pytest

from soundini.legacy.hearing.changes import find_changes

RATE = 44_100
SECONDS = np.arange(6 * RATE) / RATE
HISS = np.random.default_rng(0).normal(0, 0.1, len(SECONDS))
RUMBLE = np.convolve(HISS, np.ones(64) / 8, "same")


@pytest.mark.parametrize("later", [RUMBLE, HISS + 4 * RUMBLE * np.exp(2.3 - SECONDS)])
def test_another_sound_or_a_clap_is_cut_where_it_begins(later):
    changes = find_changes(np.where(SECONDS < 2.3, HISS, later))
    assert np.divide(changes, RATE) == pytest.approx([0, 2.3, 6], abs=0.1)


@pytest.mark.parametrize(
    "gain",
    [1, 0, 10 ** np.sin(1.5 * SECONDS), np.exp(-SECONDS), SECONDS % 0.4 < 0.15, SECONDS < 3],
    ids=["steady", "silence", "swell", "decay", "rhythm", "pause"],
)
def test_one_sound_stays_whole(gain):
    assert find_changes(gain * HISS) == [0, len(HISS)]
