import math

import numpy as np
import pytest
import scipy.linalg
import torch

from kept_detail import detail_kept
from soundini_lab.metrics import (
    WeightedMean,
    bootstrap_interval,
    frechet_distance,
    kernel_distance,
    peak_alignment,
    psnr,
    ssim_map,
)


def image(seed):
    return np.random.default_rng(seed).random((24, 32, 3), np.float32)


def test_a_change_affects_ssim_up_to_five_pixels_beyond_its_edge():
    edited = image(0)
    edited[:, :10] = 1 - edited[:, :10]
    ssim = ssim_map(image(0), edited)
    assert ssim[:, 10].mean() < 0.9
    np.testing.assert_allclose(ssim[:, 10 + 5 :], 1, rtol=1e-5)


def test_ssim_of_a_pixel_is_the_published_formula():
    """Compare with the weighted moments of the window of 11 pixels around it."""
    line = np.exp(-(np.arange(-5, 6) ** 2) / (2 * 1.5**2))
    window = np.outer(line, line).ravel() / line.sum() ** 2
    found = []
    for channel in range(3):
        a, b = (image(seed)[4:15, 9:20, channel].astype(float).ravel() for seed in (0, 1))
        covered = np.cov(a, b, aweights=window, ddof=0)
        mean_a, mean_b = window @ a, window @ b
        light = (2 * mean_a * mean_b + 1e-4) / (mean_a**2 + mean_b**2 + 1e-4)
        found.append(light * (2 * covered[0, 1] + 9e-4) / (np.trace(covered) + 9e-4))
    assert ssim_map(image(0), image(1))[9, 14] == pytest.approx(np.mean(found), rel=1e-4)


def test_psnr_is_infinite_without_an_error_and_missing_without_pixels():
    assert [psnr(error) for error in (1e-3, 0, None)] == [pytest.approx(30), math.inf, None]


def test_a_mean_is_over_all_frames_and_ignores_pixels_without_weight():
    mean = WeightedMean()
    mean.add(torch.ones(3), torch.zeros(3))
    assert mean.value is None
    mean.add(torch.tensor([torch.nan, 1, 4]), torch.tensor([0, 1, 0.5]))
    mean.add(torch.zeros(3), torch.full([3], 0.5))
    assert mean.value == pytest.approx(1)


def drawn(count, features, seed, shift=0.0, scale=1.0):
    rng = np.random.default_rng(seed)
    mixed = rng.normal(size=(count, features)) @ rng.normal(size=(features, features))
    return torch.from_numpy(mixed * scale + shift)


@pytest.mark.parametrize(("n", "m"), [(40, 60), (5, 7), (2, 30)])
def test_frechet_distance_compares_the_fitted_gaussians(n, m):
    a, b = drawn(n, 12, 0), drawn(m, 12, 1, shift=0.5, scale=1.7)
    c, d = (np.cov(x.numpy(), rowvar=False) for x in (a, b))
    root = scipy.linalg.sqrtm(c @ d + 1e-12 * np.eye(12)).real
    mean = ((a.mean(0) - b.mean(0)) ** 2).sum().item()
    expected = mean + np.trace(c + d - 2 * root)
    assert frechet_distance(a, b) == pytest.approx(expected, rel=1e-4)


def test_frechet_distance_is_zero_for_equal_sets_and_grows_with_a_shift():
    a = drawn(9, 30, 0)
    assert frechet_distance(a, a) == pytest.approx(0, abs=1e-8)
    assert frechet_distance(a, a + 2) == pytest.approx(30 * 4)
    assert frechet_distance(a.float(), drawn(9, 30, 1).float()) > 0


def test_a_tint_keeps_detail_and_noise_loses_it():
    rng = np.random.default_rng(0)
    source = rng.integers(60, 200, (3, 90, 120, 3), np.uint8)
    mask = np.zeros((3, 90, 120), np.float32)
    mask[:, 10:80, 20:100] = 1
    tinted = (source * [0.5, 0.8, 1.0]).astype(np.uint8)
    assert detail_kept(source, source, mask) == pytest.approx(1)
    assert detail_kept(source, tinted, mask) > 0.95
    assert abs(detail_kept(source, rng.integers(60, 200, source.shape, np.uint8), mask)) < 0.1
    outside = source.copy()
    outside[:, :10] = 0
    assert detail_kept(source, outside, mask) == pytest.approx(1)
    assert detail_kept(source, tinted, 0 * mask) == 0


def bumps(*at, count=30):
    times = np.arange(count)
    return sum(np.exp(-(((times - t) / 1.2) ** 2)) for t in at)


@pytest.mark.parametrize(
    ("seen", "expected"),
    [((5, 14, 24), 1), ((6, 13, 24), 1), ((8, 17, 27), 0), ((5,), 2 / 4), ((5, 20), 2 / 5)],
)
def test_alignment_is_the_share_of_peaks_with_a_partner(seen, expected):
    assert peak_alignment(bumps(5, 14, 24), bumps(*seen)) == pytest.approx(expected)


def test_peaks_without_partners_give_zero_and_no_peaks_give_none():
    still = np.ones(30)
    assert peak_alignment(bumps(5, 14), still) == 0
    assert peak_alignment(still, bumps(5, 14)) == 0
    assert peak_alignment(still, still) is None
    assert peak_alignment(np.ones(1), np.ones(1)) is None


def test_for_many_items_the_interval_is_that_of_the_normal_distribution():
    values = np.random.default_rng(0).normal(3, 2, 400)
    low, high = bootstrap_interval(values.tolist())
    half = 1.96 * values.std() / 20
    assert low == pytest.approx(values.mean() - half, abs=0.03)
    assert high == pytest.approx(values.mean() + half, abs=0.03)


def test_kernel_distance_is_the_sum_over_pairs():
    rng = np.random.default_rng(0)
    a, b = rng.normal(size=(7, 5)), rng.normal(0.5, 1, size=(9, 5))

    def k(x, y):
        return (float(np.dot(x, y)) / 5 + 1) ** 3

    def mean(pairs):
        values = [k(x, y) for x, y in pairs]
        return sum(values) / len(values)

    expected = mean([(x, y) for i, x in enumerate(a) for j, y in enumerate(a) if i != j])
    expected += mean([(x, y) for i, x in enumerate(b) for j, y in enumerate(b) if i != j])
    expected -= 2 * mean([(x, y) for x in a for y in b])
    found = kernel_distance(torch.from_numpy(a), torch.from_numpy(b))
    assert found == pytest.approx(expected, rel=1e-9)
