"""The loop assumes neither our noise schedule nor frozen weights."""

import numpy as np
import pytest
import torch

from paper_factory import Blur
from soundini import load_preset
from soundini.method.context import GuidanceContext
from soundini.method.losses import DirectionalSoundGuidance
from soundini.method.schedule import NoiseSchedule, respace
from soundini.models.packs.debug import debug_pack
from soundini.sampling.pipeline import memory
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint
from soundini.sampling.pipeline.stages import plan_stages
from soundini.sampling.pipeline.tunings import TUNINGS

SMALL = PipelineConfig.from_recipe(load_preset("pipeline"))
SIZES = (32, 32), (64, 64)


def amplitudes(schedule):
    prior = Blur()
    prior.schedule = schedule
    return [
        schedule.abar(t) ** 0.5
        for s in plan_stages(prior, SMALL, *SIZES, TUNINGS["water"])
        for t in s.steps
    ]


@pytest.mark.parametrize(
    "config",
    [
        {"beta_schedule": "linear"},
        {"beta_schedule": "linear", "num_train_timesteps": 4000},
        {"beta_schedule": "scaled_linear", "rescale_betas_zero_snr": True},
    ],
)
def test_any_schedule_keeps_as_much_of_the_picture_as_ours(config):
    ours, theirs = map(amplitudes, (NoiseSchedule.cosine(), NoiseSchedule.from_diffusers(config)))
    assert theirs[0] == pytest.approx(0.365, abs=0.005)
    np.testing.assert_allclose(theirs, ours, atol=0.003)


def test_the_papers_settings_keep_the_published_timesteps():
    (stage,) = plan_stages(Blur(), PipelineConfig(), *SIZES, TUNINGS["water"])
    assert stage.steps == respace(1000, 100)[::-1]


@pytest.mark.parametrize(("step", "skips"), [("ddpm", False), ("ddim", True), ("lcm", True)])
def test_only_ddpm_is_guided_in_almost_pure_noise(step, skips):
    """The other steps would move their estimate by many times the range of a picture."""
    prior = Blur()
    (stage,) = plan_stages(prior, PipelineConfig(step=step), *SIZES, TUNINGS["water"])
    abars = np.array([prior.schedule.abar(t) for t in stage.steps])
    is_guided = np.array(stage.gains) > 0
    assert is_guided[abars > 1e-3].all()
    assert (np.sqrt((1 - abars) / abars)[is_guided].max() < 50) == skips


@pytest.mark.parametrize(("is_first_stage", "graphs"), [(True, 1), (False, 0)])
def test_weights_that_are_not_frozen_record_only_the_guided_frames(is_first_stage, graphs):
    prior, weight, outputs = Blur(), torch.ones(1, requires_grad=True), []
    prior.output = lambda x, *_: outputs.append(weight * x) or outputs[-1]
    x = torch.arange(5.0).view(5, 1, 1, 1).requires_grad_(is_first_stage)
    assert torch.equal(memory.BatchedPrior(prior, 1)(x, 0, 0, [2]), x)
    assert sum(each.requires_grad for each in outputs) == graphs


def test_the_gradient_is_counted_at_the_size_of_the_first_stage(monkeypatch):
    monkeypatch.setattr(memory, "footprint", lambda *_, **__: Footprint(400, 200, 10, 1, 0))
    monkeypatch.setattr(memory, "free_bytes", lambda _: 400)
    stages = plan_stages(Blur(), SMALL, *SIZES, TUNINGS["water"])
    assert memory.fit_network(debug_pack(), SMALL, stages, 9).kept == 3


def test_the_directional_loss_of_one_frame_embeds_nothing():
    x = torch.ones(1, 3, 4, 4)
    context = GuidanceContext(x, x, x, 0, 1, torch.Generator())
    assert DirectionalSoundGuidance(None, torch.ones(1, 8))(context).tolist() == [0]
