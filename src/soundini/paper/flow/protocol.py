"""The protocol of an optical-flow estimator."""

from typing import Protocol, runtime_checkable

from torch import Tensor


@runtime_checkable
class FlowEstimator(Protocol):
    """Estimates the motion from one batch of frames to another.

    If ``differentiable`` is false, guidance terms must estimate the flow once on the source, not on the predicted clean frames.
    """

    @property
    def name(self) -> str:
        """Short name for reports."""
        ...

    @property
    def differentiable(self) -> bool:
        """Whether the flow is differentiable in the frames."""
        ...

    def __call__(self, frames_a: Tensor, frames_b: Tensor) -> Tensor:
        """Estimate the flow in pixels.

        Pixel p of ``frames_a[k]`` is at ``p + flow[k, :, p]`` in ``frames_b[k]``.

        Shape:
            ``frames_a``, ``frames_b``: ``[B, 3, H, W]`` in [-1, 1]; returns ``[B, 2, H, W]`` with their device and dtype.
        """
        ...


@runtime_checkable
class EstimatesNeighbours(FlowEstimator, Protocol):
    """An estimator that is faster for all neighbours of a window together than for one pair after the other."""

    def between_neighbours(self, frames: Tensor, batch_size: int) -> tuple[Tensor, Tensor]:
        """Estimate the forward and backward flow, ``[T-1, 2, H, W]`` each, of frames ``[T, 3, H, W]``."""
        ...
