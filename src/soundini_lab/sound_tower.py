"""Train the sound tower, which is a convolutional network and a head."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.nn.utils.fusion import fuse_conv_bn_weights

from soundini.errors import ModelError
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.mel import LOG_SCALE
from soundini.paper.joint.embedded import TEMPERATURE, EmbeddedJointSpace, SoundHead, SoundNetwork
from soundini.paper.joint.pooling import SoundSteps, pool_features, pool_steps
from soundini.paper.joint.spectrogram import log_power
from soundini_lab.data import CLASSES
from soundini_lab.loop import Trainer, TrainEvent, Workers, adamw, lr_factor
from soundini_lab.probe import Probe, class_importance, fit_probe, fit_temperature, mean_shares
from soundini_lab.recipes import JointRecipe
from soundini_lab.recordings import (
    Recording,
    WindowBatch,
    WindowSampler,
    deal_folds,
    draw_noise,
    draw_pairs,
    draw_sounds,
    draw_tones,
)
from soundini_lab.sound_encoder import spec_augment

PENALTY = 0.13
"""L2 penalty of the linear probe."""

_Row = tuple[Tensor, Tensor, float, int, int]
"""Features, target, weight, fold and class of an example, see :class:`Examples`."""

FOLDS = 5

_CONTEXTS = 4
"""Contexts per recording. The first is its middle, and the others have a random position and length."""

_MAX_CONTEXT_STEPS = 54
"""Ten seconds."""
_MIN_CONTEXT_STEPS = 6
"""1.1 seconds."""

_DRAWN_COUNTS = (500, 400, 30, 24)
"""Number of drawn sounds per fold: random recordings, mixtures of classes that often occur together, tones, and steady noise."""

_MIDDLE_WEIGHT = 0.35
"""Share of the recordings' middle contexts in the total weight."""
_DRAWN_WEIGHTS = (0.22, 0.2, 0.02, 0.02)
"""Shares of the drawn sounds in the total weight. The other contexts have the rest."""

_AVERAGED_LAYERS = 3
"""Number of hidden layers that are trained from different random weights and averaged."""

_IMPORTANCE = {NO_EFFECT: 1.6, "snow_wind": 1.2}
"""Loss weights of the two most varied classes. All others have a weight of 1."""


class Examples(NamedTuple):
    features: Tensor
    """Pooled features, ``[N, F]``. The other fields have the same length."""
    targets: Tensor
    """Distributions over the classes, ``[N, classes]``."""
    share: Tensor
    """Weight of each example."""
    fold: Tensor
    whole: Tensor
    """Class of an example that is the middle of a recording with a single class, otherwise -1. Only these are for calibration."""

    def of(self, chosen: Tensor) -> Examples:
        """Select examples by a mask."""
        return Examples(*(part[chosen] for part in self))


def listen_to(joint: EmbeddedJointSpace, recordings: Sequence[Recording]) -> list[SoundSteps]:
    return [joint.listen(recording.power) for recording in recordings]


def fit_sound_head(head: SoundHead, examples: Examples) -> float:
    """Fit a head by multinomial logistic regression.

    A hidden layer is added, and the sum is calibrated. Both are fitted to the first principal components of the standardised
    features. The temperature is chosen by cross-validation, without splitting groups of recordings.

    Returns:
        The temperature.
    """
    components = Components.of(examples.features)
    reduced = examples._replace(features=components.reduce(examples.features))
    with torch.no_grad():
        head.centre.copy_(components.mean)
        head.scale.copy_(components.scale)
        doubt = head.doubt(examples.features)
    logits = []
    kinds = []
    for number in reduced.fold.unique():
        is_training = reduced.fold != number
        is_tested = ~is_training & (reduced.whole >= 0)
        if is_training.any() and is_tested.any():
            tested = reduced.of(is_tested)
            total = sum(part.logits(tested.features) for part in _fit(reduced.of(is_training)))
            logits.append(total / doubt[is_tested])
            kinds.append(tested.whole)
    temperature = fit_temperature(torch.cat(logits), torch.cat(kinds)) if logits else 1.0
    probe, hidden = _fit(reduced)
    weight, bias = components.unfold(probe.weight, probe.bias)
    inner, inner_bias = components.unfold(hidden.inner, hidden.bias)
    order = [
        CLASSES.index(name) for name in sorted(CLASSES)
    ]  # the classes of a head are sorted by name
    with torch.no_grad():
        head.weight.copy_(weight[order] / temperature)
        head.bias.copy_((bias - bias.mean())[order] / temperature)
        head.inner.weight.copy_(inner)
        head.inner.bias.copy_(inner_bias)
        head.outer.weight.copy_(hidden.outer[order] / temperature)
    return temperature


