"""Segment frames into sky, ground, water and other parts, with a small network that runs in OpenCV."""

import hashlib
from math import sqrt
from pathlib import Path
from typing import Protocol

import numpy as np

from soundini.base.dnn import Graph, Network, Value, reading_weights, softmax
from soundini.base.resize import shrink
from soundini.media.file_cache import once_per_file
from soundini.models.config import EMBEDDED, embedded_folder
from soundini.scene.parts import PARTS

FOLDER = "scene"
WEIGHTS_FILE = "scene.safetensors"

LOGIT_SCALE = 1.1
"""Factor on the logits (an inverse temperature). Label smoothing in training leaves the network underconfident."""

_STAGES = ((1, 1), (2, 2), (2, 2), (3, 2), (3, 1), (4, 2), (1, 1))
"""For each stage of EfficientNet-Lite0: its number of blocks, and the stride of the first."""

_SKIP_STAGES = (1, 2, 4)
"""The stages whose output the decoder adds, at strides 4, 8 and 16."""

_BACKBONE_EPS = 1e-3


class Parser(Protocol):
    """Segments single images, ``uint8 [H, W, 3]``, into :data:`soundini.scene.parts.PARTS`."""

    fingerprint: str
    """A hash of all that the probabilities depend on, apart from the image and the release."""

    input_pixels: int = 384 * 224
    """Approximate size of the network's input."""

    def input_size(self, image: np.ndarray) -> tuple[int, int]:
        """Return the width and height to which an image is resized for :meth:`parse_resized`."""
        return input_size(image, self.input_pixels)

    def output_size(self, image: np.ndarray) -> tuple[int, int]:
        """Return the width and height of the probabilities of an image that is not resized yet."""
        width, height = self.input_size(image)
        return width // 2, height // 2

    def parse_resized(self, image: np.ndarray) -> np.ndarray:
        """Parse an image that has its :meth:`input_size`."""
        ...

    def parse_with_features(self, image: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Parse an image whose sides are multiples of 32, and also return the network's feature maps."""
        return (parts := self.parse_resized(image)), parts

    def __call__(self, image: np.ndarray) -> np.ndarray:
        """Return the probability of each part at each pixel, as ``float32 [10, h, w]``."""
        return self.parse_resized(shrink(image, self.input_size(image)))


class SceneParser(Parser):
    """The small parser, which needs no torch. Its network is trained as :class:`soundini_lab.scenes.SceneNetwork`."""

    def __init__(self, network: Network, fingerprint: str = "") -> None:
        self._network = network
        self.fingerprint = fingerprint

    @classmethod
    def load(cls, folder: Path) -> SceneParser:
        """Load a parser from a folder with ``scene.safetensors``."""
        with reading_weights(folder / WEIGHTS_FILE, "the scene parser") as weights:
            graph = Graph(weights, channels=3)
            logits, features = _decoder(graph, _backbone(graph))
            if logits.channels != len(PARTS):
                raise ValueError(f"it does not have {len(PARTS)} classes")
        digest = hashlib.blake2b((folder / WEIGHTS_FILE).read_bytes(), digest_size=12)
        return cls(Network(graph, logits, features), digest.hexdigest())

    def parse_resized(self, image: np.ndarray) -> np.ndarray:
        return self.parse_with_features(image)[0]

    def parse_with_features(self, image: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        frame = image.transpose(2, 0, 1).astype(np.float32, order="C") / 127.5 - 1
        logits, features = self._network.run(frame)
        return softmax(LOGIT_SCALE * logits, 0), features


def _backbone(graph: Graph) -> list[Value]:
    """Add EfficientNet-Lite0, and return the output of each stage."""
    stem = _conv_norm(graph, graph.input, "backbone.conv_stem", "backbone.bn1", stride=2)
    x = graph.relu6(stem)
    outputs = []
    for stage, (blocks, stride) in enumerate(_STAGES):
        for block in range(blocks):
            name = f"backbone.blocks.{stage}.{block}"
            layers = ("conv_pw", "conv_dw", "conv_pwl") if stage else ("conv_dw", "conv_pw")
            y = x
            for number, layer in enumerate(layers, 1):
                step = stride if layer == "conv_dw" and block == 0 else 1
                y = _conv_norm(graph, y, f"{name}.{layer}", f"{name}.bn{number}", stride=step)
                if number < len(layers):
                    y = graph.relu6(y)
            x = graph.add(y, x) if block else y
        outputs.append(x)
    return outputs


def _conv_norm(graph: Graph, x: Value, name: str, norm: str, stride: int) -> Value:
    """Add a convolution of the backbone, with TensorFlow's ``SAME`` padding for even sides."""
    *_, side = graph.weights[f"{name}.weight"].shape
    before = (side - stride) // 2
    after = side - stride - before
    return graph.conv(
        x,
        name,
        stride=(stride, stride),
        pads=(before, before, after, after),
        depthwise=name.endswith("conv_dw"),
        norm=norm,
        eps=_BACKBONE_EPS,
    )


def _decoder(graph: Graph, stages: list[Value]) -> tuple[Value, Value]:
    """Add up the stages from coarse to fine, and return logits at stride 2 and features at stride 4."""
    top = graph.relu(graph.conv(stages[-1], "top.0", norm="top.1"))
    x = graph.add(top, graph.conv(graph.mean(stages[-1]), "context"))
    for level, stage in reversed(list(enumerate(_SKIP_STAGES))):
        x = graph.add(graph.upsample(x), graph.conv(stages[stage], f"skips.{level}"))
        x = _separable(graph, x, f"mixes.{level}")
    logits = graph.upsample(graph.conv(x, "last"))
    features = graph.concat([x, stages[1], graph.upsample(stages[2])])
    if "outline.last.weight" not in graph.weights:  # a pack's parser may lack this last stage
        return logits, features
    finest = graph.relu(graph.conv(stages[0], "outline.skip.0", norm="outline.skip.1"))
    x = graph.add(graph.upsample(graph.conv(x, "outline.narrow")), finest)
    outlines = graph.conv(_separable(graph, x, "outline.mix"), "outline.last")
    return graph.add(logits, outlines), features


def _separable(graph: Graph, x: Value, name: str) -> Value:
    x = graph.relu(graph.conv(x, f"{name}.0.0", norm=f"{name}.0.1", depthwise=True))
    return graph.relu(graph.conv(x, f"{name}.1.0", norm=f"{name}.1.1"))


def input_size(image: np.ndarray, pixels: int) -> tuple[int, int]:
    """Return the width and height of the network's input, which are multiples of its coarsest stride.

    Each is at least two strides, so that no feature map has a side of one pixel.
    """
    height, width = image.shape[:2]
    scale = sqrt(pixels / (height * width)) / 32
    return max(2, round(width * scale)) * 32, max(2, round(height * scale)) * 32


def load_parser(models: str = EMBEDDED) -> SceneParser:
    """Load the parser of a model pack, or the embedded parser if the pack has none."""
    return _load_cached(weights_file(models))


def weights_file(models: str = EMBEDDED) -> Path:
    own = Path(models) / FOLDER
    folder = own if models != EMBEDDED and own.is_dir() else embedded_folder() / FOLDER
    return folder.absolute() / WEIGHTS_FILE


@once_per_file(2)
def _load_cached(file: Path) -> SceneParser:
    return SceneParser.load(file.parent)
