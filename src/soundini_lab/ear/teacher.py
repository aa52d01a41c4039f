"""The *teacher* of the sound classifier: YAMNet, rebuilt from its quantised file as plain convolutions.

That way its inner layers can be read, and no logit is rounded.
"""

import importlib
import zipfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.errors import ConfigError
from soundini.sound.hearing.spectra import MIDDLE
from soundini.sound.hearing.table import read_table

_LAYERS = 27
_STRIDED_LAYERS = (0, 3, 7, 11, 23)
_POOLED_LAYERS = (10, 16, 22, 26)
"""Layers whose mean outputs are the features."""
_FINE_LAYER = 10
_COARSE_LAYER = 22
_FIRST_TENSOR = 33
_CLASSIFIER_TENSOR = 116
"""Indices of tensors in the file. Each layer has three: a kernel, a bias and an output."""
_BATCH = 8
"""Windows per batch, few enough for the activations to fit the CPU's cache."""


class TeacherOutputs(NamedTuple):
    """The teacher's outputs for ``N`` windows of sound, or the student's prediction of them."""

    fine: Tensor  # an early feature map, [N, C, 12, 8]
    coarse: Tensor  # a late feature map, [N, C, 6, 4]
    features: Tensor
    logits: Tensor
    """One logit for each class in soundini's table of sounds."""


@dataclass(frozen=True, eq=False)
class Teacher:
    """A MobileNet, given by the kernel and the bias of each layer."""

    layers: Sequence[tuple[Tensor, Tensor]]
    classifier: tuple[Tensor, Tensor]

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read the quantised file of tensorflow/tflite-support."""
        try:
            with zipfile.ZipFile(path) as archive:
                names = archive.read("yamnet_label_list.txt").decode().splitlines()
            model = importlib.import_module("ai_edge_litert.interpreter").Interpreter(str(path))
        except OSError, KeyError, zipfile.BadZipFile:
            raise ConfigError(
                "{file} is not YAMNet with its labels; name the .tflite file of tensorflow/tflite-support",
                file=path,
            ) from None
        except ImportError:
            raise ConfigError(
                "the teacher needs its runtime; install it with: pip install ai-edge-litert"
            ) from None
        details = {each["index"]: each for each in model.get_tensor_details()}

        def tensor(index: int) -> Tensor:
            x, quantisation = model.get_tensor(index), details[index]["quantization_parameters"]
            axis = quantisation["quantized_dimension"] if x.ndim > 1 else 0
            x = (np.moveaxis(x, axis, -1) - quantisation["zero_points"]) * quantisation["scales"]
            return torch.from_numpy(np.moveaxis(x, -1, axis)).float()

        layers = []
        for number in range(_LAYERS):
            index = _FIRST_TENSOR + 3 * number
            kernel = tensor(index).permute((3, 0, 1, 2) if number % 2 else (0, 3, 1, 2))
            layers.append((kernel.clone(memory_format=torch.channels_last), tensor(index + 1)))
        rows = [names.index(name) for name in read_table()]
        return cls(layers, (tensor(_CLASSIFIER_TENSOR)[rows], tensor(_CLASSIFIER_TENSOR + 1)[rows]))

    @torch.no_grad()
    def __call__(self, windows: Tensor) -> TeacherOutputs:
        """Run on inputs of the student's network, ``[N, columns, bands]``."""
        parts = map(self._run_batch, windows[:, None, :, MIDDLE].split(_BATCH))
        return TeacherOutputs(*map(torch.cat, zip(*parts, strict=True)))

    def _run_batch(self, x: Tensor) -> TeacherOutputs:
        maps = {}
        for number, (kernel, bias) in enumerate(self.layers):
            groups = len(kernel) if number % 2 else 1
            if number in _STRIDED_LAYERS:
                x = F.conv2d(F.pad(x, (0, 1, 0, 1)), kernel, bias, stride=2, groups=groups)
            else:
                x = F.conv2d(x, kernel, bias, padding=kernel.shape[2] // 2, groups=groups)
            x.clamp_(0, 6)
            if number in _POOLED_LAYERS:
                maps[number] = x
        means = [each.mean((2, 3)) for each in maps.values()]
        logits = F.linear(means[-1], *self.classifier)
        return TeacherOutputs(
            maps[_FINE_LAYER], maps[_COARSE_LAYER], torch.cat(means, 1).sqrt(), logits
        )
