"""Train the sound tagger, with YAMNet and with labels from names as teachers. ``bench/train_tagger.py`` runs it."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Literal

import numpy as np
import torch
import torch.nn.functional as F
from pydantic import Field
from safetensors.torch import load_file
from torch import Tensor, nn
from torch.nn.utils.fusion import fuse_linear_bn_eval

from soundini.config.section import Share
from soundini.hearing.table import NONE_LOGIT, SoundClass
from soundini.hearing.tagger import TAGGER_FILE, Tagger
from soundini.paper.joint.embedded import (
    EmbeddedJointSpace,
    ResidualSoundNetwork,
    SoundHead,
    log_power,
    without_tags,
)
from soundini_lab.loop import (
    CheckpointSaved,
    Trainer,
    TrainEvent,
    adamw,
    lr_factor,
    write_half,
    write_tensors,
)
from soundini_lab.recipes import TrainRecipe
from soundini_lab.recordings import load_recordings
from soundini_lab.sound_tower import fit_sound_head, gather, listen_to
from tagger.data import KIND_CLASS, Clip
from tagger.teacher import FEATURES
from tagger.windows import PATCHES, TaggerExample, Targets, Windows

RECIPE = Path(__file__).with_name("recipe.yaml")
WEIGHTS_FILE = "tagger.safetensors"
KIND_BIAS = 0.4
"""Logit by which the eight kinds are favoured. With it, about 5 % of the development split's other sounds are taken for one."""
_HEAD_COUNTS = (30, 10, 10, 10)
"""Drawn sounds of each sort and fold for the head of the joint space, see :func:`soundini_lab.sound_tower.gather`."""


class TaggerRecipe(TrainRecipe):
    """Settings of the sound tagger's training."""

    steps: int = Field(default=1000, ge=1)
    """Optimiser steps."""
    frozen: int = Field(default=0, ge=0)
    """Steps at the beginning in which only the new layers learn."""
    fixed_layers: int = Field(default=0, ge=0)
    """First modules of the sound network that never learn, which saves time."""
    trunk_lr: float = Field(default=0.01, ge=0)
    """Peak learning rate of each convolution, as a share of the root mean square of its weights."""
    warmup: int = Field(default=40, ge=1)
    """Steps over which the learning rate rises."""
    decay: Share = 0.6
    """Share of the steps, at the end, over which the learning rate falls to zero."""
    dropout: Share = 0.15
    """Share of the pooled features that is dropped."""
    losses: dict[Literal["classes", "effects", "embeddings"], float] = Field(
        default={
            "classes": 0.3,
            "effects": 1.0,
            "embeddings": 4.0,
        }
    )
    """Weight of each loss."""
    shares: dict[str, float] = Field(
        default={"drawn": 0.62, "sampled": 0.14, "speech": 0.06, "unlabelled": 0.18}
    )
    """Share of each pool of recordings, see :class:`tagger.windows.Windows`."""
    mixtures: dict[str, float] = Field(default={"speech": 0.2, "music": 0.04, "background": 0.15})
    """Share of the windows to which each kind of sound is added."""


class TaggerNetwork(nn.Module):
    """The joint space's sound network, a wider layer, and a classifier of its mean and maximum over a window.

    Shape:
        ``x``: log-mel ``[B, time, 96]``; returns logits ``[B, classes]``, and the teacher's embeddings as predicted,
        ``[B, PATCHES, FEATURES]``.
    """

    WIDTH = 640
    HIDDEN = 640

    def __init__(self, classes: int, dropout: float = 0.0) -> None:
        super().__init__()
        self.trunk = ResidualSoundNetwork()
        self.wide = _dense(self.trunk.width, self.WIDTH)
        self.hidden = _dense(2 * self.WIDTH, self.HIDDEN)
        self.out = nn.Linear(self.HIDDEN, classes)
        self.embed = nn.Linear(self.WIDTH, FEATURES)
        self.dropout = dropout
        nn.init.constant_(self.out.bias, -4.0)

    def forward(self, x: Tensor, generator: torch.Generator | None = None) -> tuple[Tensor, Tensor]:
        """Classify windows. With a generator, features are dropped at random."""
        steps = self.trunk(x).transpose(1, 2)
        steps = self.wide(steps.flatten(0, 1)).unflatten(0, steps.shape[:2])
        pooled = torch.cat([steps.mean(1), steps.amax(1)], 1)
        if generator is not None:
            kept = torch.rand(pooled.shape, generator=generator) >= self.dropout
            pooled = pooled * kept / (1 - self.dropout)
        patches = F.adaptive_avg_pool1d(steps.transpose(1, 2), PATCHES).transpose(1, 2)
        return self.out(self.hidden(pooled)), self.embed(patches)

    def write(self, classes: Sequence[str], path: Path) -> None:
        """Write what :class:`soundini.hearing.tagger.Tagger` needs, in half precision and with the batch norms folded."""
        state = dict(self.trunk.state_dict())
        layers = {"wide": _folded(self.wide), "hidden": _folded(self.hidden), "out": self.out}
        for name, layer in layers.items():
            state |= layer.state_dict(prefix=f"{name}.")
        halved = {name: value.half() for name, value in state.items()}
        write_tensors(halved, path, {"classes": json.dumps(list(classes))})


