"""Run convolutional networks and transformers in OpenCV, without torch.

A :class:`Graph` is built layer by layer from the weights in a ``.safetensors`` file, and handed to OpenCV as an ONNX model in
memory. So training and inference share one file of weights, and the light installation needs neither torch nor onnx.
"""

import struct
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from safetensors import SafetensorError
from safetensors.numpy import load_file

from soundini.errors import ModelError

_IR_VERSION = 8
_OPSET = 17
_FLOAT32, _INT64 = 1, 7
"""ONNX's codes of the element types."""

_Attribute = int | float | str | tuple[int, ...]


@contextmanager
def reading_weights(path: Path, what: str, fetched_as: str = "") -> Iterator[dict[str, np.ndarray]]:
    """Read a ``.safetensors`` file as ``float32``, for a ``with`` block that builds a network from the weights.

    Args:
        what: a name for the network, for the error message.
        fetched_as: the name under which ``soundini weights fetch`` downloads the file; empty if the file ships with soundini.

    Raises:
        ModelError: the file is missing or damaged, or the block raises ``KeyError`` or ``ValueError`` because a weight is missing
            or has the wrong shape.
    """
    try:
        weights = {
            name: value.astype(np.float32, copy=False) for name, value in load_file(path).items()
        }
        if not all(np.isfinite(value).all() for value in weights.values()):
            raise ValueError("some weights are not finite")
        yield weights
    except (OSError, SafetensorError, KeyError, TypeError, ValueError) as error:
        if fetched_as:
            raise ModelError(
                "{file} is damaged; delete it, and run: soundini weights fetch {name}",
                file=path,
                name=fetched_as,
            ) from error
        raise ModelError(
            "cannot load {what} from {file}: {why}; reinstall soundini or replace the file",
            what=what,
            file=path,
            why=f"it has no weight {error}" if isinstance(error, KeyError) else error,
        ) from error


@dataclass(frozen=True)
class Value:
    """The input of a graph or the output of a layer: an image ``[1, channels, H, W]``, or tokens ``[1, N, channels]``."""

    name: str
    channels: int


@dataclass(frozen=True)
class Layer:
    """An operator of ONNX, with the names of its inputs and its output."""

    operator: str
    inputs: list[str]
    output: str
    attributes: Mapping[str, _Attribute]

    def onnx(self) -> bytes:
        """Serialise a ``NodeProto``."""
        return _protobuf(
            *((1, name) for name in self.inputs),
            (2, self.output),
            (4, self.operator),
            *((5, _attribute(name, value)) for name, value in self.attributes.items()),
        )


