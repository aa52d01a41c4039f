"""The embedded sound network and its head, for inference.

They are trained as ``ResidualSoundNetwork`` and ``SoundHead`` of :mod:`soundini.joint.embedded`.
"""

import math
from pathlib import Path

import numpy as np

from soundini.dnn import Graph, Network, Value, reading_weights
from soundini.hearing.pooling import pooled_width

_erf = np.vectorize(math.erf, otypes=[np.float32])


class FeatureNetwork:
    """The convolutional part of the sound tower, run by OpenCV."""

    def __init__(self, path: Path) -> None:
        with reading_weights(path, "the sound network") as weights:
            graph = Graph(weights, channels=1)
            x = graph.relu(graph.conv(graph.input, "layers.0", stride=(2, 2)))
            for number, stride in ((2, (2, 2)), (5, (2, 2)), (8, (1, 2))):
                x = graph.relu(graph.conv(x, f"layers.{number}", stride=stride))
                x = _residual_block(graph, x, f"layers.{number + 2}")
            x = graph.relu(graph.conv(x, "layers.11", pads=(0, 0, 0, 0)))
        self.width = x.channels
        self._network = Network(graph, x)

    def __call__(self, columns: np.ndarray) -> np.ndarray:
        """Compute features over time: log-mel ``[time, 96]`` -> ``[width, ceil(time / 8)]``."""
        return self._network(columns[None])[..., 0]


def _residual_block(graph: Graph, x: Value, name: str) -> Value:
    hidden = graph.relu(graph.conv(x, f"{name}.conv1"))
    return graph.relu(graph.add(graph.conv(hidden, f"{name}.conv2"), x))


class Head:
    """The classifier of pooled features, in numpy.

    Args:
        width: number of features per step.
    """

    def __init__(self, path: Path, width: int, classes: int) -> None:
        with reading_weights(path, "the sound head") as weights:
            self._weights = weights
            if self(np.zeros((1, pooled_width(width)), np.float32)).shape != (1, classes):
                raise ValueError(f"it does not have {classes} classes")

    def __call__(self, pooled: np.ndarray) -> np.ndarray:
        """Compute logits: ``[B, F]`` -> ``[B, classes]``."""
        weights = self._weights
        inner = pooled @ weights["inner.weight"].T + weights["inner.bias"]
        hidden = inner * (1 + _erf(inner / math.sqrt(2))) / 2
        logits = pooled @ weights["weight"].T + weights["bias"] + hidden @ weights["outer.weight"].T
        standardised = (pooled - weights["centre"]) * weights["scale"]
        return logits / (1 + np.square(standardised).mean(-1, keepdims=True))
