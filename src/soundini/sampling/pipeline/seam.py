"""Continue sampling from one window of a long video to the next.

Two windows share one frame, at their *seam*. The later window does not sample that frame again. It replays the frame's noise,
predicted clean image x̂ and gradient from each step, and these are propagated along the optical flow to the new frames.
Sampling several shared frames twice would cost more, and a cross-fade between them would show two pictures.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field

import numpy as np
import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.prior import RefusedError
from soundini.method.step import SamplingState, SamplingStep

_FLOAT16_MAX = torch.finfo(torch.float16).max
_SAFETY_RETRIES = 2


@dataclass(frozen=True)
class Seam:
    """The recordings of a window's first and last frame, in float16, under names such as ``noise 3``. Jobs store them.

    Args:
        first: the previous window's recording of the shared frame. If it is empty, sampling starts anew.
        last: the recording of this window's last frame so far, or None if no window can follow.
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
            kept = values[-1:].clamp(-_FLOAT16_MAX, _FLOAT16_MAX).half()
            self.last[name] = kept.contiguous().numpy(force=True)
        return values


def until_accepted(
    attempt: Callable[..., Iterator[SamplingStep]],
    seed: int,
    seam: Seam,
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Yield the steps of a loop. If a safety checker rejects the frames, retry with a new seed, yielding only the last step.

    Args:
        attempt: runs the loop, given ``seed``, ``seam`` and ``state``.
    """
    for retry in range(_SAFETY_RETRIES + 1):
        with suppress(RefusedError) if retry < _SAFETY_RETRIES else nullcontext():
            steps = attempt(seed=seed, seam=seam, state=state)
            yield from deque(steps, maxlen=1) if retry else steps
            return
        # Drop the replayed frame, because it would reintroduce most of the same noise.
        seed, seam, state = stable_seed(seed), Seam(last=seam.last), None
