"""Our sound encoder f_s: a trained head that maps the frozen features of the tagger and of Whisper into CLIP's space."""

from itertools import pairwise
from pathlib import Path
from typing import Self

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.hearing.changes import find_changes
from soundini.hearing.tagger import MOMENT_SECONDS, Tagger, embedded_tagger, hann_sums
from soundini.models.listeners import second_ear
from soundini.models.store import SOUND_HEAD, converted_file, has_second_ear
from soundini.paper.joint.paper import ClipTowers
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.state_files import loading, read_state

_RESIDUAL = 0.03
"""Factor on the output of the hidden layer, so that early steps stay near the names of the classes."""
_REACH = 1.0
"""Seconds on either side of a moment whose windows are averaged."""


class SoundHead(nn.Module):
    """Mixes the names of the classes by their probabilities, and adds what a hidden layer reads in all features.

    Attributes:
        projection: to the principal components of the features, less their ``mean``.
        names: their embeddings less the mean one. Only the two layers are trained.
    """

    mean: Tensor
    projection: Tensor
    names: Tensor

    def __init__(self, mean: Tensor, projection: Tensor, names: Tensor, width: int) -> None:
        super().__init__()
        self.register_buffer("mean", mean)
        self.register_buffer("projection", projection)
        self.register_buffer("names", names)
        self.hidden = nn.Linear(projection.shape[1], width)
        self.out = nn.Linear(width, names.shape[1])

    @classmethod
    def from_file(cls, path: Path) -> Self:
        with loading("the sound encoder", path, "delete it, or train it again"):
            state = {name: value.float() for name, value in read_state(path).items()}
            with torch.device("meta"):
                head = cls(
                    state["mean"], state["projection"], state["names"], len(state["hidden.bias"])
                )
            head.load_state_dict(state, assign=True)
        return head.requires_grad_(False)

    def project(self, features: Tensor) -> tuple[Tensor, Tensor]:
        """Return the components and the probabilities of :meth:`~soundini.hearing.second_ear.SecondEar.features`."""
        features, probabilities = features.tensor_split([len(self.mean)], -1)
        return (features - self.mean) @ self.projection, probabilities

    def forward(self, components: Tensor, probabilities: Tensor, dropout: float = 0.0) -> Tensor:
        hidden = F.dropout(F.gelu(self.hidden(F.dropout(components, dropout))), dropout)
        named = F.normalize(probabilities @ self.names, dim=-1)
        return F.normalize(named + _RESIDUAL * self.out(hidden), dim=-1)


class HeadSpace(PhraseSpace):
    """CLIP's towers, with our trained sound encoder. The phrases remain for sounds that a user names."""

    def __init__(self, clip: ClipTowers, tagger: Tagger, head: Path) -> None:
        super().__init__(clip, tagger)
        self.head = SoundHead.from_file(head)
        self.window_seconds = 10.0
        # Without Whisper it still loads, so that an edit can go on with the phrases.
        self._ear = second_ear() if has_second_ear() else None

    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        """Embed a window of 3 s that slides between sudden changes, and never across one.

        Args:
            window_seconds: how far on either side these windows are averaged.
        """
        samples, seconds = waveform.numpy(force=True), times.cpu()
        changes = find_changes(samples)
        parts = torch.bucketize(seconds * self.sample_rate, torch.tensor(changes[1:-1]), right=True)
        z = torch.zeros(len(times), self.dim)
        for number, (first, stop) in enumerate(pairwise(changes)):
            if (rows := parts == number).any():
                moments = self._embed_moments(samples[first:stop], window_seconds or _REACH)
                at = (seconds[rows] - first / self.sample_rate) / MOMENT_SECONDS
                at = at.float().clamp(0, len(moments) - 1)
                z[rows] = moments[at.long()].lerp(moments[at.ceil().long()], at.frac()[:, None])
        return F.normalize(z).to(waveform.device)

    def _embed_moments(self, samples: np.ndarray, seconds: float) -> Tensor:
        features, weights = (self._ear or second_ear()).features(samples)
        z = self.head(*self.head.project(torch.from_numpy(features).to(self.head.mean)))
        sums = hann_sums(z.numpy(force=True) * weights[:, None], round(seconds / MOMENT_SECONDS))
        return F.normalize(torch.from_numpy(sums)).float()


def own_space(name: str, clip: ClipTowers) -> PhraseSpace:
    """Build the joint space of ``soundini_head`` or ``soundini_audio`` around a loaded CLIP."""
    if name == SOUND_HEAD:
        return HeadSpace(clip, embedded_tagger(), converted_file(name))
    return PhraseSpace(clip, embedded_tagger())
