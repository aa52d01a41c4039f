"""Convert between frames and the space in which a diffusion model (the *prior*) samples: pixels or latents.

The losses see a latent prediction decoded, because CLIP and the optical flow need pixels.
"""

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from soundini.method.filters import blurred
from soundini.method.prior import Prior
from soundini.method.schedule import CLEAN

_UNCHECKED_BLUR = 1 / 16
"""Sigma of the blur on a preview that has not passed the safety checker, as a fraction of its width."""


class Space:
    """The source frames and masks in the prior's sampling space. For a pixel-space prior, nothing is converted.

    Attributes:
        mask: at the resolution of the latents. A latent position is edited if any pixel that it covers is edited.
    """

    def __init__(self, prior: Prior, source: Tensor, mask: Tensor) -> None:
        self.prior, self._pixels = prior, (source, mask)
        self.source, self.mask = prior.encode(source), mask
        if prior.is_latent:
            self.mask = F.adaptive_max_pool2d(mask, self.source.shape[-2:])

    def for_losses(self, x_hat: Tensor) -> Tensor:
        """Decode x̂ for the losses. A decoder's activations are large, so each frame uses gradient checkpointing."""
        if not self.prior.is_latent:
            return x_hat
        frames = (checkpoint(self.prior.sketch, x, use_reentrant=False) for x in x_hat.split(1))
        return torch.cat([*frames])  # pyright: ignore[reportArgumentType]

    def restored(self, x: Tensor, eps: Tensor, t: int) -> Tensor:
        """Return m · x + (1 − m) · the source at the noise level of x. After the last step, latents are decoded to frames.

        A latent inpainting model gets the source as input, and restores the background by itself until the last step.

        Raises:
            RefusedError: the safety checker refuses the frames.
        """
        prior = self.prior
        if not (prior.is_latent and prior.sees_source):
            x = self.mask * x + (1 - self.mask) * prior.schedule.q_sample(self.source, eps, t)
        if t != CLEAN:
            return x
        frames, (source, mask) = prior.decode(x), self._pixels
        prior.check(frames)
        return torch.lerp(source, frames, mask) if prior.is_latent else frames

    def preview(self, x_hat: Tensor, decoded: Tensor | None) -> Tensor:
        """Return x̂ as frames that may be shown. ``decoded`` is the result of :meth:`for_losses`, if the step was guided."""
        prior = self.prior
        if prior.is_latent:
            x_hat = prior.sketch(x_hat) if decoded is None else decoded
        return blurred(x_hat, _UNCHECKED_BLUR * x_hat.shape[-1]) if prior.is_checked else x_hat