def _dense(inputs: int, outputs: int) -> nn.Sequential:
    return nn.Sequential(nn.Linear(inputs, outputs), nn.BatchNorm1d(outputs), nn.ReLU())


def _folded(dense: nn.Sequential) -> nn.Linear:
    linear, norm, _ = dense
    assert isinstance(linear, nn.Linear)
    assert isinstance(norm, nn.BatchNorm1d)
    return fuse_linear_bn_eval(linear, norm)


def effect_logits(logits: Tensor, members: Tensor) -> Tensor:
    """Compute the logits of :meth:`soundini.hearing.table.EffectShares.shares`. Differentiable."""
    best = logits[:, None].masked_fill(~members, -1e4).amax(2)
    return torch.where(members.any(1), best, NONE_LOGIT)


class Losses:
    """The distances to the targets of classes and effects, and to the teacher's embeddings."""

    def __init__(self, clips: Sequence[Clip], targets: Targets) -> None:
        self._members = torch.from_numpy(targets.effects.members)
        some = np.sqrt(
            np.stack([clip.embeddings[clip.levels.argmax()] for clip in clips]), dtype="f"
        )
        self._centre = torch.from_numpy(some.mean(0))
        self._scale = float(np.sqrt(some.var(0).mean())) + 1e-6

    def __call__(
        self, logits: Tensor, embeddings: Tensor, batch: TaggerExample
    ) -> dict[str, Tensor]:
        """Compute each loss, as a mean over the batch."""
        _, scores, shares, wanted, taught = map(torch.from_numpy, batch)
        errors = (embeddings - (wanted.sqrt() - self._centre) / self._scale).square().mean(2)
        classes = F.binary_cross_entropy_with_logits(logits, scores, reduction="sum")
        return {
            "classes": classes / len(logits),
            "effects": F.cross_entropy(effect_logits(logits, self._members), shares),
            "embeddings": (errors * taught).sum() / taught.sum().clamp_min(1),
        }


def write_favouring_kinds(tagger: Path, path: Path) -> None:
    """Copy a tagger, with :data:`KIND_BIAS` added to the classes of fire, water and weather."""
    state = load_file(tagger)
    table = Tagger(tagger).table
    kinds = {table[name].effect for name in KIND_CLASS.values()}
    state["out.bias"] += KIND_BIAS * torch.tensor([row.effect in kinds for row in table.values()])
    write_tensors(state, path, {"classes": json.dumps(list(table))})


def ship(tagger: Path, data: Path, folder: Path) -> None:
    """Make a tagger the sound network of a joint space, and fit the space's own head to its features."""
    write_favouring_kinds(tagger, folder / TAGGER_FILE.name)
    joint = EmbeddedJointSpace.from_folder(folder)
    recordings = load_recordings(data, joint.mel)
    head = SoundHead(len(joint.prototypes), ResidualSoundNetwork().width).requires_grad_(False)
    fit_sound_head(
        head, gather(joint.sound_network, recordings, listen_to(joint, recordings), _HEAD_COUNTS)
    )
    write_half(head.state_dict(), folder / "sound_head.safetensors")


def train_tagger(
    clips: Sequence[Clip],
    table: Mapping[str, SoundClass],
    recipe: TaggerRecipe,
    folder: Path,
    start: Path = TAGGER_FILE,
) -> Iterator[TrainEvent]:
    """Train on the recordings of the training split, starting from the convolutions of a sound network."""
    clips = [clip for clip in clips if clip.split == "train"]
    yield f"{len(clips)} recordings, {sum(clip.seconds for clip in clips) / 3600:.1f} hours"
    targets = Targets(table)
    windows, losses = (
        Windows(clips, targets, recipe.shares, recipe.mixtures),
        Losses(clips, targets),
    )
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(recipe.seed)
        network = TaggerNetwork(len(table), recipe.dropout)
    network.trunk.load_state_dict(without_tags(load_file(start)))
    network.trunk.requires_grad_(False)
    # folded batch norms have left the convolutions with very different scales
    rates: list[tuple[nn.Module, float]] = [
        (layer, recipe.trunk_lr * float(layer.weight.detach().square().mean().sqrt()))
        for layer in network.trunk.modules()
        if isinstance(layer, nn.Conv2d)
    ]
    rates += [(part, recipe.lr) for part in network.children() if part is not network.trunk]
    trainer = Trainer(
        network, adamw(rates, beta2=0.98), recipe, folder, recipe.steps, max_norm=None
    )
    for step in range(trainer.done, recipe.steps):
        rng = np.random.default_rng([recipe.seed, step])
        batch = windows.draw(recipe.batch, rng)
        network.trunk.layers[recipe.fixed_layers :].requires_grad_(step >= recipe.frozen)
        generator = torch.Generator().manual_seed(int(rng.integers(2**31)))
        logits, embeddings = network(log_power(torch.from_numpy(batch.power)), generator)
        each = losses(logits, embeddings, batch)
        loss = torch.stack([weight * each[name] for name, weight in recipe.losses.items()]).sum()
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=recipe.decay)
        if step >= recipe.frozen:
            factor *= min(1.0, (step - recipe.frozen + 1) / recipe.warmup)
        for event in trainer.learn(step, loss, factor, each):
            if isinstance(event, CheckpointSaved):
                trainer.average.write(list(table), folder / WEIGHTS_FILE)
            yield event
