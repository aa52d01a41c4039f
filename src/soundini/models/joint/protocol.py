"""The interfaces of a *joint space*: encoders that embed sounds and images so that their cosine measures how well they match.

Every sound encoder implements :class:`JointSpace`, including a user's own. The other protocols are optional capabilities.
"""

from __future__ import annotations  # so that inspect.signature works without importing torch

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from soundini.method.encoder import EmbedsImages

if TYPE_CHECKING:
    from torch import Tensor, nn


@runtime_checkable
class JointSpace(EmbedsImages, Protocol):
    """A common space of images and sounds, in which the cosine measures how well they match.

    To be guided by a text, it also needs ``embed_text``. Otherwise, CLIP chooses the kind of sound that the text describes.

    Attributes:
        dim: length of an embedding.
        sample_rate: sample rate in Hz of the sound for :meth:`embed_sound`.
        window_seconds: length of the sound on which one embedding depends.
    """

    dim: int
    sample_rate: int
    window_seconds: float

    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        """Embed the sound around each of the given times.

        Args:
            waveform: the whole clip, mono at ``sample_rate``. Its level is not normalised, because loudness matters.
            times: centres of the windows in seconds from the start of ``waveform``.
            window_seconds: length of the sound on which one embedding depends, or None for :attr:`window_seconds`.

        Shape:
            ``waveform``: ``[samples]``; ``times``: ``[T]``, on any device; returns ``[T, dim]`` of unit length, on the device of
            ``waveform``.
        """
        ...


@runtime_checkable
class NamesSounds(Protocol):
    """A joint space that can classify sounds."""

    def name_sounds(self, sound_embeds: Tensor) -> list[dict[str, float]]:
        """Return the classes' probabilities for embeddings ``[T, dim]``."""
        ...


@runtime_checkable
class KnowsSoundClasses(Protocol):
    """A joint space that can embed its classes without a sound."""

    @property
    def sound_classes(self) -> tuple[str, ...]:
        """Names of the classes."""
        ...

    def embed_shares(self, shares: Tensor) -> Tensor:
        """Embed mixtures of the classes.

        This is the inverse of :meth:`NamesSounds.name_sounds`, except for very small shares.

        Args:
            shares: probability of each class, in the order of :attr:`sound_classes`. Each row adds up to 1.

        Shape:
            ``shares``: ``[N, classes]``; returns ``[N, dim]`` of unit length.
        """
        ...


@runtime_checkable
class EmbedsText(EmbedsImages, Protocol):
    """A space of images and texts."""

    def embed_text(self, texts: Sequence[str]) -> Tensor:
        """Embed texts in the same space, as ``[len(texts), dim]`` of unit length."""
        ...


@runtime_checkable
class OffloadsTowers(Protocol):
    """A joint space that can free device memory."""

    def offloadable(self) -> list[nn.Module]:
        """List the networks that :meth:`offload` moves."""
        ...

    def offload(self) -> None:
        """Move the sound and text towers to the CPU until they are used."""
        ...
