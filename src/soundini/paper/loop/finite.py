"""Refuse results of broken arithmetic, such as float16 on some GPUs. As pixels, they would be white or black."""

from collections.abc import Iterable, Iterator

import numpy as np

from soundini.errors import NotFiniteError, Option
from soundini.paper.diffusion.sampling import FitStep, SamplingStep


def check_finite(values: np.ndarray) -> None:
    if not np.isfinite(values).all():
        raise _not_finite()


def check_steps(steps: Iterable[SamplingStep | FitStep]) -> Iterator[SamplingStep | FitStep]:
    """Pass steps on while they are finite. Refuse the last one if every guided step has lost its gradient."""
    lost = []
    for step in steps:
        if isinstance(step, SamplingStep):
            if step.lost_guidance is not None:
                lost.append(bool(step.lost_guidance))
            is_unguided = step.index + 1 == step.total and lost and all(lost)
            if is_unguided or not step.x.isfinite().all():
                raise _not_finite()
        yield step


def _not_finite() -> NotFiniteError:
    return NotFiniteError(
        "sampling gave values that are not numbers; start a new edit with {option}, or with weaker guidance",
        option=Option("compute.dtype", "float32"),
    )
