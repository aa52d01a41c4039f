"""Train the *ear*, our sound classifier, for ``soundini train ear``.

Its network is first distilled from the *teacher*, YAMNet. Then the network is frozen, and a linear head is fitted on the labels.
A prediction is correct (``right``) if the predicted class gets the same effect or material as the label.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.models.state_files import seeded
from soundini.sound.hearing.course import NATURE
from soundini.sound.hearing.table import read_table
from soundini_lab.ear.copies import without_copies
from soundini_lab.ear.corpus import load_recordings
from soundini_lab.ear.mixtures import Mixtures
from soundini_lab.ear.network import EarNetwork
from soundini_lab.ear.sources import CACHE, SOURCES, fill_cache, loud_windows, read_sources
from soundini_lab.ear.teacher import Teacher
from soundini_lab.ear.training import DistillationBatches, PcaProjection, distil, label_loss
from soundini_lab.loop import TrainEvent, write_tensors
from soundini_lab.recipes import EarRecipe

_FEATURES = 256
_STEPS = 300
_BATCH = 512
_LEARNING_RATE = 0.003
_WEIGHT_DECAY = 0.05
_TEMPERATURE = 1.33
"""Softmax temperature. Without it, the scores are overconfident on recordings from unseen sources."""
_PRIOR_WEIGHT = 0.5
"""Strength of the logit adjustment that removes the bias towards frequently labelled subjects."""
_MIN_SHARE = 0.002
"""Smoothing term that is added to the frequency of each subject before its logarithm is taken."""
_OFFSETS = {"music": 0.3, **dict.fromkeys(NATURE, 0.9)}
"""Added to the logits of the effects that users bring most often."""
_VOICED_SHARE = 0.5
"""Fraction of the head's augmented windows that are mixed with speech."""
_TRAINING_LAYERS = ("to_", "tags", "labels")
"""Prefixes of the layers that only training needs. They are not saved."""


def make_ear(
    data: Path,
    clones: Path,
    sources_file: Path | None,
    teacher_file: Path,
    recipe: EarRecipe,
    run: Path,
    output: Path,
) -> Iterator[TrainEvent]:
    """Train a new ear on a data folder and on the clones of public repositories, and write it to a file."""
    sources, teacher = read_sources(sources_file or SOURCES), Teacher.read(teacher_file)
    yield from fill_cache(sources, clones, data, teacher, run / CACHE)
    recordings = without_copies(load_recordings(run / CACHE, sources, data), run / CACHE)
    recordings = [each for each in recordings if each.split == "train"]
    batches = DistillationBatches(Mixtures(recordings), teacher, recipe)
    with seeded(recipe.seed):
        network = EarNetwork(batches[0][2])
    yield from distil(network, batches, recipe, run)
    labelled = [each for each in recordings if each.labels and each.seconds >= 2]
    examples = _embed_examples(network, Mixtures(labelled, _VOICED_SHARE), recipe.seed)
    state = network.state_dict()
    weights = {n: x for n, x in state.items() if x.ndim and not n.startswith(_TRAINING_LAYERS)}
    weights |= _fit_outputs(network, examples, recipe.seed)
    weights = {name: x.half() if x.ndim > 1 else x for name, x in weights.items()}
    write_tensors(weights, output, {"classes": json.dumps(list(read_table()))})


class Examples(NamedTuple):
    """For each window of sound: the network's features, a mask of the correct classes, and its sampling weight."""

    hidden: Tensor
    right: Tensor
    chances: Tensor


@torch.no_grad()
def _embed_examples(network: EarNetwork, mixtures: Mixtures, seed: int) -> Examples:
    """Compute the features of each labelled recording, and of the same number of augmented windows."""
    rng, hidden, right = np.random.default_rng(seed), [], []
    recordings, count = mixtures.recordings, len(mixtures.recordings)
    for first in range(0, count, 16):
        batch = recordings[first : first + 16]
        altered, altered_right = mixtures.draw(len(batch), rng)
        clean = [loud_windows(each.waveform()) for each in batch]
        features = network(torch.from_numpy(np.concatenate([altered, *clean])))[0]
        altered_features, *parts = features.split([len(batch), *map(len, clean)])
        hidden.append(torch.stack([altered_features, torch.stack([x.mean(0) for x in parts])], 1))
        right.append(np.stack([altered_right, [each.right for each in batch]], 1))
    chances = np.stack([np.full(count, 1 / count), mixtures.chances], 1)
    fields = (
        torch.cat(hidden),
        torch.from_numpy(np.concatenate(right)),
        torch.tensor(chances).float(),
    )
    return Examples(*(each.flatten(0, 1) for each in fields))


def _fit_outputs(network: EarNetwork, examples: Examples, seed: int) -> dict[str, Tensor]:
    """Fit the head, and return the weights of the ear's three output layers: ``logits``, ``features`` and ``scores``.

    The log frequency of each subject is added to its logit in training only, so classes without recordings stay possible.
    """
    hidden, right, chances = examples
    generator = torch.Generator().manual_seed(seed)
    project = PcaProjection(
        hidden[chances.multinomial(len(hidden), True, generator=generator)], _FEATURES
    )
    head = nn.Parameter(torch.zeros(right.shape[1], _FEATURES))

    def scores(x: Tensor) -> Tensor:
        return network.logits(x) + network.labels(x) + F.linear(project(x), head)

    prior = _PRIOR_WEIGHT * (chances @ right.float() / chances.sum() + _MIN_SHARE).log()
    optimizer = torch.optim.Adam([head], weight_decay=_WEIGHT_DECAY)
    for step in range(_STEPS):
        optimizer.param_groups[0]["lr"] = _LEARNING_RATE * (1 - step / _STEPS)
        rows = chances.multinomial(_BATCH, True, generator=generator)
        optimizer.zero_grad()
        loss = label_loss(scores(hidden[rows]) + prior, right[rows])
        loss.backward()
        optimizer.step()
    # Each output is linear in the features, so its weights are its responses to unit vectors.
    weights, units = {}, torch.eye(hidden.shape[1])
    for name, layer in {"logits": network.logits, "features": project, "scores": scores}.items():
        bias = layer(0 * units[:1])[0].detach()
        weights |= {f"{name}.weight": (layer(units).detach() - bias).T, f"{name}.bias": bias}
    offsets = [_OFFSETS.get(row.effect, 0.0) for row in read_table().values()]
    weights["scores.bias"] += torch.tensor(offsets)
    for name in ("scores.weight", "scores.bias"):
        weights[name] = weights[name] / _TEMPERATURE
    return weights
