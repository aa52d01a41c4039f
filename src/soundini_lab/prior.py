"""Train the diffusion prior by v-prediction, on random crops (arXiv 2304.12526) of photographs, plain and with effects."""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from soundini.paper.diffusion.denoiser import ConditionEmbedding, Prediction, UNetDenoiser
from soundini.paper.diffusion.sampling import sample
from soundini.paper.diffusion.schedule import NoiseSchedule, plan_transitions, respace
from soundini_lab.composites import CompositeBatch, CompositeCrops, draw_batches
from soundini_lab.loop import (
    CheckpointSaved,
    SamplesReady,
    Trainer,
    TrainEvent,
    Workers,
    adamw,
    append_rows,
    lr_factor,
)
from soundini_lab.muon import Muon
from soundini_lab.photographs import pixels_of
from soundini_lab.recipes import PriorRecipe

SAMPLED_STEPS = 8
"""Sampling steps of sample pictures."""

_MIN_CHANGE = 0.12
"""Mean change of a pixel's channels, in units of [-1, 1], from which it belongs to the effect."""

LEVELS = (150, 400, 650, 900)
"""Timesteps at which the loss is measured."""

_COMPOSITES_PER_CLASS = 8
"""Held-out composites."""


def train_prior(
    denoiser: UNetDenoiser,
    crops: CompositeCrops,
    held_out: HeldOutComposites | None,
    recipe: PriorRecipe,
    folder: Path,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
) -> Iterator[TrainEvent]:
    """Train a denoiser, and yield after every step.

    A run resumes exactly from ``folder``. Finally, the denoiser gets the running average of its weights. At every checkpoint, the
    losses on ``held_out`` are appended to ``held_out.csv``, with the columns step, class, timestep and loss.
    """
    if denoiser.condition is None:
        dim = len(next(iter(crops.directions.values())))
        denoiser.take_condition(ConditionEmbedding(dim, denoiser.time_dim))
    assert denoiser.condition is not None
    denoiser.see_source()
    denoiser.train().requires_grad_(True)
    rates = [(denoiser.unet, recipe.lr), (denoiser.condition, recipe.lr * recipe.condition_lr)]
    create = Muon if recipe.optimizer == "muon" else partial(adamw, weight_decay=0.01)
    optimizer = create(rates, beta2=0.99)
    trainer = Trainer(denoiser, optimizer, recipe, folder, recipe.steps, workers)
    for step, batch in draw_batches(crops, recipe, trainer.done, workers.count):
        seed = np.random.default_rng((recipe.seed, step, 1)).integers(2**62)
        generator = torch.Generator().manual_seed(int(seed))
        t, eps = draw_noise(denoiser.schedule, batch.target, generator, recipe.noisy)
        inputs = (batch.target, batch.seen, batch.condition, t, eps)
        weights = {"snr_gamma": recipe.snr_gamma, "effect_weight": recipe.effect_weight}
        loss = denoising_loss(denoiser, *map(workers.part, inputs), **weights)
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=recipe.decay)
        for event in trainer.learn(step, loss, factor):
            yield event
            if isinstance(event, CheckpointSaved) and held_out is not None:
                losses = held_out.losses(trainer.average)
                rows = [
                    (event.step, kind, level, value)
                    for kind, by_level in losses.items()
                    for level, value in by_level.items()
                ]
                append_rows(folder / "held_out.csv", ("step", "class", "t", "loss"), rows)
                yield SamplesReady(
                    event.step, _samples(trainer.average, held_out.shown, recipe.seed)
                )
    trainer.finish()


def draw_noise(
    schedule: NoiseSchedule, x_start: Tensor, generator: torch.Generator, noisy: float = 0.0
) -> tuple[Tensor, Tensor]:
    """Draw a timestep and noise for each crop.

    Timesteps are stratified over the schedule, so that the loss varies less than with independent timesteps. Their density is
    proportional to t ** ``noisy``.

    Returns:
        Timesteps ``[B]`` and noise ``[B, 3, H, W]``.
    """
    batch = len(x_start)
    u = (torch.arange(batch) + torch.rand(batch, generator=generator)) / batch
    u = u ** (1 / (1 + noisy))
    t = (u * schedule.num_timesteps).long().clamp(max=schedule.num_timesteps - 1)
    return t, torch.randn(x_start.shape, generator=generator)


