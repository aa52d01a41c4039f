"""Turn CLIP embeddings of sounds and words into *targets*, the vectors towards which guidance pulls the frames.

Raw text embeddings lead to paintings and letters, so a target is moved towards photographs. The *distinct* part of an embedding
is what remains without the directions that all captions and photographs share. A *look* is a kind of material, such as flames.
"""

from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.models.joint.protocol import EmbedsText
from soundini.models.state_files import read_state
from soundini.sound.hearing.looks import LOOKS

TEMPLATES = ("a photo of {}", "{}", "a close-up photo of {}")
PHOTOGRAPHS = ("a photo", "a sharp photograph", "a realistic photo")
ARTWORKS = (
    "an abstract painting",
    "a psychedelic fractal pattern",
    "digital art, an illustration",
    "a blurry image",
    "written text, letters",
    "a drawing",
)
MEAN_PHOTOGRAPH = Path(__file__).with_name("mean_photograph.safetensors")
"""The mean CLIP embedding of photographs. ``bench/mean_photograph.py`` writes it."""
_CAPTION_REMOVAL = 0.8
"""Fraction of a target's component along the mean caption that is removed. No image can match that direction."""
_MIN_PHOTOGRAPH_COSINE = 0.42
"""An embedding is moved towards the mean photograph until their cosine reaches this. Text embeddings start at about half."""
_REALISM_WEIGHT = 0.5
"""Weight of the direction from artworks to photographs in a target."""
_INVERSE_TEMPERATURE = 25.0
"""Inverse temperature of the softmax over the phrases."""
_DISTINCT_LENGTH = 0.75
"""Typical norm of the distinct part of a phrase's embedding, relative to the norm of the shared part."""
HUES = ("grey", "red", "orange", "yellow", "green", "turquoise", "blue", "purple", "brown")
_CACHED_TEXTS = 64
BOLT = "forked lightning, a long thin jagged bolt"
"""The phrase that guides a flash of lightning."""


class Looks:
    """Embeds phrases in a joint space, and compares embeddings by their distinct parts."""

    def __init__(self, space: EmbedsText) -> None:
        self._embed = lru_cache(_CACHED_TEXTS)(lambda *texts: space.embed_text(texts).cpu())
        phrases = [(i, text) for i, look in enumerate(LOOKS.values()) for text in look.phrases]
        embeds = self.embed_captions(text for _, text in phrases)
        photographs, artworks = (space.embed_text(t).cpu().mean(0) for t in (PHOTOGRAPHS, ARTWORKS))
        self._caption = F.normalize(embeds.mean(0), dim=0)
        self._photograph = read_state(MEAN_PHOTOGRAPH)["mean"].clone()
        self._realism = photographs - artworks
        common = torch.stack([self._caption, self._photograph, self._realism], 1)
        self._common = torch.linalg.qr(common).Q
        self._phrases = self.distinct(embeds)
        self._members = F.one_hot(torch.tensor([i for i, _ in phrases])).float()

    def embed_words(self, words: str) -> Tensor:
        """Return the mean embedding of a description over the prompt ``TEMPLATES``, ``[D]``."""
        embeds = self._embed(*(template.format(words) for template in TEMPLATES))
        return F.normalize(embeds.mean(0), dim=0)

    def targets(self, embeds: Tensor) -> Tensor:
        """Turn embeddings ``[T, D]`` of sounds or words into targets that lead to photographs rather than paintings."""
        caption = _CAPTION_REMOVAL * (embeds @ self._caption)[:, None] * self._caption
        missing = (_MIN_PHOTOGRAPH_COSINE - embeds @ self._photograph).clamp(min=0)
        photograph = missing[:, None] * self._photograph
        return F.normalize(embeds - caption + photograph + _REALISM_WEIGHT * self._realism, dim=-1)

    def direction(self, towards: Iterable[str], away: Iterable[str]) -> Tensor:
        """Return the unit vector from the mean of the captions ``away`` to the mean of the captions ``towards``, ``[D]``."""
        return self.distinct(self._embed(*towards).mean(0) - self._embed(*away).mean(0))

    def colourless(self, direction: Tensor) -> Tensor:
        """Project the subspace of hues out of a direction, so that it does not favour any colour."""
        hues = self.embed_captions(f"something {name}" for name in HUES)
        span = torch.linalg.qr((hues[1:] - hues[0]).T).Q
        return F.normalize(direction - direction @ span @ span.T, dim=-1)

    def likeness(self, embeds: Tensor, phrases: Iterable[str]) -> Tensor:
        """Return the cosines between the distinct parts of embeddings ``[T, D]`` and of phrases, ``[T, phrases]``."""
        return self.mutual_likeness(embeds, self.embed_captions(phrases))

    def mutual_likeness(self, embeds: Tensor, others: Tensor) -> Tensor:
        """Return the cosines between the distinct parts of two sets of embeddings, ``[T, others]``."""
        return self.distinct(embeds) @ self.distinct(others).T

    def nearest(self, embeds: Tensor) -> np.ndarray:
        """Classify embeddings ``[T, D]``, and return the probability of each of :data:`~soundini.sound.hearing.looks.LOOKS`."""
        likeness = self.distinct(embeds) @ self._phrases.T
        return (torch.softmax(_INVERSE_TEMPERATURE * likeness, -1) @ self._members).numpy()

    def embed_captions(self, phrases: Iterable[str]) -> Tensor:
        return self._embed(*(TEMPLATES[0].format(text) for text in phrases))

    def as_captions(self, embeds: Tensor) -> Tensor:
        """Add the mean caption to the distinct part of sound embeddings, so that they mix and guide like text embeddings."""
        return F.normalize(self._caption + _DISTINCT_LENGTH * self.distinct(embeds), dim=-1)

    def distinct(self, embeds: Tensor) -> Tensor:
        """Project out the directions that all captions and photographs share, and normalise the rest."""
        return F.normalize(embeds - embeds @ self._common @ self._common.T, dim=-1)
