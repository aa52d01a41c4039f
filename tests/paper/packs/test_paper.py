"""The packs of the paper, from tiny checkpoints by the code that loads the true ones."""

import shutil
from pathlib import Path

import pytest
import torch

from soundini.base.files import file_hash
from soundini.errors import ModelError
from soundini.models.arithmetic import pick_dtype
from soundini.models.flow.dis import DISFlow
from soundini.models.flow.raft import RAFTFlow
from soundini.models.joint.paper import PaperJointSpace
from soundini.models.joint.protocol import EmbedsText, OffloadsTowers
from soundini.models.packs.priors import load_denoiser
from soundini.models.perceptual import LPIPS, ImageNetDistance, load_perceptual
from soundini.models.store import models_folder
from soundini.sampling.packs import load_pack

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("paper_home")]


def test_the_parts_of_a_pack(packs):
    pack = packs["paper-256"]
    assert (pack.name, pack.denoiser.stride, pack.denoiser.num_classes) == ("paper-256", 2, None)
    assert pack.denoiser.prediction_type == "epsilon"
    assert not pack.denoiser.clip_xstart
    assert isinstance(pack.joint, PaperJointSpace)
    assert isinstance(pack.joint, EmbedsText)
    assert isinstance(pack.joint, OffloadsTowers)
    assert isinstance(pack.flow, RAFTFlow)
    assert isinstance(load_perceptual("auto", pack.perceptual_folder), LPIPS)
    assert packs["paper-512"].denoiser.num_classes == 7
    assert not any(p.requires_grad for p in pack.denoiser.parameters())


def test_the_record_names_every_weight_file(packs):
    pack = packs["paper-256"]
    hashes = pack.weight_hashes()
    assert sorted(hashes) == [
        "clip_vit_b32",
        "guided_256_uncond",
        "lpips_vgg_lins",
        "raft_large",
        "resnet18_audio",
        "vgg16",
    ]
    assert hashes["raft_large"] == file_hash(pack.weights["raft_large"])


@pytest.mark.skipif(not Path("/proc/self/maps").exists(), reason="needs Linux")
def test_no_weight_file_stays_mapped(packs):
    unet = str(packs["paper-256"].weights["guided_256_uncond"])
    assert unet not in Path("/proc/self/maps").read_text()


def test_load_pack_knows_the_names(packs):
    loaded = load_pack("paper-512", flow="dis", dtype=torch.bfloat16)
    assert loaded.name == "paper-512"
    assert isinstance(loaded.flow, DISFlow)
    assert loaded.denoiser.autocast is torch.bfloat16
    assert {p.dtype for p in loaded.denoiser.parameters()} == {torch.float32}
    # towers lose gradients in half precision: tests/joint_paper/test_half_precision.py
    assert {p.dtype for p in loaded.joint.parameters()} == {torch.float32}
    out = loaded.denoiser.output(torch.zeros(1, 3, 32, 32), 5)
    assert (out.shape, out.dtype) == ((1, 6, 32, 32), torch.float32)


@torch.no_grad()
def test_weights_in_half_precision_compute_what_autocast_does(home):
    """What packs of the paper do on a GPU, here on the CPU."""
    folder = models_folder() / "guided_256_uncond"
    exact, cast, half = (
        load_denoiser(folder, {}, dtype, half=on)
        for dtype, on in ((None, False), (torch.bfloat16, False), (torch.bfloat16, True))
    )
    assert {p.dtype for p in half.parameters()} == {torch.bfloat16}
    assert half.autocast is None
    x = torch.randn(2, 3, 32, 32, generator=torch.Generator().manual_seed(0))
    expected = exact.output(x, 300)
    apart = [(found.output(x, 300) - expected).square().mean().sqrt() for found in (cast, half)]
    assert half.output(x, 300).dtype == torch.float32
    assert 0 < apart[1] < 2 * apart[0] < 0.05 * expected.std()


def test_a_gpu_computes_in_float16_and_small_gradients_survive(home):
    """Far closer to float32 than bfloat16 is, where an error of the noise counts most."""
    folder = models_folder() / "guided_256_uncond"
    x = torch.randn(1, 3, 16, 16, generator=torch.Generator().manual_seed(0))

    def clean_and_gradient(dtype):
        denoiser = load_denoiser(folder, {}, dtype, half=True)
        leaf = x.clone().requires_grad_()
        clean = denoiser(leaf, 900).pred_xstart
        return clean.detach(), torch.autograd.grad(1e-7 * clean.square().mean(), leaf)[0]

    (exact, slope), fine, coarse = map(
        clean_and_gradient, (None, pick_dtype("auto", torch.device("cuda")), torch.bfloat16)
    )
    assert (fine[0] - exact).norm() < 0.25 * (coarse[0] - exact).norm()
    assert (fine[1] - slope).norm() < 0.02 * slope.norm()


def test_without_raft_and_lpips_there_are_stand_ins(home, tmp_path, monkeypatch):
    copy = tmp_path / "home"
    shutil.copytree(home, copy)
    shutil.rmtree(copy / "models" / "flow")
    (copy / "models" / "lpips" / "vgg16.safetensors").unlink()
    monkeypatch.setenv("SOUNDINI_HOME", str(copy))
    pack = load_pack("paper-256")
    assert isinstance(pack.flow, DISFlow)
    assert isinstance(load_perceptual("auto", pack.perceptual_folder), ImageNetDistance)
    with pytest.raises(ModelError, match="weights fetch raft_large"):
        load_pack("paper-256", flow="raft")


def test_what_is_missing_is_told_in_one_line(tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(tmp_path))
    with pytest.raises(ModelError, match="weights fetch paper-256") as error:
        load_pack("paper-256")
    assert "\n" not in str(error.value)


def test_a_damaged_network_is_told_in_one_line(home, tmp_path, monkeypatch):
    copy = tmp_path / "home"
    shutil.copytree(home, copy)
    weights = copy / "models" / "guided_256_uncond" / "diffusion_pytorch_model.safetensors"
    weights.write_bytes(weights.read_bytes()[:5000])
    monkeypatch.setenv("SOUNDINI_HOME", str(copy))
    with pytest.raises(ModelError, match="cannot load a diffusion model") as error:
        load_pack("paper-256")
    assert "\n" not in str(error.value)


def test_attention_is_fused(packs):
    from diffusers.models.attention_processor import AttnProcessor2_0

    modules = packs["paper-256"].denoiser.unet.modules()
    processors = [m.processor for m in modules if hasattr(m, "processor")]
    assert processors
    assert all(isinstance(p, AttnProcessor2_0) for p in processors)
