"""Sample again when a safety checker refuses the frames."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import nullcontext, suppress

from soundini.base.seeds import stable_seed
from soundini.method.prior import RefusedError
from soundini.method.step import SamplingState, SamplingStep
from soundini.sampling.pipeline.seam import Seam

_RETRIES = 2
"""Times that frames which a safety checker refuses are sampled again."""


def until_accepted(
    attempt: Callable[..., Iterator[SamplingStep]],
    seed: int,
    seam: Seam,
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Pass on the steps of a loop. If a safety checker refuses its frames, sample others within the last step.

    Args:
        attempt: runs the loop, given ``seed``, ``seam`` and ``state``.
    """
    for retry in range(_RETRIES + 1):
        with suppress(RefusedError) if retry < _RETRIES else nullcontext():
            steps = attempt(seed=seed, seam=seam, state=state)
            yield from deque(steps, maxlen=1) if retry else steps
            return
        # The window before would hand on most of the same noise.
        seed, seam, state = stable_seed(seed), Seam(last=seam.last), None
