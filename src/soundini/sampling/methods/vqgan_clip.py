"""VQGAN+CLIP (Crowson et al. 2022, arXiv 2204.08583), guided by sound."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.context import GuidanceContext, Loss
from soundini.method.step import SamplingStep
from soundini.models.vqgan import VQGAN

_STEP = 0.1
"""Step size of Adam on the latents, which have unit length in the embedded VQGAN."""


def optimise_codes(
    vqgan: VQGAN,
    source: Tensor,
    mask: Tensor,
    loss_of: Callable[[int], Loss],
    seeds: Sequence[int],
    iterations: int,
    dtype: torch.dtype | None = None,
) -> Iterator[SamplingStep]:
    """Optimise the latents of one frame after the other by Adam, each from the result of the one before.

    The step is z <- z - Adam(dL(decode(q(z))) / dz), where q takes the nearest codes with a straight-through gradient
    (Crowson et al., arXiv 2204.08583, section 3). After each step, latents are restricted to the range of the codes. The
    decoded picture is pasted into the source inside the mask.

    Args:
        loss_of: returns the loss of the frame in a row.
        seeds: of each frame's random views.

    Yields:
        ``iterations`` steps, each after as many evaluations as there are frames. The last ``x`` has the edited frames.
    """
    model, edited = _Autocast(vqgan, source.device, dtype), source.clone()
    z, evaluated = None, 0
    for row, seed in enumerate(seeds):
        frame = source[row, None], mask[row, None]
        for picture, losses, z in _improve(model, *frame, z, loss_of(row), iterations, seed):  # noqa: B007, B020
            edited[row] = picture[0]
            evaluated += 1
            finished, rest = divmod(evaluated, len(source))
            if not rest:
                left, x = iterations - finished, edited.clone()
                yield SamplingStep(finished - 1, iterations, left + 1, left, x, x, losses)


def _improve(
    model: _Autocast,
    source: Tensor,
    mask: Tensor,
    before: Tensor | None,
    total_loss: Loss,
    iterations: int,
    seed: int,
) -> Iterator[tuple[Tensor, dict[str, Tensor], Tensor]]:
    """Yield the picture, the losses and the latents of every step. The picture is that before the step, except in the last.

    Args:
        before: latents of the previous frame, from which the region starts, or None.
    """
    quantize, z = model.vqgan.quantize, model.encode(source)
    if before is not None:
        z = quantize.confine(z.lerp(before, F.adaptive_max_pool2d(mask, z.shape[-2:])))
    z = z.detach().clone().requires_grad_()
    adam = torch.optim.Adam([z], _STEP)

    def render() -> Tensor:
        return source.lerp(model.decode(model.vqgan.straight_through(z), source), mask)

    for iteration in range(iterations):
        views = torch.Generator().manual_seed(stable_seed(seed, iteration))
        with torch.enable_grad():
            picture = render()
            loss, losses = total_loss(GuidanceContext(picture, picture, picture, 0, 1, views))
            (z.grad,) = torch.autograd.grad(loss, z)
        adam.step()
        with torch.no_grad():
            z.copy_(quantize.confine(z))
            picture = render() if iteration + 1 == iterations else picture.detach()
        yield picture, {name: each.detach().mean() for name, each in losses.items()}, z.detach()


@dataclass(frozen=True)
class _Autocast:
    """Runs a VQGAN in a chosen dtype, on frames of any size."""

    vqgan: VQGAN
    device: torch.device
    dtype: torch.dtype | None

    @torch.no_grad()
    def encode(self, frames: Tensor) -> Tensor:
        """Encode frames, padded to whole cells by repeating the border."""
        factor = self.vqgan.config.factor
        height, width = frames.shape[-2:]
        padded = F.pad(frames, (0, -width % factor, 0, -height % factor), mode="replicate")
        with self._arithmetic():
            return self.vqgan.encode(padded)

    def decode(self, codes: Tensor, like: Tensor) -> Tensor:
        """Decode codes to frames of the size of ``like``."""
        with self._arithmetic():
            return self.vqgan.decode(codes)[..., : like.shape[-2], : like.shape[-1]]

    def _arithmetic(self) -> torch.autocast:
        return torch.autocast(self.device.type, self.dtype, enabled=self.dtype is not None)
