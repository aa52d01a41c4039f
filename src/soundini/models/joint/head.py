"""The sound encoder of the default edit (the paper's f_s): a small trained head that maps a sound into CLIP's space.

Its inputs are the frozen features and the class probabilities (*shares*) of the *ear*, which is soundini's sound classifier. The
*phrases* of a class are the texts that describe what an edit shows for it.
"""

from pathlib import Path
from typing import Self

import numpy as np
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.errors import ModelError
from soundini.models.joint.paper import ClipTowers
from soundini.models.joint.phrases import PhraseSpace, sharpen_probabilities
from soundini.models.state_files import loading, read_state, without_weights
from soundini.models.store import SOUND_HEAD, converted_file
from soundini.sound.hearing.ear import Ear, embedded_ear

_RESIDUAL_SCALE = 0.03
"""Factor on the output of the hidden layer, so that early steps stay near the vectors of the classes."""
_CONTEXT_SECONDS = 2.0
"""Seconds on either side of a moment whose windows are averaged."""


class SoundHead(nn.Module):
    """Mixes a vector for each class by its share, and adds what a hidden layer reads in the features.

    Attributes:
        projection: standardises the features, less their ``mean``.
        names: the vectors of the classes, which are their phrases in CLIP. Only the two layers are trained.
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
            with without_weights():
                head = cls(
                    state["mean"], state["projection"], state["names"], len(state["hidden.bias"])
                )
            head.load_state_dict(state, assign=True)
        return head.requires_grad_(False)

    def forward(self, features: Tensor, shares: Tensor, dropout: float = 0.0) -> Tensor:
        components = (features - self.mean) @ self.projection
        hidden = F.dropout(F.gelu(self.hidden(F.dropout(components, dropout))), dropout)
        of_classes = F.normalize(shares @ self.names, dim=-1)
        return F.normalize(of_classes + _RESIDUAL_SCALE * self.out(hidden), dim=-1)


class HeadSpace(PhraseSpace):
    """CLIP's towers, with our trained sound encoder. The phrases remain for sounds that a user names."""

    def __init__(self, clip: ClipTowers, ear: Ear, head: Path) -> None:
        super().__init__(clip, ear)
        self.head = SoundHead.from_file(head)
        if len(self.head.mean) != ear.feature_count:
            raise ModelError(
                "{file} was trained on the features of another ear; delete it, or train it again",
                file=head,
            )

    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        """Embed the windows around each time, and none beyond a change of sound.

        Args:
            window_seconds: how far on either side these windows are averaged.
        """
        samples, seconds = waveform.numpy(force=True), times.numpy(force=True)
        shares = sharpen_probabilities(self.ear(samples, seconds), self.ear.table)
        return self.embed_heard(shares, samples, seconds, window_seconds).to(waveform.device)

    def embed_heard(
        self, shares: np.ndarray, samples: np.ndarray, times: np.ndarray, reach: float | None
    ) -> Tensor:
        """Embed a sound whose classes are already decided, ``[T, classes]``. The result is on the CPU."""
        features = self.ear.features_at(samples, times, reach or _CONTEXT_SECONDS)
        return self.head(*map(self.head.mean.new_tensor, (features, shares))).cpu()


def own_space(name: str, clip: ClipTowers) -> PhraseSpace:
    """Build the joint space of ``soundini_head`` or ``soundini_audio`` around a loaded CLIP."""
    if name == SOUND_HEAD:
        return HeadSpace(clip, embedded_ear(), converted_file(name))
    return PhraseSpace(clip, embedded_ear())
