"""Fixtures of paper-small, with a tiny random CLIP."""

from dataclasses import replace

import pytest
import torch

from soundini.models.priors.adm import unet_class
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling.packs import load_pack


@pytest.fixture
def clip_home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="session")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return load_pack("paper-small")


@pytest.fixture(scope="session")
def tiny_pack(pack):
    """The same with a tiny random U-Net of diffusers, for tests that do not judge what is sampled."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        unet = unet_class()(
            in_channels=12,
            out_channels=12,
            layers_per_block=1,
            block_out_channels=(16,),
            down_block_types=("DownBlock2D",),
            up_block_types=("UpBlock2D",),
            norm_num_groups=4,
        )
    schedule = pack.denoiser.schedule
    prior = UNetDenoiser(unet, schedule, prediction_type="v_prediction", unshuffle=2, stride=16)
    return replace(pack, denoiser=prior)
