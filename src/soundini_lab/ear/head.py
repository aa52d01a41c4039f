"""Fit the ear's head on the labels, with the network frozen, and write the weights that ``Ear`` reads."""

import json
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.sound.hearing.course import NATURE
from soundini.sound.hearing.table import read_table
from soundini_lab.ear.mixtures import Mixtures
from soundini_lab.ear.network import EarNetwork
from soundini_lab.ear.sources import loud_windows
from soundini_lab.ear.training import Components, label_loss
from soundini_lab.loop import write_tensors

_FEATURES = 256
_STEPS, _BATCH, _RATE = 300, 512, 0.003
_DECAY = 0.05
_TEMPERATURE = 1.33
"""Divides the scores, which are too sure of recordings from other origins."""
_PRIOR, _RAREST = 0.5, 0.002
"""How far the head forgets how often each picture was labelled, and the share that the rarest is taken to have."""
_OFFSETS = {"music": 0.3, **dict.fromkeys(NATURE, 0.9)}
"""Added to the logits of the effects that users bring most often."""
VOICED = 0.5
"""Share of the head's altered windows over which somebody talks."""
_UNUSED = ("to_", "tags", "labels")


class Examples(NamedTuple):
    hidden: Tensor
    right: Tensor
    chances: Tensor


@torch.no_grad()
def hear_examples(network: EarNetwork, mixtures: Mixtures, seed: int) -> Examples:
    """Hear each labelled recording as it is, and as many altered windows."""
    rng, hidden, right = np.random.default_rng(seed), [], []
    recordings, count = mixtures.recordings, len(mixtures.recordings)
    for first in range(0, count, 16):
        batch = recordings[first : first + 16]
        altered, of_altered = mixtures.draw(len(batch), rng)
        clean = [loud_windows(each.waveform()) for each in batch]
        features = network(torch.from_numpy(np.concatenate([altered, *clean])))[0]
        of_mixtures, *parts = features.split([len(batch), *map(len, clean)])
        hidden.append(torch.stack([of_mixtures, torch.stack([x.mean(0) for x in parts])], 1))
        right.append(np.stack([of_altered, [each.right for each in batch]], 1))
    chances = np.stack([np.full(count, 1 / count), mixtures.chances], 1)
    fields = (
        torch.cat(hidden),
        torch.from_numpy(np.concatenate(right)),
        torch.tensor(chances).float(),
    )
    return Examples(*(each.flatten(0, 1) for each in fields))


def fit_outputs(network: EarNetwork, examples: Examples, seed: int) -> dict[str, Tensor]:
    """Return the three linear layers of the ear.

    Training adds the log share of each picture to its logit and listening does not, so classes without recordings stay possible.
    """
    hidden, right, chances = examples
    generator = torch.Generator().manual_seed(seed)
    project = Components(
        hidden[chances.multinomial(len(hidden), True, generator=generator)], _FEATURES
    )
    head = nn.Parameter(torch.zeros(right.shape[1], _FEATURES))

    def scores(x: Tensor) -> Tensor:
        return network.logits(x) + network.labels(x) + F.linear(project(x), head)

    prior = _PRIOR * (chances @ right.float() / chances.sum() + _RAREST).log()
    optimizer = torch.optim.Adam([head], weight_decay=_DECAY)
    for step in range(_STEPS):
        optimizer.param_groups[0]["lr"] = _RATE * (1 - step / _STEPS)
        rows = chances.multinomial(_BATCH, True, generator=generator)
        optimizer.zero_grad()
        loss = label_loss(scores(hidden[rows]) + prior, right[rows])
        loss.backward()
        optimizer.step()
    weights, units = {}, torch.eye(hidden.shape[1])
    for name, layer in {"logits": network.logits, "features": project, "scores": scores}.items():
        bias = layer(0 * units[:1])[0].detach()
        weights |= {f"{name}.weight": (layer(units).detach() - bias).T, f"{name}.bias": bias}
    offsets = [_OFFSETS.get(row.effect, 0.0) for row in read_table().values()]
    weights["scores.bias"] += torch.tensor(offsets)
    for name in ("scores.weight", "scores.bias"):
        weights[name] = weights[name] / _TEMPERATURE
    return weights


def write_ear(network: EarNetwork, outputs: dict[str, Tensor], path: Path) -> None:
    state = {n: x for n, x in network.state_dict().items() if x.ndim and not n.startswith(_UNUSED)}
    weights = {name: x.half() if x.ndim > 1 else x for name, x in (state | outputs).items()}
    write_tensors(weights, path, {"classes": json.dumps(list(read_table()))})
