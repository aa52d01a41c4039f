"""Distil the *teacher*, YAMNet, into the network of our sound classifier. Both get the same augmented windows of sound.

YAMNet's features tell everyday sounds apart far better than Whisper's, and learning them needs no labels.
"""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader, Dataset

from soundini.models.compute import has_native_bfloat16
from soundini_lab.ear.mixtures import Mixtures
from soundini_lab.ear.network import EarNetwork
from soundini_lab.ear.teacher import Teacher, TeacherOutputs
from soundini_lab.loop import Trainer, TrainEvent, lr_factor
from soundini_lab.muon import Muon
from soundini_lab.recipes import EarRecipe

_COMPONENTS = (64, 128, 320)
"""Number of principal components that the student predicts of the fine map, the coarse map and the features."""
_CALIBRATION_STEPS = 24
"""Number of batches from which the principal components are computed."""
_MIN_LOGIT = -12.0
_TEMPERATURE = 1.5
_WEIGHT_DECAY = 0.1


class PcaProjection:
    """A projection of axis 1 onto its principal components, half whitened and scaled to a mean square of 1."""

    def __init__(self, examples: Tensor, count: int) -> None:
        x = examples.movedim(1, -1).flatten(0, -2)
        self.mean, spread = x.mean(0), x.std(0) + 0.3 * x.std(0).mean() + 1e-6
        variances, axes = torch.linalg.eigh((x / spread).T.cov())
        sizes, axes = variances[-count:].clamp(min=1e-4).sqrt(), axes[:, -count:]
        axes = axes * axes.sum(0).sign()  # fixed signs, so that a resumed run gets the same axes
        self.matrix = axes / (sizes * sizes.mean()).sqrt() / spread[:, None]

    def __call__(self, x: Tensor) -> Tensor:
        return ((x.movedim(1, -1) - self.mean) @ self.matrix).movedim(-1, 1)


class DistillationBatches(Dataset[tuple[Tensor, Tensor, TeacherOutputs]]):
    """The batch of each step: windows, masks of their correct classes, and the teacher's outputs in principal components."""

    def __init__(self, mixtures: Mixtures, teacher: Teacher, recipe: EarRecipe) -> None:
        self._mixtures, self._teacher, self._recipe = mixtures, teacher, recipe
        steps = range(min(recipe.steps, _CALIBRATION_STEPS))
        examples = teacher(torch.cat([self._draw(step)[0] for step in steps]))
        self._components = list(map(PcaProjection, examples, _COMPONENTS, strict=False))

    def __getitem__(self, index: int) -> tuple[Tensor, Tensor, TeacherOutputs]:
        windows, right = self._draw(index)
        with bfloat16_autocast():
            outputs = self._teacher(windows)
        *maps, logits = (each.float() for each in outputs)
        fine, coarse, features = (f(x) for f, x in zip(self._components, maps, strict=True))
        return windows, right, TeacherOutputs(fine, coarse, features, logits.clamp(min=_MIN_LOGIT))

    def _draw(self, step: int) -> tuple[Tensor, Tensor]:
        rng = np.random.default_rng([self._recipe.seed, step])
        windows, right = self._mixtures.draw(self._recipe.batch, rng)
        return torch.from_numpy(windows), torch.from_numpy(right)


def bfloat16_autocast() -> torch.autocast:
    """Compute in bfloat16 if the processor has instructions for it."""
    return torch.autocast("cpu", torch.bfloat16, enabled=has_native_bfloat16(torch.device("cpu")))


def distil(
    network: EarNetwork, dataset: DistillationBatches, recipe: EarRecipe, run: Path
) -> Iterator[TrainEvent]:
    trainer = Trainer(network, Muon(network, recipe.lr), recipe, run, recipe.steps, max_norm=None)
    batches = DataLoader(
        dataset, batch_size=None, sampler=trainer.steps, num_workers=recipe.loaders
    )
    kernels = [each.data for each in network.parameters() if each.ndim == 4]
    for step, (windows, right, teacher) in zip(trainer.steps, batches, strict=True):
        factor = lr_factor(step, recipe.steps, warmup=40, decay=0.85)
        for kernel in kernels:
            kernel.mul_(1 - _WEIGHT_DECAY * recipe.lr * factor)
        with bfloat16_autocast():
            features, student = network(windows)
        features, student = features.float(), TeacherOutputs(*(each.float() for each in student))
        log_q, log_p = ((each.logits / _TEMPERATURE).log_softmax(1) for each in (student, teacher))
        losses = {
            "features": F.mse_loss(student.features, teacher.features),
            "classes": F.kl_div(log_q, log_p, reduction="batchmean", log_target=True),
            "logits": F.mse_loss(student.logits, teacher.logits),
            "maps": F.mse_loss(student.fine, teacher.fine) / 2
            + F.mse_loss(student.coarse, teacher.coarse),
            "labels": label_loss(network.labels(features) + student.logits.detach() / 2, right),
        }
        weights = {
            "features": 2.0,
            "classes": 1.0,
            "logits": 0.02,
            "maps": recipe.map_weight * 0.1 ** (step / recipe.steps),
            "labels": recipe.label_weight,
        }
        loss = torch.stack([weights[name] * each for name, each in losses.items()]).sum()
        yield trainer.learn(step, loss, factor, losses)
    trainer.finish()


def label_loss(logits: Tensor, right: Tensor) -> Tensor:
    """Compute the cross-entropy of the summed probability of the correct classes, the mask ``right``. Empty rows add 0."""
    allowed = right | ~right.any(1, keepdim=True)
    return (logits.logsumexp(1) - logits.masked_fill(~allowed, -torch.inf).logsumexp(1)).mean()