@torch.no_grad()
def gather(
    network: nn.Module,
    recordings: Sequence[Recording],
    steps: Sequence[SoundSteps],
    counts: tuple[int, int, int, int] = _DRAWN_COUNTS,
    *,
    seed: int = 0,
) -> Examples:
    """Make training examples from recordings and drawn sounds.

    The sounds of a fold are drawn from its own recordings. Except for ``_IMPORTANCE``, all classes have the same total weight.
    Within a class, the weight of a group is the square root of its number of recordings.

    Args:
        counts: number of drawn sounds per fold, see ``_DRAWN_COUNTS``.
    """
    folds = deal_folds(recordings, FOLDS)
    rows: list[_Row] = []
    rng = np.random.default_rng((seed, 0))
    drawn_weight = sum(w for count, w in zip(counts, _DRAWN_WEIGHTS, strict=True) if count)
    rest = 1 - _MIDDLE_WEIGHT - drawn_weight
    rows_of_recordings = zip(recordings, steps, folds, _weights(recordings), strict=True)
    for recording, recording_steps, fold, weight in rows_of_recordings:
        for number, (first, length) in enumerate(_draw_contexts(len(recording_steps), rng)):
            share = weight * (rest / (_CONTEXTS - 1) if number else _MIDDLE_WEIGHT)
            whole = -1 if number or recording.second_kind is not None else recording.kind
            pooled = pool_steps(recording_steps.part(first, first + length))
            rows.append((torch.from_numpy(pooled), recording.target, share, fold, whole))
    for fold in sorted(set(folds)):
        members = [r for r, r_fold in zip(recordings, folds, strict=True) if r_fold == fold]
        drawers = (
            partial(draw_sounds, members),
            partial(draw_pairs, members),
            draw_tones,
            draw_noise,
        )
        seeds = (1, 4, 2, 3)
        for draw, count, number, weight in zip(drawers, counts, seeds, _DRAWN_WEIGHTS, strict=True):
            sounds = draw(count, np.random.default_rng((seed, number, fold)))
            for sound in sounds:
                pooled = pool_features(network(log_power(sound.power).T[None])[0], sound.power)
                share = weight / (len(sounds) * len(set(folds)))
                rows.append((pooled, sound.target, share, fold, -1))
    features, targets, *rest = zip(*rows, strict=True)
    weights, numbers, whole = map(torch.tensor, rest)
    weights = weights / weights.sum()  # they add up to less if a fold has no mixtures
    return Examples(torch.stack(features), torch.stack(targets), weights, numbers, whole)


def _weights(recordings: Sequence[Recording]) -> list[float]:
    """Compute the weight of each recording. The weights add up to 1."""
    members = Counter((recording.kind, recording.group) for recording in recordings)
    weight = torch.tensor([members[r.kind, r.group] ** -0.5 for r in recordings])
    kinds = torch.tensor([r.kind for r in recordings])
    total = torch.zeros(len(CLASSES)).index_add(0, kinds, weight)
    importance = class_importance(_IMPORTANCE)
    share = (importance / total)[kinds] * weight
    weights: list[float] = (share / share.sum()).tolist()
    return weights


def _draw_contexts(count: int, rng: np.random.Generator) -> Iterator[tuple[int, int]]:
    """Yield the first step and the length of contexts.

    The first one is the middle of the recording, and the others are random.
    """
    longest = min(_MAX_CONTEXT_STEPS, count)
    shortest = min(_MIN_CONTEXT_STEPS, longest)
    yield (count - longest) // 2, longest
    for _ in range(_CONTEXTS - 1):
        length = round(shortest * (longest / shortest) ** rng.random())
        yield int(rng.integers(count - length + 1)), length


def _fit(examples: Examples) -> tuple[Probe, HiddenLayer]:
    """Fit a probe and a hidden layer, whose logits are added."""
    share = examples.share / examples.share.mean()
    data = (examples.features, examples.targets, share)
    with torch.enable_grad():
        probe = fit_probe(*data, PENALTY, standardise=False)
    units = SoundHead.HIDDEN // _AVERAGED_LAYERS
    layers = [fit_hidden_layer(*data, units, seed) for seed in range(_AVERAGED_LAYERS)]
    return probe, HiddenLayer.mean_of(layers)


_NUMPY_TYPES = [
    (np.int64(0).__reduce__()[0], "numpy.core.multiarray.scalar"),
    np.dtype,
    type(np.dtype(np.int64)),
]
"""NumPy types in the teacher's file, which also contains scores and names."""


