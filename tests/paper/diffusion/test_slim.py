"""The shipped slim prior."""

import pytest
import torch

from soundini.base.boxes import Box
from soundini.media.synthetic import demo_clip
from soundini.media.video import Video
from soundini.models.config import slim_folder
from soundini.models.geometry import to_model
from soundini.models.packs.priors import load_denoiser
from soundini.models.priors.slim import SlimDenoiser, SlimUNet

NOISE = torch.randn(1, 3, 64, 112, generator=torch.Generator().manual_seed(0))


@pytest.fixture(scope="module")
def prior():
    return load_denoiser(slim_folder(), {}, None)


@pytest.fixture(scope="module")
def picture():
    with Video(demo_clip()) as clip:
        return to_model([next(clip.frames()).rgb], Box(80, 0, 476, 272), (64, 112))


def test_it_is_small_and_hears_nothing(prior):
    assert sum(file.stat().st_size for file in slim_folder().iterdir()) < 4e6
    assert (prior.condition_dim, prior.sees_source) == (None, False)


@pytest.mark.parametrize("t", [20, 100, 400, 750])
def test_it_denoises_better_than_its_linear_part(prior, picture, t):
    with torch.random.fork_rng(devices=[]):
        linear = SlimDenoiser(SlimUNet([4], [1]))
    x = prior.schedule.q_sample(picture, NOISE, t)
    ours, plain = ((each(x, t).pred_xstart - picture).square().mean() for each in (prior, linear))
    assert ours < 0.9 * plain
    assert plain < (x / prior.schedule.abar(t) ** 0.5 - picture).square().mean()


def test_it_sees_nothing_in_pure_noise(prior):
    assert prior(NOISE, 999).pred_xstart.abs().max() < 0.6


@pytest.mark.parametrize("dtype", [torch.float16, torch.bfloat16])
@pytest.mark.parametrize("is_cast", [False, True])
def test_half_precision_gives_the_same_picture_and_gradient(prior, picture, dtype, is_cast):
    half = load_denoiser(slim_folder(), {}, None if is_cast else dtype)
    half.unet.to(dtype if is_cast else torch.float32)

    def run(network, t):
        x = prior.schedule.q_sample(picture, NOISE, t)[..., :16, :32].requires_grad_()
        clean = network(x, t).pred_xstart
        return clean, *torch.autograd.grad(1e-6 * clean.square().mean(), x)

    for t in (0, 760):
        for ours, exact in zip(run(half, t), run(prior, t), strict=True):
            assert (ours - exact).norm() < 0.05 * exact.norm()
