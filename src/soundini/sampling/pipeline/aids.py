"""What the pipeline does differently from the paper at each place where the loop asks."""

import math
from collections.abc import Sequence
from dataclasses import replace

import torch
from torch import Tensor

from soundini.method.aids import Aids
from soundini.method.context import GuidanceContext, Loss
from soundini.method.flow import FlowPairs
from soundini.method.space import Space
from soundini.method.terms import WeightedTerm, weighted_sum
from soundini.models.geometry import binary
from soundini.sampling.pipeline.finite import FiniteGradients
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.stages import PipelineStage
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.temporal import TemporalAids


class StageAids(Aids):
    """The aids of one stage. An aid that is off returns what it is given.

    The loop counts its steps from 0, while noise, views and seams are numbered through all stages.

    Args:
        start: at the size of the stage.
        own_terms: a user's losses. They see every frame, and their gradient is not shared between frames.
        gradients: those of the paper's loss, and those of the user's.
    """

    def __init__(
        self,
        space: Space,
        seed: int,
        *,
        stage: PipelineStage,
        start: Start,
        network: BatchedPrior,
        motion: FlowPairs | None,
        seam: Seam,
        own_terms: Sequence[WeightedTerm],
        gradients: tuple[FiniteGradients, FiniteGradients],
    ) -> None:
        super().__init__(space, seed)
        self._stage, self._frames, self._mask = stage, start.frames, binary(start.matte)
        self._temporal = TemporalAids(stage, start.timeline, motion, seed, space.source, seam)
        self._network = network.conditioned(start.timeline, start.source, self._mask, stage.config)
        self._own_terms = own_terms
        self._gradients, self._own_gradients = gradients

    def noise(self, stream: int) -> Tensor:
        return self._temporal.noise(2 * self._stage.first + stream)

    def start(self, eps: Tensor, t: int) -> Tensor:
        stage, prior = self._stage, self.space.prior
        if prior.is_latent and stage.config.strength == 1 and not stage.first:
            return eps  # the noisiest step of Stable Diffusion still has some signal
        return prior.schedule.q_sample(prior.encode(self._frames), eps, t)

    def is_guided(self, i: int) -> bool:
        return self._stage.gains[i] > 0

    def run_prior(self, x: Tensor, t: int, i: int) -> Tensor:
        tracked = None if self._own_terms else self._guided_frames(i)
        x = x if self._stage.is_exact else x.detach()
        return self._network(x, t, self.seed, tracked, self._temporal.seam.shared)

    def before_losses(self, x_hat: Tensor, i: int) -> Tensor:
        return self._temporal.join_windows(x_hat, self._stage.first + i)

    def generator(self, i: int) -> torch.Generator:
        return super().generator(self._stage.first + i)

    def gradient(
        self, loss: Loss, context: GuidanceContext, x: Tensor, i: int
    ) -> tuple[Tensor, dict[str, Tensor]]:
        stage, mask, guided = self._stage, self.space.mask, self._guided_frames(i)
        context = replace(context, guided=guided, pairs=self._temporal.pairs)
        total, losses = loss(context)
        gradient = self._gradients.of(total, x, retain_graph=bool(self._own_terms))
        gradient = self._temporal.share_gradient(gradient, guided, mask, stage.first + i)
        if self._own_terms:
            total, own_losses = weighted_sum(self._own_terms, context)
            gradient = gradient + self._own_gradients.of(total, x)
            losses |= own_losses
        sigma = math.sqrt(1 - self.space.prior.schedule.abar(context.t))
        return _limited(stage.gains[i] * gradient, mask, stage.config.limit / sigma), losses

    def after_losses(self, x_hat: Tensor, t: int) -> Tensor:
        T = self.space.prior.schedule.num_timesteps
        return self._temporal.descend_flow(x_hat, self.space.mask, (T - t) / T)

    def before_step(self, x_hat: Tensor, i: int) -> Tensor:
        step = self._stage.first + i
        return self._temporal.smooth_clouds(self._temporal.add_ripples(x_hat, step), step)

    def _guided_frames(self, i: int) -> list[int] | None:
        return self._temporal.choose_guided(self._stage.first + i, self._mask)


def _limited(gradient: Tensor, mask: Tensor, limit: float) -> Tensor:
    """Scale down each frame whose root mean square within its mask exceeds a limit, unless that is 0."""
    if not limit:
        return gradient
    energy = (mask * gradient.square()).mean(1, keepdim=True).sum((2, 3), keepdim=True)
    size = (energy / mask.sum((2, 3), keepdim=True).clamp_min(1)).sqrt()
    return gradient * (limit / size.clamp_min(limit))