@torch.no_grad()
def take_teacher(folder: Path, network: SoundNetwork) -> None:
    """Load the weights of aiSFX (Ma & Lerch, ISMIR 2022).

    The batch norms are folded into the convolutions. The weights (CC BY 4.0) are in the package ``aisfx`` 0.1.2 and are not part
    of this project.

    Args:
        folder: the unpacked wheel of the package.
    """
    path = folder / "aisfx/models/checkpoint.pth"
    try:
        with torch.serialization.safe_globals(_NUMPY_TYPES):
            state = torch.load(path, map_location="cpu", weights_only=True)[0]
        for number, conv in enumerate(network.convs):
            block = f"embedding_net.conv_block{number // 2 + 1}"
            index = number % 2 + 1
            names = ("running_mean", "running_var", "weight", "bias")
            mean, variance, scale, shift = (state[f"{block}.bn{index}.{name}"] for name in names)
            kernel = state[f"{block}.conv{index}.weight"]
            folded = fuse_conv_bn_weights(kernel, None, mean, variance, 1e-5, scale, shift)
            conv.load_state_dict(dict(zip(("weight", "bias"), folded, strict=True)))
    except Exception as error:
        reason = (str(error) or type(error).__name__).splitlines()[0]
        raise ModelError(
            "cannot load aiSFX from {file}: {why}; name the folder of the unpacked wheel of aisfx "
            "0.1.2",
            file=path,
            why=reason,
        ) from error


_HEAD_COLUMNS = [sorted(CLASSES).index(name) for name in CLASSES]
"""Column of each class in a head, whose classes are sorted by name."""


class SoundTower(nn.Module):
    """The sound network and its head, trained together."""

    def __init__(self, network: nn.Module, head: nn.Module) -> None:
        super().__init__()
        self.network = network
        self.head = head

    def classify(self, features: Tensor, windows: Tensor) -> Tensor:
        """Classify windows.

        Args:
            features: output of the network, ``[B, D, steps]``.
            windows: input of the network, ``[B, time, mel]``.

        Returns:
            Logits ``[B, classes]``, in the order of :data:`soundini_lab.data.CLASSES`.
        """
        power = ((10 ** (LOG_SCALE * windows) - 1) / 1e4).transpose(1, 2)
        return self.head(pool_features(features, power))[:, _HEAD_COLUMNS]


def train_sound_tower(
    tower: SoundTower,
    windows: WindowSampler,
    recipe: JointRecipe,
    folder: Path,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
) -> Iterator[TrainEvent]:
    """Train the sound tower, and yield after every step.

    A resumed run gives the same weights. The loss has three parts: the cross-entropy of each window and of a masked copy
    (SpecAugment), ``self_pairs`` times InfoNCE between the two (Lee et al. 2022, arXiv 2112.00007), and ``teacher`` times the
    distance from the teacher's features. Mixed windows have no teacher's features.
    """
    tower.eval().requires_grad_(True)
    rng = np.random.default_rng(recipe.seed)
    common = mean_shares(lambda: windows.draw(recipe.sound_batch, rng).targets)
    rates = [(tower.network, 0.3 * recipe.sound_lr), (tower.head, recipe.sound_lr)]
    trainer = Trainer(tower, adamw(rates), recipe, folder, recipe.sound_steps, workers)
    for step in range(trainer.done, recipe.sound_steps):
        rng = np.random.default_rng((recipe.seed, step))
        batch = windows.draw(recipe.sound_batch, rng)
        masked = [spec_augment(window.T, rng, 2, 0.15, 0.3).T for window in batch.windows]
        views = [workers.part(view) for view in (batch.windows, torch.stack(masked))]
        computed = tower.network(torch.cat(views))
        logits = torch.cat(
            [workers.gather(part) for part in tower.classify(computed, torch.cat(views)).chunk(2)]
        )
        features = torch.cat([workers.gather(part) for part in computed.amax(2).chunk(2)])
        by_class = F.cross_entropy(logits + common.log(), batch.targets.repeat(2, 1))
        one, two = F.normalize(logits - logits.mean(1, keepdim=True), dim=-1).chunk(2)
        self_loss = F.cross_entropy(one @ two.T / TEMPERATURE, torch.arange(len(one)))
        teacher_loss = _teacher_distance(features, batch)
        loss = by_class + recipe.self_pairs * self_loss + recipe.teacher * teacher_loss
        factor = lr_factor(step, recipe.sound_steps, warmup=50, decay=0.6)
        figures = {"classes": by_class, "teacher": teacher_loss}
        yield from trainer.learn(step, loss, factor, figures)
    trainer.finish()


def _teacher_distance(features: Tensor, batch: WindowBatch) -> Tensor:
    """Compute the distance from the teacher's features.

    Only windows with a single recording count.
    """
    if batch.taught is None or not batch.alone.any():
        return features.new_zeros(())
    features = features[:, : batch.taught.shape[1]]  # the last stage, which the teacher also has
    centre = batch.taught.mean(0)
    target = (batch.taught - centre)[batch.alone].repeat(2, 1)
    actual = (features - centre)[batch.alone.repeat(2)]
    return (1 - F.cosine_similarity(actual, target, dim=-1)).mean() + F.mse_loss(actual, target)


