"""The interface of a guidance loss, and the state of the sampling step that it sees."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Protocol

import torch
from torch import Tensor

from soundini.method.flow import FlowPairs


@dataclass
class GuidanceContext:
    """The state of a sampling step that guidance terms see.

    The gradient with respect to ``x`` passes through ``pred_xstart`` and ``x_in``. With a latent diffusion model, all three
    are the decoded prediction.

    Args:
        x_in: the input of the image encoder. In the paper it is sqrt(1 - abar) pred_xstart + (1 - sqrt(1 - abar)) x_t.
        generator: random generator for the augmentations of this step.
        guided: indices of the frames that the image encoder sees in this step, or None for all.
        pairs: the optical flow between neighbouring frames, if the pipeline has supplied it.

    Shape:
        ``x``, ``pred_xstart``, ``x_in``: ``[T, 3, H, W]``.
    """

    x: Tensor
    pred_xstart: Tensor
    x_in: Tensor
    t: int
    num_timesteps: int
    generator: torch.Generator
    _memo: dict[int, object] = field(default_factory=dict)
    guided: list[int] | None = None
    pairs: FlowPairs | None = None

    @property
    def progress(self) -> float:
        """Progress (T - t) / T, from 0 for noise to 1 for clean frames."""
        return (self.num_timesteps - self.t) / self.num_timesteps

    def only_guided(self) -> GuidanceContext:
        """Return the context of the frames that the image encoder sees."""
        if (rows := self.guided) is None:
            return self
        frames = {name: getattr(self, name)[rows] for name in ("x", "pred_xstart", "x_in")}
        return replace(self, **frames)

    def once[Value](self, owner: object, compute: Callable[[], Value]) -> Value:
        """Compute a value that several terms share, once per step."""
        key = id(owner)
        if key not in self._memo:
            self._memo[key] = compute()
        return self._memo[key]  # type: ignore[return-value]


class GuidanceTerm(Protocol):
    """A differentiable loss on the frames of a window, independent of the other terms."""

    name: str

    def __call__(self, context: GuidanceContext) -> Tensor:
        """Compute the loss of each frame, ``[T]``. It is 0 where the term does not apply."""
        ...


Loss = Callable[[GuidanceContext], tuple[Tensor, dict[str, Tensor]]]
"""Returns the scalar loss to minimise, and the individual losses by name, for reporting."""
