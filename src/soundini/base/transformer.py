"""The layers of a published transformer encoder, run by OpenCV."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from soundini.base.dnn import Graph, Network

HEAD_WIDTH = 64


class LayerNames(NamedTuple):
    """The names of the weights of a layer that normalises before its attention and before its perceptron.

    Args:
        prefix: what precedes the number of the layer.
        attention: the projections of the query, the key, the value and the output.
        scales: the gains of both branches (LayerScale).
    """

    prefix: str
    norms: tuple[str, str]
    attention: tuple[str, ...]
    perceptron: tuple[str, str]
    eps: float
    scales: tuple[str, str]


def build_encoder(
    weights: Mapping[str, np.ndarray], named: LayerNames, layers: Sequence[int]
) -> Network:
    """Build a network from tokens to their states after some layers, side by side. Later layers are left out.

    Args:
        layers: rising, and counted from 1.
    """
    width = len(weights[f"{named.prefix}.0.{named.norms[0]}.weight"])
    graph = Graph(weights, width, tokens=True)
    states = [graph.input]
    for number in range(layers[-1]):
        norms, (query, key, value, out), (up, down), scales = (
            [f"{named.prefix}.{number}.{name}" for name in names]
            for names in (named.norms, named.attention, named.perceptron, named.scales)
        )
        gains = [weights[name] for name in scales]
        x = graph.layer_norm(states[-1], norms[0], named.eps)
        projected = graph.linear(x, query, HEAD_WIDTH**-0.5), graph.linear(x, key)
        x = graph.attention(*projected, graph.linear(x, value), HEAD_WIDTH)
        attended = graph.add(states[-1], graph.linear(x, out, gains[0]))
        x = graph.gelu(graph.linear(graph.layer_norm(attended, norms[1], named.eps), up))
        states.append(graph.add(attended, graph.linear(x, down, gains[1])))
    return Network(graph, graph.concat([states[number] for number in layers]))