# training of the hidden layer
_STEPS = 350
_BATCH_SIZE = 256
_LR = 2e-3
_WEIGHT_DECAY = 0.3
_WARMUP_STEPS = 50
_FEATURE_DROPOUT = 0.5
_HIDDEN_DROPOUT = 0.4

_MIXUP = 0.4
"""Both parameters of the beta distribution for mixup (arXiv 1710.09412)."""

_NOISE = 0.1
"""Standard deviation of the noise that is added to the features, relative to theirs."""

_MAX_COMPONENTS = 500
"""Number of principal components. They cover nearly all the variance of a few thousand examples."""

_MIN_DEVIATION = 1e-4
"""Standard deviation of a feature below which it is ignored as constant."""


@dataclass(frozen=True, eq=False)
class HiddenLayer:
    """A classifier with a hidden layer: logits = outer gelu(inner f + bias).

    Shape:
        ``inner``: ``[hidden, features]``; ``bias``: ``[hidden]``; ``outer``: ``[classes, hidden]``.
    """

    inner: Tensor
    bias: Tensor
    outer: Tensor

    def logits(self, features: Tensor) -> Tensor:
        """Compute the logits: ``[N, features]`` -> ``[N, classes]``."""
        return F.gelu(features @ self.inner.T + self.bias) @ self.outer.T

    @classmethod
    def mean_of(cls, layers: Sequence[HiddenLayer]) -> HiddenLayer:
        """Combine several layers into one that returns their mean."""
        return cls(
            torch.cat([layer.inner for layer in layers]),
            torch.cat([layer.bias for layer in layers]),
            torch.cat([layer.outer for layer in layers], 1) / len(layers),
        )


def fit_hidden_layer(
    features: Tensor, targets: Tensor, share: Tensor, hidden: int, seed: int
) -> HiddenLayer:
    """Train a hidden layer by AdamW, with mixup.

    Args:
        share: relative frequency of each example.
    """
    rms = features.square().mean().sqrt().clamp_min(1e-6)
    x = features / rms
    rng = np.random.default_rng(seed)
    with torch.random.fork_rng(devices=[]), torch.enable_grad():
        torch.manual_seed(seed)
        inner = nn.Linear(x.shape[1], hidden)
        outer = nn.Linear(hidden, targets.shape[1], bias=False)
        layers = nn.Sequential(
            nn.Dropout(_FEATURE_DROPOUT), inner, nn.GELU(), nn.Dropout(_HIDDEN_DROPOUT), outer
        )
        optimizer = torch.optim.AdamW(layers.parameters(), lr=_LR, weight_decay=_WEIGHT_DECAY)
        for step in range(_STEPS):
            cosine = 0.5 + 0.5 * np.cos(np.pi * step / _STEPS)
            for group in optimizer.param_groups:
                group["lr"] = _LR * min(1, step / _WARMUP_STEPS) * cosine
            one = torch.multinomial(share, _BATCH_SIZE, replacement=True)
            two = one[torch.randperm(_BATCH_SIZE)]
            part = torch.from_numpy(rng.beta(_MIXUP, _MIXUP, (_BATCH_SIZE, 1))).float()
            mixed = part * x[one] + (1 - part) * x[two]
            logits = layers(mixed + _NOISE * torch.randn_like(mixed))
            loss = F.cross_entropy(logits, part * targets[one] + (1 - part) * targets[two])
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
    return HiddenLayer(inner.weight.detach() / rms, inner.bias.detach(), outer.weight.detach())


@dataclass(frozen=True, eq=False)
class Components:
    """Principal components of standardised features.

    Shape:
        ``mean``, ``scale``: ``[features]``; ``basis``: ``[features, components]``.
    """

    mean: Tensor
    scale: Tensor
    basis: Tensor

    @classmethod
    def of(cls, features: Tensor) -> Components:
        """Compute the components of examples ``[N, features]``."""
        mean = features.mean(0)
        deviation = features.std(0)
        scale = torch.where(deviation < _MIN_DEVIATION, 0.0, 1 / deviation)
        x = (features - mean) * scale
        count = min(_MAX_COMPONENTS, *x.shape)
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(0)
            basis = torch.pca_lowrank(x, count, center=False, niter=2)[2]
        return cls(mean, scale, basis)

    def reduce(self, features: Tensor) -> Tensor:
        """Project features: ``[N, features]`` -> ``[N, components]``."""
        return ((features - self.mean) * self.scale) @ self.basis

    def unfold(self, weight: Tensor, bias: Tensor) -> tuple[Tensor, Tensor]:
        """Convert a linear layer for components to one for features."""
        weight = (weight @ self.basis.T) * self.scale
        return weight, bias - weight @ self.mean
