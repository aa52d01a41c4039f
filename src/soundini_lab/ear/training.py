"""Distil the teacher into the ear's network. Both hear exactly the same mixture."""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader, Dataset

from soundini.models.compute import multiplies_bfloat16
from soundini_lab.ear.mixtures import Mixtures
from soundini_lab.ear.network import EarNetwork
from soundini_lab.ear.teacher import Lesson, Teacher
from soundini_lab.loop import Trainer, TrainEvent, lr_factor
from soundini_lab.muon import Muon
from soundini_lab.recipes import EarRecipe

_COMPONENTS = (64, 128, 320)
"""Principal components that are taught of the fine map, the coarse map and the features."""
_CALIBRATION_STEPS = 24
_LEAST_LOGIT = -12.0
_TEMPERATURE = 1.5
_WEIGHT_DECAY = 0.1


class Components:
    """Projects the second axis onto its principal components, half whitened and with a mean square of 1."""

    def __init__(self, examples: Tensor, count: int) -> None:
        x = examples.movedim(1, -1).flatten(0, -2)
        self.mean, spread = x.mean(0), x.std(0) + 0.3 * x.std(0).mean() + 1e-6
        variances, axes = torch.linalg.eigh((x / spread).T.cov())
        sizes, axes = variances[-count:].clamp(min=1e-4).sqrt(), axes[:, -count:]
        axes = axes * axes.sum(0).sign()  # so that a resumed run gets the same
        self.matrix = axes / (sizes * sizes.mean()).sqrt() / spread[:, None]

    def __call__(self, x: Tensor) -> Tensor:
        return ((x.movedim(1, -1) - self.mean) @ self.matrix).movedim(-1, 1)


class Lessons(Dataset[tuple[Tensor, Tensor, Lesson]]):
    """The batch of each step: windows, their right classes, and what the teacher says of them."""

    def __init__(self, mixtures: Mixtures, teacher: Teacher, recipe: EarRecipe) -> None:
        self._mixtures, self._teacher, self._recipe = mixtures, teacher, recipe
        steps = range(min(recipe.steps, _CALIBRATION_STEPS))
        examples = teacher(torch.cat([self._draw(step)[0] for step in steps]))
        self._components = list(map(Components, examples, _COMPONENTS, strict=False))

    def __getitem__(self, index: int) -> tuple[Tensor, Tensor, Lesson]:
        windows, right = self._draw(index)
        with fast_arithmetic():
            lesson = self._teacher(windows)
        *said, logits = (each.float() for each in lesson)
        fine, coarse, features = (f(x) for f, x in zip(self._components, said, strict=True))
        return windows, right, Lesson(fine, coarse, features, logits.clamp(min=_LEAST_LOGIT))

    def _draw(self, step: int) -> tuple[Tensor, Tensor]:
        rng = np.random.default_rng([self._recipe.seed, step])
        windows, right = self._mixtures.draw(self._recipe.batch, rng)
        return torch.from_numpy(windows), torch.from_numpy(right)


def fast_arithmetic() -> torch.autocast:
    return torch.autocast("cpu", torch.bfloat16, enabled=multiplies_bfloat16(torch.device("cpu")))


def new_network(lessons: Lessons, seed: int) -> EarNetwork:
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        return EarNetwork(lessons[0][2])


def distil(
    network: EarNetwork, lessons: Lessons, recipe: EarRecipe, folder: Path
) -> Iterator[TrainEvent]:
    """Train the network, and yield after every step. A run resumes from ``folder``."""
    optimizer = Muon([(network, recipe.lr)], beta2=0.99)
    trainer = Trainer(network, optimizer, recipe, folder, recipe.steps, max_norm=None)
    steps = range(trainer.done, recipe.steps)
    batches = DataLoader(lessons, batch_size=None, sampler=steps, num_workers=recipe.loaders)
    kernels = [each.data for each in network.parameters() if each.ndim == 4]
    for step, (windows, right, taught) in zip(steps, batches, strict=True):
        factor = lr_factor(step, recipe.steps, warmup=40, decay=0.85)
        for kernel in kernels:
            kernel.mul_(1 - _WEIGHT_DECAY * recipe.lr * factor)
        with fast_arithmetic():
            features, said = network(windows)
        features, said = features.float(), Lesson(*(each.float() for each in said))
        odds, wanted = ((each.logits / _TEMPERATURE).log_softmax(1) for each in (said, taught))
        losses = {
            "features": F.mse_loss(said.features, taught.features),
            "classes": F.kl_div(odds, wanted, reduction="batchmean", log_target=True),
            "logits": F.mse_loss(said.logits, taught.logits),
            "maps": F.mse_loss(said.fine, taught.fine) / 2 + F.mse_loss(said.coarse, taught.coarse),
            "labels": label_loss(network.labels(features) + said.logits.detach() / 2, right),
        }
        weights = {
            "features": 2.0,
            "classes": 1.0,
            "logits": 0.02,
            "maps": recipe.map_weight * 0.1 ** (step / recipe.steps),
            "labels": recipe.label_weight,
        }
        loss = torch.stack([weights[name] * each for name, each in losses.items()]).sum()
        yield from trainer.learn(step, loss, factor, losses)
    trainer.finish()


def label_loss(logits: Tensor, right: Tensor) -> Tensor:
    """Compute the cross-entropy if any of the right classes will do. Rows without one count as 0."""
    allowed = right | ~right.any(1, keepdim=True)
    return (logits.logsumexp(1) - logits.masked_fill(~allowed, -torch.inf).logsumexp(1)).mean()
