from itertools import pairwise

import pytest

from soundini.config.recipe import WindowConfig
from soundini.sampling.windows.plan import split_frames, spread_keyframes, within_shots


@pytest.mark.parametrize("count", [1, 2, 3, 10, 28, 241])
@pytest.mark.parametrize("most", [2, 5, 14])
def test_windows_are_of_nearly_equal_length_and_share_one_frame(count, most):
    spans = split_frames(count, most)
    lengths = [stop - start for start, stop in spans]
    assert (spans[0][0], spans[-1][1]) == (0, count)
    assert max(lengths) <= min(most, min(lengths) + 1)
    assert all(before[1] - after[0] == 1 for before, after in pairwise(spans))


@pytest.mark.parametrize("count", [1, 2, 10, 100])
@pytest.mark.parametrize("stride", [1, 3, 7])
def test_both_ends_and_the_hits_are_sampled_and_no_gap_exceeds_the_stride(count, stride):
    rows = spread_keyframes(0, count, [5], stride)
    assert {0, count - 1} | ({5} if count > 5 else set()) <= {*rows} <= {*range(count)}
    assert all(0 < b - a <= stride for a, b in pairwise(rows))
    assert len(rows) < 3 + count / stride


@pytest.mark.parametrize(("count", "cuts"), [(1, []), (2, [1]), (61, []), (200, [5, 6, 150])])
def test_windows_of_materials_cover_every_frame_and_cross_no_cut(count, cuts):
    spans = [*within_shots([0, *cuts, count], WindowConfig(frames=3, stride=32))]
    assert {i for start, stop, _ in spans for i in range(start, stop)} == set(range(count))
    for start, stop, rows in spans:
        assert not any(start < cut < stop for cut in cuts)
        assert (rows[0], rows[-1]) == (start, stop - 1)
        assert stop - start <= 65
