"""The network of the large parser: DINOv2 (Oquab et al., arXiv 2304.07193), frozen, and a small head.

The head is trained as ``Head`` of ``bench/train_large_parser.py``.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache, partial
from math import isqrt, sqrt
from pathlib import Path
from typing import NamedTuple
from weakref import proxy

import cv2
import numpy as np

from soundini.base.dnn import Graph, Network, log_softmax, reading_weights, softmax
from soundini.base.pixels import read
from soundini.base.resize import shrink
from soundini.models.dinov2 import PROJECTIONS, WIDTH, published_name
from soundini.models.store import LARGE_PARSER
from soundini.scene.parts import FOREGROUND, PARTS

CLASSES = (*PARTS, "table", "portable")
"""What the head tells apart. Portable things are bags, toys, cups and the like."""
IS_FIGURE = np.isin(CLASSES, FOREGROUND)

PATCH = 14
PATCHES = 576
"""Approximate number of patches of a picture."""
PLACES = 4
"""Places along a side of a patch. Each takes its class from a point nearby."""
HEAD_WIDTH = 64
LAYERS = (3, 9, 12)
"""The layers whose features the head reads."""
TEMPERATURE = 0.04
KIND_TEMPERATURE = 0.12
"""Temperatures of the softmax by which similar patches vote on a class, and on the kind of a figure.

