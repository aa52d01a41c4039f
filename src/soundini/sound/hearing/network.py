"""Run the sound classifier's convolutional network with OpenCV, so that hearing needs no torch.

The same network is trained as ``EarNetwork`` of ``soundini_lab.ear.network``.
"""

from collections.abc import Mapping

import numpy as np

from soundini.base.dnn import Graph, Network, Value
from soundini.sound.hearing.spectra import BANDS, MIDDLE


class WindowNetwork:
    """Computes the hidden layer of one window from its :func:`~soundini.sound.hearing.spectra.network_input`."""

    def __init__(self, weights: Mapping[str, np.ndarray]) -> None:
        graph = Graph(weights, channels=1)
        fine = _stage(graph, graph.input, "fine", 6)
        coarse = _stage(graph, fine, "coarse", 4)
        top = graph.relu(_conv(graph, _stage(graph, coarse, "top", 1), "top.1"))
        self._middle = Network(graph, fine, coarse, top)
        graph = Graph(weights, channels=BANDS)
        self._wide = Network(graph, _stage(graph, graph.input, "wide", 3))
        graph = Graph(weights, channels=weights["hidden.0.weight"].shape[1])
        self._hidden = Network(graph, graph.relu(_conv(graph, graph.input, "hidden")))

    def __call__(self, windows: np.ndarray) -> np.ndarray:
        """Map ``[N, columns, BANDS]`` to ``[N, width]``."""
        pooled = np.stack([self._pool(x) for x in (windows + 1.5) / 2], 1)
        return self._hidden(pooled[:, None])[:, 0].T

    def _pool(self, x: np.ndarray) -> np.ndarray:
        maps = *self._middle.run(np.flip(x[None, :, MIDDLE])), self._wide(x.T[..., None])
        return np.concatenate([each.mean((1, 2)) for each in maps])


def _stage(graph: Graph, x: Value, name: str, layers: int) -> Value:
    """Add layers, each of which is a residual block or a convolution with stride 2."""
    for layer in (f"{name}.{number}" for number in range(layers)):
        if f"{layer}.narrow.0.weight" in graph.weights:
            hidden = graph.relu(_conv(graph, x, f"{layer}.narrow"))
            x = graph.add(_conv(graph, hidden, f"{layer}.widen"), x)
        else:
            x = graph.relu(_conv(graph, x, layer, stride=2))
    return x


def _conv(graph: Graph, x: Value, name: str, stride: int = 1) -> Value:
    return graph.conv(x, f"{name}.0", stride=(stride, stride), norm=f"{name}.1")
