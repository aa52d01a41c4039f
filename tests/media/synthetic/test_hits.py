"""The synthetic sounds of gusts, hits and sparks."""

import numpy as np
import pytest

from soundini.media.loudness import onset_times
from soundini.media.synthetic import hits
from thinning import crossed


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "seconds"), crossed(["gust", "impact", "shatter", "quake", "sparks"], [0.1, 1.0])
)
def test_a_sound_has_its_length_and_peak_and_depends_on_the_seed_alone(name, seconds):
    first, again, other = (getattr(hits, name)(seconds, seed) for seed in (0, 0, 1))
    assert first.duration == pytest.approx(seconds)
    assert first.peak == pytest.approx(0.9)
    assert np.array_equal(first.samples, again.samples)
    assert not np.array_equal(first.samples, other.samples)


@pytest.mark.long
def test_each_knock_and_each_pane_is_one_onset():
    assert onset_times(hits.impact(2.4)) == pytest.approx([0.2, 0.65, 1.1, 2.1], abs=0.04)
    assert onset_times(hits.shatter(3.5)) == pytest.approx([0.2, 2.4], abs=0.04)
