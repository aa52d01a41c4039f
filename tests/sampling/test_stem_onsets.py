"""When the first bolt strikes in a storm that follows another sound."""

from types import SimpleNamespace

import numpy as np
import pytest

from soundini.sampling.pictures.stems import _onset_ages
from soundini.sound.track.onsets import AGE_BEFORE_FIRST_ONSET


@pytest.mark.parametrize(("thunder", "bolts"), [(18, [18]), (35, [10, 35])])
def test_a_bolt_waits_for_thunder_that_comes_soon(thunder, bolts):
    frames = np.arange(40)
    times = frames / 10
    ages = np.where(frames < thunder, AGE_BEFORE_FIRST_ONSET + times, times - times[thunder])
    cues, driver = SimpleNamespace(times=times, ages=ages), SimpleNamespace(given_times=None)
    assert np.flatnonzero(_onset_ages(cues, frames >= 10, driver) == 0).tolist() == bolts