class Graph:
    """A network under construction, for one input of any size.

    Args:
        weights: a state dict of torch modules.
        channels: number of channels of :attr:`input`.
        tokens: whether the input is a sequence of tokens, and not an image.
    """

    def __init__(
        self, weights: Mapping[str, np.ndarray], channels: int, *, tokens: bool = False
    ) -> None:
        self.weights = weights
        self._tokens = tokens
        self.input = Value("input", channels)
        self.layers: list[Layer] = []
        self.constants: dict[str, np.ndarray] = {}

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
        """Add a ``Conv2d`` with the weights stored under ``name``.

        Args:
            pads: zero padding at the top, left, bottom and right. By default, half the kernel on every side.
            norm: name of a ``BatchNorm2d`` to fold into the convolution, which then has no bias of its own.
            eps: the epsilon of the batch norm.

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
        return self._layer("Relu", [x.name], x.channels)

    def relu6(self, x: Value) -> Value:
        bounds = [self._constant(np.array(bound)) for bound in (0, 6)]
        return self._layer("Clip", [x.name, *bounds], x.channels)

    def gelu(self, x: Value) -> Value:
        """Add the exact GELU, as the sequence of operators that OpenCV recognises and fuses."""
        erf = self._layer("Erf", [self._with_constant("Div", x, np.array(2**0.5)).name], x.channels)
        product = self._layer(
            "Mul", [x.name, self._with_constant("Add", erf, np.array(1)).name], x.channels
        )
        return self._with_constant("Mul", product, np.array(0.5))

    def linear(self, x: Value, name: str, gain: np.ndarray | float = 1.0) -> Value:
        """Add a ``Linear`` with the weights stored under ``name``, and multiply its outputs by ``gain``."""
        weight = self.weights[f"{name}.weight"].T * gain
        if len(weight) != x.channels:
            raise ValueError(f"{name} has the wrong shape")
        x = self._layer("MatMul", [x.name, self._constant(weight)], weight.shape[1])
        return self._with_constant("Add", x, self.weights[f"{name}.bias"] * gain)

    def layer_norm(self, x: Value, name: str, eps: float) -> Value:
        """Add a ``LayerNorm`` with the weights stored under ``name``."""
        affine = [self._constant(self.weights[f"{name}.{part}"]) for part in ("weight", "bias")]
        return self._layer("LayerNormalization", [x.name, *affine], x.channels, axis=2, epsilon=eps)

    def attention(self, x: Value, names: Sequence[str], head_width: int) -> Value:
        """Add multi-head self-attention. ``names`` are the names of the query, key and value projections."""
        query = self.linear(x, names[0], head_width**-0.5)
        key, value = (self.linear(x, name) for name in names[1:])
        width = query.channels

        def heads(x: Value, order: tuple[int, ...]) -> str:
            shape = self._constant(np.array([1, -1, width // head_width, head_width]), _INT64)
            split = self._layer("Reshape", [x.name, shape], width)
            return self._layer("Transpose", [split.name], width, perm=order).name

        x = self._layer("MatMul", [heads(query, (0, 2, 1, 3)), heads(key, (0, 2, 3, 1))], width)
        x = self._layer("Softmax", [x.name], width, axis=3)
        x = self._layer("MatMul", [x.name, heads(value, (0, 2, 1, 3))], width)
        x = self._layer("Transpose", [x.name], width, perm=(0, 2, 1, 3))
        shape = self._constant(np.array([1, -1, width]), _INT64)
        return self._layer("Reshape", [x.name, shape], width)

    def concat(self, values: Sequence[Value]) -> Value:
        """Add the concatenation of some values along their channels."""
        channels = sum(value.channels for value in values)
        axis = 2 if self._tokens else 1
        return self._layer("Concat", [value.name for value in values], channels, axis=axis)

    def add(self, x: Value, y: Value) -> Value:
        if x.channels != y.channels:
            raise ValueError(f"layers of {x.channels} and {y.channels} channels are added")
        return self._layer("Add", [x.name, y.name], x.channels)

    def mean(self, x: Value) -> Value:
        """Add global average pooling, with the result repeated at every pixel.

        A 1x1 output would not work, because OpenCV cannot broadcast the output of a convolution in a sum.
        """
        zeros = self._with_constant("Mul", x, np.array(0))
        return self.add(zeros, self._layer("GlobalAveragePool", [x.name], x.channels))

    def upsample(self, x: Value) -> Value:
        """Add bilinear interpolation to twice the size, without aligned corners."""
        inputs = [x.name, "", self._constant(np.array([1, 1, 2, 2]))]
        return self._layer(
            "Resize", inputs, x.channels, mode="linear", coordinate_transformation_mode="half_pixel"
        )

    def onnx(self, *outputs: Value) -> bytes:
        """Serialise the graph as an ONNX model."""
        graph = _protobuf(
            *((1, layer.onnx()) for layer in self.layers),
            (2, "soundini"),
            *((5, _tensor(name, values)) for name, values in self.constants.items()),
            (11, self._value_info(self.input)),
            *((12, self._value_info(output)) for output in outputs),
        )
        return _protobuf((1, _IR_VERSION), (7, graph), (8, _protobuf((2, _OPSET))))

    def _value_info(self, value: Value) -> bytes:
        """Serialise a ``ValueInfoProto``. The stated size is arbitrary, because OpenCV accepts inputs of any size."""
        sides = (1, 96, value.channels) if self._tokens else (1, value.channels, 96, 96)
        shape = _protobuf(*((1, _protobuf((1, side))) for side in sides))
        tensor_type = _protobuf((1, _FLOAT32), (2, shape))
        return _protobuf((1, value.name), (2, _protobuf((1, tensor_type))))

    def _with_constant(self, operator: str, x: Value, constant: np.ndarray) -> Value:
        return self._layer(operator, [x.name, self._constant(constant)], x.channels)

    def _layer(
        self, operator: str, inputs: list[str], channels: int, **attributes: _Attribute
    ) -> Value:
        """Append a layer, and return its output."""
        output = Value(f"layer{len(self.layers)}", channels)
        self.layers.append(Layer(operator, inputs, output.name, attributes))
        return output

    def _constant(self, values: np.ndarray, kind: int = _FLOAT32) -> str:
        """Add a constant, and return its name."""
        name = f"constant{len(self.constants)}"
        self.constants[name] = values.astype("<f4" if kind == _FLOAT32 else "<i8", copy=False)
        return name


class Network:
    """A graph that is loaded into OpenCV and ready to run. It is thread-safe, because a lock serialises the calls."""

    def __init__(self, graph: Graph, *outputs: Value) -> None:
        self._net = cv2.dnn.readNetFromONNX(np.frombuffer(graph.onnx(*outputs), np.uint8))
        self._names = [output.name for output in outputs]
        self._lock = threading.Lock()

    def __call__(self, image: np.ndarray) -> np.ndarray:
        """Compute the first output: ``[C, H, W]`` -> ``float32 [C', H', W']``, or for tokens ``[N, C]`` -> ``[N, C']``."""
        return self.run(image)[0]

    def run(self, image: np.ndarray) -> list[np.ndarray]:
        """Compute all outputs."""
        # OpenCV would interpret a plain three-dimensional array as an image with channels.
        batch = cv2.Mat(np.ascontiguousarray(image[None], np.float32), wrap_channels=False)
        with self._lock:
            self._net.setInput(batch)
            return [output[0].copy() for output in self._net.forward(self._names)]


def softmax(logits: np.ndarray, axis: int) -> np.ndarray:
    """Convert logits to probabilities that add up to 1 along an axis."""
    weights = np.exp(logits - logits.max(axis, keepdims=True))
    return weights / weights.sum(axis, keepdims=True)


def log_softmax(logits: np.ndarray, axis: int) -> np.ndarray:
    return logits - np.logaddexp.reduce(logits, axis, keepdims=True)


def sigmoid(logits: np.ndarray) -> np.ndarray:
    return 0.5 + 0.5 * np.tanh(logits / 2)


def logit(probability: np.ndarray, eps: float) -> np.ndarray:
    """Invert :func:`sigmoid`. An ``eps`` above 0 keeps the result finite at probabilities of 0 and 1."""
    return np.log((probability + eps) / (1 - probability + eps))


def _tensor(name: str, values: np.ndarray) -> bytes:
    """Serialise a ``TensorProto``."""
    kind = _INT64 if values.dtype.kind == "i" else _FLOAT32
    sides = ((1, side) for side in values.shape)
    return _protobuf(*sides, (2, kind), (8, name), (9, values.tobytes()))


def _attribute(name: str, value: _Attribute) -> bytes:
    """Serialise an ``AttributeProto``, whose field 20 says which other field has the value."""
    if isinstance(value, int):
        return _protobuf((1, name), (3, value), (20, 2))
    if isinstance(value, float):
        return _protobuf((1, name), (20, 1)) + _varint(2 << 3 | 5) + struct.pack("<f", value)
    if isinstance(value, str):
        return _protobuf((1, name), (4, value), (20, 3))
    return _protobuf((1, name), *((8, number) for number in value), (20, 7))


def _protobuf(*fields: tuple[int, int | str | bytes]) -> bytes:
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