def denoising_loss(
    denoiser: UNetDenoiser,
    x_start: Tensor,
    seen: Tensor,
    condition: Tensor,
    t: Tensor,
    eps: Tensor,
    *,
    snr_gamma: float,
    effect_weight: float = 1.0,
) -> Tensor:
    """Compute the weighted mean squared error of v.

    The weight of a timestep is gamma / (snr + gamma). At low noise, this is the min-SNR weight (arXiv 2303.09556). At high noise,
    where the content of a picture is decided, it approaches 1, while the min-SNR weight for v falls to 0.

    The weight of a pixel is ``effect_weight`` if the target differs from the source, otherwise 1. It is normalised to a mean of 1
    for each crop. This helps because the network learns to copy the source much faster than to draw the effect.

    Shape:
        ``x_start``, ``eps``: ``[B, 3, H, W]``; ``seen``: ``[B, 4, H, W]``; ``condition``: ``[B, D]``, zeros for the empty one;
        ``t``: ``[B]``.
    """
    abar = denoiser.schedule.alphas_cumprod[t].float().view(-1, 1, 1, 1)
    x = abar.sqrt() * x_start + (1 - abar).sqrt() * eps
    target = abar.sqrt() * eps - (1 - abar).sqrt() * x_start
    v = denoiser.output(x, t, condition, seen)
    snr = abar / (1 - abar)
    weight = snr_gamma / (snr + snr_gamma)
    changed = (x_start - seen[:, :3]).abs().mean(1, keepdim=True) > _MIN_CHANGE
    changed &= seen[:, :3].any((1, 2, 3), keepdim=True)  # a withheld source is all zeros
    pixels = 1 + (effect_weight - 1) * changed.float()
    pixels = pixels / pixels.mean((1, 2, 3), keepdim=True)
    return (weight * pixels * (v - target).square()).mean()


@torch.no_grad()
def draw_samples(
    denoiser: UNetDenoiser, noise: Tensor, condition: Tensor | None, seen: Tensor | None = None
) -> Tensor:
    """Sample pictures from a prior by DDIM, from pure noise.

    Args:
        condition: embeddings of sounds, or None.
        seen: source and mask, or None to withhold them.

    Shape:
        ``noise``: ``[B, 3, H, W]``; ``condition``: ``[B, D]``; ``seen``: ``[B, 4, H, W]``; returns ``[B, 3, H, W]`` in [-1, 1].
    """
    plan = plan_transitions(respace(denoiser.schedule.num_timesteps - 1, SAMPLED_STEPS))

    def predict(x: Tensor, t: int) -> Prediction:
        return denoiser.interpret(x, t, denoiser.output(x, t, condition, seen))

    *_, last = sample(predict, denoiser.schedule, plan, noise, noise=lambda _: noise)
    return last.x.clamp(-1, 1)


@torch.no_grad()
def _samples(average: UNetDenoiser, shown: CompositeBatch, seed: int) -> dict[str, np.ndarray]:
    """Sample a picture of each class. It is shown with its source and composite."""
    noise = torch.randn(shown.target.shape, generator=torch.Generator().manual_seed(seed))
    drawn = draw_samples(average, noise, shown.condition, shown.seen)
    columns = pixels_of(torch.cat([shown.seen[:, :3], drawn, shown.target], 2))
    return dict(zip(shown.kinds, columns, strict=True))


@dataclass(frozen=True)
class HeldOutComposites:
    """A fixed set of composites with held-out photographs.

    Args:
        batches: composites of each class, for losses.
        shown: one composite of each class, for pictures.
    """

    batches: dict[str, CompositeBatch]
    shown: CompositeBatch

    @classmethod
    def draw(cls, crops: CompositeCrops, size: int, seed: int = 0) -> HeldOutComposites:
        effects = list(crops.effects)
        batches = {}
        for number, effect in enumerate(effects):
            rng = np.random.default_rng((seed, number))
            amounts = np.linspace(0.3, 1, _COMPOSITES_PER_CLASS)
            batches[effect] = crops.composites([effect] * _COMPOSITES_PER_CLASS, amounts, size, rng)
        shown = crops.composites(
            effects, np.ones(len(effects)), size, np.random.default_rng((seed, 99)), whole=True
        )
        return cls(batches, shown)

    @torch.no_grad()
    def losses(
        self, denoiser: UNetDenoiser, *, withheld: bool = False
    ) -> dict[str, dict[int, float]]:
        """Compute the mean squared error of v by class and timestep, with the same noise for all denoisers."""
        losses: dict[str, dict[int, float]] = {}
        for effect, batch in self.batches.items():
            x_start = batch.target
            losses[effect] = {}
            for t in LEVELS:
                eps = torch.randn(x_start.shape, generator=torch.Generator().manual_seed(t))
                x = denoiser.schedule.q_sample(x_start, eps, t)
                abar = denoiser.schedule.abar(t)
                target = abar**0.5 * eps - (1 - abar) ** 0.5 * x_start
                condition = batch.condition if denoiser.condition is not None else None
                v = denoiser.output(x, t, condition, None if withheld else batch.seen)
                losses[effect][t] = float((v - target).square().mean())
        return losses
