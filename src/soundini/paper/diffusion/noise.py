"""Noise that depends only on the seed and the frame index, not on the window or the batch."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.paper.diffusion.transfer import send

NoiseKind = Literal["shared", "shared_start", "independent", "evolving"]


def gaussian(
    seed: int, stream: int, frame: int, shape: Sequence[int], device: torch.device | str = "cpu"
) -> Tensor:
    """Draw standard normal noise that is the same on every device."""
    generator = torch.Generator().manual_seed(stable_seed(seed, stream, frame))
    return send(torch.randn(*shape, generator=generator), device)


@dataclass(frozen=True)
class FrameNoise:
    """Noise for the frames of a window. A frame gets the same noise in every window.

    Args:
        frames: indices of the frames in the video.
        kind: ``shared`` is one noise image for all frames, ``independent`` one for each frame. ``evolving`` changes slowly from
            one image to the next, so that the edit of a still source moves too. ``shared_start`` shares only stream 0, from which
            sampling starts, as the authors' code does.
        period: for ``evolving``, frames from one noise image to the next.

    Shape:
        ``noise(stream)`` returns ``[len(frames), channels, H, W]``.
    """

    seed: int
    frames: tuple[int, ...]
    size: tuple[int, int]
    kind: NoiseKind = "shared"
    period: float = 48.0
    device: torch.device | str = "cpu"
    channels: int = 3

    def __call__(self, stream: int) -> Tensor:
        """Return the noise number ``stream`` of all frames."""
        return torch.stack([self._frame(stream, i) for i in self.frames])

    def _frame(self, stream: int, frame: int) -> Tensor:
        shape = (self.channels, *self.size)
        if self.kind == "shared" or (self.kind == "shared_start" and stream == 0):
            return gaussian(self.seed, stream, 0, shape, self.device)
        if self.kind != "evolving":
            return gaussian(self.seed, stream, frame, shape, self.device)
        key, phase = divmod(frame / self.period, 1.0)
        first = gaussian(self.seed, stream, int(key), shape, self.device)
        second = gaussian(self.seed, stream, int(key) + 1, shape, self.device)
        # cos² + sin² = 1 keeps the variance of the sum at 1
        return math.cos(phase * math.pi / 2) * first + math.sin(phase * math.pi / 2) * second
