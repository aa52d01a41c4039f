"""Distil two priors into one: the first teaches sampling with a sound, and the second without.

    python bench/merge_priors.py DATA WITH_SOUND WITHOUT_SOUND OUTPUT

The last three are model packs, of which the second was trained further from the first. Such training loses the rain and
the sea of `--preset noise`, because the drawn effects are too fine for small crops.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
import tyro
from torch import Tensor

from soundini import load_preset
from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.diffusion.schedule import respace
from soundini.paper.packs.loading import load_pack
from soundini_lab.composites import CompositeCrops
from soundini_lab.loop import adamw, lr_factor, write_prior
from soundini_lab.photographs import LabelledImages

SIDE = 64
SECOND_SHARE = 0.6
"""Share of the second teacher in the student's first weights."""
ROWS = (7, 4)
"""Examples of each teacher in a batch."""

Example = tuple[Tensor, Tensor, Tensor, Tensor, Tensor]
"""A noisy crop, its timestep, its condition, what the network sees, and the teacher's output."""


def with_sound(
    teacher: UNetDenoiser, crops: CompositeCrops, rng: np.random.Generator
) -> Iterator[Example]:
    """Yield the teacher's own steps from noise to an effect, shuffled over all classes."""
    sampling = load_preset("noise").sampling
    schedule = teacher.schedule
    timesteps = respace(round(sampling.start * schedule.num_timesteps), sampling.steps)
    timesteps = sorted(timesteps, reverse=True)
    directions = torch.stack(list(crops.directions.values()))
    count = len(directions)
    while True:
        plain = crops.composites(list(crops.directions), [0] * count, SIDE, rng)
        condition = sampling.condition * (2 * torch.rand(count, 1)).clamp(0.3, 1) * directions
        clean, eps = plain.target, torch.randn_like(plain.target)
        examples = []
        for t in timesteps:
            x = schedule.q_sample(clean, eps, t)
            v = teacher.output(x, t, condition, plain.seen)
            examples += zip(x, torch.full((count,), t), condition, plain.seen, v, strict=True)
            prediction = teacher.interpret(x, t, v)
            clean, eps = prediction.pred_xstart, prediction.eps
        yield from (examples[i] for i in rng.permutation(len(examples)))


def without_sound(
    teacher: UNetDenoiser, crops: CompositeCrops, rng: np.random.Generator
) -> Iterator[Example]:
    """Yield the teacher's predictions for photographs with holes."""
    while True:
        batch = crops.batch(8, SIDE, rng)
        t = torch.randint(100, teacher.schedule.num_timesteps, (len(batch.target),))
        abar = teacher.schedule.alphas_cumprod[t].float().view(-1, 1, 1, 1)
        x = abar.sqrt() * batch.target + (1 - abar).sqrt() * torch.randn_like(batch.target)
        v = teacher.output(x, t, batch.condition, batch.seen)
        yield from zip(x, t, batch.condition, batch.seen, v, strict=True)


def main(data: Path, first: str, second: str, output: Path, /, steps: int = 150) -> None:
    torch.manual_seed(0)
    rng = np.random.default_rng(0)
    teachers = [load_pack(name).denoiser.requires_grad_(False) for name in (first, second)]
    pack = load_pack(first)
    student = pack.denoiser
    for own, theirs in zip(student.parameters(), teachers[1].parameters(), strict=True):
        own.data.lerp_(theirs, SECOND_SHARE)
    student.requires_grad_(True)
    crops = CompositeCrops(LabelledImages(data, side="train"), pack.joint.prototypes, holes=1.0)
    sources = with_sound(teachers[0], crops, rng), without_sound(teachers[1], crops, rng)
    rates = [(student.unet, 5e-5), (student.condition, 5e-4)]
    optimizer = adamw(rates, beta2=0.99, weight_decay=0)
    scheduler = torch.optim.lr_scheduler.LambdaLR(
        optimizer, lambda step: lr_factor(step, steps, warmup=8, decay=0.6)
    )
    for step in range(steps):
        examples = [
            next(each) for each, rows in zip(sources, ROWS, strict=True) for _ in range(rows)
        ]
        *inputs, target = map(torch.stack, zip(*examples, strict=True))
        # The root keeps faint effects, such as rain, from being drowned by fire.
        errors = (student.output(*inputs) - target).square().mean((1, 2, 3)).sqrt()
        optimizer.zero_grad()
        errors.mean().backward()
        optimizer.step()
        scheduler.step()
        print(step, *(f"{part.mean():.4f}" for part in errors.detach().split(ROWS)), flush=True)
    write_prior(pack, output)


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
