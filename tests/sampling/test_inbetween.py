import pytest
import torch

from soundini.method.flow import FlowPairs
from soundini.models.flow.along import carry_noise
from soundini.models.flow.dis import DISFlow
from soundini.models.flow.smoothing import region_motion
from soundini.sampling.windows.inbetween import frames_between

SIDE = 64


def pan(count, step):
    flow = torch.zeros(count - 1, 2, SIDE, SIDE)
    flow[:, 0] = step
    seen = torch.ones_like(flow[:, :1])
    return FlowPairs(flow, -flow, seen, seen)


def between(pictures, rows, count, step=0, cover=None, sudden=()):
    cover = torch.ones_like(pictures[:, :1]) if cover is None else cover
    keys, frames = torch.cat([pictures, cover], 1), torch.empty(count, 3, SIDE, SIDE)
    frames[rows] = pictures
    for i, image in frames_between(keys, rows, sudden, pan(count, step), DISFlow()):
        frames[i] = image
    return frames


def levels(*values):
    return torch.tensor(values).view(-1, 1, 1, 1).expand(-1, 3, SIDE, SIDE)


def spots(*columns):
    places = torch.arange(SIDE)
    squares = [(places - x) ** 2 + (places[:, None] - 32) ** 2 for x in columns]
    return torch.exp(-torch.stack(squares) / 30)[:, None].expand(-1, 3, -1, -1)


@pytest.mark.parametrize("step", [2, 1])
def test_a_spot_travels_in_one_piece_even_if_it_is_faster_than_the_scene(step):
    out = between(spots(24, 32), [0, 4], 5, step)
    assert (out - spots(24, 26, 28, 30, 32)).abs().max() < 0.06


@pytest.mark.parametrize(
    ("rows", "how", "expected"),
    [
        ([0, 4], {}, [1, 2, 3, 4, 5]),
        ([0, 4], {"step": 99}, [1, 2, 3, 4, 5]),
        ([0, 2], {}, [1, 3, 5, 5, 5]),
        ([0, 4], {"sudden": [4]}, [1, 1, 1, 1, 5]),
    ],
)
def test_the_nearer_keyframe_counts_more_but_a_hit_never_shows_early(rows, how, expected):
    out = between(levels(0.1, 0.5), rows, 5, **how)
    assert (10 * out).mean((1, 2, 3)).tolist() == pytest.approx(expected, abs=1e-4)


def test_what_one_keyframe_lacks_comes_from_the_other():
    row = between(levels(0.1, 0.5), [0, 4], 5, step=8)[1, 0, 8]
    assert row[[2, 24, 60]].tolist() == pytest.approx([0.5, 0.2, 0.1], rel=0.01)
    cover = torch.ones(2, 1, SIDE, SIDE)
    cover[0, ..., :32] = 0
    row = between(levels(0.1, 0.5), [0, 2], 3, cover=cover)[1, 0, 8]
    assert row[[8, 56]].tolist() == pytest.approx([0.5, 0.3], rel=0.01)


def test_a_region_moves_on_behind_what_passes_in_front():
    pairs, mask = pan(2, 1), torch.ones(2, 1, SIDE, SIDE)
    pairs.flow_fwd[:, 0, :, 28:36] = -6
    mask[..., 28:36] = 0
    motion = region_motion(pairs, torch.rand(2, 3, SIDE, SIDE), mask)
    assert (motion.flow_fwd[:, 0] - 1).abs().max() < 0.2


def test_stretched_noise_stays_white():
    zoom = pan(2, 0)
    zoom.flow_bwd[:, 0] = -torch.arange(SIDE) / 2
    noise, fresh = torch.randn(2, 2, 3, SIDE, SIDE, generator=torch.Generator().manual_seed(0))
    carried = carry_noise(noise, fresh, zoom)[1]
    assert (carried[..., 1:] * carried[..., :-1]).mean().abs() < 0.05
    assert torch.isin(carried, noise[0]).float().mean() == pytest.approx(0.5, abs=0.05)


def test_noise_follows_slow_motion_and_is_renewed_at_its_rate():
    fresh = torch.randn(6, 3, SIDE, SIDE, generator=torch.Generator().manual_seed(0))
    first, *_, last = carry_noise(fresh, fresh, pan(6, 0.4), [0.9] * 5)
    assert (first[..., :-2] * last[..., 2:]).mean() == pytest.approx(0.9**5, abs=0.04)
    assert last.std() == pytest.approx(1, abs=0.03)


def test_no_frame_is_softer_than_its_keyframes():
    generator = torch.Generator().manual_seed(0)
    pictures = 0.3 * torch.randn(2, 3, SIDE // 2, SIDE // 2, generator=generator)
    pictures = torch.nn.functional.interpolate(pictures, SIDE, mode="bicubic")
    detail = between(pictures, [0, 10], 11, step=0.25).diff(dim=3).std((1, 2, 3))
    assert detail.min() > 0.88 * detail.max()
