import numpy as np
from numpy.testing import assert_allclose

from soundini.sound.hearing.segments import segment_steps, sharpen, smooth


def test_a_lasting_change_begins_a_segment_and_a_short_one_does_not():
    sure = np.log([[0.9, 0.1]] * 20 + [[0.1, 0.9]] * 20)
    assert segment_steps(sure / 12, 1.0) == [0, 20]
    sure[8:10] = sure[-1]
    assert segment_steps(sure / 12, 1.0) == [0, 20]
    assert segment_steps(sure / 12, 100.0) == [0]


def test_a_blurred_border_is_moved_to_where_the_sound_changes():
    features = np.random.default_rng(0).normal(size=(8, 60))
    features[:, 33:] += 4
    assert sharpen(features, [0, 30], 6) == [0, 33]
    assert sharpen(features, [0], 6) == [0]


def test_shares_are_smoothed_and_still_add_up():
    found = smooth(np.eye(3)[[0] * 5 + [2] * 5], 3)
    assert_allclose(found.sum(1), 1)
    assert_allclose(found[[0, 4, 9]], [[1, 0, 0], [2 / 3, 0, 1 / 3], [0, 0, 1]])
