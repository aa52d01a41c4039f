"""Fit linear classifiers and temperatures, and define the directions of the classes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini_lab.data import CLASSES

_ITERATIONS = 300
_TEMPERATURES = torch.logspace(-0.7, 0.7, 57)


@dataclass(frozen=True, eq=False)
class Probe:
    """A linear classifier, with weights ``[classes, features]`` and biases ``[classes]``."""

    weight: Tensor
    bias: Tensor

    def logits(self, features: Tensor) -> Tensor:
        return features @ self.weight.T + self.bias


def fit_probe(
    features: Tensor, targets: Tensor, weights: Tensor, l2: float, *, standardise: bool = True
) -> Probe:
    """Fit a linear classifier by L-BFGS.

    The loss is the weighted cross-entropy plus l2/2 |W|².

    Args:
        targets: distributions over the classes, ``[N, classes]``.
        weights: weight of each example, with a mean of 1.
        standardise: standardise the features for the fit. The returned probe takes raw features in any case.
    """
    mean = features.mean(0)
    spread = features.std(0).clamp_min(1e-6)
    if not standardise:
        mean = torch.zeros_like(mean)
        spread = torch.ones_like(spread)
    x = (features - mean) / spread
    classes = targets.shape[1]
    weight = torch.zeros(classes, features.shape[1], requires_grad=True)
    bias = torch.zeros(classes, requires_grad=True)
    optimizer = torch.optim.LBFGS(
        [weight, bias], max_iter=_ITERATIONS, line_search_fn="strong_wolfe"
    )

    def closure() -> Tensor:
        optimizer.zero_grad()
        loss = F.cross_entropy(x @ weight.T + bias, targets, reduction="none")
        loss = (weights * loss).mean() + 0.5 * l2 * weight.square().sum()
        loss.backward()
        return loss

    optimizer.step(closure)
    folded = weight.detach() / spread
    return Probe(folded, bias.detach() - folded @ mean)


def fit_temperature(logits: Tensor, targets: Tensor) -> float:
    """Fit T of softmax(logits / T) (Guo et al. 2017, arXiv 1706.04599)."""
    losses = torch.stack([F.cross_entropy(logits / t, targets) for t in _TEMPERATURES])
    return float(_TEMPERATURES[losses.argmin()])


def class_importance(counts: Mapping[str, float]) -> Tensor:
    """Convert class weights to a tensor. Missing ones are 1."""
    return torch.tensor([counts.get(name, 1.0) for name in CLASSES])


def class_directions(dim: int) -> dict[str, Tensor]:
    """Return a fixed direction for each class, ``[dim]``.

    The directions are orthogonal and have unit length. Both towers are trained towards them, as towards a fixed classifier
    (Hoffer et al. 2018, arXiv 1801.04540). Learned directions would place rain next to river, and a prior that gets them as a
    condition could not distinguish the two. With fixed directions, a tower can also be trained again without the prior.
    """
    generator = torch.Generator().manual_seed(1)
    basis, _ = torch.linalg.qr(torch.randn(dim, len(CLASSES), generator=generator))
    return {name: basis[:, k].clone() for k, name in enumerate(CLASSES)}


def mean_shares(draw_targets: Callable[[], Tensor]) -> Tensor:
    """Estimate the share of each class from the targets of eight batches, ``[B, classes]`` each."""
    return torch.cat([draw_targets() for _ in range(8)]).mean(0).clamp_min(1e-3)
