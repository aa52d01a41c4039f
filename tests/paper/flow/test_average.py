import pytest
import torch

from soundini.method.flow import FlowPairs
from soundini.models.flow.along import average_along


def moving(count=5, side=24, step=2):
    """A texture that moves right, and its true flow."""
    generator = torch.Generator().manual_seed(0)
    wide = torch.rand(1, 3, side, side + step * count, generator=generator)
    frames = torch.cat([wide[..., step * (count - 1 - i) :][..., :side] for i in range(count)])
    flow = torch.zeros(count - 1, 2, side, side)
    flow[:, 0] = step
    seen_fwd, seen_bwd = (torch.ones(count - 1, 1, side, side) for _ in range(2))
    seen_fwd[..., -step:] = 0
    seen_bwd[..., :step] = 0
    return frames, FlowPairs(flow, -flow, seen_fwd, seen_bwd)


def test_content_that_follows_the_flow_is_unchanged():
    frames, pairs = moving()
    assert torch.allclose(average_along(frames, pairs, torch.ones(5, 5)), frames, atol=1e-4)


def test_flicker_is_averaged_away():
    frames, pairs = moving()
    flicker = torch.tensor([0.2, -0.2, 0.2, -0.2, 0.2]).view(-1, 1, 1, 1)
    left = average_along(frames + flicker, pairs, torch.ones(5, 5)) - frames
    assert left[..., 8:16].diff(dim=0).abs().max() < 0.02


def test_hidden_pixels_are_not_mixed_in():
    frames, pairs = moving(count=2)
    frames[1, ..., :2] = 9.0
    assert average_along(frames, pairs, torch.ones(2, 2))[0].max() <= 1.001


@pytest.mark.parametrize("count", [1, 2])
def test_a_frame_that_takes_nothing_from_others_stays(count):
    frames, pairs = moving(count)
    assert torch.equal(average_along(frames, pairs, torch.eye(count)), frames)
