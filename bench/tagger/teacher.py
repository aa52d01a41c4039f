"""YAMNet, the teacher of the sound tagger."""

from __future__ import annotations

import importlib
import warnings
import zipfile
from pathlib import Path

import numpy as np

from soundini.errors import ConfigError

RATE = 16_000
PATCH = 15_600
"""Samples that the teacher hears at once: 0.975 s, or 42 columns of the tagger's spectrogram."""
FEATURES = 1024
_LABELS = "yamnet_label_list.txt"


def teacher_classes(path: Path) -> list[str]:
    """Read the names of the teacher's classes from its file."""
    try:
        with zipfile.ZipFile(path) as archive:
            return archive.read(_LABELS).decode().splitlines()
    except (OSError, KeyError, zipfile.BadZipFile):
        raise ConfigError(
            "{file} is not YAMNet with its labels; name the .tflite file of "
            "tensorflow/tflite-support",
            file=path,
        ) from None


class Teacher:
    """Runs the quantised YAMNet of tensorflow/tflite-support, with the package ``ai-edge-litert``."""

    def __init__(self, path: Path) -> None:
        self.classes = teacher_classes(path)
        try:
            runtime = importlib.import_module("ai_edge_litert.interpreter")
        except ImportError:
            raise ConfigError(
                "the teacher needs its runtime; install it with: pip install ai-edge-litert"
            ) from None
        with warnings.catch_warnings(action="ignore"):  # about the memory of kept tensors
            self._model = runtime.Interpreter(
                str(path), num_threads=1, experimental_preserve_all_tensors=True
            )
        self._model.allocate_tensors()
        self._input = self._model.get_input_details()[0]["index"]
        self._output = self._model.get_output_details()[0]["index"]
        self._embedding = next(
            tensor["index"]
            for tensor in self._model.get_tensor_details()
            if tuple(tensor["shape"]) == (1, 1, 1, FEATURES)
        )

    def __call__(self, samples: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Compute the scores and the embedding of each patch. The last patch is padded with silence.

        Shape:
            ``samples``: mono, at ``RATE``; returns ``uint8 [patches, classes]`` in 256ths, and ``uint8 [patches, FEATURES]``.
        """
        scores, embeddings = [], []
        for patch in np.pad(samples, (0, -len(samples) % PATCH)).reshape(-1, PATCH):
            self._model.set_tensor(self._input, patch.astype(np.float32))
            self._model.invoke()
            scores.append(self._model.get_tensor(self._output)[0] * 256)
            embeddings.append(self._model.get_tensor(self._embedding).ravel().astype(int) + 128)
        return np.array(scores).clip(0, 255).astype(np.uint8), np.array(embeddings, np.uint8)
