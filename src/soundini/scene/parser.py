"""Segment frames into sky, ground, water and other parts."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from importlib import resources
from math import sqrt
from pathlib import Path

import cv2
import numpy as np

from soundini.base.dnn import Graph, Network, Value, reading_weights, softmax
from soundini.base.resize import shrink
from soundini.base.threads import one_thread
from soundini.scene.layers import PARTS

WEIGHTS_FILE = "scene.safetensors"

INPUT_PIXELS = 384 * 224
"""Approximate size of the network's input."""

CERTAINTY = 1.1
"""Factor on the logits. Label smoothing leaves the network less sure than it should be."""

KEYFRAME_STEP = 6
"""Distance in frames between those that are parsed. The others are interpolated."""

MAX_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""

_STAGES = ((1, 1), (2, 2), (2, 2), (3, 2), (3, 1), (4, 2), (1, 1))
"""For each stage of EfficientNet-Lite0: its number of blocks, and the stride of the first."""

_SKIP_STAGES = (1, 2, 4)
"""The stages whose output the decoder adds, at strides 4, 8 and 16."""

_BACKBONE_EPS = 1e-3


class SceneParser:
    """Segments single frames. Its network is trained as :class:`soundini_lab.scenes.SceneNetwork`."""

    def __init__(self, network: Network) -> None:
        self._network = network

    @classmethod
    def load(cls, folder: Path) -> "SceneParser":
        """Load a parser from a folder with ``scene.safetensors``."""
        with reading_weights(folder / WEIGHTS_FILE, "the scene parser") as weights:
            graph = Graph(weights, channels=3)
            logits = _decoder(graph, _backbone(graph))
            if logits.channels != len(PARTS):
                raise ValueError(f"it does not have {len(PARTS)} classes")
        return cls(Network(graph, logits))

    def __call__(self, picture: np.ndarray) -> np.ndarray:
        """Return the probability of each part at each place.

        The parts are :data:`soundini.scene.layers.PARTS`.

        Shape:
            ``uint8 [H, W, 3]`` -> ``[10, h, w]``, with about 190 x 110 places for any size of the picture.
        """
        return self.parse_resized(shrink(picture, _input_size(picture)))

    def parse_resized(self, picture: np.ndarray) -> np.ndarray:
        """Parse a picture that has the size of the network's input."""
        frame = picture.transpose(2, 0, 1).astype(np.float32, order="C") / 127.5 - 1
        return softmax(CERTAINTY * self._network(frame), 0)


def _backbone(graph: Graph) -> list[Value]:
    """Add EfficientNet-Lite0, and return the output of each stage."""
    stem = _normed(graph, graph.input, "backbone.conv_stem", "backbone.bn1", stride=2)
    x = graph.relu6(stem)
    outputs = []
    for stage, (blocks, stride) in enumerate(_STAGES):
        for block in range(blocks):
            name = f"backbone.blocks.{stage}.{block}"
            layers = ("conv_pw", "conv_dw", "conv_pwl") if stage else ("conv_dw", "conv_pw")
            y = x
            for number, layer in enumerate(layers, 1):
                step = stride if layer == "conv_dw" and block == 0 else 1
                y = _normed(graph, y, f"{name}.{layer}", f"{name}.bn{number}", stride=step)
                if number < len(layers):
                    y = graph.relu6(y)
            x = graph.add(y, x) if block else y
        outputs.append(x)
    return outputs


def _normed(graph: Graph, x: Value, name: str, norm: str, stride: int) -> Value:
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


def _decoder(graph: Graph, stages: list[Value]) -> Value:
    """Add up the stages from coarse to fine, and return logits at stride 2."""
    top = graph.relu(graph.conv(stages[-1], "top.0", norm="top.1"))
    x = graph.add(top, graph.conv(graph.mean(stages[-1]), "context"))
    for level, stage in reversed(list(enumerate(_SKIP_STAGES))):
        x = graph.add(graph.upsample(x), graph.conv(stages[stage], f"skips.{level}"))
        x = _separable(graph, x, f"mixes.{level}")
    logits = graph.upsample(graph.conv(x, "last"))
    if "outline.last.weight" not in graph.weights:  # trained by release 0.4.0 or earlier
        return logits
    finest = graph.relu(graph.conv(stages[0], "outline.skip.0", norm="outline.skip.1"))
    x = graph.add(graph.upsample(graph.conv(x, "outline.narrow")), finest)
    return graph.add(logits, graph.conv(_separable(graph, x, "outline.mix"), "outline.last"))


def _separable(graph: Graph, x: Value, name: str) -> Value:
    x = graph.relu(graph.conv(x, f"{name}.0.0", norm=f"{name}.0.1", depthwise=True))
    return graph.relu(graph.conv(x, f"{name}.1.0", norm=f"{name}.1.1"))


def _input_size(picture: np.ndarray) -> tuple[int, int]:
    """Return the width and height of the network's input, which are multiples of its coarsest stride.

    Each is at least two strides, because OpenCV 4 miscalculates feature maps with a side of one pixel.
    """
    height, width = picture.shape[:2]
    scale = sqrt(INPUT_PIXELS / (height * width)) / 32
    return max(2, round(width * scale)) * 32, max(2, round(height * scale)) * 32


