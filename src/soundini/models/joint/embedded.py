"""A small joint embedding space of sounds and images, which replaces CLIP in user-trained model packs and in the pack ``debug``.

A small image network and a small sound network (the *towers*) embed into one space, in which each sound class has a direction,
its *prototype*. Saved packs have one of three sound tower architectures, which is detected from the weight names.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from safetensors.torch import load_file
from torch import Tensor, nn

from soundini.base.dnn import softmax
from soundini.base.settings_files import read_json
from soundini.models.joint.pooling import STRIDE, SoundSteps, pool_around, pooled_width
from soundini.models.joint.spectrogram import log_power, mel_power, sliding_windows
from soundini.models.state_files import loading, seeded
from soundini.sound.hearing.mel import MelConfig, log_mel, mel_spectrogram
from soundini.sound.hearing.segments import segment_steps, sharpen, smooth


class ResidualBlock(nn.Module):
    """Pre-activation residual block. With stride 2, the skip connection is average-pooled."""

    def __init__(self, c_in: int, c_out: int, stride: int) -> None:
        super().__init__()
        self.norm1 = nn.GroupNorm(8, c_in)
        self.conv1 = nn.Conv2d(c_in, c_out, 3, stride, 1)
        self.norm2 = nn.GroupNorm(8, c_out)
        self.conv2 = nn.Conv2d(c_out, c_out, 3, 1, 1)
        self.skip = nn.Conv2d(c_in, c_out, 1) if c_in != c_out else nn.Identity()
        self.stride = stride

    def forward(self, x: Tensor) -> Tensor:
        """Apply the block: ``[B, C, H, W]`` -> ``[B, C', H / stride, W / stride]``."""
        h = self.conv2(F.silu(self.norm2(self.conv1(F.silu(self.norm1(x))))))
        return self.skip(F.avg_pool2d(x, 2) if self.stride == 2 else x) + h


class ImageTower(nn.Module):
    """Image encoder for the noisy images of guidance, which are mixtures of x_t and the predicted clean frame."""

    WIDTHS = (
        (48, 64, 1),
        (64, 96, 2),
        (96, 96, 1),
        (96, 160, 2),
        (160, 160, 1),
        (160, 256, 2),
        (256, 256, 1),
    )
    """Input channels, output channels and stride of each block."""

    def __init__(self, dim: int = 256) -> None:
        super().__init__()
        self.stem = nn.Conv2d(12, 48, 3, 1, 1)
        self.blocks = nn.Sequential(*(ResidualBlock(*width) for width in self.WIDTHS))
        self.norm = nn.GroupNorm(8, 256)
        self.out = nn.Linear(512, dim)

    def forward(self, x: Tensor) -> Tensor:
        """Embed images.

        Shape:
            ``x``: ``[B, 3, H, W]`` in [-1, 1], sides multiples of 16 (trained at 64); returns ``[B, dim]``, not normalised.
        """
        h = F.silu(self.norm(self.blocks(self.stem(F.pixel_unshuffle(x, 2))))).float()
        return self.out(torch.cat([h.mean((2, 3)), h.amax((2, 3))], 1))


class ResidualSoundNetwork(nn.Module):
    """Convolutional network for log-mel spectrograms of any length.

    Its last layer combines all frequencies. Batch norms are folded into the weights.
    """

    WIDTHS = (24, 48, 96, 160)
    MELS = 96

    def __init__(self, width: int = 256) -> None:
        super().__init__()
        first, second, third, last = self.WIDTHS
        self.layers = nn.Sequential(
            *(nn.Conv2d(1, first, 3, 2, 1), nn.ReLU()),
            *(nn.Conv2d(first, second, 3, 2, 1), nn.ReLU(), PlainBlock(second)),
            *(nn.Conv2d(second, third, 3, 2, 1), nn.ReLU(), PlainBlock(third)),
            *(nn.Conv2d(third, last, 3, (1, 2), 1), nn.ReLU(), PlainBlock(last)),
            *(nn.Conv2d(last, width, (1, self.MELS // 16)), nn.ReLU()),
        )
        self.width = width
        self.to(memory_format=torch.channels_last)  # pyright: ignore[reportCallIssue]

    def forward(self, x: Tensor) -> Tensor:
        """Compute features over time.

        Shape:
            ``x``: ``[B, time, 96]``, at least 8 columns; returns ``[B, width, ceil(time / 8)]``.
        """
        return self.layers(x[:, None])[..., 0]


class PlainBlock(nn.Module):
    """Residual block of two convolutions without a norm."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv1 = nn.Conv2d(channels, channels, 3, 1, 1)
        self.conv2 = nn.Conv2d(channels, channels, 3, 1, 1)

    def forward(self, x: Tensor) -> Tensor:
        return F.relu(x + self.conv2(F.relu(self.conv1(x))))


class SoundNetwork(nn.Module):
    """A sound network that a pack may have, with the architecture of aiSFX (Ma & Lerch 2022).

    It has four stages of two convolutions with ReLU, with max pooling by two after the first three. The output is the mean over
    frequency of the last three stages, in reverse order.
    """

    WIDTHS = (64, 128, 256, 512)

    def __init__(self, widths: tuple[int, ...] = WIDTHS) -> None:
        super().__init__()
        channels = [1, *(width for width in widths for _ in range(2))]
        self.convs = nn.ModuleList(
            nn.Conv2d(c_in, c_out, 3, padding=1) for c_in, c_out in pairwise(channels)
        )
        self.width = sum(widths[1:])
        self.to(memory_format=torch.channels_last)  # pyright: ignore[reportCallIssue]

    def forward(self, x: Tensor) -> Tensor:
        """Compute features over time.

        Shape:
            ``x``: ``[B, time, mel]``, at least 8 of each; returns ``[B, width, time // 8]``.
        """
        h = x[:, None]
        features = []
        for number, conv in enumerate(self.convs):
            h = F.relu(conv(h))
            if number in (1, 3, 5):
                h = F.max_pool2d(h, 2)
            if number == 3:
                features = [F.avg_pool2d(h, (2, 1)).mean(3)]
            elif number in (5, 7):
                features = [h.mean(3), *features]
        return torch.cat(features, 1)


class SoundHead(nn.Linear):
    """Classifier of pooled sound features, which returns logits.

    The logits are the sum of a linear layer and a small hidden layer, divided by 1 + d². d² is the mean square of the
    standardised features, so that sounds unlike the training examples get less certain results.

    Attributes:
        centre: mean of each feature in training, ``[F]``.
        scale: inverse standard deviation of each feature, ``[F]``. A new head has zeros, so that d is 0.
    """

    HIDDEN = 84

    centre: Tensor
    scale: Tensor

    def __init__(self, classes: int, width: int = sum(SoundNetwork.WIDTHS[1:])) -> None:
        features = pooled_width(width)
        super().__init__(features, classes)
        with seeded(0):
            self.inner = nn.Linear(features, self.HIDDEN)
            self.outer = nn.Linear(self.HIDDEN, classes, bias=False)
        nn.init.zeros_(self.outer.weight)
        self.register_buffer("centre", torch.zeros(features))
        self.register_buffer("scale", torch.zeros(features))

    def forward(self, x: Tensor) -> Tensor:
        """Compute the logits.

        Shape:
            ``x``: ``[B, F]``, see :func:`pool_steps`; returns ``[B, classes]``.
        """
        logits = super().forward(x) + self.outer(F.gelu(self.inner(x)))
        return logits / (1 + ((x - self.centre) * self.scale).square().mean(-1, keepdim=True))


TEMPERATURE = 0.1
"""Temperature of the softmax over cosines, in training and in :meth:`EmbeddedJointSpace.name_sounds`."""

MIN_SHARE = 1 / 3000
"""Minimum probability (*share*) of a class in an embedding.

With it, |z| in :meth:`EmbeddedJointSpace.embed_shares` stays below 1 for nine classes.
"""

CONTEXT_SECONDS = 10.0
"""Maximum length of the window that classifies a moment. The window never crosses a change of class."""

_SHORT_WINDOW_STEPS = 12
"""Length of the windows that detect a change of class, 2.2 s. A *step* is eight spectrogram columns."""

_CHANGE_PENALTY = 1.0
"""Minimum gain in log likelihood (nats) for a change of class. The short windows overlap, so each is weighted by 1/12."""

_MAX_SHIFT_STEPS = 6
"""Maximum distance by which a class boundary is moved to align it with a change in the features."""

_CROSSFADE_STEPS = 3
"""Length of the crossfade between two classes, 0.56 s."""

_CHUNK_COLUMNS = 1024
"""The sound network processes a spectrogram in chunks of this many columns."""

_CONTEXT_COLUMNS = 56
"""Receptive field of a feature on either side, rounded up to whole steps."""

_LOW_RANK_KEY = "convs.1.narrow.weight"
"""A weight that only the sound network of an :class:`EarlyJointSpace` has."""
_PLAIN_KEY = "convs.0.weight"
"""A weight that only a :class:`SoundNetwork` has."""
_TAGGER_LAYERS = ("wide", "hidden", "out")
"""Name prefixes of unused layers in a sound network's weight file, which are dropped on loading."""


class EmbeddedJointSpace(nn.Module):
    """An image tower and a sound tower with a common space, in which the directions of the classes are orthogonal.

    Args:
        image_tower: ``[B, 3, S, S]`` -> ``[B, dim]``.
        sound_network: ``[B, time, mel]`` -> ``[B, D, time // 8]``.
        sound_head: ``[B, F]`` -> ``[B, classes]``. It maps the output of :func:`pool_steps` to logits
            of the classes, sorted by name.
        prototypes: the direction of each class by its name, at least one. The directions are orthogonal.

    Shape:
        ``prototypes``: name -> ``[dim]``, unit length.
    """

    def __init__(
        self,
        image_tower: nn.Module,
        sound_network: nn.Module,
        sound_head: nn.Module,
        *,
        prototypes: Mapping[str, Tensor],
        image_size: int = 64,
    ) -> None:
        super().__init__()
        self.image_tower, self.sound_network, self.sound_head = (
            m.eval().requires_grad_(False) for m in (image_tower, sound_network, sound_head)
        )
        self.prototypes = dict(prototypes)
        self.mel = MelConfig()
        self.dim = len(next(iter(prototypes.values())))
        self.image_size = image_size
        self.sample_rate = self.mel.sample_rate
        self.window_seconds = CONTEXT_SECONDS
        self.step_seconds = STRIDE * self.mel.hop_length / self.sample_rate

    @classmethod
    def from_folder(cls, folder: Path) -> EmbeddedJointSpace:
        """Load ``config.json`` and the towers from a folder."""
        with loading("the joint space", folder, "repair the folder, or remove it to use CLIP"):
            config = read_json(folder / "config.json")
            image_state, sound_state, head_state, prototypes = (
                _floats(folder / f"{name}.safetensors")
                for name in ("image_tower", "sound_network", "sound_head", "prototypes")
            )
            sound_state = {k: v for k, v in sound_state.items() if not k.startswith(_TAGGER_LAYERS)}
            network = SoundNetwork() if _PLAIN_KEY in sound_state else ResidualSoundNetwork()
            if _LOW_RANK_KEY in sound_state:
                cls, sound_state = EarlyJointSpace, _to_full_rank(sound_state)
                head = nn.Linear(SoundNetwork.WIDTHS[-1], config["dim"])
            else:
                head = SoundHead(len(prototypes), network.width)
            towers = ImageTower(config["dim"]), network, head
            for tower, state in zip(towers, (image_state, sound_state, head_state), strict=True):
                tower.load_state_dict(state)
        return cls(*towers, prototypes=prototypes, image_size=config["image_size"])

    @property
    def device(self) -> torch.device:
        return next(self.sound_head.parameters()).device

    def embed_images(self, images: Tensor) -> Tensor:
        return F.normalize(self.image_tower(images), dim=-1)

    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        """See :meth:`soundini.models.joint.protocol.JointSpace.embed_sound`.

        Windows of the default length end at class boundaries. With another ``window_seconds``, they can cross them.
        """
        steps = self.listen(torch.from_numpy(mel_spectrogram(waveform.numpy(force=True), self.mel)))
        fixed_seconds = window_seconds if window_seconds != self.window_seconds else None
        centres = (np.arange(len(steps)) + 0.5) * self.step_seconds
        curves = self.step_shares(steps, fixed_seconds).T
        shares = np.stack([np.interp(times.numpy(force=True), centres, c) for c in curves], 1)
        return self.embed_shares(torch.from_numpy(shares).float().to(waveform.device))

    @torch.no_grad()
    def listen(self, power: Tensor) -> SoundSteps:
        """Compute the features of a clip from its mel power ``[n_mels, columns]``."""
        padded = F.pad(power, (0, max(0, STRIDE - power.shape[1]))).numpy(force=True)
        total = padded.shape[1] // STRIDE * STRIDE
        parts = []
        for start in range(0, total, _CHUNK_COLUMNS):
            first = max(0, start - _CONTEXT_COLUMNS)
            stop = min(total, start + _CHUNK_COLUMNS)
            columns = log_mel(padded[:, first : stop + _CONTEXT_COLUMNS]).T
            features = self.sound_network(torch.from_numpy(columns[None]).to(self.device))[0]
            skipped = (start - first) // STRIDE
            parts.append(
                features[:, skipped : skipped + (stop - start) // STRIDE].numpy(force=True)
            )
        return SoundSteps.of(np.concatenate(parts, 1), padded)

    def step_shares(self, steps: SoundSteps, window_seconds: float | None = None) -> np.ndarray:
        """Compute the probability of each class at every step, ``[len(steps), classes]``.

        Short windows find the changes of class. Then every step is classified by its context between two changes.

        Args:
            window_seconds: a fixed window length that ignores class boundaries, or None for up to ten seconds within a class.
        """
        length = max(1, round((window_seconds or self.window_seconds) / self.step_seconds))
        segments = [0]
        if window_seconds is None:
            local = self._logits(steps, _SHORT_WINDOW_STEPS, segments)
            segments = segment_steps(local / _SHORT_WINDOW_STEPS, _CHANGE_PENALTY)
            segments = sharpen(steps.features, segments, _MAX_SHIFT_STEPS)
        return smooth(softmax(self._logits(steps, length, segments), 1), _CROSSFADE_STEPS)

    @torch.no_grad()
    def _logits(self, steps: SoundSteps, length: int, segments: Sequence[int]) -> np.ndarray:
        batches = map(torch.from_numpy, pool_around(steps, length, segments))
        return torch.cat([self.sound_head(x.to(self.device)) for x in batches]).numpy(force=True)

    def name_sounds(self, sound_embeds: Tensor) -> list[dict[str, float]]:
        """Return the classes' probabilities, softmax(cosine / 0.1)."""
        shares = (sound_embeds @ self._basis(sound_embeds).T / TEMPERATURE).softmax(-1)
        return [dict(zip(self.sound_classes, row, strict=True)) for row in shares.tolist()]

    @property
    def sound_classes(self) -> tuple[str, ...]:
        return tuple(sorted(self.prototypes))

    def embed_shares(self, shares: Tensor) -> Tensor:
        """See :class:`soundini.models.joint.protocol.KnowsSoundClasses`.

        The embedding is e = sum_c (z_c + k) d_c, with the direction d_c of class c and z = 0.1 (log p - mean log p). The constant
        k gives it unit length: |z|^2 + C k^2 = 1. So its cosine with d_c is 0.1 log p_c plus a constant.
        """
        logs = shares.clamp_min(MIN_SHARE).log()
        z = TEMPERATURE * (logs - logs.mean(-1, keepdim=True))
        rest = (1 - z.square().sum(-1, keepdim=True)).clamp_min(0)
        return F.normalize((z + (rest / shares.shape[-1]).sqrt()) @ self._basis(shares), dim=-1)

    def _basis(self, like: Tensor) -> Tensor:
        return torch.stack([self.prototypes[name] for name in self.sound_classes]).to(like)


class EarlyJointSpace(EmbeddedJointSpace):
    """A pack's own small joint space: a linear sound head embeds each moment from the 2.3 seconds around it."""

    COLUMNS = 100
    """Length of a window in training."""
    _BATCH_SIZE = 8

    def __init__(self, *towers: nn.Module, **settings: Any) -> None:
        super().__init__(*towers, **settings)
        self.window_seconds = self.COLUMNS * self.mel.hop_length / self.sample_rate

    @torch.no_grad()
    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        columns = log_power(mel_power(waveform.to(self.device), self.mel))
        rate = self.sample_rate / self.mel.hop_length
        length = max(STRIDE, round((window_seconds or self.window_seconds) * rate))
        windows = sliding_windows(columns, times * rate, length).transpose(1, 2)
        last = SoundNetwork.WIDTHS[-1]
        parts = windows.split(self._BATCH_SIZE)
        features = [self.sound_network(part)[:, :last].amax(2) for part in parts]
        return F.normalize(self.sound_head(torch.cat(features)), dim=-1).to(waveform.device)


def _floats(path: Path) -> dict[str, Tensor]:
    return {name: value.float() for name, value in load_file(path).items()}


def _to_full_rank(state: dict[str, Tensor]) -> dict[str, Tensor]:
    """Multiply the factors of low-rank convolutions."""
    full = {name: value for name, value in state.items() if ".narrow." not in name}
    for name in state.keys() - full.keys():
        conv = name.removesuffix("narrow.weight")
        wide = full.pop(f"{conv}wide.weight")[:, :, 0, 0]
        full[f"{conv}weight"] = torch.einsum("or,rihw->oihw", wide, state[name])
        full[f"{conv}bias"] = full.pop(f"{conv}wide.bias")
    return full
