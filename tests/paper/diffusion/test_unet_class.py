import subprocess
import sys

import pytest

import soundini.models.priors.adm as unet_class_module

SCRIPT = """
import sys
from soundini.models.priors.adm import unet_class
from soundini.sampling.packs import load_pack

ours = unet_class()
load_pack("debug")
slow = {"torch._dynamo", "scipy", "sympy"} & set(sys.modules)
assert not slow, slow
from diffusers import Transformer2DModel, UNet2DConditionModel, UNet2DModel
import diffusers.models.transformers, diffusers.models.unets
import torch._dynamo

assert ours is UNet2DModel is diffusers.models.unets.UNet2DModel
assert diffusers.models.transformers.Transformer2DModel is Transformer2DModel
assert torch._dynamo.__file__
"""


@pytest.mark.long
def test_it_is_the_class_of_diffusers_which_still_works():
    subprocess.run([sys.executable, "-c", SCRIPT], check=True)


def test_another_file_layout_of_diffusers_still_imports(monkeypatch):
    monkeypatch.setattr(unet_class_module, "_UNET_MODULE", "diffusers.models.elsewhere")
    assert unet_class_module.unet_class().__name__ == "UNet2DModel"
    assert sys.modules.get("torch._dynamo", sys) is not None, "nothing stays hidden"
