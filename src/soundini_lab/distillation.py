"""Collect a teacher's predictions for the frames that the pipeline really denoises.

Those start from a flat colour and carry the traces of guidance, so they are unlike noisy photographs.
"""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.errors import ConfigError
from soundini.media.synthetic.sounds import crackle
from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.schedule import NoiseSchedule
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.paper.pipeline.sound import hear_audio
from soundini.paper.pipeline.stages import GROWTH
from soundini_lab.loop import Workers
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import SlimRecipe

_MARGIN = 16
"""Pixels by which the frames of the first stage are larger than a crop."""
_RATE = 16_000
_STAIN = 0.025
"""Deviation of the broad colour noise that the student learns to remove."""


class Examples(NamedTuple):
    """Noisy pictures ``[B, 3, H, W]``, their timesteps ``[B]``, and the clean pictures to predict."""

    noisy: Tensor
    t: Tensor
    clean: Tensor


class _Recorder(Prior):
    def __init__(self, teacher: Prior) -> None:
        super().__init__(teacher.schedule, teacher.prediction_type, teacher.stride)
        self.teacher = teacher
        self.steps: list[Examples] = []

    def output(
        self, x: Tensor, t: int, condition: Tensor | None = None, seen: Tensor | None = None
    ) -> Tensor:
        output = self.teacher.output(x, t)
        if t:  # the pipeline counts its memory at timestep 0
            clean = self.interpret(x.detach(), t, output.detach()).pred_xstart
            ours = NoiseSchedule.cosine()
            level = ours.nearest(self.schedule.abar(t), list(range(ours.num_timesteps)))
            self.steps.append(Examples(x.detach(), torch.tensor([level]), clean.contiguous()))
        return output


def check_distillation(teacher: ModelPack, recipe: SlimRecipe, workers: Workers) -> None:
    """Refuse now what would fail late in the training."""
    for name in recipe.distilled_edits:
        hear_audio(teacher, PipelineConfig(), crackle(1.0), np.zeros(1), name)
    if (
        recipe.distilled_batch % workers.count
        or sum(recipe.distilled_edits.values()) % workers.count
    ):
        raise ConfigError(
            "distilled_batch and the sum of distilled_edits must divide among {count} processes; change them",
            count=workers.count,
        )


def record_edits(
    teacher: ModelPack, images: LabelledImages, recipe: SlimRecipe, workers: Workers
) -> list[Examples]:
    """Edit photographs with a teacher, and return each step of each edit. The processes share the work."""
    recorder = _Recorder(teacher.denoiser)
    pipe = SoundiniPipeline(replace(teacher, denoiser=recorder))
    size = recipe.distilled_size + _MARGIN
    pipe.config = pipe.config.replace(size=size, padding_mask_crop=None, round_boxes=False)
    pipe.set_progress_bar_config(disable=True)
    sounds = [name for name, count in recipe.distilled_edits.items() for _ in range(count)]
    side, found = round(GROWTH * size) + _MARGIN, []
    for number in range(workers.rank, len(sounds), workers.count):
        rng = np.random.default_rng((recipe.seed, number, 1))
        picture = images.view(dict.fromkeys(images.by_label, 1), side, rng)
        mask = np.zeros((side, side))
        mask[rng.integers(side // 16, side // 5) :, side // 32 : -side // 32] = 1
        noise = rng.normal(0, 0.1, _RATE)
        # A short frame shows a bolt or a fireball, and a long one clouds or smoke.
        fps = 4 if number % 2 else 1
        pipe(
            [picture],
            noise,
            mask,
            sample_rate=_RATE,
            fps=fps,
            heard_as=sounds[number],
            generator=number,
        )
        steps = [[workers.gather(part).split(1) for part in step] for step in recorder.steps]
        found += [Examples(*(part[i] for part in x)) for i in range(workers.count) for x in steps]
        recorder.steps.clear()
    return found


def draw_crops(steps: list[Examples], recipe: SlimRecipe, rng: np.random.Generator) -> Examples:
    """Crop and mirror some steps at random, and stain their inputs."""
    size, crops = recipe.distilled_size, []
    for noisy, t, clean in (
        steps[i] for i in rng.integers(len(steps), size=recipe.distilled_batch)
    ):
        y, x = (rng.integers(length - size + 1) for length in noisy.shape[2:])
        both = torch.cat([noisy, clean])[..., y : y + size, x : x + size]
        noisy, clean = (both.flip(3) if rng.random() < 0.5 else both).split(1)
        stain = torch.from_numpy(rng.normal(0, _STAIN, (1, 3, 5, 5))).float()
        stain = F.interpolate(stain - stain.mean(1, keepdim=True), size, mode="bicubic")
        crops.append((noisy + stain, t, clean))
    return Examples(*map(torch.cat, zip(*crops, strict=True)))
