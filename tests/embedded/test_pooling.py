import numpy as np
from numpy.testing import assert_allclose

from soundini.models.joint.pooling import (
    STRIDE,
    TEXTURE_BANDS,
    SoundSteps,
    level_statistics,
    pool_around,
    pool_steps,
    pooled_width,
    step_levels,
)


def steps_of(count, dim=5):
    rng = np.random.default_rng(0)
    shapes = ((dim, count), (7, count), (TEXTURE_BANDS, count * STRIDE))
    return SoundSteps(*map(rng.random, shapes))


def test_levels_are_those_of_the_power_in_each_step():
    power = np.full((96, 20), 1e-3)
    power[:, 8:16] *= 100
    levels = step_levels(power)
    assert levels.shape == (7, 2)
    assert_allclose(np.diff(levels), 20, atol=1e-2)
    assert_allclose(levels[-1] - levels[0], 7.78, atol=1e-2)


def test_any_number_of_steps_is_pooled():
    for count in (1, 2, 9, 54):
        steps = steps_of(count)
        pooled = pool_steps(steps)
        assert pooled.shape == (pooled_width(5),)
        assert np.isfinite(pooled).all()
        assert_allclose(pooled[:5], steps.features.mean(1))
        assert_allclose(pooled[10:15], steps.features.max(1))


def test_a_swell_differs_from_a_flutter_by_its_changes():
    levels = (np.tile(10 * np.sin(np.arange(54) * rate), (7, 1)) for rate in (0.1, 3.0))
    slow, fast = map(level_statistics, levels)
    over_one_step = slice(21, 28)
    over_twenty = slice(42, 49)
    assert (slow[over_one_step] < 0.2 * fast[over_one_step]).all()
    assert (slow[over_twenty] > 5 * slow[over_one_step]).all()


def test_a_context_ends_at_the_borders_of_its_segment_and_keeps_its_length_where_it_can():
    steps = steps_of(90)
    pooled = np.concatenate(list(pool_around(steps, 10, [0, 15, 86])))
    assert len(pooled) == 90
    for step, context in {14: (5, 15), 15: (15, 25), 60: (55, 65), 87: (86, 90)}.items():
        assert_allclose(pooled[step], pool_steps(steps.part(*context)))
