"""Run the prior on the frames of a window in batches, and choose the batch size that fits into the free memory."""

import math
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from itertools import batched

import torch
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from soundini.base.memory import FREE_FRACTION, free_bytes
from soundini.errors import ConfigError
from soundini.method.prior import ClassLabel, Prior
from soundini.models.packs.pack import ModelPack
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.models.priors.slim import SlimDenoiser
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint, footprint
from soundini.sampling.pipeline.stages import PipelineStage, gradient_share
from soundini.sampling.pipeline.timeline import Timeline

# On a CPU, larger batches are slower.
_CPU_BATCH_PIXELS = 50_000
_SLIM_CPU_BATCH_PIXELS = 140_000


@dataclass(frozen=True)
class BatchedPrior:
    """A prior that takes its frames in batches, to save memory.

    Args:
        kept: number of frames whose activations are kept for the gradient. The others run again in the backward pass.
        recomputes: whether gradient checkpointing within the network is needed too.
        condition: the embedded prompt or sound of each frame, if the prior takes one.
        seen: the source and the mask of each frame as input channels, for an inpainting prior.
    """

    prior: Prior
    kept: int
    recomputes: bool = False
    label: ClassLabel = "random"
    condition: Tensor | None = None
    seen: Tensor | None = None

    def conditioned(
        self, timeline: Timeline, source: Tensor, m: Tensor, config: PipelineConfig
    ) -> BatchedPrior:
        """Return a copy with the prior's conditioning: the prompts or sound embeddings, and the source frames."""
        prior, z = self.prior, timeline.targets
        prior.cfg_scale = config.cfg_scale
        condition = prior.read([{text: 1.0} if text else {} for text in timeline.prompts.tolist()])
        if prior.condition_dim == z.shape[1]:
            condition = z
        seen = prior.see(source, m) if prior.sees_source else None
        return replace(self, label=config.class_label, condition=condition, seen=seen)

    def __call__(
        self, x: Tensor, t: int, seed: int, tracked: list[int] | None, skipped: int = 0
    ) -> Tensor:
        """Compute ε_θ(x_t, t), with a gradient for the tracked frames, or for all if that is None.

        Args:
            skipped: number of leading frames that are not computed. Their output is 0.
        """

        def run(frames: Tensor, rows: list[int]) -> Tensor:
            condition, seen = (x if x is None else x[rows] for x in (self.condition, self.seen))
            if self.prior.num_classes is not None:
                condition = self.prior.class_labels(len(frames), t, self.label, seed)
            # Weights that are not frozen would record a graph for the other frames too.
            with torch.set_grad_enabled(frames.requires_grad):
                return self.prior.output(frames, t, condition, seen)

        def in_batches(frames: Tensor, rows: list[int]) -> list[Tensor]:
            is_slim = isinstance(self.prior, SlimDenoiser)
            pixels = _SLIM_CPU_BATCH_PIXELS if is_slim else _CPU_BATCH_PIXELS
            size = min(self.kept, pixels // x[0, 0].numel()) if x.is_cpu else self.kept
            batches = map(list, batched(rows, max(1, size), strict=False))
            return [run(frames[batch], batch) for batch in batches]

        tracked = [i for i in tracked or range(len(x)) if i >= skipped]
        if not (x.requires_grad and torch.is_grad_enabled()):
            tracked = []
        others = sorted(set(range(skipped, len(x))) - set(tracked))
        outputs = in_batches(x.detach(), others)
        outputs += [checkpoint(run, x[[i]], [i], use_reentrant=False) for i in tracked[self.kept :]]
        # These come last, so that the backward pass frees them before it recomputes the others.
        outputs += in_batches(x, tracked[: self.kept])
        order = [*others, *tracked[self.kept :], *tracked[: self.kept]]
        output = torch.cat(outputs)[torch.tensor(order).argsort().tolist()]
        return torch.cat([torch.zeros_like(output[:skipped]), output]) if skipped else output

    def checkpointing(self) -> AbstractContextManager[None]:
        if self.recomputes and isinstance(self.prior, UNetDenoiser):
            return self.prior.recomputing(True)
        return nullcontext()


def most_frames(usage: Footprint, free: float) -> int:
    """Return the maximum number of frames that fit into ``free`` bytes, with all memory savings on."""
    return math.floor((free - usage.network_recomputed - usage.decoding) / usage.losses)


@torch.enable_grad()
def fit_network(
    pack: ModelPack, config: PipelineConfig, stages: list[PipelineStage], frames: int
) -> BatchedPrior:
    """Choose the fastest way to run the prior that fits into memory. Raise an error if there are too many frames."""
    size, share = stages[-1].size, gradient_share(stages)
    usage = footprint(pack, config, size, recompute=False).with_gradient_at(share)
    free = FREE_FRACTION * free_bytes(pack.device)
    spare = free - frames * usage.losses - usage.decoding
    if spare >= (per_frame := max(usage.network, usage.working, 1)):
        return BatchedPrior(pack.denoiser, min(frames, int(spare // per_frame)))
    usage = footprint(pack, config, size).with_gradient_at(share)
    if spare >= usage.network_recomputed:
        return BatchedPrior(pack.denoiser, 0, recomputes=True)
    if (max_frames := most_frames(usage, free)) < 1:
        raise ConfigError(
            "not even one frame fits into memory; lower config.size, or use dtype=torch.float16 on a GPU"
        )
    raise ConfigError(
        "{count} frames do not fit into memory together; give at most {most}, or use edit_file, which takes any length",
        count=frames,
        most=max_frames,
    )
