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
    device = weights.device  # unlike that of the pack, it has one spelling
    autocast = torch.is_autocast_enabled(device.type) and torch.get_autocast_dtype(device.type)
    types = getattr(prior, "autocast", None), weights.dtype, autocast
    # A program may have trained the prior since it was read.
    sums = torch.stack([each.sum(dtype=torch.float32) for each in prior.parameters()])
    prediction = prior.prediction_type, prior.schedule.alphas_cumprod
    return pack.name, pack.weight_hashes(), sums, pack.flow.name, device, types, prediction


class StoredSample:
    """The result of a window, under a hash of its models and of all that its loop is given.

    How the work is divided to fit into memory is no part of that, because it only changes the rounding.

    Args:
        video: the file whose pixels it holds. It then counts towards that clip's share of the store, and is forgotten with it.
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
