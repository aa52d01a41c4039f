"""Run the pipeline's U-Net within the memory that is free."""

import math
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass

import torch
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from soundini.base.memory import FREE_FRACTION, free_bytes
from soundini.config.presets import load_preset
from soundini.errors import ConfigError
from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.slim import SlimDenoiser
from soundini.paper.loop.footprint import Footprint, footprint
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.stages import PipelineStage, gradient_share

_CPU_BATCH, _SLIM_BATCH = 50_000, 140_000
"""Pixels in a batch on a CPU, usually and for the slim prior. Larger batches are slower there."""


@dataclass(frozen=True)
class BatchedPrior:
    """A prior, with the ways in which it saves memory.

    Args:
        kept: number of frames whose activations are kept for the gradient. The others run again in the backward pass.
        recomputes: whether it also needs gradient checkpointing within the network.
    """

    prior: Prior
    kept: int
    recomputes: bool = False

    def __call__(
        self, x: Tensor, t: int, seed: int, tracked: list[int] | None, skipped: int = 0
    ) -> Tensor:
        """Compute ε_θ(x_t, t), with a gradient for the tracked frames, or for all if that is None.

        Args:
            skipped: number of first frames whose output is not needed, and is 0.
        """

        def run(frames: Tensor) -> Tensor:
            labels = self.prior.class_labels(len(frames), t, seed=seed)
            # Weights that are not frozen would record a graph for the other frames too.
            with torch.set_grad_enabled(frames.requires_grad):
                return self.prior.output(frames, t, labels)

        def in_batches(frames: Tensor) -> list[Tensor]:
            pixels = _SLIM_BATCH if isinstance(self.prior, SlimDenoiser) else _CPU_BATCH
            size = min(self.kept, pixels // x[0, 0].numel()) if x.is_cpu else self.kept
            return [run(batch) for batch in frames.split(max(1, size)) if len(batch)]

        tracked = [i for i in tracked or range(len(x)) if i >= skipped]
        if not (x.requires_grad and torch.is_grad_enabled()):
            tracked = []
        others = sorted(set(range(skipped, len(x))) - set(tracked))
        outputs = in_batches(x.detach()[others]) if others else []
        outputs += [checkpoint(run, x[[i]], use_reentrant=False) for i in tracked[self.kept :]]
        # These come last, so that the backward pass frees them before it recomputes the others.
        outputs += in_batches(x[tracked[: self.kept]]) if tracked else []
        order = [*others, *tracked[self.kept :], *tracked[: self.kept]]
        output = torch.cat(outputs)[torch.tensor(order).argsort().tolist()]
        return torch.cat([torch.zeros_like(output[:skipped]), output]) if skipped else output

    def checkpointing(self) -> AbstractContextManager[None]:
        if self.recomputes and isinstance(self.prior, UNetDenoiser):
            return self.prior.recomputing(True)
        return nullcontext()


def most_frames(taken: Footprint, free: float) -> int:
    return math.floor((free - taken.network_recomputed) / taken.losses)


@torch.enable_grad()
def fit_network(
    pack: ModelPack, config: PipelineConfig, stages: list[PipelineStage], frames: int
) -> BatchedPrior:
    """Choose the fastest way to run the prior that fits into memory, or refuse so many frames."""
    recipe = load_preset("paper").replace(
        guidance__augment__views=config.views.views,
        guidance__augment__size=config.views.size,
        guidance__perceptual=config.perceptual,
    )
    size, share = stages[-1].size, gradient_share(stages)
    taken = footprint(pack, recipe, size, recompute=False).with_gradient_at(share)
    free = FREE_FRACTION * free_bytes(pack.device)
    left = free - frames * taken.losses
    if left >= (each := max(taken.network, taken.working, 1)):
        return BatchedPrior(pack.denoiser, min(frames, int(left // each)))
    taken = footprint(pack, recipe, size).with_gradient_at(share)
    if left >= taken.network_recomputed:
        return BatchedPrior(pack.denoiser, 0, recomputes=True)
    if (most := most_frames(taken, free)) < 1:
        raise ConfigError(
            "not even one frame fits into memory; lower config.size, or use dtype=torch.float16 on a GPU"
        )
    raise ConfigError(
        "{count} frames do not fit into memory together; give at most {most}, or use edit_file, which takes any length",
        count=frames,
        most=most,
    )
