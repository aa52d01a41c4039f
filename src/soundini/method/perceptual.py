"""The interface of a perceptual distance such as LPIPS, by which the background loss compares images."""

from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from torch import Tensor


@dataclass(frozen=True)
class PerceptualTarget:
    """Features of fixed images, normalised for a perceptual distance, ``[B, C_k, H_k, W_k]`` for each compared layer."""

    taps: tuple[Tensor, ...]
    size: tuple[int, int]

    def __len__(self) -> int:
        return self.taps[0].shape[0]


@runtime_checkable
class PerceptualDistance(Protocol):
    """Compares images by the features of a network. Differentiable, and 0 for equal images.

    To compare with the same images many times, as a guidance term does with the source, call :meth:`prepare` once and then
    :meth:`distance_to`.
    """

    @property
    def name(self) -> str:
        """Short name for recipes and reports."""
        ...

    def prepare(self, b: Tensor) -> PerceptualTarget:
        """Prepare fixed images ``[B, 3, H, W]`` for :meth:`distance_to`."""
        ...

    def distance_to(
        self, target: PerceptualTarget, a: Tensor, weight: Tensor | None = None
    ) -> Tensor:
        """Compute the distance to prepared images, see :meth:`__call__`."""
        ...

    def __call__(self, a: Tensor, b: Tensor, weight: Tensor | None = None) -> Tensor:
        """Compute the distance of each pair of images from two batches.

        ``weight`` applies to the map of distances, not to the pixels. So pixels with weight 0 still influence their surroundings,
        within the network's receptive field. To ignore a region completely, blank it in both images as well (``a * weight``,
        ``b * weight``), like the paper's background loss.

        Args:
            a: images in [-1, 1]. The distance is differentiable in them, but not in ``b``.
            weight: weight of each pixel in [0, 1], such as ``1 - mask`` for the background, or None for the whole image. If it is
                0 everywhere, the distance is 0.

        Shape:
            ``a``, ``b``: ``[B, 3, H, W]``; ``weight``: ``[B, 1, H, W]``, or ``[1, 1, H, W]`` for all; returns ``[B]``.
        """
        ...
