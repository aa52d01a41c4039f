"""OpenAI's CLIP with a vision transformer (arXiv 2103.00020), under the parameter names of its published weights.

The results equal those of open_clip. That package is not imported, because it takes several seconds to import timm,
torchvision and transformers.
"""

from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

HEAD_WIDTH = 64
"""Channels of each attention head."""
GELU_SLOPE = 1.702
"""The constant a in CLIP's approximation of GELU, x sigmoid(a x)."""


@dataclass(frozen=True)
class ClipConfig:
    """Sizes of a CLIP. The defaults are those of ViT-B/32."""

    patch: int = 32
    image_size: int = 224
    width: int = 768
    layers: int = 12
    text_width: int = 512
    text_layers: int = 12
    dim: int = 512
    context_length: int = 77
    vocab_size: int = 49_408

    @classmethod
    def of(cls, state: Mapping[str, Tensor]) -> ClipConfig:
        """Read the sizes from the shapes of the weights."""
        width, _, patch, _ = state["visual.conv1.weight"].shape
        side = round((len(state["visual.positional_embedding"]) - 1) ** 0.5)
        return cls(
            patch=patch,
            image_size=patch * side,
            width=width,
            layers=count_layers(state, "visual.transformer.resblocks."),
            text_width=len(state["ln_final.weight"]),
            text_layers=count_layers(state, "transformer.resblocks."),
            dim=state["text_projection"].shape[1],
            context_length=len(state["positional_embedding"]),
            vocab_size=len(state["token_embedding.weight"]),
        )


def count_layers(state: Mapping[str, Tensor], prefix: str) -> int:
    return len({key[len(prefix) :].split(".")[0] for key in state if key.startswith(prefix)})


class _Attention(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.in_proj_weight = nn.Parameter(torch.zeros(3 * width, width))
        self.in_proj_bias = nn.Parameter(torch.zeros(3 * width))
        self.out_proj = nn.Linear(width, width)

    def forward(self, tokens: Tensor, mask: Tensor | None) -> Tensor:
        projections = zip(self.in_proj_weight.chunk(3), self.in_proj_bias.chunk(3), strict=True)
        q, k, v = (
            F.linear(tokens, weight, bias).unflatten(2, (-1, HEAD_WIDTH)).transpose(1, 2)
            for weight, bias in projections
        )
        attended = F.scaled_dot_product_attention(q, k, v, mask)
        return self.out_proj(attended.transpose(1, 2).flatten(2))


class _QuickGelu(nn.Module):
    def forward(self, x: Tensor) -> Tensor:
        return x * torch.sigmoid(GELU_SLOPE * x)


class _Block(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.ln_1 = nn.LayerNorm(width)
        self.attn = _Attention(width)
        self.ln_2 = nn.LayerNorm(width)
        widen, narrow = nn.Linear(width, 4 * width), nn.Linear(4 * width, width)
        self.mlp = nn.Sequential(OrderedDict(c_fc=widen, gelu=_QuickGelu(), c_proj=narrow))

    def forward(self, tokens: Tensor, mask: Tensor | None) -> Tensor:
        tokens = tokens + self.attn(self.ln_1(tokens), mask)
        return tokens + self.mlp(self.ln_2(tokens))


class _Transformer(nn.Module):
    def __init__(self, width: int, layers: int) -> None:
        super().__init__()
        self.resblocks = nn.ModuleList(_Block(width) for _ in range(layers))

    def forward(self, tokens: Tensor, mask: Tensor | None = None) -> Tensor:
        for block in self.resblocks:
            tokens = block(tokens, mask)
        return tokens


class VisionTransformer(nn.Module):
    """CLIP's image tower: ``[B, C, H, W]`` -> ``[B, dim]``, not normalised.

    Args:
        patches: the convolution that turns the input into ``count`` tokens.
    """

    def __init__(self, patches: nn.Conv2d, count: int, layers: int, dim: int) -> None:
        super().__init__()
        width = patches.out_channels
        self.conv1 = patches
        self.class_embedding = nn.Parameter(torch.zeros(width))
        self.positional_embedding = nn.Parameter(torch.zeros(1 + count, width))
        self.ln_pre = nn.LayerNorm(width)
        self.transformer = _Transformer(width, layers)
        self.ln_post = nn.LayerNorm(width)
        self.proj = nn.Parameter(torch.zeros(width, dim))

    def forward(self, pixels: Tensor) -> Tensor:
        patches = self.conv1(pixels).flatten(2).transpose(1, 2)
        class_token = self.class_embedding.expand(len(patches), 1, -1)
        tokens = torch.cat([class_token, patches], dim=1) + self.positional_embedding
        return self.ln_post(self.transformer(self.ln_pre(tokens)))[:, 0] @ self.proj


def image_tower(config: ClipConfig) -> VisionTransformer:
    patches = nn.Conv2d(3, config.width, config.patch, config.patch, bias=False)
    count = (config.image_size // config.patch) ** 2
    return VisionTransformer(patches, count, config.layers, config.dim)


class TextTower(nn.Module):
    def __init__(self, config: ClipConfig) -> None:
        super().__init__()
        width = config.text_width
        self.token_embedding = nn.Embedding(config.vocab_size, width)
        self.positional_embedding = nn.Parameter(torch.zeros(config.context_length, width))
        self.transformer = _Transformer(width, config.text_layers)
        self.ln_final = nn.LayerNorm(width)
        self.text_projection = nn.Parameter(torch.zeros(width, config.dim))

    def encode_text(self, tokens: Tensor) -> Tensor:
        """Embed padded tokens ``[B, context_length]``, which are on the CPU, as ``[B, dim]``, not normalised."""
        ends = tokens.argmax(-1)  # the end-of-text token has the highest ID
        # Attention is causal, so the padding can be dropped, which saves most of the work.
        length = int(ends.max()) + 1
        x = self.token_embedding(tokens[:, :length].to(self.text_projection.device))
        x = x + self.positional_embedding[:length]
        x = self.transformer(x, x.new_full((length, length), -torch.inf).triu(1))
        return self.ln_final(x[torch.arange(len(x)), ends]) @ self.text_projection


class ClipNetwork(TextTower):
    """Both towers. The published weights have the text tower at the top level, and the image tower under ``visual``."""

    def __init__(self, config: ClipConfig) -> None:
        super().__init__(config)
        self.visual = image_tower(config)
        self.logit_scale = nn.Parameter(torch.zeros(()))

    def encode_image(self, pixels: Tensor) -> Tensor:
        return self.visual(pixels)

    def forward(self, pixels: Tensor, tokens: Tensor) -> tuple[Tensor, Tensor]:
        return self.encode_image(pixels), self.encode_text(tokens)
