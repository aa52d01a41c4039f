import numpy as np
import pytest

from soundini.rendering.drawing.change import rank_correlation
from soundini.sampling.windows.plan import Window
from soundini.sampling.windows.steadiness import SeamMeter, border_pairs

SIZE = (8, 8)


def windows(*spans):
    return [Window(i, a, b, None, SIZE) for i, (a, b) in enumerate(spans)]


def measured(plan, levels, mask=None):
    """Figures of an edit that adds so many grey levels to each frame."""
    meter = SeamMeter(plan)
    mask = np.ones(SIZE, np.float32) if mask is None else mask
    rng = np.random.default_rng(0)
    for i, level in enumerate(levels):
        source = rng.integers(0, 100, (*SIZE, 3), np.uint8)  # what the source does is no matter
        meter.add(i, source, source + np.uint8(level), mask)
    return meter.figures()


def test_border_pairs_are_those_that_touch_the_overlap():
    assert border_pairs(windows((0, 5), (3, 8))) == {3, 4, 5}
    assert border_pairs(windows((0, 5), (5, 8))) == {5}
    assert border_pairs(windows((0, 5))) == set()


def test_jump_at_a_border_is_seen_in_what_the_edit_adds():
    plan = windows((0, 4), (4, 8))
    figures = measured(plan, [10, 12, 10, 12, 30, 28, 30, 28])
    assert (figures.border, figures.elsewhere, figures.pairs) == (18, 2, 1)
    assert figures.ratio == 9
    assert measured(plan, [10, 12, 10, 12, 10, 12, 10, 12]).ratio == 1


def test_pairs_without_an_edit_and_pixels_outside_count_for_nothing():
    plan = windows((0, 6), (6, 8))
    assert measured(plan, [0, 0, 0, 0, 10, 12, 14, 12]).elsewhere == pytest.approx((10 + 2 + 2) / 3)
    assert measured(plan, [0, 0, 0, 0, 0, 0, 10, 12]).border == 10
    assert measured(plan, [0] * 8) is None
    assert measured(windows((0, 8)), range(8)) is None
    half = np.zeros(SIZE, np.float32)
    half[:, 4:] = 0.5
    assert measured(plan, [10, 12, 10, 12, 10, 12, 10, 12], half).elsewhere == 2


@pytest.mark.parametrize("seed", range(3))
def test_rank_correlation_is_spearmans_with_ties(seed):
    from scipy.stats import spearmanr

    rng = np.random.default_rng(seed)
    a, b = rng.integers(0, 6, 40), rng.normal(size=40)
    assert rank_correlation(a, a + b) == pytest.approx(spearmanr(a, a + b).statistic)
    assert rank_correlation(a, -a) == pytest.approx(-1)
    assert rank_correlation(a, np.ones(40)) == 0