@lru_cache(maxsize=1)
def embedded_parser() -> SceneParser:
    """Load the parser that comes with the package."""
    return SceneParser.load(Path(str(resources.files("soundini.models") / "embedded" / "scene")))


@dataclass(frozen=True)
class _Frame:
    """A frame at the size of the network's input, and its luminance at the size of the output. Both are ``uint8``."""

    picture: np.ndarray
    light: np.ndarray

    @classmethod
    def of(cls, picture: np.ndarray) -> "_Frame":
        """Shrink a picture, which is ``uint8`` or in [0, 1]."""
        small = shrink(picture, _input_size(picture))
        if small.dtype != np.uint8:
            small = cv2.convertScaleAbs(small, alpha=255)
        width, height = _input_size(picture)
        light = cv2.cvtColor(shrink(small, (width // 2, height // 2)), cv2.COLOR_RGB2GRAY)
        return cls(small, light)

    def parse(self) -> np.ndarray:
        return _parse_once(self.picture.tobytes(), self.picture.shape)


@lru_cache(maxsize=8)
def _parse_once(pixels: bytes, shape: tuple[int, ...]) -> np.ndarray:
    """Parse a picture and remember the result, because the next window starts from the same keyframe."""
    picture = np.frombuffer(pixels, np.uint8).reshape(shape)
    shares = embedded_parser().parse_resized(picture)
    shares.setflags(write=False)
    return shares


@dataclass(frozen=True)
class _Keyframe:
    number: int
    frame: _Frame
    shares: np.ndarray


def parse_along(pictures: Iterable[np.ndarray], first: int = 0) -> Iterator[np.ndarray]:
    """Parse successive frames without flicker.

    Only keyframes are parsed: frames 5, 11, 17 and so on of the video, and the first and the last of ``pictures``. The shares of
    other frames are warped from both neighbouring keyframes and mixed. So they depend on no frame beyond these keyframes.

    Args:
        pictures: frames as ``uint8`` or in [0, 1]. Up to six are read ahead.
        first: number of the first picture in the video, on which the choice of keyframes depends.

    Yields:
        The shares of each frame's parts, see :meth:`SceneParser.__call__`.

    Shape:
        ``pictures``: ``[H, W, 3]``; yields ``[10, h, w]``.
    """
    before: _Keyframe | None = None
    waiting: list[_Frame] = []
    for number, picture in enumerate(pictures, first):
        frame = _Frame.of(picture)
        if before is not None and (number + 1) % KEYFRAME_STEP:
            waiting.append(frame)
            continue
        after = _Keyframe(number, frame, frame.parse())
        if before is not None:
            yield from _between(before, waiting, after)
        yield after.shares
        before = after
        waiting = []
    if before is not None and waiting:
        last = waiting.pop()
        after = _Keyframe(before.number + len(waiting) + 1, last, last.parse())
        yield from _between(before, waiting, after)
        yield after.shares


def _between(before: _Keyframe, frames: list[_Frame], after: _Keyframe) -> Iterator[np.ndarray]:
    """Interpolate the shares of the frames between two keyframes.

    A frame that resembles neither keyframe, such as one after a cut, is parsed itself.
    """
    for number, frame in enumerate(frames, before.number + 1):
        earlier, earlier_trust = _carry(before, frame)
        later, later_trust = _carry(after, frame)
        earlier_weight = _same_shot(earlier_trust)
        later_weight = _same_shot(later_trust)
        same_shot = earlier_weight + later_weight > 0
        if not same_shot or np.maximum(earlier_trust, later_trust).mean() < 0.5:
            yield frame.parse()
            continue
        time = (number - before.number) / (after.number - before.number)
        earlier_trust = (1 - time) * earlier_weight * (earlier_trust + 1e-3)
        later_trust = time * later_weight * (later_trust + 1e-3)
        yield earlier + later_trust / (earlier_trust + later_trust) * (later - earlier)


def _same_shot(trust: np.ndarray) -> float:
    """Return 0 for a keyframe beyond a cut, and 1 for one that shows the same scene."""
    return float(np.clip(10 * trust.mean() - 4, 0, 1))


def _carry(keyframe: _Keyframe, frame: _Frame) -> tuple[np.ndarray, np.ndarray]:
    """Warp a keyframe's shares to another frame. Also return the confidence, in [0, 1]."""
    light = frame.light
    with one_thread():
        engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST)
        engine.setFinestScale(1)  # or legs and arms would move with the background
        flow = engine.calc(light, keyframe.frame.light, None)  # pyright: ignore[reportCallIssue, reportArgumentType]
    height, width = light.shape
    x = flow[..., 0] + np.arange(width, dtype=np.float32)
    y = flow[..., 1] + np.arange(height, dtype=np.float32)[:, None]

    def warped(values: np.ndarray) -> np.ndarray:
        return cv2.remap(values, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)

    difference = cv2.absdiff(warped(keyframe.frame.light), light).astype(np.float32) / 255
    trust = np.clip(1.5 - cv2.blur(difference, (5, 5)) / MAX_DIFFERENCE, 0, 1)
    trust[(x < 0) | (y < 0) | (x > width - 1) | (y > height - 1)] = 0
    return np.stack([warped(share) for share in keyframe.shares]), trust
