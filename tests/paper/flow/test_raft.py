import pytest
import torch
from safetensors.torch import save_file
from torchvision.models.optical_flow import raft_small

from paper_factory import random_raft
from soundini.errors import ModelError
from soundini.method.flow import FlowEstimator
from soundini.models.flow import raft
from soundini.models.flow.raft import RAFTFlow
from thinning import extra

pytestmark = pytest.mark.long


@pytest.mark.parametrize("size", [(64, 64), extra((75, 93)), (130, 129), (33, 140)])
def test_any_size_gives_finite_flow_and_gradients(texture, size):
    frames = texture(*size).repeat(2, 1, 1, 1).requires_grad_()
    flow = random_raft(1)(frames[:1], frames[1:])
    assert flow.shape == (1, 2, *size)
    assert flow.isfinite().all()
    flow.square().mean().backward()
    assert frames.grad.isfinite().all()
    assert (frames.grad.abs().sum(dim=(1, 2, 3)) > 0).all()


def test_large_variant_runs(texture):
    frames = texture(128, 128)
    estimate = random_raft(0, variant="large", iterations=1)
    assert isinstance(estimate, FlowEstimator)
    assert estimate.differentiable
    assert estimate(frames, frames.flip(3)).isfinite().all()


def test_it_equals_torchvision_for_frames_that_need_no_padding(texture):
    frames = texture(128, 136)
    estimate = random_raft(3, iterations=2)
    expected = estimate.network(frames, frames.flip(3), num_flow_updates=2)[-1]
    assert torch.allclose(estimate(frames, frames.flip(3)), expected, atol=1e-5)


@pytest.mark.parametrize("variant", ["small", "large"])
def test_neighbours_and_their_gradients_equal_torchvisions_pairs(texture, variant):
    estimate = random_raft(3, variant=variant, iterations=2)
    still = torch.cat([texture(128, 136).roll(2 * i, 3) for i in range(3)])
    found, expected = still.clone().requires_grad_(), still.clone().requires_grad_()
    encoded = []
    hook = estimate.network.feature_encoder.register_forward_pre_hook(
        lambda _, inputs: encoded.append(len(inputs[0]))
    )
    flows = torch.cat(estimate.between_neighbours(found, 2))
    assert sum(encoded) == 3  # each frame once
    hook.remove()
    ways = ((expected[:-1], expected[1:]), (expected[1:], expected[:-1]))
    theirs = torch.cat([estimate.network(a, b, num_flow_updates=2)[-1] for a, b in ways])
    assert torch.allclose(flows, theirs, atol=1e-4)
    weights = torch.linspace(-1, 1, flows.numel()).view_as(flows)
    (flows * weights).sum().backward()
    (theirs * weights).sum().backward()
    assert (found.grad - expected.grad).norm() < 1e-5 * expected.grad.norm()


def test_frames_are_passed_on_unscaled(texture):
    # frames in [-1, 1] that were divided by 255 would all look grey
    seen = []
    estimate = random_raft(0, iterations=1)
    estimate.network.feature_encoder.register_forward_pre_hook(
        lambda _, inputs: seen.append(inputs[0])
    )
    frames = texture(128, 128)
    estimate(frames, frames)
    assert torch.equal(seen[0][:1], frames)


def test_padding_repeats_the_border_and_keeps_the_frame_in_place(texture):
    seen = []
    estimate = random_raft(0, iterations=1)
    estimate.network.feature_encoder.register_forward_pre_hook(
        lambda _, inputs: seen.append(inputs[0])
    )
    frames = texture(130, 133)
    estimate(frames, frames)
    assert seen[0].shape[-2:] == (136, 136)
    assert torch.equal(seen[0][:1, :, 3:133, 1:134], frames)
    assert torch.equal(seen[0][:1, :, 0, 1:134], frames[..., 0, :])


def test_enlarging_gives_vectors_in_the_frames_own_pixels(uniform_flow, monkeypatch):
    def refined(_network, here, *_):
        return uniform_flow(8, 4, *(8 * side for side in here.shape[-2:]))

    monkeypatch.setattr(raft, "refine", refined)
    estimate = random_raft(0)
    flow = estimate(torch.zeros(1, 3, 32, 64), torch.zeros(1, 3, 32, 64))
    assert torch.allclose(flow, uniform_flow(2, 1, 32, 64), atol=1e-5)


def test_half_precision_and_empty_batches(texture):
    frames = texture(128, 128).to(torch.bfloat16)
    estimate = random_raft(0, iterations=1)
    assert estimate(frames, frames).dtype == torch.bfloat16
    assert estimate(frames[:0], frames[:0]).shape == (0, 2, 128, 128)


@pytest.mark.parametrize("suffix", [".safetensors", ".pth"])
def test_weights_survive_a_file(tmp_path, texture, suffix):
    original = random_raft(5)
    state = {key: value.contiguous() for key, value in original.network.state_dict().items()}
    path = tmp_path / f"raft{suffix}"
    save_file(state, path) if suffix == ".safetensors" else torch.save(state, path)
    loaded = RAFTFlow.from_file(path, variant="small", iterations=2)
    frames = texture(128, 128)
    assert torch.equal(loaded(frames, frames.flip(2)), original(frames, frames.flip(2)))
    assert not any(parameter.requires_grad for parameter in loaded.network.parameters())


def test_building_does_not_change_the_global_random_state(tmp_path):
    torch.save(raft_small(weights=None).state_dict(), tmp_path / "raft.pth")
    before = torch.get_rng_state()
    first, again = random_raft(7), random_raft(7)
    RAFTFlow.from_file(tmp_path / "raft.pth", variant="small")
    assert torch.equal(torch.get_rng_state(), before)
    pairs = zip(first.network.parameters(), again.network.parameters(), strict=True)
    assert all(torch.equal(a, b) for a, b in pairs)


def test_errors_name_what_is_wrong_with_a_file(tmp_path):
    with pytest.raises(ModelError, match="no weight file"):
        RAFTFlow.from_file(tmp_path / "absent.pth")
    (tmp_path / "junk.pth").write_bytes(b"junk")
    with pytest.raises(ModelError, match="cannot be read"):
        RAFTFlow.from_file(tmp_path / "junk.pth")
    (tmp_path / "junk.safetensors").write_bytes(b"junk")
    with pytest.raises(ModelError, match="cannot be read"):
        RAFTFlow.from_file(tmp_path / "junk.safetensors")
    torch.save({"model": {"weight": torch.zeros(1)}}, tmp_path / "nested.pth")
    with pytest.raises(ModelError, match="not a state dict"):
        RAFTFlow.from_file(tmp_path / "nested.pth")
    torch.save({"weight": torch.zeros(1)}, tmp_path / "other.pth")
    with pytest.raises(ModelError, match=r"other\.pth: these are not the weights"):
        RAFTFlow.from_file(tmp_path / "other.pth")
    state = raft_small(weights=None).state_dict()
    state["mask" if "mask" in state else next(iter(state))] = torch.zeros(1)
    torch.save(state, tmp_path / "shape.pth")
    with pytest.raises(ModelError, match="size mismatch"):
        RAFTFlow.from_file(tmp_path / "shape.pth", variant="small")


def test_pickled_code_is_never_run(tmp_path):
    torch.save(raft_small(weights=None), tmp_path / "module.pth")
    with pytest.raises(ModelError, match=r"carries code \(none was run\)"):
        RAFTFlow.from_file(tmp_path / "module.pth", variant="small")
