from itertools import pairwise

import pytest

from soundini.base.boxes import Box
from soundini.config.recipe import RegionConfig, WindowConfig
from soundini.sampling.windows.plan import by_stride, plan_windows


def planned(bounds, size, region, window, stride):
    return plan_windows(by_stride(len(bounds), window), bounds, size, region, stride)


@pytest.mark.parametrize("count", [1, 2, 3, 10, 28, 100, 241])
@pytest.mark.parametrize("stride", [1, 2, 3, 7])
@pytest.mark.parametrize(("frames", "overlap"), [(14, 2), (12, 0), (5, 1), (1, 0)])
def test_windows_cover_every_frame_and_begin_and_end_on_keyframes(count, stride, frames, overlap):
    config = WindowConfig(frames=frames, overlap=overlap, stride=stride)
    windows = planned([Box(4, 4, 20, 20)] * count, (64, 64), RegionConfig(), config, 16)
    assert (windows[0].start, windows[-1].stop) == (0, count)
    everywhere = [[w.start + i for i in w.sampled] for w in windows]
    assert sorted({*range(0, count, stride), count - 1}) == sorted(set().union(*everywhere))
    for w, sampled in zip(windows, everywhere, strict=True):
        assert sampled[0] == w.start
        assert 0 < len(sampled) <= frames
        assert len(w) <= (frames - 1) * stride + 1 + (stride - 1 if overlap == 0 else 0)
        if overlap or w is windows[-1]:
            assert sampled[-1] == w.stop - 1
    assert max(map(len, everywhere)) - min(map(len, everywhere)) <= 1
    for before, after in pairwise(everywhere):
        assert before[len(before) - overlap :] == after[:overlap]
    for before, after in pairwise(windows):
        assert before.stop >= after.start


def test_boxes_follow_the_mask_at_one_size():
    bounds = [Box(10 + i * 5, 40, 60, 40) for i in range(24)]
    windows = planned(bounds, (240, 426), RegionConfig(), WindowConfig(frames=8), 16)
    boxes = [w.box for w in windows]
    assert len({(b.width, b.height) for b in boxes}) == 1
    assert boxes[0].x < boxes[-1].x
    for window, box in zip(windows, boxes, strict=True):
        for b in bounds[window.start : window.stop]:
            assert box.x <= b.x
            assert b.right <= box.right
    assert {w.size for w in windows} == {windows[0].size}
    assert all(side % 16 == 0 for side in windows[0].size)


def test_windows_without_a_mask_have_no_box():
    bounds = [None] * 12 + [Box(10, 10, 40, 40)] * 12
    windows = planned(bounds, (100, 100), RegionConfig(), WindowConfig(frames=12, overlap=0), 16)
    assert [w.box is None for w in windows] == [True, False]
