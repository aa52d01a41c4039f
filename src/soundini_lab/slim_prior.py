"""Train the slim prior, the small diffusion model of the default edit, on random crops of photographs (arXiv 2304.12526)."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.files import write_atomically
from soundini.errors import ConfigError, MediaError
from soundini.method.schedule import NoiseSchedule
from soundini.models.arithmetic import pick_dtype
from soundini.models.config import PACK_FILE, slim_folder
from soundini.models.hub import SLIM_UNET
from soundini.models.priors.adm import WEIGHTS_FILE
from soundini.models.priors.slim import SlimDenoiser, SlimUNet
from soundini.models.state_files import loading, read_state, seeded
from soundini.models.store import SMALL_PACK
from soundini_lab.loop import Trainer, TrainStep, Workers, lr_factor, write_half
from soundini_lab.muon import Muon
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import SlimRecipe

_MAX_SIGMA = 5.0
"""Ratio of noise to signal beyond which the error of a denoiser hardly grows."""
_BLOTCH_SIDE = 8
"""Side in pixels over which errors are averaged to find blotches of colour."""


class Examples(NamedTuple):
    """Noisy images ``[B, 3, H, W]``, their timesteps ``[B]``, and the clean images to predict."""

    noisy: Tensor
    t: Tensor
    clean: Tensor


def make_prior(
    data: Path, start: str | None, recipe: SlimRecipe, run: Path, output: Path
) -> Iterator[TrainStep]:
    """Train a prior on a data folder, and write it to a folder for ``--prior``.

    Args:
        start: the folder of a prior to fine-tune, or ``paper-small`` for the shipped prior, or None for random weights.
    """
    if (output / "unet").is_dir():  # which would be loaded in place of the new prior
        raise ConfigError("{folder} already has a U-Net; choose another folder", folder=output)
    prior = new_slim_prior(recipe)
    if start is not None:
        folder = slim_folder() if start == SMALL_PACK else Path(start)
        with loading("a slim prior", folder, "name one with the recipe's widths and depths"):
            prior.unet.load_state_dict(read_state(folder / WEIGHTS_FILE))
    images, workers = LabelledImages(data, recipe.evenness), Workers.join()
    yield from train_slim_prior(prior, images, recipe, run, workers)
    if workers.first:
        write_half(prior.unet.state_dict(), output / WEIGHTS_FILE)
        config = {"_class_name": SLIM_UNET, "widths": recipe.widths, "depths": recipe.depths}
        write_atomically(output / "config.json", json.dumps(config) + "\n")
        if not (output / PACK_FILE).exists():
            write_atomically(output / PACK_FILE, "{}\n")
    workers.leave()


def new_slim_prior(recipe: SlimRecipe) -> SlimDenoiser:
    dtype = pick_dtype(recipe.dtype, torch.device("cpu"))
    with seeded(recipe.seed):
        return SlimDenoiser(SlimUNet(recipe.widths, recipe.depths), dtype)


def train_slim_prior(
    prior: SlimDenoiser, images: LabelledImages, recipe: SlimRecipe, run: Path, workers: Workers
) -> Iterator[TrainStep]:
    if images.by_label.keys().isdisjoint(recipe.weights):
        raise MediaError(
            "no training picture has a label that weights names; name your labels there"
        )
    prior.train().requires_grad_(True)
    trainer = Trainer(prior, Muon(prior, recipe.lr), recipe, run, recipe.steps, workers)
    for step in trainer.steps:
        rng = np.random.default_rng((recipe.seed, step))
        count, size = pick_crops(recipe, step, rng, workers.count)
        patches = [images.patch(recipe.weights, size, rng) for _ in range(count)]
        batch = with_noise(prior.schedule, patches, rng)
        loss = slim_loss(prior, Examples(*map(workers.part, batch)), recipe.blotches)
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=recipe.decay)
        yield trainer.learn(step, loss, factor)
    trainer.finish()


def pick_crops(
    recipe: SlimRecipe, step: int, rng: np.random.Generator, multiple: int
) -> tuple[int, int]:
    """Choose the number and the side of a step's crops. The total area is about that of ``recipe.batch`` smallest crops.

    Args:
        multiple: number of processes that share the crops.
    """
    shares = recipe.late_sizes if step >= recipe.steps * (1 - recipe.late) else recipe.sizes
    weights = np.array(list(shares.values()))
    size = list(shares)[rng.choice(len(weights), p=weights / weights.sum())]
    count = recipe.batch * (min(recipe.sizes) / size) ** 2
    return multiple * max(1, round(count / multiple)), size


def slim_loss(prior: SlimDenoiser, batch: Examples, blotches: float) -> Tensor:
    """Compute the squared error of the clean image, weighted so that all noise levels contribute about equally.

    Args:
        blotches: extra weight of low-frequency colour errors, which are numerically small but clearly visible.
    """
    signal, noise = _amplitudes(prior.schedule, batch.t)
    error = signal * batch.noisy - noise * prior.output(batch.noisy, batch.t) - batch.clean
    error = error / (noise / signal).clamp(max=_MAX_SIGMA) ** 0.45
    low_frequency = F.avg_pool2d(error, _BLOTCH_SIDE)
    colour = low_frequency - 0.8 * low_frequency.mean(1, keepdim=True)
    return error.square().mean() + blotches * colour.square().mean()


def with_noise(
    schedule: NoiseSchedule, patches: list[np.ndarray], rng: np.random.Generator
) -> Examples:
    """Add noise to patches in [0, 1]. Their timesteps are stratified over the schedule, so that the loss varies less."""
    clean = 2 * torch.from_numpy(np.stack(patches)).movedim(3, 1).contiguous() - 1
    generator = torch.Generator().manual_seed(int(rng.integers(2**62)))
    shares = (torch.arange(len(clean)) + torch.rand(len(clean), generator=generator)) / len(clean)
    t = (shares * schedule.num_timesteps).long().clamp(max=schedule.num_timesteps - 1)
    eps = torch.randn(clean.shape, generator=generator)
    signal, noise = _amplitudes(schedule, t)
    return Examples(signal * clean + noise * eps, t, clean)


def _amplitudes(schedule: NoiseSchedule, t: Tensor) -> tuple[Tensor, Tensor]:
    """Return the factors on the clean image and on the noise at some timesteps."""
    abar = schedule.alphas_cumprod[t].view(-1, 1, 1, 1)
    return abar.sqrt().float(), (1 - abar).sqrt().float()
