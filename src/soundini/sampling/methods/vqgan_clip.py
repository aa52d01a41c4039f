"""VQGAN+CLIP (Crowson et al. 2022, arXiv 2204.08583), a baseline of the paper.

It uses no diffusion: Adam moves the latents of a VQGAN so that the decoded frame lowers the guidance losses.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.context import GuidanceContext, Loss
from soundini.method.step import SamplingStep
from soundini.models.vqgan import VQGAN

_STEP = 0.1
"""Step size of Adam on the latents, which have unit length in the embedded VQGAN."""


@torch.no_grad()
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
    decoded image is pasted into the source inside the mask.

    Args:
        loss_of: returns the loss function of a frame, given its index.
        seeds: the seed of each frame's random augmentations.

    Yields:
        ``iterations`` progress steps, one per ``len(source)`` Adam updates. The last ``x`` holds the edited frames.
    """
    edited, z, quantize = source.clone(), None, vqgan.quantize
    (height, width), scale = source.shape[2:], vqgan.config.factor
    autocast = partial(torch.autocast, source.device.type, dtype, enabled=dtype is not None)

    def start(row: int, previous: Tensor | None) -> Tensor:
        padded = F.pad(source[row, None], (0, -width % scale, 0, -height % scale), mode="replicate")
        with autocast():
            z = vqgan.encode(padded)
        if previous is not None:  # the region starts from the result of the frame before
            latent_mask = F.adaptive_max_pool2d(mask[row, None], z.shape[2:])
            z = quantize.confine(z.lerp(previous, latent_mask))
        return z.clone().requires_grad_()

    def render(row: int, z: Tensor) -> Tensor:
        codes = vqgan.straight_through(z)
        with autocast():
            decoded = vqgan.decode(codes)[..., :height, :width]
        return source[row, None].lerp(decoded, mask[row, None])

    for row, seed in enumerate(seeds):
        z, total_loss = start(row, z), loss_of(row)
        adam = torch.optim.Adam([z], _STEP)
        for i in range(iterations):
            views = torch.Generator().manual_seed(stable_seed(seed, i))
            with torch.enable_grad():
                frame = render(row, z)
                loss, losses = total_loss(GuidanceContext(frame, frame, frame, 0, 1, views))
                (z.grad,) = torch.autograd.grad(loss, z)
            adam.step()
            z.copy_(quantize.confine(z))
            edited[row, None] = render(row, z) if i + 1 == iterations else frame
            finished, rest = divmod(row * iterations + i + 1, len(source))
            if not rest:
                left, x = iterations - finished, edited.clone()
                means = {name: each.mean() for name, each in losses.items()}
                yield SamplingStep(finished - 1, iterations, left + 1, left, x, x, means)
