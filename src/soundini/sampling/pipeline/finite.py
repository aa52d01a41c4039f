"""Refuse results of broken arithmetic, such as float16 on some GPUs. As pixels, they would be white or black."""

import numpy as np
import torch
from torch import Tensor

from soundini.errors import NotFiniteError, Option


class FiniteGradients:
    """The gradients of one loss in a loop. In float16 one may overflow, and its frame is then not guided in that step."""

    def __init__(self) -> None:
        self._were_finite: list[Tensor] = []

    def of(self, loss: Tensor, x: Tensor, *, retain_graph: bool = False) -> Tensor:
        if not loss.requires_grad:
            return torch.zeros_like(x)
        (gradient,) = torch.autograd.grad(loss, x, retain_graph=retain_graph)
        is_finite = gradient.isfinite().all((1, 2, 3), keepdim=True)
        self._were_finite.append(is_finite.all())
        return torch.where(is_finite, gradient, 0)

    def check(self) -> None:
        """Refuse a result for which every gradient has overflowed. Only this waits for the device."""
        if self._were_finite and not torch.stack(self._were_finite).any():
            raise not_finite()


def check_finite(values: np.ndarray) -> None:
    if not np.isfinite(values).all():
        raise not_finite()


def not_finite() -> NotFiniteError:
    return NotFiniteError(
        "sampling gave values that are not numbers; start a new edit with {option}, or with weaker guidance",
        option=Option("compute.dtype", "float32"),
    )
