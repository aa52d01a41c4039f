"""Respacing, the DDPM posterior and the learned-range variance against formulas in float64."""

import numpy as np
import pytest
import torch

from soundini.method.schedule import CLEAN, respace
from soundini.method.step import take_step


@pytest.mark.parametrize("steps", [2, 25, 50, 75, 100, 250, 500, 1000])
def test_respacing_equals_that_of_guided_diffusion(steps):
    # the original adds the stride up, which may fall on the other side of an exact half (999 steps)
    taken, position = [], 0.0
    for _ in range(steps):
        taken.append(round(position))
        position += 999 / (steps - 1)
    assert respace(1000, steps) == taken


def test_a_respaced_schedule_keeps_its_products(betas, schedule):
    kept = respace(1000, 75)
    abar = np.cumprod(1 - betas)[kept]
    assert [schedule.abar(t) for t in kept] == pytest.approx(abar.tolist(), rel=1e-12)


def _posterior(betas, kept, i, xstart, x):
    """Mean and log-variance bounds of q(x_{i-1} | x_i, x_0) on the respaced schedule."""
    abar = np.cumprod(1 - betas)[kept]
    before = np.append(1.0, abar[:-1])
    beta = 1 - abar / before
    variance = beta * (1 - before) / (1 - abar)
    mean = (
        beta[i] * np.sqrt(before[i]) / (1 - abar[i]) * xstart
        + (1 - before[i]) * np.sqrt(1 - beta[i]) / (1 - abar[i]) * x
    )
    return mean, np.log(variance[i]) if variance[i] else -np.inf, np.log(beta[i])


@pytest.mark.parametrize("learned", [True, False])
@pytest.mark.parametrize("guided", [True, False])
def test_ddpm_step_is_the_posterior(betas, schedule, denoiser, start, learned, guided):
    shift = (lambda x, t: torch.cos(x) * 2) if guided else None
    denoise = denoiser(learned, shift)
    kept = respace(1000, 25)
    noise = torch.Generator().manual_seed(9)
    draws = []

    def draw():
        draws.append(torch.randn(start.shape, generator=noise, dtype=torch.float64))
        return draws[-1]

    x = start
    for i in reversed(range(len(kept))):
        prediction = denoise(x, kept[i])
        mean, low, high = _posterior(betas, kept, i, prediction.pred_xstart.numpy(), x.numpy())
        abars = schedule.abar(kept[i]), schedule.abar(kept[i - 1] if i else CLEAN)
        x = take_step("ddpm", x, prediction, *abars, draw)
        if i:
            fraction = (prediction.variance_mix.numpy() + 1) / 2 if learned else 0.0
            variance = np.exp(fraction * high + (1 - fraction) * low)
            if guided:
                mean = mean + variance * prediction.score_shift.numpy()
            mean = mean + np.sqrt(variance) * draws[-1].numpy()
        if i or not guided:
            assert np.allclose(x.numpy(), mean, rtol=1e-9, atol=1e-12)
    assert len(draws) == len(kept) - 1
