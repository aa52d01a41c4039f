"""soundini's own sound encoder for the space of CLIP ViT-B/32, whose weights are in the package."""

from __future__ import annotations

from collections.abc import Mapping

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.hearing.listener import CONTEXT_SECONDS
from soundini.hearing.mel import MelConfig
from soundini.hearing.pooling import STRIDE, pooled_width
from soundini.joint.embedded import ResidualSoundNetwork
from soundini.joint.listening import pool_features
from soundini.joint.spectrogram import FrontEnd, log_power, mel_power

MEL = MelConfig()
_COLUMNS_PER_SECOND = MEL.sample_rate / MEL.hop_length

OWN_FRONT_END = FrontEnd(
    MEL.sample_rate,
    _COLUMNS_PER_SECOND,
    round(CONTEXT_SECONDS * _COLUMNS_PER_SECOND),
    lambda waveform: mel_power(waveform, MEL),
)
"""Mel power, as for the embedded models."""

_HIDDEN_WIDTH = 256
_MAX_DEVIATION = 5.0
"""Largest distance of a feature from its mean in training, in standard deviations. What lies beyond is clipped."""


class OwnSoundEncoder(nn.Module):
    """The architecture of the embedded sound network, followed by two linear layers into CLIP's space.

    Attributes:
        centre: mean of each pooled feature in training, ``[F]``.
        scale: inverse standard deviation of each pooled feature, ``[F]``.
    """

    centre: Tensor
    scale: Tensor

    def __init__(self, dim: int = 512) -> None:
        super().__init__()
        self.network = ResidualSoundNetwork()
        features = pooled_width(self.network.width)
        self.register_buffer("centre", torch.zeros(features))
        self.register_buffer("scale", torch.ones(features))
        self.head = nn.Sequential(
            nn.Linear(features, _HIDDEN_WIDTH), nn.GELU(), nn.Linear(_HIDDEN_WIDTH, dim)
        )

    @classmethod
    def from_state(cls, state: Mapping[str, Tensor]) -> OwnSoundEncoder:
        """Load weights, for inference."""
        with torch.random.fork_rng(devices=[]):
            encoder = cls()
        encoder.load_state_dict(dict(state))
        return encoder.eval().requires_grad_(False)

    def forward(self, windows: Tensor) -> Tensor:
        """Embed windows.

        Shape:
            ``windows``: ``[B, 96, columns]``, mel power; returns ``[B, dim]``, not normalised.
        """
        power = F.pad(windows, (0, max(0, STRIDE - windows.shape[-1])))
        features = self.network(log_power(power).transpose(1, 2))
        return self.head(self.standardise(pool_features(features, power)))

    def standardise(self, features: Tensor) -> Tensor:
        """Convert pooled features to standard deviations from their mean in training, ``[B, F]``."""
        deviation = (features - self.centre) * self.scale
        return deviation.clamp(-_MAX_DEVIATION, _MAX_DEVIATION)
