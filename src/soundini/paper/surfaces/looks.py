"""Targets for sampling in CLIP's space, and the look and the finish that are nearest to one."""

from collections.abc import Iterable
from functools import cached_property, lru_cache
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.hearing.table import Look
from soundini.materials.finishes import FINISHES
from soundini.materials.looks import LOOKS, SKY, ShownLooks
from soundini.materials.shader import Finish
from soundini.paper.joint.protocol import EmbedsText
from soundini.paper.state_files import read_state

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
LOUD = ("intense, dramatic and powerful", "a huge bright burst", "a dazzling flash")
QUIET = ("faint, calm and gentle", "a tiny dim trace", "quiet and subdued")
SWING = 0.3
"""Distance by which a target moves towards the first of these at a hit, and towards the second as its sound dies away."""
LAND = (
    "trees",
    "houses in a village",
    "a green field",
    "a city skyline",
    "a landscape with a horizon",
)
OPEN_SKY = ("the sky", "clouds seen from below")
NO_LAND = 0.3
"""Distance by which the target of a sky moves from the first of these to the second."""
MEAN_PHOTOGRAPH = Path(__file__).with_name("mean_photograph.safetensors")
"""What the embeddings of all photographs have in common. ``bench/mean_photograph.py`` writes it."""
CAPTION = 0.8
"""Fraction that is removed from a target of what all phrases have in common. It says "a caption", and no picture can show it."""
PHOTOGRAPH = 0.42
"""Least cosine between a target and the mean photograph. Words have half of that."""
REALISM = 0.5
"""Weight of the direction from artworks to photographs in a target."""
SHARPNESS = 25.0
"""Inverse temperature of the softmax over the phrases."""
KEPT_TEXTS = 64
BOLT = "forked lightning, a long thin jagged bolt"


class Looks:
    def __init__(self, space: EmbedsText) -> None:
        self._embedded = lru_cache(KEPT_TEXTS)(lambda *texts: space.embed_text(texts).cpu())
        phrases = [(i, text) for i, look in enumerate(LOOKS.values()) for text in look.phrases]
        embeds = self._embed(text for _, text in phrases)
        photographs, artworks = (space.embed_text(t).cpu().mean(0) for t in (PHOTOGRAPHS, ARTWORKS))
        self._caption = F.normalize(embeds.mean(0), dim=0)
        self._photograph = read_state(MEAN_PHOTOGRAPH)["mean"].clone()
        self._realism = photographs - artworks
        common = torch.stack([self._caption, self._photograph, self._realism], 1)
        self._common = torch.linalg.qr(common).Q
        self._phrases = self._distinct(embeds)
        self._members = F.one_hot(torch.tensor([i for i, _ in phrases])).float()

    def embed_words(self, words: str) -> Tensor:
        """Embed a description in several wordings, ``[D]``."""
        embeds = self._embedded(*(template.format(words) for template in TEMPLATES))
        return F.normalize(embeds.mean(0), dim=0)

    def targets(self, embeds: Tensor) -> Tensor:
        """Turn embeddings ``[T, D]`` of sounds or words into targets that lead to photographs rather than paintings."""
        caption = CAPTION * (embeds @ self._caption)[:, None] * self._caption
        missing = (PHOTOGRAPH - embeds @ self._photograph).clamp(min=0)
        photograph = missing[:, None] * self._photograph
        return F.normalize(embeds - caption + photograph + REALISM * self._realism, dim=-1)

    def by_intensity(self, targets: Tensor, intensity: np.ndarray) -> Tensor:
        """Move targets ``[T, D]`` towards a faint picture or a violent one, by an intensity in [-1, 1] for each."""
        louder = self._distinct(self._embedded(*LOUD).mean(0) - self._embedded(*QUIET).mean(0))
        return F.normalize(targets + SWING * torch.tensor(intensity).float()[:, None] * louder)

    def without_land(self, targets: Tensor, looks: Iterable[Look]) -> Tensor:
        """Move the targets ``[T, D]`` of skies away from the land that photographs show below them."""
        land = self._distinct(self._embed(LAND).mean(0) - self._embed(OPEN_SKY).mean(0))
        is_sky = torch.tensor([look.parts[:1] == SKY for look in looks])
        return F.normalize(targets - NO_LAND * is_sky[:, None] * land)

    def likeness(self, embeds: Tensor, phrases: Iterable[str]) -> Tensor:
        """Return the cosines of embeddings ``[T, D]`` with phrases, apart from what all have in common, ``[T, phrases]``."""
        return self.mutual_likeness(embeds, self._embed(phrases))

    def mutual_likeness(self, embeds: Tensor, others: Tensor) -> Tensor:
        """Return the same of two sets of embeddings, ``[T, others]``."""
        return self._distinct(embeds) @ self._distinct(others).T

    def shown(self, embeds: Tensor) -> ShownLooks:
        """Give embeddings ``[T, D]`` those of :data:`~soundini.materials.looks.LOOKS` that are nearest."""
        likeness = self._distinct(embeds) @ self._phrases.T
        return ShownLooks(LOOKS, (torch.softmax(SHARPNESS * likeness, -1) @ self._members).numpy())

    def finish(self, stuff: str) -> Finish:
        """Return the finish of the material that is nearest to a description."""
        finishes, phrases = self._finishes
        return finishes[int((phrases @ self._distinct(self._embed([stuff]))[0]).argmax())]

    @cached_property
    def _finishes(self) -> tuple[list[Finish], Tensor]:
        rows = [(finish, text) for finish in FINISHES.values() for text in finish.phrases]
        return [finish for finish, _ in rows], self._distinct(self._embed(text for _, text in rows))

    def _embed(self, phrases: Iterable[str]) -> Tensor:
        return self._embedded(*(TEMPLATES[0].format(text) for text in phrases))

    def _distinct(self, embeds: Tensor) -> Tensor:
        return F.normalize(embeds - embeds @ self._common @ self._common.T, dim=-1)
