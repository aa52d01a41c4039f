"""The loop itself, with a convolution as its prior."""

import math
from dataclasses import replace
from types import SimpleNamespace

import pytest
import torch
from torch import nn

from paper_factory import loop_of, paper_recipe, random_frames
from soundini import Prior, WeightedTerm
from soundini.method.noise import frame_noise
from soundini.method.schedule import NoiseSchedule
from soundini.method.step import take_step
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling.packs import with_encoder_object, with_prior_object

SCHEDULE = NoiseSchedule.cosine()
LOSSES = ("sound", "directional", "flow", "background", "range")
UNGUIDED = [f"guidance.lambda_{name}=0" for name in LOSSES]


class CountingUNet(nn.Module):
    """A convolution that counts the frames of its forward and backward passes."""

    def __init__(self):
        super().__init__()
        weight = 0.1 * torch.randn(3, 3, 3, 3, generator=torch.Generator().manual_seed(0))
        self.weight = nn.Parameter(weight)
        self.forwards = self.backwards = 0

    def forward(self, x, t):
        self.forwards += len(x)
        out = nn.functional.conv2d(x, self.weight, padding=1)
        if out.requires_grad:
            out.register_hook(self._count)
        return SimpleNamespace(sample=out)

    def _count(self, gradient):
        self.backwards += len(gradient)


class Brightness:
    """Penalises frames whose mean is not 1."""

    name = "brightness"

    def __call__(self, context):
        return (context.pred_xstart.mean((1, 2, 3)) - 1).square()


@pytest.fixture
def pack(debug):
    return replace(debug, denoiser=UNetDenoiser(CountingUNet(), SCHEDULE))


@pytest.fixture
def loop(pack):
    def make(*settings, terms=()):
        usual = "sampling.start=0.4", "guidance.perceptual=none", "compute.chunk=0"
        return loop_of(pack, paper_recipe(*usual, *settings), random_frames(side=16), terms)

    return make


@pytest.fixture
def taken(monkeypatch):
    """The noisy frames, the prediction and ᾱ that each step is taken from."""
    found = []

    def noted(name, x, prediction, abar, *others):
        found.append((x.detach(), prediction, abar))
        return take_step(name, x, prediction, abar, *others)

    monkeypatch.setattr("soundini.method.loop.take_step", noted)
    return found


@pytest.mark.parametrize(("gradient", "backward"), [("exact", 3), ("fast", 0)])
def test_each_frame_takes_one_forward_and_at_most_one_backward_pass(pack, loop, gradient, backward):
    next(loop(f"guidance.gradient={gradient}").run())
    assert (pack.denoiser.unet.forwards, pack.denoiser.unet.backwards) == (3, backward)


@pytest.mark.parametrize("gradient", ["exact", "fast"])
def test_the_score_is_shifted_by_minus_the_gradient(pack, loop, taken, gradient):
    terms = [WeightedTerm(7.0, Brightness())]
    next(loop(*UNGUIDED, f"guidance.gradient={gradient}", terms=terms).run())
    ((x, prediction, abar),) = taken
    leaf = x.clone().requires_grad_()
    eps = pack.denoiser.unet(leaf if gradient == "exact" else x, 0).sample
    xstart = (leaf - math.sqrt(1 - abar) * eps) / math.sqrt(abar)
    loss = 7 * (xstart.mean((1, 2, 3)) - 1).square().sum()
    assert torch.allclose(prediction.score_shift, -torch.autograd.grad(loss, leaf)[0], atol=1e-6)


@pytest.mark.parametrize("method", ["ddpm", "ddim", "lcm"])
def test_guidance_descends_the_loss(loop, method):
    settings = *UNGUIDED, "sampling.steps=5", f"sampling.method={method}"
    free, guided = (
        [*loop(*settings, terms=[WeightedTerm(x, Brightness())]).run()] for x in (0, 1000)
    )
    assert guided[-1].diagnostics["brightness"] < 0.9 * free[-1].diagnostics["brightness"]


class OwnPrior(Prior):
    def output(self, x, t, condition=None, seen=None):
        return 0.5 * x


class HalfSize(OwnPrior):
    def encode(self, frames):
        return nn.functional.avg_pool2d(frames, 2)

    def decode(self, latents):
        return nn.functional.interpolate(latents, scale_factor=2)


