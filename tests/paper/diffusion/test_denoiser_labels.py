"""Class labels, and switches that must not change a denoiser's output."""

from dataclasses import replace

import pytest
import torch

from soundini.method.schedule import NoiseSchedule
from soundini.models.priors.adm import AdmConfig, build_unet
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling.pipeline.memory import BatchedPrior

SCHEDULE = NoiseSchedule.from_diffusers({"num_train_timesteps": 1000, "beta_schedule": "linear"})
CONFIG = AdmConfig((32, 32), (1,), model_channels=32, num_head_channels=32, num_classes=7)


@pytest.fixture(scope="module")
def denoiser():
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        unet = build_unet(CONFIG.settings())
    return UNetDenoiser(unet, SCHEDULE, stride=2, num_classes=7)


@pytest.fixture
def frames():
    return torch.randn(3, 3, 16, 16, generator=torch.Generator().manual_seed(1))


@pytest.fixture
def seen(denoiser, monkeypatch):
    """The labels that reach the network, one entry per call."""
    labels = []
    forward = denoiser.unet.forward

    def record(x, t, class_labels=None):
        labels.append(class_labels)
        return forward(x, t, class_labels)

    monkeypatch.setattr(denoiser.unet, "forward", record)
    return labels


def test_a_network_without_classes_takes_no_labels(debug):
    assert debug.denoiser.class_labels(3, 5) is None
    assert debug.denoiser.class_labels(3, 5, 9) is None


def test_all_frames_of_a_step_share_a_random_label(denoiser):
    labels = [denoiser.class_labels(4, t, seed=2) for t in range(60)]
    assert all(len(set(row.tolist())) == 1 for row in labels)
    assert {int(row[0]) for row in labels} == set(range(7))
    again = [denoiser.class_labels(1, t, seed=2) for t in range(60)]
    assert [int(a[0]) for a in again] == [int(a[0]) for a in labels]
    other = [denoiser.class_labels(1, t, seed=3) for t in range(60)]
    assert [int(a[0]) for a in other] != [int(a[0]) for a in labels]


@pytest.mark.parametrize("label", [-1, 7])
def test_an_unknown_class_is_refused(denoiser, label):
    with pytest.raises(ValueError, match="classes 0 to 6"):
        denoiser.class_labels(2, 5, label)


@torch.no_grad()
def test_the_label_changes_the_prediction(denoiser, frames):
    zero, one = (denoiser.output(frames, 5, denoiser.class_labels(3, 5, n)) for n in (0, 1))
    assert not torch.allclose(zero, one)
    assert denoiser(frames, 5).pred_xstart.isfinite().all()  # no labels: random ones


@pytest.mark.parametrize("is_guided", [False, True])
@pytest.mark.parametrize("label", ["random", 4])
def test_every_batch_gets_the_label(denoiser, frames, seen, is_guided, label):
    x = frames.requires_grad_(is_guided)
    whole, apart = (BatchedPrior(denoiser, kept, label=label)(x, 321, 3, None) for kept in (3, 1))
    expected = int(denoiser.class_labels(1, 321, label, 3)[0])
    assert {n for labels in seen for n in labels.tolist()} == {expected}
    assert len(seen) == 4
    assert torch.allclose(whole, apart, atol=1e-5)


def _gradient(denoiser, frames):
    """The gradient through the network, and the bytes that were kept for it."""
    kept = {}

    def pack(tensor):
        kept[tensor.untyped_storage().data_ptr()] = tensor.untyped_storage().nbytes()
        return tensor

    x = frames.clone().requires_grad_()
    with torch.autograd.graph.saved_tensors_hooks(pack, lambda tensor: tensor):
        out = denoiser.output(x, 321)
    (gradient,) = torch.autograd.grad(out.square().sum(), x)
    return gradient, sum(kept.values())


def test_recomputed_activations_give_the_same_gradient_with_less_memory(denoiser, frames):
    expected, much = _gradient(denoiser, frames)
    denoiser.recompute_activations(True)
    try:
        gradient, little = _gradient(denoiser, frames)
    finally:
        denoiser.recompute_activations(False)
    assert torch.allclose(gradient, expected, rtol=1e-4, atol=1e-5)
    assert little < 0.6 * much
    assert _gradient(denoiser, frames)[1] == much


@pytest.mark.long
@torch.no_grad()
def test_a_compiled_network_predicts_the_same(frames):
    one_level = replace(CONFIG, widths=(32,), attention_levels=(), num_res_blocks=1)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        plain = UNetDenoiser(build_unet(one_level.settings()), SCHEDULE, num_classes=7)
    expected = plain.output(frames, 5)
    calls = []

    def backend(graph, _):
        calls.append(graph)
        return graph.forward

    plain.compile_network(backend=backend)
    plain.compile_network(backend="no such backend")  # ignored: it is already compiled
    assert torch.allclose(plain.output(frames, 5), expected, atol=1e-6)
    assert calls