If both were as high as the second, the scenery would outvote a small figure."""
KEPT = 12
"""Pictures whose patches stay in memory, at 1 MB each. The glimpses of a shot are among the views of its survey."""
_NORM_EPS = 1e-6
_MEAN = np.array([0.485, 0.456, 0.406], np.float32)
_DEVIATION = np.array([0.229, 0.224, 0.225], np.float32)


def _build_encoder(weights: Mapping[str, np.ndarray]) -> Network:
    """Build a network from tokens to their states after :data:`LAYERS`, side by side."""
    graph = Graph(weights, WIDTH, tokens=True)
    states = [graph.input]
    for number in range(LAYERS[-1]):
        layer = f"encoder.layer.{number}"
        projections = [f"{layer}.attention.{name}" for name in PROJECTIONS.values()]
        gains = [weights[f"{layer}.layer_scale{branch}.lambda1"] for branch in (1, 2)]
        x = graph.layer_norm(states[-1], f"{layer}.norm1", _NORM_EPS)
        x = graph.attention(x, projections, HEAD_WIDTH)
        attended = graph.add(
            states[-1], graph.linear(x, f"{layer}.attention.output.dense", gains[0])
        )
        x = graph.layer_norm(attended, f"{layer}.norm2", _NORM_EPS)
        x = graph.gelu(graph.linear(x, f"{layer}.mlp.fc1"))
        states.append(graph.add(attended, graph.linear(x, f"{layer}.mlp.fc2", gains[1])))
    return Network(graph, graph.concat([states[number] for number in LAYERS]))


class Backbone:
    def __init__(self, path: Path) -> None:
        with reading_weights(path, "DINOv2", fetched_as=LARGE_PARSER) as stored:
            weights = {published_name(name): value for name, value in stored.items()}
            self._layers = _build_encoder(weights)
            kernel = weights["embeddings.patch_embeddings.projection.weight"]
            self._projection = kernel.reshape(WIDTH, -1).T
            first, positions = np.split(weights["embeddings.position_embeddings"][0], [1])
            self._first = weights["embeddings.cls_token"][0] + first
            positions = positions + weights["embeddings.patch_embeddings.projection.bias"]
            self._positions = positions.reshape(isqrt(len(positions)), -1, WIDTH)

    def __call__(self, picture: np.ndarray, patches: int = PATCHES) -> np.ndarray:
        """Encode a ``uint8`` picture of any size as ``[3 * WIDTH, rows, columns]``."""
        scale = sqrt(patches / (picture.shape[0] * picture.shape[1]))
        rows, columns = (max(1, round(side * scale)) for side in picture.shape[:2])
        small = shrink(picture, (columns * PATCH, rows * PATCH)).astype(np.float32) / 255
        pixels = ((small - _MEAN) / _DEVIATION).reshape(rows, PATCH, columns, PATCH, 3)
        tokens = pixels.transpose(0, 2, 4, 1, 3).reshape(rows * columns, -1) @ self._projection
        unit = np.eye(len(self._positions), dtype=np.float32)
        down, across = (
            cv2.resize(unit, (len(unit), count), interpolation=cv2.INTER_CUBIC)
            for count in (rows, columns)
        )
        tokens += (across @ np.tensordot(down, self._positions, 1)).reshape(tokens.shape)
        states = self._layers(np.concatenate([self._first, tokens]))[1:].reshape(-1, WIDTH)
        states -= states.mean(1, keepdims=True)
        states /= np.sqrt(states.var(1, keepdims=True) + 1e-5)
        return states.reshape(rows, columns, -1).transpose(2, 0, 1)


class Patches(NamedTuple):
    """What is seen in one picture, each ``[channels, rows, columns]``.

    Args:
        keys: features of unit length, by which patches are similar.
        logits: log probabilities of each patch by itself.
        shifts: from where each place takes its class, in patches to the right and down.
    """

    keys: np.ndarray
    logits: np.ndarray
    shifts: np.ndarray


class LargeNetwork:
    def __init__(self, backbone: Backbone, head: Path) -> None:
        self._backbone = backbone
        with reading_weights(head, "the large parser") as weights:
            graph = Graph(weights, len(LAYERS) * WIDTH)
            narrow = graph.conv(graph.input, "narrow.1")
            self._narrow = Network(graph, narrow)
            graph = Graph(weights, narrow.channels)
            self._classify = Network(graph, graph.conv(graph.input, "classify"))
            graph = Graph(weights, narrow.channels)
            hidden = graph.gelu(graph.conv(graph.input, "shift.0", pads=(0, 0, 0, 0)))
            self._shift = Network(graph, graph.conv(hidden, "shift.2"))
        # A cache of a bound method would keep the network alive until the next garbage collection.
        self._encoded = lru_cache(KEPT)(partial(LargeNetwork._encode, proxy(self)))

    def encode(self, picture: np.ndarray, patches: int = PATCHES) -> Patches:
        return self._encoded(picture.tobytes(), picture.shape, patches)

    def _encode(self, pixels: bytes, shape: tuple[int, ...], patches: int) -> Patches:
        seen = self._backbone(np.frombuffer(pixels, np.uint8).reshape(shape), patches)
        x = self._narrow(seen)
        shifts = np.tanh(self._shift(np.pad(x, ((0, 0), (1, 1), (1, 1)), "edge")))
        keys = seen[-WIDTH:] / np.linalg.norm(seen[-WIDTH:], axis=0)
        return Patches(keys, log_softmax(self._classify(x), 0), shifts)

    def logits(self, own: Patches, others: Sequence[Patches] | None) -> np.ndarray:
        """Return the logits of the places of a picture, ``[classes, PLACES * rows, PLACES * columns]``.

        Args:
            others: pictures of the same shot. Each patch takes the votes of similar ones, there and in its own picture, so
                a thing is the same all over and in every frame. With None, no patch votes.
        """
        coarse = own.logits if others is None else _voted(own, others)
        rows, columns = coarse.shape[1:]
        shifts = own.shifts.reshape(2, PLACES, PLACES, rows, columns).transpose(0, 3, 1, 4, 2)
        places = np.indices((PLACES * rows, PLACES * columns), np.float32)[::-1]
        x, y = (places + 0.5) / PLACES - 0.5 + shifts.reshape(places.shape)
        return np.stack([read(each, y, x) for each in coarse])


def _voted(own: Patches, others: Sequence[Patches]) -> np.ndarray:
    keys = [each.keys.reshape(WIDTH, -1) for each in (own, *others)]
    votes = np.concatenate([each.logits.reshape(len(CLASSES), -1) for each in (own, *others)], 1)
    similarity = np.concatenate(keys, 1).T @ keys[0]
    logits = votes @ softmax(similarity / TEMPERATURE, 0)
    kinds = votes[IS_FIGURE] @ softmax(similarity / KIND_TEMPERATURE, 0)
    logits[IS_FIGURE] = log_softmax(kinds, 0) + np.logaddexp.reduce(logits[IS_FIGURE])
    return logits.reshape(own.logits.shape)
