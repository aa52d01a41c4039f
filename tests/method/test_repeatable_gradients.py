"""The resampling that a GPU takes for a repeatable gradient, against torch's own."""

import pytest
import torch

from soundini.method import filters

GRID = 3 * torch.rand(2, 7, 5, 2, generator=torch.Generator().manual_seed(0)) - 1.5


@pytest.mark.parametrize(
    "resample",
    [
        lambda x: filters.sampled_at(x, GRID, padding_mode="border", align_corners=True),
        lambda x: filters.sampled_at(x, GRID, padding_mode="border", align_corners=False),
        lambda x: filters.sampled_at(x, GRID, padding_mode="reflection", align_corners=False),
        lambda x: filters.resized(x, (4, 23)),
    ],
)
def test_it_has_the_values_and_the_gradient_of_torch(resample, monkeypatch):
    images = torch.randn(2, 3, 9, 12, generator=torch.Generator().manual_seed(1)).requires_grad_()

    def run():
        result = resample(images)
        return result, *torch.autograd.grad(result.square().sum(), images)

    wanted = run()
    monkeypatch.setattr(filters, "_adds_in_any_order", lambda images: images.requires_grad)
    torch.testing.assert_close(run(), wanted, atol=1e-4, rtol=1e-4)
