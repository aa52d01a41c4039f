"""A sound encoder without training: embed a sound as CLIP's text embedding of the classes that are heard in it.

The *ear*, soundini's sound classifier, gives each class a probability (its *share*). The table of sounds lists *phrases* for each
class, which describe what an edit shows for it.
"""

from collections.abc import Mapping, Sequence

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.models.joint.paper import ClipSpace, ClipTowers
from soundini.models.joint.protocol import EmbedsText
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import SoundClass

_SHARE_EXPONENT = 4
"""Exponent that sharpens the class probabilities, because guidance by a mixture of many phrases shows none of them clearly."""
_MIN_SHARE = 0.05
"""Minimum sharpened probability of a class, relative to the top class. Weaker classes are dropped."""
_FURTHER_PHRASE_WEIGHT = 0.2
"""Weight of each additional phrase of a class, relative to its first phrase."""


def sharpen_probabilities(shares: np.ndarray, table: Mapping[str, SoundClass]) -> np.ndarray:
    """Sharpen the shares of classes, ``[T, classes]``. Speech and silence win only if nothing else is heard."""
    weights = [1e-2 if row.effect == NO_EFFECT else 1.0 for row in table.values()]
    sharp = (shares * weights / shares.max(1, keepdims=True)) ** _SHARE_EXPONENT
    sharp *= sharp >= _MIN_SHARE * sharp.max(1, keepdims=True)
    return (sharp / sharp.sum(1, keepdims=True)).astype(np.float32)


def embed_phrases(space: EmbedsText, phrases: Sequence[str]) -> Tensor:
    """Return the weighted mean embedding of one class's phrases, ``[dim]``, on the CPU."""
    embeds = space.embed_text([f"a photo of {phrase}" for phrase in phrases]).cpu()
    return F.normalize(embeds[0] + _FURTHER_PHRASE_WEIGHT * embeds[1:].sum(0), dim=0)


class PhraseSpace(ClipSpace):
    """CLIP's image and text encoders, with the ear as the sound encoder."""

    def __init__(self, clip: ClipTowers, ear: Ear) -> None:
        super().__init__(clip)
        self.ear = ear
        self.sample_rate = ear.sample_rate
        self.window_seconds = ear.window_seconds

    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        shares = self.ear(waveform.numpy(force=True), times.numpy(force=True), window_seconds)
        return self.embed_classes(shares, self.ear.table).to(waveform.device)

    def embed_classes(self, shares: np.ndarray, table: Mapping[str, SoundClass]) -> Tensor:
        """Mix the classes' phrase embeddings by their probabilities: ``[T, classes]`` -> ``[T, dim]``, on the CPU."""
        shares = sharpen_probabilities(shares, table)
        mixed = torch.zeros(len(shares), self.dim)
        for column, row in zip(shares.T, table.values(), strict=True):
            if column.any():
                mixed += torch.from_numpy(column)[:, None] * embed_phrases(self, row.phrases)
        return F.normalize(mixed, dim=-1)
