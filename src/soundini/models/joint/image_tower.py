"""Run the image tower of open_clip at less cost: on views with fewer patches, and in bfloat16."""

from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.models.compute import round_matrices

_QUICK = 1.702


class RoundedTower(nn.Module):
    """An image tower whose matrices are multiplied in bfloat16. Its norms and its sums over layers stay in float32.

    Args:
        tower: is changed in place.
        mean: of the pixels with which it was trained, and ``std`` their deviation.
    """

    def __init__(self, tower: Any, mean: Tensor, std: Tensor) -> None:
        super().__init__()
        self.tower, self.image_size = tower, tower.image_size[0]
        self._mean, self._std = mean, std
        round_matrices(tower)

    def embed_images(self, images: Tensor) -> Tensor:
        pixels = ((images + 1.0) / 2.0 - self._mean) / self._std
        with torch.autocast("cpu", torch.bfloat16):
            return F.normalize(encode_small(self.tower, pixels).float(), dim=-1)


def encode_small(tower: Any, pixels: Tensor) -> Tensor:
    """Run an image tower on any number of patches, with interpolated positions."""
    kernel = tower.conv1.weight
    side = pixels.shape[-1] // kernel.shape[-1]
    # On a CPU, the gradient of the convolution itself takes a fifth of all the time.
    patches = F.unfold(pixels, kernel.shape[2:], stride=kernel.shape[2:]).mT.contiguous()
    patches = F.linear(patches, kernel.flatten(1))
    positions = tower.positional_embedding
    grid = positions[1:].T.unflatten(1, tower.grid_size)[None]
    grid = F.interpolate(grid, (side, side), mode="bilinear", align_corners=True)
    first = (tower.class_embedding + positions[0]).expand(len(pixels), 1, -1)
    tokens = tower.ln_pre(torch.cat([first, patches + grid.flatten(2).mT], 1))
    *blocks, last = tower.transformer.resblocks
    for block in blocks:
        tokens = _run_block(block, tokens, tokens.shape[1])
    return tower.ln_post(_run_block(last, tokens, 1)[:, 0]) @ tower.proj


def _run_block(block: Any, tokens: Tensor, wanted: int) -> Tensor:
    """Compute a transformer block for the first tokens, with fewer copies and saved activations than its own method."""
    attention, mlp = block.attn, block.mlp
    packed = F.linear(block.ln_1(tokens), attention.in_proj_weight, attention.in_proj_bias)
    heads = packed.to(tokens.dtype).unflatten(2, (3, attention.num_heads, -1))
    q, k, v = (x.transpose(1, 2) for x in heads.unbind(2))
    # In bfloat16, its gradient would take as long on a CPU as all the rest.
    with torch.autocast("cpu", enabled=False):
        attended = F.scaled_dot_product_attention(q[:, :, :wanted], k, v)
    tokens = tokens[:, :wanted] + attention.out_proj(attended.transpose(1, 2).flatten(2))
    # QuickGELU is silu(a x) / a. Both factors are applied where the tokens are narrow.
    hidden = F.linear(_QUICK * block.ln_2(tokens), mlp.c_fc.weight, _QUICK * mlp.c_fc.bias)
    added = F.linear(F.silu(hidden), mlp.c_proj.weight, _QUICK * mlp.c_proj.bias)
    return tokens.add(added, alpha=1 / _QUICK)
