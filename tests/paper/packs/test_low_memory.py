"""The switches that trade time for memory: what they do, and that the edit stays what it was."""

import pytest
import torch

from paper_factory import loop_of, paper_recipe, random_frames
from soundini.method.context import GuidanceContext
from soundini.method.flow import estimate_pairs
from soundini.method.losses import FlowGuidance
from soundini.sampling.pipeline.setup import set_up_models

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("paper_home")]


def first_step(pack, *settings):
    recipe = paper_recipe("sampling.start=0.3", "compute.chunk=0", *settings)
    set_up_models(pack, recipe)
    try:
        return next(loop_of(pack, recipe).run())
    finally:
        set_up_models(pack, paper_recipe())


def test_low_memory_changes_nothing(packs):
    # one step: two would amplify what float32 rounds differently
    expected = first_step(packs["paper-512"])
    for settings in (
        ["compute.chunk=1"],
        ["compute.chunk=2", "compute.checkpoint=true", "compute.offload=true"],
    ):
        low = first_step(packs["paper-512"], *settings)
        assert torch.allclose(low.x, expected.x, rtol=1e-3, atol=1e-3), settings
        assert torch.allclose(low.pred_xstart, expected.pred_xstart, rtol=1e-3, atol=1e-3), settings
        for name, loss in expected.diagnostics.items():
            assert torch.allclose(low.diagnostics[name], loss, rtol=1e-3, atol=1e-5), name


@pytest.mark.parametrize(("chunk", "batches"), [(0, [3]), (1, [1] * 5)])
def test_frames_beyond_a_chunk_pass_the_network_twice(packs, chunk, batches):
    network, seen = packs["paper-256"].denoiser.unet, []
    with network.register_forward_pre_hook(lambda _, arguments: seen.append(len(arguments[0]))):
        first_step(packs["paper-256"], "guidance.perceptual=none", f"compute.chunk={chunk}")
    assert seen == batches


def test_no_gradient_passes_through_raft(packs):
    flows = []

    def estimate(frames):
        flows.append(estimate_pairs(frames, packs["paper-256"].flow))
        return flows[0]

    x = random_frames(2).requires_grad_()
    assert FlowGuidance(estimate)(GuidanceContext(x, x, x, 0, 1000, None)).requires_grad
    assert not flows[0].flow_fwd.requires_grad


def test_the_recipe_compiles_the_network(packs, monkeypatch):
    pack, asked = packs["paper-256"], []
    monkeypatch.setattr(type(pack.denoiser), "compile_network", lambda _: asked.append(1))
    set_up_models(pack, paper_recipe())
    assert not asked
    set_up_models(pack, paper_recipe("compute.compile=true"))
    assert asked


class _Recorder(torch.nn.Module):
    """A module that writes down where it is sent, and stays."""

    def __init__(self):
        super().__init__()
        self.sent = []

    def to(self, device):
        self.sent.append(str(device))
        return self


def test_offload_moves_what_the_steps_do_not_use(packs, monkeypatch):
    pack = packs["paper-256"]
    sound, text, image, network = (_Recorder() for _ in range(4))
    monkeypatch.setitem(pack.joint._modules, "sound_encoder", sound)
    monkeypatch.setitem(pack.joint.clip.network._modules, "transformer", text)
    monkeypatch.setitem(pack.joint.clip.network._modules, "visual", image)
    monkeypatch.setattr(pack.flow, "network", network)
    set_up_models(pack, paper_recipe("compute.offload=true"))
    assert (sound.sent, text.sent, image.sent, network.sent) == (["cpu"], ["cpu"], [], [])
    set_up_models(pack, paper_recipe("compute.offload=true", "guidance.flow_on=source"))
    assert network.sent == ["cpu"]
    set_up_models(pack, paper_recipe())
    assert len(sound.sent) == 2


def test_a_parked_tower_comes_back_when_it_is_called(packs, monkeypatch):
    joint = packs["paper-256"].joint
    joint.offload()
    sent = []
    to = torch.nn.Module.to
    monkeypatch.setattr(
        torch.nn.Module, "to", lambda self, *a, **k: sent.append(self) or to(self, *a, **k)
    )
    joint.embed_text(["rain"])
    joint.embed_sound(torch.ones(4410), torch.tensor([0.05]))
    assert joint.clip.network in sent
    assert joint.sound_encoder in sent
