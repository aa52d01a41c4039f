"""The network of the large parser: DINOv2 (Oquab et al., arXiv 2304.07193), frozen, and a small head."""

import re
from collections.abc import Sequence
from functools import lru_cache
from math import sqrt
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from safetensors import SafetensorError
from safetensors.torch import load_file
from torch import Tensor, nn

# Not from the package itself, for which the type checker reads all of its models.
from transformers.models.dinov2.configuration_dinov2 import Dinov2Config
from transformers.models.dinov2.modeling_dinov2 import Dinov2Model

from soundini.base.installed import fitting_library
from soundini.base.resize import shrink
from soundini.errors import ModelError
from soundini.scene.large_parser import CLASSES
from soundini.scene.parts import FOREGROUND

IS_FIGURE = torch.from_numpy(np.isin(CLASSES, FOREGROUND))

PATCH = 14
PATCHES = 576
"""Approximate number of patches of a picture."""
WIDTH = 384
LAYERS = (3, 9, 12)
"""The layers whose features the head reads."""
TEMPERATURE = 0.04
KIND_TEMPERATURE = 0.12
"""Temperatures of the softmax by which similar patches vote on a class, and on the kind of a figure.

If both were as high as the second, the scenery would outvote a small figure."""
KEPT = 32
"""Pictures whose patches stay in memory, at 3 MB each. The glimpses of a shot are asked for again after its frames."""
_PUBLISHED = {"q": "attention.query", "k": "attention.key", "v": "attention.value"}
_MEAN = np.array([0.485, 0.456, 0.406], np.float32)
_DEVIATION = np.array([0.229, 0.224, 0.225], np.float32)


def empty_backbone() -> Dinov2Model:
    with torch.random.fork_rng(devices=[]):
        return Dinov2Model(Dinov2Config(hidden_size=WIDTH, num_attention_heads=6, image_size=518))


def published_name(name: str) -> str:
    """Return the name of a weight in the published file. Recent releases of transformers have their own."""
    return re.sub(r"\b([qkvo])_proj", lambda m: _PUBLISHED.get(m[1], "output.dense"), name)


def load_backbone(weights: Path) -> Dinov2Model:
    try:
        tensors = {published_name(name): value for name, value in load_file(weights).items()}
    except (SafetensorError, RuntimeError, OSError):
        raise ModelError(
            "{file} is damaged; delete it, and run: soundini weights fetch objects", file=weights
        ) from None
    with fitting_library(KeyError, RuntimeError):  # layers have other names or shapes
        with torch.device("meta"):
            backbone = empty_backbone()
        state = {name: tensors[published_name(name)] for name in backbone.state_dict()}
        backbone.load_state_dict(state, assign=True)
    return backbone.eval()


@torch.no_grad()
def features(backbone: Dinov2Model, picture: np.ndarray, patches: int = PATCHES) -> Tensor:
    """Encode a ``uint8`` picture of any size as ``[3 * WIDTH, rows, columns]``."""
    scale = sqrt(patches / (picture.shape[0] * picture.shape[1]))
    rows, columns = (max(1, round(side * scale)) for side in picture.shape[:2])
    small = shrink(picture, (columns * PATCH, rows * PATCH)).astype(np.float32) / 255
    pixels = torch.from_numpy((small - _MEAN) / _DEVIATION).permute(2, 0, 1)[None]
    states = backbone(pixels, output_hidden_states=True).hidden_states
    tokens = torch.cat([F.layer_norm(states[n][0, 1:], (WIDTH,)) for n in LAYERS], 1)
    return tokens.T.reshape(-1, rows, columns)


class Head(nn.Module):
    """Classifies each patch, and says for 4 x 4 places in it from which patch nearby they take their class."""

    def __init__(self) -> None:
        super().__init__()
        self.narrow = nn.Sequential(nn.Dropout2d(0.3), nn.Conv2d(len(LAYERS) * WIDTH, 64, 1))
        self.classify = nn.Conv2d(64, len(CLASSES), 1)
        self.shift = nn.Sequential(
            nn.Conv2d(64, 64, 3, padding=1, padding_mode="replicate"),
            nn.GELU(),
            nn.Conv2d(64, 2 * 4 * 4, 1),
            nn.PixelShuffle(4),
            nn.Tanh(),
        )

    def forward(self, features: Tensor, logits: Tensor | None = None) -> Tensor:
        """Return the logits of the places, ``[classes, 4 * rows, 4 * columns]``.

        Args:
            logits: of the patches, in place of the head's own.
        """
        x = self.narrow(features[None])
        shift = self.shift(x).permute(0, 2, 3, 1) * 2 / x.new_tensor(x.shape[:1:-1])
        grid = F.affine_grid(torch.eye(2, 3).to(x)[None], [1, 1, *shift.shape[1:3]], False)
        coarse = self.classify(x) if logits is None else logits[None]
        return F.grid_sample(coarse, grid + shift, "bilinear", "border", False)[0]


class Patches(NamedTuple):
    """Of one picture: the features, and the log probabilities of each patch by itself, ``[classes, rows, columns]``."""

    features: Tensor
    logits: Tensor


class LargeNetwork:
    def __init__(self, backbone: Dinov2Model, head: Path) -> None:
        self._backbone = backbone
        with torch.device("meta"):
            self._head = Head().eval()
        self._head.load_state_dict({n: v.float() for n, v in load_file(head).items()}, assign=True)
        self._encoded = lru_cache(KEPT)(self._encode)

    def encode(self, picture: np.ndarray, patches: int = PATCHES) -> Patches:
        return self._encoded(picture.tobytes(), picture.shape, patches)

    @torch.no_grad()
    def _encode(self, pixels: bytes, shape: tuple[int, ...], patches: int) -> Patches:
        seen = features(self._backbone, np.frombuffer(pixels, np.uint8).reshape(shape), patches)
        return Patches(seen, self._head.classify(self._head.narrow(seen[None]))[0].log_softmax(0))

    @torch.no_grad()
    def logits(self, own: Patches, others: Sequence[Patches] | None) -> np.ndarray:
        """Return the logits of the places of a picture.

        Args:
            others: pictures of the same shot. Each patch takes the votes of similar ones, there and in its own picture, so
                a thing is the same all over and in every frame. With None, no patch votes.
        """
        return self._head(
            own.features, own.logits if others is None else _voted(own, others)
        ).numpy()


def _voted(own: Patches, others: Sequence[Patches]) -> Tensor:
    keys = [F.normalize(each.features[-WIDTH:].flatten(1), dim=0) for each in (own, *others)]
    votes = torch.cat([each.logits.flatten(1) for each in (own, *others)], 1)
    similarity = torch.cat(keys, 1).T @ keys[0]
    logits = votes @ (similarity / TEMPERATURE).softmax(0)
    kinds = votes[IS_FIGURE] @ (similarity / KIND_TEMPERATURE).softmax(0)
    logits[IS_FIGURE] = kinds.log_softmax(0) + logits[IS_FIGURE].logsumexp(0)
    return logits.reshape(own.logits.shape)
