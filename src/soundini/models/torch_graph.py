"""Run a transformer that is built as a :class:`~soundini.base.dnn.Graph` in torch, because OpenCV's wheels cannot use a GPU."""

from collections.abc import Callable

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.dnn import Graph, Value

_OPERATORS: dict[str, Callable[..., Tensor]] = {
    "Add": torch.add,
    "Mul": torch.mul,
    "Div": torch.div,
    "Erf": torch.erf,
    "MatMul": torch.matmul,
    "Reshape": torch.reshape,
    "Transpose": lambda x, perm: x.permute(perm),
    "Softmax": lambda x, axis: x.softmax(axis),
    "Concat": lambda *values, axis: torch.cat(values, axis),
    "LayerNormalization": lambda x, weight, bias, axis, epsilon: F.layer_norm(
        x, x.shape[axis:], weight, bias, epsilon
    ),
}


class TorchNetwork:
    """The counterpart of :class:`~soundini.base.dnn.Network` on a device of torch. It is thread-safe."""

    def __init__(self, graph: Graph, output: Value, device: str) -> None:
        self._layers, self._input, self._output = graph.layers, graph.input.name, output.name
        self._device = torch.device(device)
        self._constants = {  # whole numbers are shapes
            name: x.tolist() if x.dtype.kind == "i" else torch.from_numpy(x).to(device)
            for name, x in graph.constants.items()
        }
        self._last_readers = {name: layer for layer in graph.layers for name in layer.inputs}

    def __call__(self, tokens: np.ndarray) -> np.ndarray:
        values = self._constants | {self._input: torch.from_numpy(tokens[None]).to(self._device)}
        # A caller's autocast must not change the mattes, which are cached.
        with torch.autocast(self._device.type, enabled=False):
            for layer in self._layers:
                inputs = (values[name] for name in layer.inputs)
                values[layer.output] = _OPERATORS[layer.operator](*inputs, **layer.attributes)
                for name in layer.inputs:
                    if self._last_readers[name] is layer:
                        values.pop(name, None)
        return values[self._output][0].numpy(force=True)
