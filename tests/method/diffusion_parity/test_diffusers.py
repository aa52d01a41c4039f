"""Whole sampling runs against diffusers' schedulers."""

from functools import partial
from itertools import pairwise

import pytest
import torch
from diffusers import DDIMScheduler, DDPMScheduler

from soundini.method.schedule import CLEAN, NoiseSchedule, respace
from soundini.method.step import take_step

LINEAR = {"num_train_timesteps": 1000, "beta_start": 1e-4, "beta_end": 0.02}


def _ours(denoise, schedule, timesteps, x, method, eta=0.0):
    generator = torch.Generator().manual_seed(11)
    noise = partial(torch.randn, x.shape, generator=generator, dtype=torch.float64)
    for t, t_next in pairwise([*timesteps[::-1], CLEAN]):
        abars = schedule.abar(t), schedule.abar(t_next)
        x = take_step(method, x, denoise(x, t), *abars, noise, eta)
        yield x


def test_the_schedule_equals_that_of_diffusers(schedule):
    built = NoiseSchedule.from_diffusers({**LINEAR, "beta_schedule": "linear"})
    # diffusers accumulates the product in float32
    assert torch.allclose(built.alphas_cumprod, schedule.alphas_cumprod, rtol=3e-5)


@pytest.mark.parametrize("variance", ["learned_range", "fixed_small"])
@pytest.mark.parametrize("steps", [10, 75])
def test_ddpm(denoiser, network, start, variance, steps):
    learned = variance == "learned_range"
    timesteps = respace(1000, steps)
    scheduler = DDPMScheduler(**LINEAR, variance_type=variance, clip_sample=False)
    scheduler.set_timesteps(timesteps=timesteps[::-1])
    schedule = NoiseSchedule(scheduler.alphas_cumprod.double())
    generator, x = torch.Generator().manual_seed(11), start
    theirs = []
    for t in scheduler.timesteps.tolist():
        x = scheduler.step(network(x, t, learned), t, x, generator=generator).prev_sample
        theirs.append(x)
    ours = _ours(denoiser(learned), schedule, timesteps, start, method="ddpm")
    for a, b in zip(ours, theirs, strict=True):
        assert torch.allclose(a, b, rtol=1e-3, atol=1e-3)


@pytest.mark.parametrize("eta", [0.0, 0.5, 1.0])
def test_ddim(denoiser, network, start, eta):
    scheduler = DDIMScheduler(**LINEAR, clip_sample=False, timestep_spacing="leading")
    scheduler.set_timesteps(20)
    schedule = NoiseSchedule(scheduler.alphas_cumprod.double())
    generator, x, theirs = torch.Generator().manual_seed(11), start, []
    for t in scheduler.timesteps.tolist():
        out = network(x, t, learned=False)
        x = scheduler.step(out, t, x, eta=eta, generator=generator).prev_sample
        theirs.append(x)
    timesteps = scheduler.timesteps.tolist()[::-1]
    ours = _ours(denoiser(False), schedule, timesteps, start, method="ddim", eta=eta)
    for a, b in zip(ours, theirs, strict=True):
        assert torch.allclose(a, b, rtol=1e-4, atol=1e-4)
