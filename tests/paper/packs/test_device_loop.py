"""The loop of a window on a device that holds no data.

A tensor left on the CPU, or a value read back from the device, is an error on ``meta``: what runs
there runs on a GPU without a stray tensor. The aids do read values back, so they are off.
"""

from dataclasses import replace

import pytest
import torch

from paper_factory import loop_of, paper_recipe, random_raft
from soundini.method import views
from soundini.models.joint.protocol import JointSpace
from soundini.models.packs.debug import debug_pack
from soundini.models.perceptual import TapDistance
from soundini.sampling.pipeline import pipeline_soundini
from soundini.sampling.pipeline.finite import FiniteGradients

pytestmark = pytest.mark.long


class _Distance(TapDistance):
    """A perceptual distance without weights."""

    name = "one convolution"

    def __init__(self):
        super().__init__([torch.ones(1, 3, 1, 1, device="meta")], scales=(1.0,))
        self.conv = torch.nn.Conv2d(3, 3, 3, device="meta").requires_grad_(False)

    def features(self, x):
        return [self.conv(x)]


class _Flow:
    """A differentiable estimator without weights."""

    name, differentiable = "difference", True

    def __call__(self, a, b):
        return (a - b)[:, :2]


@pytest.fixture
def pack(monkeypatch):
    # where the mask lies is asked once a window, before the loop
    monkeypatch.setattr(views, "mask_region", lambda _: (4.0, 4.0, 28.0, 28.0))
    # whether every gradient has overflowed is asked once too, after the last step
    monkeypatch.setattr(FiniteGradients, "check", lambda _: None)
    monkeypatch.setattr(pipeline_soundini, "load_perceptual", lambda *_: _Distance())
    return replace(debug_pack("meta"), flow=_Flow())


@pytest.mark.parametrize(
    "settings",
    [
        ["compute.chunk=2"],
        ["sampling.method=ddim", "sampling.eta=0.5", "sampling.noise=independent"],
        ["sampling.method=lcm", "guidance.gradient=fast", "guidance.limit=0.1"],
    ],
    ids=lambda settings: settings[0],
)
def test_the_loop_stays_on_the_device(pack, settings):
    steps = list(loop_of(pack, paper_recipe("sampling.start=0.5", *settings)).run())
    assert len(steps) == 2
    for step in steps:
        tensors = (step.x, step.pred_xstart, *step.diagnostics.values())
        assert {t.device.type for t in tensors} == {"meta"}
        assert set(step.diagnostics) == {"sound", "directional", "flow", "background", "range"}


def test_raft_stays_on_the_device(pack):
    there = replace(pack, flow=random_raft(iterations=1).to("meta"))
    assert next(loop_of(there, paper_recipe()).run()).diagnostics["flow"].is_meta


class _WaitingFlow(_Flow):
    def __call__(self, a, b):
        return super().__call__(a, b) * float(a.mean())


def test_meta_notices_a_value_that_is_read_back(pack):
    """The tests above would fail if the loop waited for the device."""
    loop = loop_of(replace(pack, flow=_WaitingFlow()), paper_recipe())
    with pytest.raises((RuntimeError, NotImplementedError), match="meta"):
        next(loop.run())


def test_sound_may_come_from_another_device(monkeypatch):
    """Sound is read on the CPU; towers may lie elsewhere, and the targets come back."""
    joint = debug_pack("meta").joint
    assert isinstance(joint, JointSpace)
    seen = []
    forward = joint.sound_network.forward
    monkeypatch.setattr(
        joint.sound_network, "forward", lambda x: seen.append(x.device.type) or forward(x)
    )
    with pytest.raises(NotImplementedError, match="meta"):  # targets cannot leave this device
        joint.embed_sound(torch.zeros(44_100), torch.tensor([0.5]))
    assert seen == ["meta"]
