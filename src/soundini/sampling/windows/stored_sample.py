"""Cache the result of sampling a window on disk, so that an edit which only changes the compositing need not sample again."""

from pathlib import Path

import torch

from soundini.base.store import StoredClip
from soundini.models.packs.pack import ModelPack
from soundini.models.stored import StoredResults, digest_of
from soundini.sampling.windows.store import FinishedWindow


def models_of(pack: ModelPack) -> object:
    """Return values that identify the networks of a pack and their precision, for a hash."""
    prior = pack.denoiser
    weights = next(prior.parameters())
    device = weights.device  # canonical, whereas the pack's may be cuda or cuda:0
    autocast = torch.is_autocast_enabled(device.type) and torch.get_autocast_dtype(device.type)
    types = getattr(prior, "autocast", None), weights.dtype, autocast
    # A caller may have fine-tuned the prior since it was loaded.
    sums = torch.stack([each.sum(dtype=torch.float32) for each in prior.parameters()])
    prediction = prior.prediction_type, prior.schedule.alphas_cumprod
    return pack.name, pack.weight_hashes(), sums, pack.flow.name, device, types, prediction


class StoredSample:
    """The cache entry of one window's result, keyed by a hash of the models and of all inputs of the denoising loop.

    Batch sizes and other memory settings are not part of the key, because they only change the rounding.

    Args:
        video: the source file, if the sample contains its pixels. The entry then uses that clip's quota, and is deleted with it.
    """

    def __init__(self, pack: ModelPack, *given: object, video: Path | None = None) -> None:
        self._key = digest_of(models_of(pack), given)
        self._stored = StoredClip(video, "samples") if video else StoredResults(self._key)

    @property
    def file(self) -> Path:
        return self._stored.path_of(self._key)

    def load_window(self) -> FinishedWindow | None:
        if (found := self._stored.load(self._key)) is None:
            return None
        seam, losses = found
        return FinishedWindow(seam.pop("result"), dict(losses), seam=seam)

    def save_window(self, window: FinishedWindow) -> None:
        arrays = {**window.seam, "result": window.result}
        self._stored.save(self._key, arrays, [*window.losses.items()])
