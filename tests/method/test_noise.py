from functools import partial

import pytest
import torch

from soundini.base.seeds import stable_seed
from soundini.method.noise import frame_noise, gaussian

LIKE = torch.empty(1, 3, 8, 8)


def test_noise_depends_only_on_seed_and_frame():
    a = frame_noise(7, 0, (4, 5, 6), LIKE)
    b = frame_noise(7, 0, (6, 7), LIKE)
    assert torch.equal(a[2], b[0])
    assert not torch.equal(a[0], a[1])
    assert not torch.equal(a, frame_noise(8, 0, (4, 5, 6), LIKE))


def test_a_shared_start_is_one_image_and_later_noise_is_not():
    noise = partial(frame_noise, 7, frames=(0, 9), like=LIKE, shares_start=True)
    assert torch.equal(*noise(0))
    assert not torch.equal(*noise(1))
    assert not torch.equal(noise(0)[0], noise(1)[0])


def test_the_global_random_state_is_unchanged():
    before = torch.get_rng_state()
    gaussian(1, 2, 3, (4, 4))
    frame_noise(1, 0, (0, 1), LIKE)
    assert torch.equal(before, torch.get_rng_state())


def test_different_numbers_give_different_seeds():
    names = [(a, b) for a in range(20) for b in range(20)]
    assert len({stable_seed(*n) for n in names}) == len(names)
    assert stable_seed(1, 23) != stable_seed(12, 3)


@pytest.mark.parametrize(("device", "waits"), [("mps", True), ("cuda", False)])
def test_noise_is_kept_until_mps_has_copied_it(device, waits, monkeypatch):
    monkeypatch.setattr(torch.Tensor, "to", lambda *_, non_blocking: not non_blocking)
    assert gaussian(0, 0, 0, (2, 2), device) is waits
