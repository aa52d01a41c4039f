"""Let sampling go on from one window of a long video to the next."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np
import torch
from torch import Tensor

_LARGEST = torch.finfo(torch.float16).max


@dataclass(frozen=True)
class Seam:
    """The noise, the x̂ and the gradient of a window's outer frames at each step, in float16.

    Two windows share one frame. The later one does not sample it again, but replays its steps, and the aids carry them on.

    Args:
        first: those of the first frame, as the window before has recorded them. Without any, sampling starts anew.
        last: those of the last frame so far, or None if no window can follow.
    """

    first: Mapping[str, np.ndarray] = field(default_factory=dict)
    last: dict[str, np.ndarray] | None = None

    @property
    def shared(self) -> int:
        """The number of frames that are replayed."""
        return int(bool(self.first))

    def replay(self, name: str, values: Tensor) -> Tensor:
        if name not in self.first:
            return values
        return torch.cat([torch.from_numpy(self.first[name]).to(values), values[1:]])

    def record(self, name: str, values: Tensor) -> Tensor:
        if self.last is not None:
            kept = values[-1:].clamp(-_LARGEST, _LARGEST).half()
            self.last[name] = kept.contiguous().numpy(force=True)
        return values
