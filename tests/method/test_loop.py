"""The loop without the pipeline and its aids."""

import subprocess
import sys
from dataclasses import fields, replace

import pytest
import torch

from paper_factory import Blur, loop_of, paper_recipe
from soundini import SoundiniLoss, denoise
from soundini.method.aids import Aids
from soundini.sampling.pipeline.config import PipelineConfig


@pytest.fixture
def pipeline(debug):
    recipe = paper_recipe("sampling.steps=3", "guidance.perceptual=none")
    return loop_of(replace(debug, denoiser=Blur()), recipe)


@pytest.fixture
def sample(pipeline):
    """Run the loop alone on what the pipeline is given."""
    pipe, start, (stage,) = pipeline.pipe, pipeline.start, pipeline.stages
    frames = start.source, start.matte
    loss = pipe.prepare_loss(*frames, start.timeline.targets, stage.config)
    return lambda **options: [*denoise(pipe.pack.denoiser, loss, *frames, stage.steps, **options)]


def test_without_aids_it_samples_what_the_pipeline_does_with_the_papers_settings(pipeline, sample):
    for alone, piped in zip(sample(), pipeline.run(), strict=True):
        torch.testing.assert_close(alone.x, piped.x, atol=1e-4, rtol=1e-4)
        torch.testing.assert_close(alone.diagnostics, piped.diagnostics, atol=1e-4, rtol=1e-4)


def test_it_resumes_to_the_same_bits_and_another_seed_gives_others(sample):
    first, *_, last = sample()
    rest = sample(state=first.state)
    assert [step.index for step in rest] == [1, 2]
    assert torch.equal(rest[-1].x, last.x)
    assert not torch.equal(sample(seed=1)[-1].x, last.x)


def test_an_aid_can_turn_guidance_off_in_a_step(sample):
    class FirstOnly(Aids):
        def is_guided(self, i):
            return i == 0

    assert [bool(step.diagnostics) for step in sample(make_aids=FirstOnly)] == [True, False, False]


def test_the_defaults_of_the_loss_are_those_of_the_papers_preset():
    paper = PipelineConfig()
    defaults = {x.name: x.default for x in fields(SoundiniLoss) if hasattr(paper, x.name)}
    del defaults["perceptual"]  # it needs weights
    assert len(defaults) == 8
    assert defaults == {name: getattr(paper, name) for name in defaults}


@pytest.mark.long
def test_importing_it_loads_nothing_of_ours_but_the_base():
    code = (
        "import sys; from soundini import Prior, SoundiniLoss, denoise; "
        "print(*(name.split('.')[1] for name in sys.modules if name.startswith('soundini.')))"
    )
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert set(loaded) <= {"method", "base", "errors", "events"}
