"""A judge and a CLIP with tiny random networks, for tests that need their figures but not their meaning."""

import torch
import torch.nn.functional as F
from torch import nn

from soundini_lab.judge import Judge


class _Network(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.matrix = torch.randn(48, 8, generator=torch.Generator().manual_seed(0))

    def forward(self, pictures):
        return F.adaptive_avg_pool2d(pictures, 4).flatten(1) @ self.matrix


def small_judge(**_):
    """Stand in for ``Judge.from_pretrained``."""
    sentences = torch.randn(len(Judge.classes), 8, generator=torch.Generator().manual_seed(1))
    return Judge(_Network(), F.normalize(sentences, dim=-1), 5.0, "small")


class SmallClip:
    """Stands in for CLIP."""

    image_size = 32

    def embed_images(self, images):
        return F.normalize(_Network()(images), dim=-1)

    def embed_text(self, texts):
        drawn = torch.randn(len(texts), 8, generator=torch.Generator().manual_seed(2))
        return F.normalize(drawn, dim=-1)
