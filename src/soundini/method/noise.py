"""Noise that depends only on the seed and the frame index, not on the window or the batch."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.transfer import send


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
        shape: of each frame's noise.
        shares_start: whether all frames share stream 0, from which sampling starts, as in the authors' code.

    Shape:
        ``noise(stream)`` returns ``[len(frames), *shape]``.
    """

    seed: int
    frames: tuple[int, ...]
    shape: tuple[int, ...]
    shares_start: bool = False
    device: torch.device | str = "cpu"

    def __call__(self, stream: int) -> Tensor:
        """Return the noise number ``stream`` of all frames."""
        frames = [0] * len(self.frames) if self.shares_start and stream == 0 else self.frames
        return torch.stack(
            [gaussian(self.seed, stream, i, self.shape, self.device) for i in frames]
        )
