"""The embedded sound network, for inference.

It is trained as ``ResidualSoundNetwork`` of :mod:`soundini.paper.joint.embedded`.
"""

from pathlib import Path

import numpy as np

from soundini.base.dnn import Graph, Network, Value, reading_weights

STRIDE = 8
"""Columns of the spectrogram per step."""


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
