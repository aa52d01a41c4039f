import pytest
import torch

from soundini.base.seeds import stable_seed
from soundini.paper.diffusion.noise import FrameNoise, gaussian


def test_noise_depends_only_on_seed_and_frame():
    a = FrameNoise(7, (4, 5, 6), (8, 8), "independent")(0)
    b = FrameNoise(7, (6, 7), (8, 8), "independent")(0)
    assert torch.equal(a[2], b[0])
    assert not torch.equal(a[0], a[1])
    assert not torch.equal(a, FrameNoise(8, (4, 5, 6), (8, 8), "independent")(0))


def test_shared_noise_is_one_image():
    noise = FrameNoise(7, (0, 9), (8, 8))
    assert torch.equal(noise(0)[0], noise(0)[1])
    assert not torch.equal(noise(0), noise(1))


def test_evolving_noise_changes_slowly_and_keeps_its_variance():
    noise = FrameNoise(7, tuple(range(25)), (64, 64), "evolving", period=24)(0)
    near = (noise[0] - noise[1]).square().mean()
    far = (noise[0] - noise[24]).square().mean()
    assert near < 0.02
    assert 1.8 < far < 2.2
    assert (noise.square().mean((1, 2, 3)) - 1).abs().max() < 0.05


def test_the_global_random_state_is_unchanged():
    before = torch.get_rng_state()
    gaussian(1, 2, 3, (4, 4))
    FrameNoise(1, (0, 1), (4, 4))(0)
    assert torch.equal(before, torch.get_rng_state())


def test_different_numbers_give_different_seeds():
    names = [(a, b) for a in range(20) for b in range(20)]
    assert len({stable_seed(*n) for n in names}) == len(names)
    assert stable_seed(1, 23) != stable_seed(12, 3)


@pytest.mark.parametrize(("device", "waits"), [("mps", True), ("cuda", False)])
def test_noise_is_kept_until_mps_has_copied_it(device, waits, monkeypatch):
    monkeypatch.setattr(torch.Tensor, "to", lambda *_, non_blocking: not non_blocking)
    assert gaussian(0, 0, 0, (2, 2), device) is waits
