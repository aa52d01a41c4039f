"""Keep sampled tiles and plates for later edits. They depend on no video."""

import torch

from soundini.config.recipe import Recipe
from soundini.paper.loop.window import WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.stored_sample import StoredSample

_SETTINGS = {"seed", "sampling", "guidance"}


class StoredCanvas(StoredSample):
    def __init__(self, pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> None:
        settings = recipe.model_dump_json(include=_SETTINGS), recipe.region.size
        plan = inputs.indices, inputs.renewal, len(inputs.own_terms)
        prompts = pack.denoiser.read([inputs.phrases[i] for i in inputs.indices])
        tensors = [each for each in vars(inputs).values() if isinstance(each, torch.Tensor)]
        super().__init__(pack, settings, recipe.compute.compile, plan, prompts, tensors)
