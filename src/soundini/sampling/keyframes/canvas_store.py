"""Keep sampled tiles and plates for later edits. They depend on no video."""

import hashlib

import torch

from soundini import __version__
from soundini.config.recipe import Recipe
from soundini.paper.loop.window import WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.store import FinishedWindow
from soundini.scene.store import StoredArrays

_SETTINGS = {"seed", "sampling", "guidance", "compute"}


class StoredCanvas(StoredArrays):
    """The result of a window, under a hash of all that sampling is given."""

    def __init__(self, pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> None:
        prior = pack.denoiser
        types = getattr(prior, "autocast", None), next(prior.parameters()).dtype
        machine = __version__, torch.__version__, torch.get_num_threads(), pack.device, types
        models = pack.name, pack.weight_hashes(), prior.prediction_type
        settings = recipe.model_dump_json(include=_SETTINGS), recipe.region.size
        plan = inputs.indices, inputs.renewal, len(inputs.own_terms)
        digest = hashlib.blake2b(repr((machine, models, settings, plan)).encode(), digest_size=12)
        prompts = prior.read([inputs.phrases[i] for i in inputs.indices])
        for value in (*vars(inputs).values(), prompts, prior.schedule.alphas_cumprod):
            if isinstance(value, torch.Tensor):
                digest.update(value.float().numpy(force=True).tobytes())
        self._hash = digest.hexdigest()
        super().__init__()

    def _present_name(self) -> str:
        return f"canvas-{self._hash}"

    def load_window(self) -> FinishedWindow | None:
        if (found := self.load("window")) is None:
            return None
        return FinishedWindow(found[0]["canvas"], dict(found[1]))

    def save_window(self, window: FinishedWindow) -> None:
        self.save("window", {"canvas": window.result}, list(window.losses.items()))
