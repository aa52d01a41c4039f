"""Train the slim prior from scratch on photographs, and partly on a larger prior's predictions."""

import json
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.files import write_whole
from soundini.errors import MediaError
from soundini.models.config import PACK_FILE
from soundini.models.hub import SLIM_UNET
from soundini.paper.diffusion.adm import WEIGHTS_FILE
from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.diffusion.schedule import NoiseSchedule
from soundini.paper.diffusion.slim import SlimDenoiser, SlimUNet
from soundini.paper.packs.pack import ModelPack
from soundini_lab.composites import pick_crops
from soundini_lab.distillation import Examples, draw_crops, record_edits
from soundini_lab.loop import Trainer, TrainEvent, Workers, lr_factor, write_half
from soundini_lab.muon import Muon
from soundini_lab.photographs import LabelledImages
from soundini_lab.prior import draw_noise
from soundini_lab.recipes import SlimRecipe

_MAX_SIGMA = 5.0
"""Ratio of noise to signal beyond which the error of a denoiser hardly grows."""
_BLOTCH = 8
"""Side in pixels over which errors are averaged to find blotches of colour."""


def new_slim_prior(recipe: SlimRecipe, dtype: torch.dtype | None = None) -> SlimDenoiser:
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(recipe.seed)
        return SlimDenoiser(SlimUNet(recipe.widths, recipe.depths), dtype)


def train_slim_prior(
    prior: SlimDenoiser,
    teacher: ModelPack | None,
    images: LabelledImages,
    recipe: SlimRecipe,
    folder: Path,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
) -> Iterator[TrainEvent]:
    """Train a prior, and yield after every step. A run resumes exactly from ``folder``.

    Args:
        teacher: CLIP and the prior to distil, or None if the recipe distils nothing.
    """
    if not images.has(*recipe.weights):
        raise MediaError(
            "no training picture has a label that weights names; name your labels there"
        )
    prior.train().requires_grad_(True)
    optimizer = Muon([(prior, recipe.lr)], beta2=0.99)
    trainer = Trainer(prior, optimizer, recipe, folder, recipe.steps, workers)
    taught: list[Examples] = []
    for step in range(trainer.done, recipe.steps):
        rng = np.random.default_rng((recipe.seed, step))
        count, size = pick_crops(recipe, step, rng, workers.count)
        if teacher and recipe.is_late(step) and rng.random() < recipe.distilled:
            taught = taught or record_edits(teacher, images, recipe, workers)
            batch = draw_crops(taught, recipe, rng)
        else:
            patches = [images.patch(recipe.weights, size, rng) for _ in range(count)]
            batch = _with_noise(prior.schedule, patches, rng)
        loss = slim_loss(prior, Examples(*map(workers.part, batch)), recipe.blotches)
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=recipe.decay)
        yield from trainer.learn(step, loss, factor)
    trainer.finish()


def slim_loss(prior: UNetDenoiser, batch: Examples, blotches: float) -> Tensor:
    """Compute the squared error of the clean picture, weighted so that all noise levels count about equally.

    Args:
        blotches: further weight of broad errors of colour, which are small in numbers but plain to see.
    """
    signal, noise = _amplitudes(prior.schedule, batch.t)
    error = signal * batch.noisy - noise * prior.output(batch.noisy, batch.t) - batch.clean
    error = error / (noise / signal).clamp(max=_MAX_SIGMA) ** 0.45
    broad = F.avg_pool2d(error, _BLOTCH)
    colour = broad - 0.8 * broad.mean(1, keepdim=True)
    return error.square().mean() + blotches * colour.square().mean()


def write_slim_prior(
    prior: SlimDenoiser, recipe: SlimRecipe, needs: frozenset[str], output: Path
) -> None:
    """Write a folder for ``--prior``."""
    write_half(prior.unet.state_dict(), output / WEIGHTS_FILE)
    config = {"_class_name": SLIM_UNET, "widths": recipe.widths, "depths": recipe.depths}
    write_whole(output / "config.json", json.dumps(config) + "\n")
    write_whole(output / PACK_FILE, json.dumps({"needs": sorted(needs)}) + "\n")


def _with_noise(
    schedule: NoiseSchedule, patches: list[np.ndarray], rng: np.random.Generator
) -> Examples:
    clean = 2 * torch.from_numpy(np.stack(patches)).movedim(3, 1).contiguous() - 1
    t, eps = draw_noise(schedule, clean, torch.Generator().manual_seed(int(rng.integers(2**62))))
    signal, noise = _amplitudes(schedule, t)
    return Examples(signal * clean + noise * eps, t, clean)


def _amplitudes(schedule: NoiseSchedule, t: Tensor) -> tuple[Tensor, Tensor]:
    abar = schedule.alphas_cumprod[t].view(-1, 1, 1, 1)
    return abar.sqrt().float(), (1 - abar).sqrt().float()
