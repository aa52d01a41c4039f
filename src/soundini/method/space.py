"""What a prior samples in place of frames: the frames themselves, or their latents."""

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from soundini.method.filters import blurred
from soundini.method.prior import Prior
from soundini.method.schedule import CLEAN

_UNCHECKED_BLUR = 1 / 16
"""Blur of a preview that no safety checker has seen, as a share of its width."""


class Space:
    """The source and the masks of a stage, as its prior samples them. For a prior of pixels, nothing is converted.

    Attributes:
        m: a latent's cell is edited if any of its pixels is.
    """

    def __init__(self, prior: Prior, source: Tensor, m: Tensor) -> None:
        self._prior, self._pixels = prior, (source, m)
        self.source, self.m = prior.encode(source), m
        if prior.is_latent:
            self.m = F.adaptive_max_pool2d(m, self.source.shape[-2:])

    def noised(self, frames: Tensor, eps: Tensor, t: int, *, is_pure: bool) -> Tensor:
        """Return x_t = √ᾱ_t x_0 + √(1 − ᾱ_t) ε for some frames.

        Args:
            is_pure: whether sampling starts from pure noise. The noisiest step of Stable Diffusion still has some signal.
        """
        if is_pure and self._prior.is_latent:
            return eps
        return self._prior.schedule.q_sample(self._prior.encode(frames), eps, t)

    def for_losses(self, x_hat: Tensor) -> Tensor:
        """Decode x̂. A decoder's activations are large, so the backward pass computes them again, frame by frame."""
        if not self._prior.is_latent:
            return x_hat
        frames = (checkpoint(self._prior.sketch, x, use_reentrant=False) for x in x_hat.split(1))
        return torch.cat([*frames])  # pyright: ignore[reportArgumentType]

    def restored(self, x: Tensor, eps: Tensor, t: int) -> Tensor:
        """Return m · x + (1 − m) · the source at the noise level of x. Clean latents become frames.

        An inpainting model of latents sees the source, and restores it by itself until then.

        Raises:
            RefusedError: the safety checker refuses the frames.
        """
        prior = self._prior
        if not (prior.is_latent and prior.sees_source):
            x = self.m * x + (1 - self.m) * prior.schedule.q_sample(self.source, eps, t)
        if t != CLEAN:
            return x
        frames, (source, m) = prior.decode(x), self._pixels
        prior.check(frames)
        return torch.lerp(source, frames, m) if prior.is_latent else frames

    def preview(self, x_hat: Tensor, decoded: Tensor | None) -> Tensor:
        """Return x̂ as frames that may be shown, given those that the losses have seen, if any."""
        prior = self._prior
        if prior.is_latent:
            x_hat = prior.sketch(x_hat) if decoded is None else decoded
        return blurred(x_hat, _UNCHECKED_BLUR * x_hat.shape[-1]) if prior.is_checked else x_hat
