"""Refuse results of broken arithmetic, such as float16 on some GPUs. As pixels, they would be white or black."""

import numpy as np

from soundini.errors import NotFiniteError, Option


def check_finite(values: np.ndarray) -> None:
    if not np.isfinite(values).all():
        raise not_finite()


def not_finite() -> NotFiniteError:
    return NotFiniteError(
        "sampling gave values that are not numbers; start a new edit with {option}, or with weaker guidance",
        option=Option("compute.dtype", "float32"),
    )
