"""Priors that take a condition: every frame gets its own, in whatever batches frames pass the network."""

from dataclasses import replace

import pytest
import torch

from paper_factory import loop_of, paper_recipe, random_frames
from soundini.models.packs.debug import debug_pack
from soundini.models.priors.denoiser import ConditionEmbedding, UNetDenoiser
from soundini.sampling.pipeline.memory import BatchedPrior
from tiny_unet import tiny_unet

FRAMES = random_frames(4, 16)
CONDITIONS = torch.randn(4, 8, generator=torch.Generator().manual_seed(2))


def conditional(dim):
    """Return the tiny random network, with a random embedding of conditions of some length."""
    unet, schedule = tiny_unet(), debug_pack().denoiser.schedule
    condition = ConditionEmbedding(dim, unet.time_embedding.linear_2.out_features)
    random = torch.Generator().manual_seed(0)
    torch.nn.init.normal_(condition.outer.weight, std=0.2, generator=random)
    options = {"prediction_type": "v_prediction", "unshuffle": 2, "stride": 4}
    return UNetDenoiser(unet, schedule, condition=condition, **options)


@pytest.fixture(scope="module")
def prior():
    return conditional(8)


@pytest.mark.parametrize(
    ("kept", "tracked", "skipped"), [(4, None, 0), (1, None, 0), (3, None, 0), (1, [1, 3], 1)]
)
def test_every_frame_gets_its_own_condition_and_gradient(prior, kept, tracked, skipped):
    x = FRAMES.clone().requires_grad_()
    found = BatchedPrior(prior, kept, condition=CONDITIONS)(x, 300, 0, tracked, skipped)
    alone = torch.cat([prior.output(x[[i]], 300, CONDITIONS[[i]]) for i in range(4)])
    torch.testing.assert_close(found[skipped:], alone[skipped:], atol=1e-5, rtol=1e-4)
    ours, theirs = (torch.autograd.grad(y.square().sum(), x)[0] for y in (found, alone))
    rows = tracked or slice(None)
    torch.testing.assert_close(ours[rows], theirs[rows], atol=1e-3, rtol=1e-3)
    assert (prior.output(FRAMES, 300, CONDITIONS.flip(0)) - alone).abs().mean() > 1e-3


def test_the_default_is_the_empty_condition(prior):
    assert torch.equal(prior.output(FRAMES, 300), prior.output(FRAMES, 300, 0 * CONDITIONS))


def test_a_network_without_conditions_ignores_them(debug):
    plain = debug.denoiser
    assert torch.equal(plain.output(FRAMES, 300, CONDITIONS), plain.output(FRAMES, 300))


@pytest.mark.parametrize("fits", [True, False])
def test_the_loop_gives_a_prior_the_targets_if_they_fit(debug, fits):
    prior = conditional(debug.joint.dim if fits else 8)
    loop = loop_of(replace(debug, denoiser=prior), paper_recipe(), FRAMES)
    step = next(loop.run())
    targets = loop.start.timeline.targets.flip(0)
    start = replace(loop.start, timeline=replace(loop.start.timeline, targets=targets))
    other = next(replace(loop, start=start).run())
    assert torch.equal(step.pred_xstart, other.pred_xstart) != fits
