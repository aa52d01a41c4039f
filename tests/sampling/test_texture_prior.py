import math

import numpy as np
import pytest
import torch

from soundini.method.schedule import NoiseSchedule
from soundini.rendering.materials.texture import Texture
from soundini.sampling.textures.prior import MaterialDecoder, light_denoiser

DECODER = MaterialDecoder(64)


def latents(count, scale=1.0):
    return scale * torch.randn(count, 3, *DECODER.size, generator=torch.Generator().manual_seed(0))


def test_the_denoiser_is_the_posterior_mean_of_a_unit_gaussian():
    denoiser = light_denoiser()
    x = latents(2)
    for t in (10, 500, 990):
        expected = math.sqrt(denoiser.schedule.abar(t)) * x
        torch.testing.assert_close(denoiser(x, t).pred_xstart, expected)


def test_the_cosine_schedule_is_that_of_diffusers():
    theirs = NoiseSchedule.from_diffusers({"beta_schedule": "squaredcos_cap_v2"})
    ours = NoiseSchedule.cosine()
    torch.testing.assert_close(ours.alphas_cumprod, theirs.alphas_cumprod, atol=1e-6, rtol=0)


def test_the_prior_alone_is_a_plain_grey():
    colours = (DECODER(latents(4)) + 1) / 2
    assert colours.std((2, 3)).max() < 0.04
    assert (colours.amax(1) - colours.amin(1)).mean() < 0.05


@pytest.mark.parametrize("axis", [2, 3])
def test_tiles_repeat_without_a_seam(axis):
    colours = DECODER(latents(8, 8.0))
    steps = (colours.roll(1, axis) - colours).abs().movedim(axis, 0).flatten(1).mean(1)
    assert steps[0] < 1.2 * steps[1:].max()


def test_every_level_gets_a_gradient_of_the_same_size():
    x = latents(1).requires_grad_()
    weights = torch.randn(3, 64, 64, generator=torch.Generator().manual_seed(1))
    (gradient,) = torch.autograd.grad((DECODER(x) * weights).sum(), x)
    fine, coarse = (..., slice(64), slice(64)), (..., slice(48, 56), slice(64, 72))
    assert gradient[coarse].std() > 3 * gradient[fine].std()
    equal = DECODER.equalise(gradient)
    assert [float(equal[level].square().mean()) for level in (fine, coarse)] == pytest.approx(
        [1, 1], 1e-3
    )


def test_guidance_sees_the_texture_that_is_painted():
    (latent,) = latents(1, 12.0)
    seen = (DECODER(latent[None])[0] + 1) / 2
    assert seen.std() > 0.1
    np.testing.assert_allclose(Texture(latent.numpy()).colours(), seen, atol=1e-5)
