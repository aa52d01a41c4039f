"""Run small convolutional networks in OpenCV, without torch.

A :class:`Graph` is built layer by layer from the weights in a ``.safetensors`` file, and handed to OpenCV as an ONNX model in
memory. So training and inference share one file of weights.
"""

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from safetensors import SafetensorError
from safetensors.numpy import load_file

from soundini.errors import ModelError

_IR_VERSION = 7
_OPSET = 13
_FLOAT32 = 1
"""ONNX's code of the element type."""

_Attribute = int | str | tuple[int, ...]


@contextmanager
def reading_weights(path: Path, what: str) -> Iterator[dict[str, np.ndarray]]:
    """Read a ``.safetensors`` file as ``float32``, for a block that builds a network from it.

    Args:
        what: the network, for the message.

    Raises:
        ModelError: the file is missing or damaged, or the block raises ``KeyError`` or ``ValueError`` because a weight is missing
            or has the wrong shape.
    """
    try:
        weights = {name: value.astype(np.float32) for name, value in load_file(path).items()}
        if not all(np.isfinite(value).all() for value in weights.values()):
            raise ValueError("some weights are not finite")
        yield weights
    except (OSError, SafetensorError, KeyError, TypeError, ValueError) as error:
        raise ModelError(
            "cannot load {what} from {file}: {why}; reinstall soundini or replace the file",
            what=what,
            file=path,
            why=f"it has no weight {error}" if isinstance(error, KeyError) else error,
        ) from error


@dataclass(frozen=True)
class Value:
    """The input of a graph or the output of a layer, ``[1, channels, H, W]``."""

    name: str
    channels: int


