from itertools import pairwise
from typing import get_args

import pytest
import torch

from soundini.method.prior import Prediction
from soundini.method.schedule import CLEAN, NoiseSchedule, respace
from soundini.method.step import StepName, take_step

METHODS = get_args(StepName)
SCHEDULE = NoiseSchedule.from_diffusers({"num_train_timesteps": 1000, "beta_schedule": "linear"})
X, NOISE, TARGET = torch.randn(3, 1, 3, 8, 8, generator=torch.Generator().manual_seed(1))
MIDDLE = [600, 500]


def run(method, plan, shift=None, noise=lambda: NOISE):
    """Sample with a denoiser that always predicts the target."""
    x = X
    for t, t_next in pairwise(plan):
        prediction = Prediction(TARGET, score_shift=shift)
        x = take_step(method, x, prediction, SCHEDULE.abar(t), SCHEDULE.abar(t_next), noise)
    return x


@pytest.mark.parametrize("method", METHODS)
def test_sampling_reaches_what_an_oracle_predicts(method):
    plan = [*respace(1000, 10)[::-1], CLEAN]
    assert torch.allclose(run(method, plan), TARGET, atol=1e-5)


@pytest.mark.parametrize("method", METHODS)
def test_guidance_moves_the_result_along_the_shift(method):
    moved = run(method, MIDDLE, torch.ones(1)) - run(method, MIDDLE)
    assert (moved > 0).all()
    assert moved.std() < 1e-5


def test_ddpm_guidance_moves_the_mean_by_variance_times_shift():
    moved = run("ddpm", MIDDLE, torch.full((1,), 3.0)) - run("ddpm", MIDDLE)
    a, b = SCHEDULE.abar(600), SCHEDULE.abar(500)
    variance = (1 - a / b) * (1 - b) / (1 - a)
    assert moved.mean().item() == pytest.approx(3 * variance, rel=1e-4)


def test_a_consistency_step_noises_its_estimate_anew():
    torch.testing.assert_close(run("lcm", MIDDLE), SCHEDULE.q_sample(TARGET, NOISE, 500))


def test_ddim_without_eta_draws_no_noise():
    plan = [*respace(1000, 5)[::-1], CLEAN]
    run("ddim", plan, noise=lambda: pytest.fail("deterministic DDIM drew noise"))


def test_respace_keeps_both_ends():
    assert respace(1000, 100)[0] == 0
    assert respace(1000, 100)[-1] == 999
    assert respace(1000, 1000) == list(range(1000))
    for steps in (0, 1001):
        with pytest.raises(ValueError, match="steps"):
            respace(1000, steps)
