"""The sound encoder of the default edit (the paper's f_s): a small trained head that maps a sound into CLIP's space.

Its inputs are the frozen features and the class probabilities (*shares*) of the *ear*, which is soundini's sound classifier.
Each class has *phrases*, short texts that describe what an edit shows for that sound.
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
"""Scale of the learned residual, so that the output stays near the class embeddings early in training."""
_CONTEXT_SECONDS = 2.0
"""The ear's features are averaged over this many seconds on either side of each time."""


class SoundHead(nn.Module):
    """Sums the class embeddings, weighted by probability, and adds a residual that an MLP predicts from the features.

    Attributes:
        projection: a matrix that standardises the features, after ``mean`` is subtracted.
        names: the class embeddings, which are CLIP's text embeddings of the phrases. Only the MLP's two layers are trained.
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
        class_mix = F.normalize(shares @ self.names, dim=-1)
        return F.normalize(class_mix + _RESIDUAL_SCALE * self.out(hidden), dim=-1)


class HeadSpace(PhraseSpace):
    """CLIP with our trained sound encoder. Sound classes that a user specifies are still embedded by their phrases.

    Phrases can be changed without training, so a user's own rows of the table take effect too.
    """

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
        """Embed the sound around each time. Features are never averaged across a change of sound.

        Args:
            window_seconds: the radius of the averaging, in seconds on either side of each time.
        """
        samples, seconds = waveform.numpy(force=True), times.numpy(force=True)
        shares = sharpen_probabilities(self.ear(samples, seconds), self.ear.table)
        return self.embed_heard(shares, samples, seconds, window_seconds).to(waveform.device)

    def embed_heard(
        self, shares: np.ndarray, samples: np.ndarray, times: np.ndarray, reach: float | None
    ) -> Tensor:
        """Embed a sound with known class probabilities ``[T, classes]``, on the CPU. ``reach`` is the averaging radius."""
        features = self.ear.features_at(samples, times, reach or _CONTEXT_SECONDS)
        return self.head(*map(self.head.mean.new_tensor, (features, shares))).cpu()


def builtin_space(name: str, clip: ClipTowers) -> PhraseSpace:
    """Combine a loaded CLIP with one of the built-in sound encoders, ``soundini_head`` or ``soundini_audio``."""
    if name == SOUND_HEAD:
        return HeadSpace(clip, embedded_ear(), converted_file(name))
    return PhraseSpace(clip, embedded_ear())
