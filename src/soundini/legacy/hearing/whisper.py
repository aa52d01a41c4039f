"""The first layers of the encoder of Whisper (Radford et al., arXiv 2212.04356), run by OpenCV."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from soundini.base.dnn import Graph, Network, reading_weights
from soundini.hearing.mel import MelConfig, mel_spectrogram

MEL = MelConfig(16_000, 400, 160, 80, 0.0, 8000.0, "slaney", "slaney")
PREFIX = "model.encoder."
"""Beginning of the names of the encoder's weights in the published file."""
WIDTH = 384
HEAD_WIDTH = 64
LAYERS = 2
_NORM_EPS = 1e-5


def input_features(waveform: np.ndarray) -> np.ndarray:
    """Compute Whisper's log-mel spectrogram, without padding it to 30 s: ``[samples]`` -> ``[80, samples // 160]``."""
    power = mel_spectrogram(np.pad(waveform, 2 * MEL.hop_length, "reflect"), MEL)[:, 2:-3]
    levels = np.log10(np.maximum(power, 1e-10))
    return (np.maximum(levels, levels.max() - 8) + 4) / 4


class WhisperEncoder:
    """Encodes up to 30 s of sound as 50 tokens a second.

    Args:
        fetched_as: the name of the weights in the registry, for the message if they are damaged.
    """

    def __init__(self, path: Path, fetched_as: str = "") -> None:
        with reading_weights(path, "Whisper", fetched_as) as stored:
            weights = {name.removeprefix(PREFIX): value for name, value in stored.items()}
            self._stem = _build_stem(weights)
            self._positions = weights["embed_positions.weight"]
            self._layers = _build_layers(weights)

    def __call__(self, waveform: np.ndarray) -> np.ndarray:
        """Compute the tokens after the convolutions and after each layer, side by side.

        Shape:
            ``waveform``: ``[samples]`` at 16 kHz; returns ``[samples // 320, (1 + LAYERS) * WIDTH]``.
        """
        tokens = self._stem(input_features(waveform)[:, None])[:, 0].T
        return np.concatenate([tokens, self._layers(tokens + self._positions[: len(tokens)])], 1)


def _build_stem(weights: Mapping[str, np.ndarray]) -> Network:
    """Build the two convolutions, for an image of one row."""
    kernels = {name: weights[name][:, :, None] for name in ("conv1.weight", "conv2.weight")}
    graph = Graph({**weights, **kernels}, MEL.n_mels)
    x = graph.gelu(graph.conv(graph.input, "conv1"))
    return Network(graph, graph.gelu(graph.conv(x, "conv2", stride=(1, 2))))


def _build_layers(weights: Mapping[str, np.ndarray]) -> Network:
    layers = [f"layers.{number}" for number in range(LAYERS)]
    no_biases = {f"{layer}.self_attn.k_proj.bias": np.zeros(WIDTH) for layer in layers}
    graph = Graph({**weights, **no_biases}, WIDTH, tokens=True)
    states = [graph.input]
    for layer in layers:
        x = graph.layer_norm(states[-1], f"{layer}.self_attn_layer_norm", _NORM_EPS)
        x = graph.attention(x, [f"{layer}.self_attn.{name}_proj" for name in "qkv"], HEAD_WIDTH)
        attended = graph.add(states[-1], graph.linear(x, f"{layer}.self_attn.out_proj"))
        x = graph.layer_norm(attended, f"{layer}.final_layer_norm", _NORM_EPS)
        x = graph.gelu(graph.linear(x, f"{layer}.fc1"))
        states.append(graph.add(attended, graph.linear(x, f"{layer}.fc2")))
    return Network(graph, graph.concat(states[1:]))
