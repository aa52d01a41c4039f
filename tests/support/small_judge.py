"""Tiny random networks that measure, for tests that need their figures but not their meaning."""

import torch
import torch.nn.functional as F
from torch import nn

from soundini.models.perceptual import SCALE_CHANNELS
from soundini_lab.judge import OTHER_SENTENCES, Judge


class _Network(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.matrix = torch.randn(48, 8, generator=torch.Generator().manual_seed(0))

    def forward(self, pictures):
        return F.adaptive_avg_pool2d(pictures, 4).flatten(1) @ self.matrix


def small_judge(**_):
    """Stand in for ``Judge.from_pretrained``."""
    sentences = torch.randn(len(Judge.classes), 8, generator=torch.Generator().manual_seed(1))
    sentences = F.normalize(sentences, dim=-1)
    return Judge(_Network(), sentences, 5.0, "small", -sentences[: len(OTHER_SENTENCES)])


class SmallClip:
    """Stands in for CLIP."""

    image_size = 32

    def embed_images(self, images):
        return F.normalize(_Network()(images), dim=-1)

    def embed_text(self, texts):
        drawn = torch.randn(len(texts), 8, generator=torch.Generator().manual_seed(2))
        return F.normalize(drawn, dim=-1)


class SmallClassifier(nn.Module):
    """Stands in for the ImageNet network."""

    def __init__(self) -> None:
        super().__init__()
        drawn = torch.randn(SCALE_CHANNELS[-1], 3, 1, 1, generator=torch.Generator().manual_seed(3))
        self.weight = nn.Parameter(drawn, requires_grad=False)

    def scales(self, pictures):
        cells = F.conv2d(F.adaptive_avg_pool2d(pictures, 8), self.weight)
        return [cells[:, :channels] for channels in SCALE_CHANNELS]

    def head(self, coarsest):
        return F.adaptive_avg_pool2d(coarsest, 2).flatten(1)


def measure_with_small_networks(patch, classifier=SmallClassifier):
    """Replace the judge and the ImageNet network."""
    patch.setattr("soundini_lab.judge.Judge.from_pretrained", small_judge)
    for module in ("soundini_lab.features", "soundini.models.perceptual"):
        patch.setattr(f"{module}.imagenet_classifier", classifier)
