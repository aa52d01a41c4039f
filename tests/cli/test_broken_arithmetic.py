"""A network that gives NaN, as some GPUs do in float16, ends an edit with an error."""

import pytest
import torch

from soundini.diffusion.denoiser import UNetDenoiser

from .conftest import assert_refused


@pytest.mark.parametrize("models", ["debug", "embedded"])
def test_nan_is_refused_and_nothing_is_written(run, video, sound, out, monkeypatch, models):
    monkeypatch.setattr(UNetDenoiser, "output", lambda _, x, *__, **___: x * torch.nan)
    heard = ("--heard-as", "fire") if models == "embedded" else ()
    few = ("--set", "sampling.steps=2", "--set", "region.size=32", "--models", models)
    result = run("edit", video, "--sound", sound, "-o", out, *few, *heard)
    assert_refused(result, "not numbers", "compute.dtype=float32")
    assert list(out.parent.iterdir()) == []
