"""A network that gives NaN, as some GPUs do in float16, ends an edit with an error."""

import pytest
import torch

import paper_factory
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.models.priors.slim import SlimDenoiser

from .conftest import assert_refused


@pytest.fixture
def sample(run, video, sound, out):
    few = ("--set", "sampling.steps=3", "--set", "region.size=32")
    return lambda *more: run("edit", video, "--sound", sound, "-o", out, *few, *more)


@pytest.mark.long
@pytest.mark.parametrize("models", ["debug", "paper-small", "paper-cpu"])
def test_nan_is_refused_and_nothing_is_written(sample, out, home, monkeypatch, models):
    if models != "debug":
        paper_factory.import_tiny_clip(home)
    for prior in (UNetDenoiser, SlimDenoiser):
        monkeypatch.setattr(prior, "output", lambda _, x, *__, **___: x * torch.nan)
    what = {
        "paper-small": ("--heard-as", "fire"),
        "paper-cpu": ("--text", "moss"),
    }.get(models, ())
    result = sample("--models", models, *what, "--end", "2")
    assert_refused(result, "not numbers", "compute.dtype=float32")
    assert "resume" not in result[2]
    assert list(out.parent.iterdir()) == []


@pytest.mark.long
@pytest.mark.parametrize(("broken", "code"), [(1, 0), (10**6, 2)])
def test_gradients_may_overflow_in_some_steps_but_not_in_all(sample, monkeypatch, broken, code):
    def output(*given, plain=UNetDenoiser.output, **named):
        nonlocal broken
        result = plain(*given, **named)
        if result.requires_grad and broken:
            broken -= 1
            result.register_hook(lambda gradient: gradient * torch.nan)
        return result

    monkeypatch.setattr(UNetDenoiser, "output", output)
    ended, _, err = sample("--models", "debug", "--set", "guidance.gradient=exact")
    assert (ended, "not numbers" in err) == (code, bool(code))
    assert broken < 10**6 if code else broken == 0