@pytest.mark.parametrize("prediction", ["epsilon", "v_prediction", "sample"])
@pytest.mark.parametrize("kind", [OwnPrior, HalfSize])
def test_the_fast_gradient_guides_a_prior_of_ones_own_whatever_it_predicts(debug, kind, prediction):
    pack = with_prior_object(debug, kind(SCHEDULE, prediction))
    own = "guidance.gradient=fast", "guidance.perceptual=none", "sampling.steps=5"
    recipe = paper_recipe(*UNGUIDED, *own, "sampling.start=0.4", "guidance.limit=10")
    free, guided = (
        [*loop_of(pack, recipe, random_frames(side=16), [WeightedTerm(x, Brightness())]).run()][-1]
        for x in (0, 1000)
    )
    assert guided.x.shape == (3, 3, 16, 16)
    assert guided.x.mean() > free.x.mean() + 0.005


def test_an_encoder_of_ones_own_guides_towards_its_targets(pack):
    class MeanColour:
        dim, image_size, sample_rate, window_seconds = 3, 8, 16_000, 1.0

        def embed_images(self, images):
            return nn.functional.normalize(images.mean((2, 3)) + 1)

        def embed_sound(self, waveform, times, seconds=None):
            raise AssertionError("the targets are given")

    settings = *UNGUIDED[1:], "guidance.perceptual=none", "sampling.steps=5", "sampling.start=0.4"
    own = with_encoder_object(pack, MeanColour())
    *_, last = loop_of(own, paper_recipe(*settings), torch.zeros(3, 3, 16, 16)).run()
    assert last.x.mean((2, 3)).argmax(1).tolist() == [0, 1, 2]


def test_the_limit_scales_down_only_the_frames_that_exceed_it(loop, taken):
    class Uneven(Brightness):
        def __call__(self, context):
            return torch.tensor([1, 1e3, 1e4]) * super().__call__(context)

    for limit in (0, 0.1):
        next(loop(*UNGUIDED, f"guidance.limit={limit}", terms=[WeightedTerm(1, Uneven())]).run())
    free, limited = (p.score_shift[..., 4:-4, 4:-4] * math.sqrt(1 - abar) for _, p, abar in taken)
    sizes = free.square().mean((1, 2, 3), keepdim=True).sqrt()
    assert sizes[0] < 0.1 < sizes[1]
    torch.testing.assert_close(limited[0], free[0])
    torch.testing.assert_close(limited[1:], (0.1 * free / sizes)[1:])


@pytest.mark.parametrize("gradient", ["exact", "fast"])
def test_chunks_change_nothing(loop, gradient):
    whole, parts = (
        next(loop(f"guidance.gradient={gradient}", f"compute.chunk={n}").run()).x for n in (0, 2)
    )
    assert torch.allclose(whole, parts, atol=1e-5)


def test_the_seed_decides_the_views(loop):
    class Draw:
        name = "draw"

        def __call__(self, context):
            return torch.rand(3, generator=context.generator)

    def draws(seed):
        steps = loop(f"seed={seed}", terms=[WeightedTerm(1.0, Draw())]).run()
        return [float(step.diagnostics["draw"]) for step in steps]

    first = draws(3)
    assert first == draws(3) != draws(4)
    assert first[0] != first[1]


def test_every_step_restores_the_background_at_its_noise_level(loop):
    made = loop("sampling.steps=3")
    source = made.start.source
    eps = frame_noise(0, 0, (0, 1, 2), source, shares_start=True)
    for step in made.run():
        is_kept = step.x == SCHEDULE.q_sample(source, eps, step.t_next)
        assert torch.equal(is_kept, (made.start.matte == 0).expand_as(is_kept))


@pytest.mark.parametrize("method", ["ddpm", "ddim", "lcm"])
def test_sampling_resumes_from_any_state_to_the_same_bits(loop, method):
    made = loop("sampling.steps=4", f"sampling.method={method}", "sampling.eta=0.7")
    *steps, last = made.run()
    for step in steps:
        rest = [*made.run(step.state)]
        assert [each.index for each in rest] == [*range(step.index + 1, 4)]
        assert torch.equal(rest[-1].x, last.x)


@pytest.mark.parametrize(("noise", "is_shared"), [("shared", True), ("independent", False)])
def test_like_frames_start_alike_unless_their_noise_is_independent(pack, noise, is_shared):
    recipe = paper_recipe("guidance.perceptual=none", f"sampling.noise={noise}")
    step = next(loop_of(pack, recipe, random_frames(1, 16)[[0, 0]]).run())
    assert torch.allclose(*step.pred_xstart, rtol=1e-3, atol=1e-2) == is_shared
