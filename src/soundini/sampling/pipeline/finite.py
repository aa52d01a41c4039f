"""Detect NaN and infinity, which float16 gives on some GPUs. As pixels they would be white or black, so they are refused."""

import torch
from torch import Tensor

from soundini.errors import NotFiniteError, Option


class FiniteGradients:
    """Computes the gradient of one loss at each step of a loop. A frame whose gradient overflows gets zeros in that step."""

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
        """Raise an error if the gradient has overflowed in every step. Only this method waits for the device."""
        if self._were_finite and not torch.stack(self._were_finite).any():
            raise not_finite()


def not_finite() -> NotFiniteError:
    return NotFiniteError(
        "sampling gave values that are not numbers; start a new edit with {option}, or with weaker guidance",
        option=Option("compute.dtype", "float32"),
    )
