"""The interface of the paper's image encoder f_v, such as CLIP. The sound losses compare its embeddings with the sound's."""

from __future__ import annotations  # so that inspect.signature works without importing torch

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from torch import Tensor


class EmbedsImages(Protocol):
    """An image encoder.

    Attributes:
        image_size: side in pixels of the images for :meth:`embed_images`.
    """

    image_size: int

    def embed_images(self, images: Tensor) -> Tensor:
        """Embed frames. Differentiable.

        Shape:
            ``images``: ``[B, 3, S, S]`` in [-1, 1] with S = ``image_size``; returns ``[B, dim]`` of unit length.
        """
        ...
