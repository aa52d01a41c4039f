"""Run CLIP's image encoder (*tower*) more cheaply during guidance: on small images, which have fewer patches, and in bfloat16."""

import math
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.models.compute import cast_matrices_to_bfloat16
from soundini.models.joint.clip import GELU_SLOPE, HEAD_WIDTH


class Bfloat16Tower(nn.Module):
    """An image tower whose matrices are multiplied in bfloat16. Its layer norms and residual stream stay in float32.

    Its gradient keeps a cosine of 0.99 with the exact one. Less guidance would be quicker too, but looks worse (model-judged).

    Args:
        tower: CLIP's vision transformer, whose weights are converted in place.
        mean: the per-channel mean of CLIP's input normalisation. ``std`` is the matching standard deviation.
    """

    def __init__(self, tower: Any, image_size: int, mean: Tensor, std: Tensor) -> None:
        super().__init__()
        self.tower, self.image_size = tower, image_size
        self._mean, self._std = mean, std
        cast_matrices_to_bfloat16(tower)

    def embed_images(self, images: Tensor) -> Tensor:
        pixels = ((images + 1.0) / 2.0 - self._mean) / self._std
        with torch.autocast("cpu", torch.bfloat16):
            return F.normalize(encode_small(self.tower, pixels).float(), dim=-1)


def encode_small(tower: Any, pixels: Tensor) -> Tensor:
    """Run an image tower on any number of patches, with interpolated positional embeddings."""
    kernel = tower.conv1.weight
    side = pixels.shape[-1] // kernel.shape[-1]
    # Unfold and linear replace the patch convolution, whose gradient would take a fifth of the total time on a CPU.
    patches = F.unfold(pixels, kernel.shape[2:], stride=kernel.shape[2:]).mT.contiguous()
    patches = F.linear(patches, kernel.flatten(1))
    positions = tower.positional_embedding
    grid = positions[1:].T.unflatten(1, (math.isqrt(len(positions) - 1), -1))[None]
    grid = F.interpolate(grid, (side, side), mode="bilinear", align_corners=True)
    class_token = (tower.class_embedding + positions[0]).expand(len(pixels), 1, -1)
    tokens = tower.ln_pre(torch.cat([class_token, patches + grid.flatten(2).mT], 1))
    *blocks, last = tower.transformer.resblocks
    for block in blocks:
        tokens = _run_block(block, tokens, tokens.shape[1])
    return tower.ln_post(_run_block(last, tokens, 1)[:, 0]) @ tower.proj


def _run_block(block: Any, tokens: Tensor, count: int) -> Tensor:
    """Compute a block's output for the first ``count`` tokens, with fewer copies and saved activations than its ``forward``."""
    attention, mlp = block.attn, block.mlp
    packed = F.linear(block.ln_1(tokens), attention.in_proj_weight, attention.in_proj_bias)
    heads = packed.to(tokens.dtype).unflatten(2, (3, -1, HEAD_WIDTH))
    q, k, v = (x.transpose(1, 2) for x in heads.unbind(2))
    # In bfloat16, the gradient of attention would take as long on a CPU as all the rest.
    with torch.autocast("cpu", enabled=False):
        attended = F.scaled_dot_product_attention(q[:, :, :count], k, v)
    tokens = tokens[:, :count] + attention.out_proj(attended.transpose(1, 2).flatten(2))
    # QuickGELU is silu(a x) / a. Both factors are applied outside the wide hidden layer, which is cheaper.
    hidden = F.linear(GELU_SLOPE * block.ln_2(tokens), mlp.c_fc.weight, GELU_SLOPE * mlp.c_fc.bias)
    added = F.linear(F.silu(hidden), mlp.c_proj.weight, GELU_SLOPE * mlp.c_proj.bias)
    return tokens.add(added, alpha=1 / GELU_SLOPE)
