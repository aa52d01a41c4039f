"""Run the network of the large scene parser: a frozen DINOv2 (Oquab et al., arXiv 2304.07193), and a small head.

The head predicts class logits per patch, and upsamples them 4 times with a learned sampling offset for each output pixel.
It is trained as ``Head`` of ``bench/train_large_parser.py``.
"""

from collections.abc import Callable, Mapping, Sequence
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
"""The classes of the head. Portable things are bags, toys, cups and the like."""
IS_FIGURE = np.isin(CLASSES, FOREGROUND)
LAYERS = (3, 9, 12)
"""The layers whose features the head reads."""
PATCHES = 576
"""Approximate number of patches of an image."""

_PATCH_SIDE = 14
_UPSAMPLING = 4
_ATTENTION_HEAD_WIDTH = 64
_CLASS_TEMPERATURE = 0.04
"""Temperature of the softmax by which similar patches vote on a class. If it is higher, the background outvotes small figures."""
_KIND_TEMPERATURE = 0.12
"""The same for the vote on whether a figure is a person, an animal or a vehicle."""
_CACHED_IMAGES = 32
"""Number of encoded images in the cache, at up to 1 MB each. Several steps of an edit parse the same frames."""
_NORM_EPS = 1e-6
_MEAN = np.array([0.485, 0.456, 0.406], np.float32)
_DEVIATION = np.array([0.229, 0.224, 0.225], np.float32)


def _build_encoder(
    weights: Mapping[str, np.ndarray], device: str
) -> Callable[[np.ndarray], np.ndarray]:
    """Build a network that maps tokens to their concatenated hidden states after each of :data:`LAYERS`."""
    graph = Graph(weights, WIDTH, tokens=True)
    states = [graph.input]
    for number in range(LAYERS[-1]):
        layer = f"encoder.layer.{number}"
        projections = [f"{layer}.attention.{name}" for name in PROJECTIONS.values()]
        gains = [weights[f"{layer}.layer_scale{branch}.lambda1"] for branch in (1, 2)]
        x = graph.layer_norm(states[-1], f"{layer}.norm1", _NORM_EPS)
        x = graph.attention(x, projections, _ATTENTION_HEAD_WIDTH)
        x = graph.linear(x, f"{layer}.attention.output.dense", gains[0])
        attended = graph.add(states[-1], x)
        x = graph.layer_norm(attended, f"{layer}.norm2", _NORM_EPS)
        x = graph.gelu(graph.linear(x, f"{layer}.mlp.fc1"))
        states.append(graph.add(attended, graph.linear(x, f"{layer}.mlp.fc2", gains[1])))
    output = graph.concat([states[number] for number in LAYERS])
    if device == "cpu":
        return Network(graph, output)
    from soundini.models.torch_graph import TorchNetwork

    return TorchNetwork(graph, output, device)


class Backbone:
    def __init__(self, path: Path, device: str = "cpu") -> None:
        with reading_weights(path, "DINOv2", fetched_as=LARGE_PARSER) as stored:
            weights = {published_name(name): value for name, value in stored.items()}
            self._layers = _build_encoder(weights, device)
            kernel = weights["embeddings.patch_embeddings.projection.weight"]
            self._projection = kernel.reshape(WIDTH, -1).T
            first, positions = np.split(weights["embeddings.position_embeddings"][0], [1])
            self._first = weights["embeddings.cls_token"][0] + first
            positions = positions + weights["embeddings.patch_embeddings.projection.bias"]
            self._positions = positions.reshape(isqrt(len(positions)), -1, WIDTH)

    def __call__(self, image: np.ndarray, patches: int = PATCHES) -> np.ndarray:
        """Encode a ``uint8`` image of any size as ``[3 * WIDTH, rows, columns]``."""
        scale = sqrt(patches / (image.shape[0] * image.shape[1]))
        rows, columns = (max(1, round(side * scale)) for side in image.shape[:2])
        small = shrink(image, (columns * _PATCH_SIDE, rows * _PATCH_SIDE)).astype(np.float32) / 255
        pixels = ((small - _MEAN) / _DEVIATION).reshape(rows, _PATCH_SIDE, columns, _PATCH_SIDE, 3)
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
    """The encoding of one image. Each field is ``[channels, rows, columns]``.

    Args:
        keys: features of unit length, whose dot products measure how similar two patches are.
        logits: log probabilities of the classes of each patch, before any vote.
        shifts: the offset of each output pixel, in patches to the right and down.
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
        self._encoded = lru_cache(_CACHED_IMAGES)(partial(LargeNetwork._encode, proxy(self)))

    def encode(self, image: np.ndarray, patches: int = PATCHES) -> Patches:
        return self._encoded(image.tobytes(), image.shape, patches)

    def _encode(self, pixels: bytes, shape: tuple[int, ...], patches: int) -> Patches:
        features = self._backbone(np.frombuffer(pixels, np.uint8).reshape(shape), patches)
        x = self._narrow(features)
        shifts = np.tanh(self._shift(np.pad(x, ((0, 0), (1, 1), (1, 1)), "edge")))
        keys = features[-WIDTH:] / np.linalg.norm(features[-WIDTH:], axis=0)
        return Patches(keys, log_softmax(self._classify(x), 0), shifts)

    def logits(self, patches: Patches, others: Sequence[Patches] | None) -> np.ndarray:
        """Return the upsampled logits of an image, ``[classes, 4 * rows, 4 * columns]``.

        Args:
            others: images of the same shot. Similar patches there and in the image itself vote on each patch's class, so an
                object gets the same class throughout and in every frame. With None, there is no vote.
        """
        coarse = patches.logits if others is None else _vote(patches, others)
        rows, columns = coarse.shape[1:]
        shifts = patches.shifts.reshape(2, _UPSAMPLING, _UPSAMPLING, rows, columns)
        shifts = shifts.transpose(0, 3, 1, 4, 2)
        places = np.indices((_UPSAMPLING * rows, _UPSAMPLING * columns), np.float32)[::-1]
        x, y = (places + 0.5) / _UPSAMPLING - 0.5 + shifts.reshape(places.shape)
        return np.stack([read(each, y, x) for each in coarse])


def _vote(patches: Patches, others: Sequence[Patches]) -> np.ndarray:
    voters = patches, *others
    keys = [each.keys.reshape(WIDTH, -1) for each in voters]
    votes = np.concatenate([each.logits.reshape(len(CLASSES), -1) for each in voters], 1)
    similarity = np.concatenate(keys, 1).T @ keys[0]
    logits = votes @ softmax(similarity / _CLASS_TEMPERATURE, 0)
    kinds = votes[IS_FIGURE] @ softmax(similarity / _KIND_TEMPERATURE, 0)
    logits[IS_FIGURE] = log_softmax(kinds, 0) + np.logaddexp.reduce(logits[IS_FIGURE])
    return logits.reshape(patches.logits.shape)
