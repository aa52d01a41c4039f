import pytest
import torch

from paper_factory import random_raft
from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.models.flow.dis import DISFlow
from soundini.sampling.windows.coherence import WarpSums, warp_errors, warp_sums


def test_both_directions_of_every_pair(translating, uniform_flow):
    frames = translating(3, -2, frames=4)
    pairs = estimate_pairs(frames, DISFlow())
    assert len(pairs) == 3
    inner = (slice(None), slice(None), slice(14, -14), slice(14, -14))
    truth = uniform_flow(3, -2, 96, 112, batch=3)
    assert (pairs.flow_fwd - truth)[inner].abs().mean() < 0.3
    assert (pairs.flow_bwd + truth)[inner].abs().mean() < 0.3
    assert pairs.visible_fwd[inner].mean() > 0.95
    assert pairs.visible_fwd[..., -2:].mean() < 0.3  # leaves at the right
    assert pairs.visible_bwd[..., :2].mean() < 0.3  # came in from the left


def test_one_frame_has_no_pairs(translating):
    frames = translating(1, 1)[:1]
    pairs = estimate_pairs(frames, DISFlow())
    assert len(pairs) == 0
    assert warp_sums(frames, frames, pairs, frames[:, :1]).pairs == 0


def test_gradients_pass_through_a_differentiable_estimator(texture):
    frames = texture(32, 40).repeat(2, 1, 1, 1).requires_grad_()
    pairs = estimate_pairs(frames, random_raft(0))
    assert pairs.flow_fwd.requires_grad
    assert not pairs.visible_fwd.requires_grad


def test_error_is_small_for_real_motion_and_large_for_flicker(translating):
    frames = translating(3, 2, frames=3)
    pairs = estimate_pairs(frames, DISFlow())
    whole = torch.ones_like(frames[:, :1])
    coherent = warp_errors(frames, pairs, whole)
    flicker = frames.clone()
    flicker[1] += 0.5
    assert coherent.shape == (2,)
    assert (coherent < 0.05).all()
    assert torch.allclose(warp_errors(flicker, pairs, whole), torch.tensor(0.5), atol=0.05)


def test_error_of_a_known_offset_is_exact_and_only_where_masked(uniform_flow):
    zero, ones = uniform_flow(0, 0, 8, 8), torch.ones(1, 1, 8, 8)
    pairs = FlowPairs(zero, zero, ones, ones)
    frames = torch.zeros(2, 3, 8, 8)
    frames[1, :, :, :4] = 0.4
    mask = torch.zeros(2, 1, 8, 8)
    mask[..., :4] = 1
    assert torch.allclose(warp_errors(frames, pairs, 1 + 0 * mask), torch.tensor(0.2))
    assert torch.allclose(warp_errors(frames, pairs, mask), torch.tensor(0.4))
    assert torch.allclose(warp_errors(frames, pairs, 1 - mask), torch.tensor(0.0), atol=1e-6)
    assert warp_sums(frames, frames, pairs, mask).pairs == 1


def test_a_direction_without_visible_pixels_is_ignored(uniform_flow):
    zero, ones = uniform_flow(0, 0, 8, 8), torch.ones(1, 1, 8, 8)
    pairs = FlowPairs(zero, zero, ones, 0 * ones)
    frames = torch.stack((torch.zeros(3, 8, 8), torch.full((3, 8, 8), 0.3)))
    assert warp_errors(frames, pairs, torch.ones(2, 1, 8, 8)).tolist() == pytest.approx([0.3])


def test_a_pair_without_visible_pixels_does_not_count():
    frames = torch.rand(2, 3, 8, 8, generator=torch.Generator().manual_seed(0))
    pairs = FlowPairs.still(torch.zeros(1, 1, 8, 8))
    assert warp_sums(frames, frames, pairs, torch.ones(2, 1, 8, 8)) == WarpSums(0, 0, 0)