class Graph:
    """A network under construction, for one image of any size.

    Args:
        weights: a state dict of torch modules.
        channels: number of channels of :attr:`input`.
    """

    def __init__(self, weights: Mapping[str, np.ndarray], channels: int) -> None:
        self.weights = weights
        self.input = Value("input", channels)
        self._nodes: list[bytes] = []
        self._constants: list[bytes] = []

    def conv(
        self,
        x: Value,
        name: str,
        *,
        stride: tuple[int, int] = (1, 1),
        pads: tuple[int, int, int, int] | None = None,
        depthwise: bool = False,
        norm: str | None = None,
        eps: float = 1e-5,
    ) -> Value:
        """Add the ``Conv2d`` of that name.

        Args:
            pads: zeros at the top, left, bottom and right. By default, half the kernel on every side.
            norm: name of a ``BatchNorm2d`` to fold into the convolution, which then has no bias of its own.
            eps: of that norm.

        Raises:
            KeyError: a weight is missing.
            ValueError: a weight has the wrong shape.
        """
        kernel = self.weights[f"{name}.weight"]
        groups = x.channels if depthwise else 1
        channels, inputs, height, width = kernel.shape
        if norm is None:
            bias = self.weights[f"{name}.bias"]
        else:
            deviation = np.sqrt(self.weights[f"{norm}.running_var"] + eps)
            scale = self.weights[f"{norm}.weight"] / deviation
            kernel = kernel * scale[:, None, None, None]
            bias = self.weights[f"{norm}.bias"] - self.weights[f"{norm}.running_mean"] * scale
        if inputs * groups != x.channels or bias.shape != (channels,):
            raise ValueError(f"{name} has the wrong shape")
        return self._layer(
            "Conv",
            [x.name, self._constant(kernel), self._constant(bias)],
            channels,
            kernel_shape=(height, width),
            strides=stride,
            pads=pads or (height // 2, width // 2) * 2,
            group=groups,
        )

    def relu(self, x: Value) -> Value:
        """Add max(x, 0)."""
        return self._layer("Relu", [x.name], x.channels)

    def relu6(self, x: Value) -> Value:
        """Add a clip to [0, 6]."""
        bounds = [self._constant(np.array(bound)) for bound in (0, 6)]
        return self._layer("Clip", [x.name, *bounds], x.channels)

    def add(self, x: Value, y: Value) -> Value:
        """Add the sum of two values of the same shape."""
        if x.channels != y.channels:
            raise ValueError(f"layers of {x.channels} and {y.channels} channels are added")
        return self._layer("Add", [x.name, y.name], x.channels)

    def mean(self, x: Value) -> Value:
        """Add the mean over the image, repeated at every pixel.

        A single pixel would not do, because OpenCV 5 cannot broadcast the output of a convolution in a sum.
        """
        zeros = self._layer("Mul", [x.name, self._constant(np.array(0))], x.channels)
        return self.add(zeros, self._layer("GlobalAveragePool", [x.name], x.channels))

    def upsample(self, x: Value) -> Value:
        """Add bilinear interpolation to twice the size, without aligned corners."""
        inputs = [x.name, "", self._constant(np.array([1, 1, 2, 2]))]
        return self._layer(
            "Resize", inputs, x.channels, mode="linear", coordinate_transformation_mode="half_pixel"
        )

    def onnx(self, output: Value) -> bytes:
        """Serialise the graph as an ONNX model."""
        graph = _message(
            *((1, node) for node in self._nodes),
            (2, "soundini"),
            *((5, constant) for constant in self._constants),
            (11, _value_info(self.input)),
            (12, _value_info(output)),
        )
        return _message((1, _IR_VERSION), (7, graph), (8, _message((2, _OPSET))))

    def _layer(
        self, operator: str, inputs: list[str], channels: int, **attributes: _Attribute
    ) -> Value:
        output = Value(f"layer{len(self._nodes)}", channels)
        node = _message(
            *((1, name) for name in inputs),
            (2, output.name),
            (4, operator),
            *((5, _attribute(name, value)) for name, value in attributes.items()),
        )
        self._nodes.append(node)
        return output

    def _constant(self, values: np.ndarray) -> str:
        name = f"constant{len(self._constants)}"
        data = values.astype("<f4", copy=False).tobytes()
        sides = ((1, side) for side in values.shape)
        self._constants.append(_message(*sides, (2, _FLOAT32), (8, name), (9, data)))
        return name


class Network:
    """A finished graph. Threads may share it: their calls take turns."""

    def __init__(self, graph: Graph, output: Value) -> None:
        self._net = cv2.dnn.readNetFromONNX(np.frombuffer(graph.onnx(output), np.uint8))
        self._lock = threading.Lock()

    def __call__(self, image: np.ndarray) -> np.ndarray:
        """Compute the output: ``[C, H, W]`` -> ``float32 [C', H', W']``."""
        batch = np.ascontiguousarray(image[None], np.float32)
        with self._lock:
            self._net.setInput(batch)
            return self._net.forward()[0].copy()


def softmax(logits: np.ndarray, axis: int) -> np.ndarray:
    """Convert logits to probabilities that add up to 1 along an axis."""
    weights = np.exp(logits - logits.max(axis, keepdims=True))
    return weights / weights.sum(axis, keepdims=True)


def _attribute(name: str, value: _Attribute) -> bytes:
    """Serialise an ``AttributeProto``, whose field 20 says which other field has the value."""
    if isinstance(value, int):
        return _message((1, name), (3, value), (20, 2))
    if isinstance(value, str):
        return _message((1, name), (4, value), (20, 3))
    return _message((1, name), *((8, number) for number in value), (20, 7))


def _value_info(value: Value) -> bytes:
    """Serialise a ``ValueInfoProto``. OpenCV 4 cannot load variable sides, and every version runs other sides than the stated."""
    shape = _message(*((1, _message((1, side))) for side in (1, value.channels, 96, 96)))
    tensor_type = _message((1, _FLOAT32), (2, shape))
    return _message((1, value.name), (2, _message((1, tensor_type))))


def _message(*fields: tuple[int, int | str | bytes]) -> bytes:
    """Serialise a protobuf message from pairs of a field's number in ``onnx.proto`` and its value."""
    parts = []
    for number, value in fields:
        if isinstance(value, int):
            parts += [_varint(number << 3), _varint(value)]
        else:
            data = value.encode() if isinstance(value, str) else value
            parts += [_varint(number << 3 | 2), _varint(len(data)), data]
    return b"".join(parts)


def _varint(number: int) -> bytes:
    """Encode a number that is not negative in groups of seven bits, the lowest first."""
    encoded = bytearray()
    while number > 0x7F:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)
