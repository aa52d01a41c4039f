"""The joint space of the paper: CLIP for images and texts, and the four published sound encoders for its space.

In a *joint space*, the cosine between the embeddings of an image and a sound says how well they match. A *tower* is the
encoder of one kind of input. Each sound encoder has a *front end*, which is the spectrogram that it was trained on.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from functools import cache, cached_property
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from pathlib import Path
from typing import Self

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.base.settings_files import read_json
from soundini.errors import ModelError
from soundini.models.joint.clip import (
    ClipConfig,
    ClipNetwork,
    TextTower,
    VisionTransformer,
    count_layers,
    image_tower,
)
from soundini.models.joint.image_tower import Bfloat16Tower, encode_small
from soundini.models.joint.spectrogram import PAPER_FRONT_END, FrontEnd, sliding_windows
from soundini.models.state_files import load_weights, loading, naming, read_state, without_weights
from soundini.models.store import weights_hash
from soundini.models.stored import StoredResults

_WEIGHTS_FILE = "model.safetensors"
_PIXEL_MEAN = (0.48145466, 0.4578275, 0.40821073)
_PIXEL_STD = (0.26862954, 0.26130258, 0.27577711)


class ClipTowers(nn.Module):
    """A frozen CLIP that embeds images and texts.

    Args:
        state: OpenAI's weights by their published names. The sizes are read from their shapes.
        file: the file that ``state`` came from. If given, text embeddings are cached on disk, and the towers are built lazily.

    Attributes:
        image_size: side in pixels of the images.
    """

    mean: Tensor
    std: Tensor

    def __init__(self, state: Mapping[str, Tensor], file: Path | None = None) -> None:
        super().__init__()
        try:
            self._config = ClipConfig.of(state)
        except KeyError as error:
            raise ModelError(
                "these are not the weights of a CLIP with a vision transformer ({why} is missing); import "
                "ViT-B-32.pt or ViT-B-16.pt",
                why=error,
            ) from None
        find_clip_tokenizer()  # fails now rather than at the first text
        self._file, self._hash = file, file and weights_hash(file)
        self.dim, self.image_size = self._config.dim, self._config.image_size
        self.register_buffer("mean", torch.tensor(_PIXEL_MEAN).view(1, 3, 1, 1), persistent=False)
        self.register_buffer("std", torch.tensor(_PIXEL_STD).view(1, 3, 1, 1), persistent=False)
        if file is None:
            self._modules["network"] = self._build(ClipNetwork, state)

    @classmethod
    def from_folder(cls, folder: Path, *, lazy: bool = False) -> ClipTowers:
        weights = read_state(file := folder / _WEIGHTS_FILE)
        with naming(folder):
            return cls(weights, file if lazy else None)

    @property
    def network(self) -> ClipNetwork:
        if "network" not in self._modules:
            self._modules["network"] = self._read(ClipNetwork)
        return self._modules["network"]  # pyright: ignore[reportReturnType]

    @property
    def device(self) -> torch.device:
        return self.mean.device

    def embed_images(self, images: Tensor) -> Tensor:
        """Embed images in [-1, 1]. Differentiable.

        Shape:
            ``images``: ``[B, 3, S, S]`` with S = ``image_size``, or less at a lower cost; returns ``[B, dim]`` of unit length.
        """
        pixels = ((images + 1.0) / 2.0 - self.mean) / self.std
        if images.shape[-1] == self.image_size:
            embeds = self.network.encode_image(pixels)
        else:
            embeds = encode_small(self.network.visual, pixels)
        return F.normalize(embeds.float(), dim=-1)

    @cached_property
    @torch.inference_mode(False)
    def rounded(self) -> Bfloat16Tower:
        """The image tower in bfloat16, on a CPU."""
        reloads = self._reloads_towers
        tower = self._read(image_tower, "visual.") if reloads else deepcopy(self.network.visual)
        return Bfloat16Tower(tower, self.image_size, self.mean, self.std)

    @torch.no_grad()
    def embed_text(self, texts: Sequence[str]) -> Tensor:
        """Embed texts, truncated to 77 tokens, as ``[len(texts), dim]`` of unit length."""
        if self._file is None:
            return self._embed_text(texts)
        stored = StoredResults(self._hash, self.device, self.mean.dtype)
        # A caller's autocast would lower the precision of the cached embeddings.
        with torch.autocast(self.device.type, enabled=False):
            embeds = stored.once([*texts], lambda: self._embed_text(texts).numpy(force=True))
        return torch.tensor(embeds, device=self.device)

    def _embed_text(self, texts: Sequence[str]) -> Tensor:
        # ClipSpace.offload may have moved the text tower to the CPU.
        tower = self._read(TextTower) if self._reloads_towers else self.network.to(self.device)
        return F.normalize(tower.encode_text(_tokenizer()(list(texts))).float(), dim=-1)

    @property
    def _reloads_towers(self) -> bool:
        """Whether a tower that is used only once is loaded from the file again, so that its memory is freed after use."""
        return self._file is not None and self.mean.is_cpu and self.mean.dtype == torch.float32

    def _read[T: nn.Module](self, kind: Callable[[ClipConfig], T], prefix: str = "") -> T:
        assert self._file is not None
        state = read_state(self._file)
        with naming(self._file.parent):
            return self._build(
                kind,
                {key.removeprefix(prefix): state[key] for key in state if key.startswith(prefix)},
            )

    @torch.inference_mode(False)
    def _build[T: nn.Module](
        self, kind: Callable[[ClipConfig], T], state: Mapping[str, Tensor]
    ) -> T:
        """Build CLIP or one of its towers from the matching keys of ``state``. Other keys are ignored."""
        with without_weights():
            network = kind(self._config)
        needed = network.state_dict().keys() & state.keys()
        load_weights(network, {key: state[key].detach().float() for key in needed}, "a CLIP")
        return network.eval().requires_grad_(False).to(self.mean)


def find_clip_tokenizer() -> Path:
    """Return the source file of open_clip's tokenizer, which is all that we need of that optional package."""
    spec = find_spec("open_clip")
    if spec is None or spec.origin is None:
        raise ModelError(
            'CLIP needs open_clip; in your clone of soundini, run: pip install ".[paper]"'
        )
    return Path(spec.origin).with_name("tokenizer.py")


@cache
def _tokenizer() -> Callable[[list[str]], Tensor]:
    """Load the tokenizer from its file, because importing its package takes seconds."""
    spec = spec_from_file_location("clip_tokenizer", find_clip_tokenizer())
    assert spec is not None
    assert spec.loader is not None
    spec.loader.exec_module(module := module_from_spec(spec))
    return module.SimpleTokenizer()


class _PublishedEncoder(nn.Module):
    """A sound encoder with the sizes of its published weights."""

    @classmethod
    def from_state(cls, state: Mapping[str, Tensor]) -> Self:
        """Load converted weights, for inference."""
        encoder = cls()
        encoder.load_state_dict(dict(state))
        return encoder.eval().requires_grad_(False)


class SwinSoundEncoder(_PublishedEncoder):
    """timm's ``swin_tiny_patch4_window7_224`` with one input channel and 512 outputs.

    Its parameters have the names of timm 0.9 and later, to which the "tpami_encoder" checkpoint is converted.

    Args:
        feature_extractor: ``[B, 1, S, S]`` -> ``[B, dim]``, or None for the network of the checkpoint, with random weights.

    Attributes:
        logit_scale_ai: logarithm of the logit scale between sounds and images, which only training uses.
        logit_scale_at: logarithm of the logit scale between sounds and texts.

    Shape:
        ``windows``: ``[B, mel, columns]`` in [0, 1]; returns ``[B, dim]``, not normalised.
    """

    def __init__(self, feature_extractor: nn.Module | None = None, side: int = 224) -> None:
        super().__init__()
        self.feature_extractor = feature_extractor or _swin_tiny()
        self.side = side
        self.logit_scale_ai = nn.Parameter(torch.zeros(()))
        self.logit_scale_at = nn.Parameter(torch.zeros(()))

    def image(self, windows: Tensor) -> Tensor:
        """Resize windows to the network's input, ``[B, 1, S, S]``."""
        size = (self.side, self.side)
        return F.interpolate(windows[:, None], size=size, mode="bilinear", align_corners=False)

    def forward(self, windows: Tensor) -> Tensor:
        return self.feature_extractor(self.image(windows))


def _swin_tiny() -> nn.Module:
    import timm

    # not on the meta device, because the constructor computes masks and position tables
    with torch.random.fork_rng(devices=[]):
        return timm.create_model("swin_tiny_patch4_window7_224", in_chans=1, num_classes=512)


_RESNET_INPUT_SIZE = (128, 512)
N_FFT = 512
_WAV2CLIP_RATE = 16_000
_WAV2CLIP_HOP = 353
_WAV2CLIP_SECONDS = 10


class ResNetSoundEncoder(_PublishedEncoder):
    """A 3x3 convolution from one channel to three, followed by timm's ``resnet18`` with 512 outputs.

    The mel window is resized to 512 rows and 128 columns, and then reshaped, not transposed, to 128 rows and 512 columns. This
    looks like a mistake, but the network was trained with it.

    Shape:
        ``windows``: ``[B, mel, columns]`` in [0, 1]; returns ``[B, dim]``, not normalised.
    """

    def __init__(self) -> None:
        super().__init__()
        import timm

        with torch.random.fork_rng(devices=[]):
            self.conv = nn.Conv2d(1, 3, 3)
            self.feature_extractor = timm.create_model("resnet18", num_classes=512)

    def image(self, windows: Tensor) -> Tensor:
        """Convert windows to the network's input, ``[B, 1, 128, 512]``."""
        size = (_RESNET_INPUT_SIZE[1], _RESNET_INPUT_SIZE[0])
        resized = F.interpolate(windows[:, None], size=size, mode="bilinear", align_corners=False)
        return resized.reshape(len(windows), 1, *_RESNET_INPUT_SIZE)

    def forward(self, windows: Tensor) -> Tensor:
        return self.feature_extractor(self.conv(self.image(windows)))


def _log_power(waveform: Tensor) -> Tensor:
    """Compute the log power spectrogram, ``[257, 1 + samples // 353]``."""
    # reflection padding needs more samples than half a window
    samples = nn.functional.pad(waveform, (0, max(N_FFT // 2 + 1 - len(waveform), 0)))
    spectrum = torch.stft(
        samples,
        N_FFT,
        _WAV2CLIP_HOP,
        window=torch.hann_window(N_FFT, device=waveform.device),
        center=True,
        pad_mode="reflect",
        return_complex=True,
    )
    return torch.log(spectrum.abs().square() + 1e-7)


WAV2CLIP_FRONT_END = FrontEnd(
    _WAV2CLIP_RATE,
    _WAV2CLIP_RATE / _WAV2CLIP_HOP,
    1 + _WAV2CLIP_SECONDS * _WAV2CLIP_RATE // _WAV2CLIP_HOP,
    _log_power,
)
"""A linear spectrogram with 257 bands. The encoder normalises each window, so loudness has no effect."""


class Wav2ClipSoundEncoder(_PublishedEncoder):
    """torchvision's ResNet-18 with one input channel, followed by two linear layers into CLIP's space.

    Shape:
        ``windows``: ``[B, 257, columns]``, logarithms of power; returns ``[B, 512]``, not normalised.
    """

    def __init__(self) -> None:
        super().__init__()
        from torchvision.models import resnet18

        with torch.random.fork_rng(devices=[]):
            self.audio_encoder = resnet18()
            width = self.audio_encoder.fc.in_features
            self.audio_encoder.add_module("conv1", nn.Conv2d(1, 64, 7, 2, 3, bias=False))
            self.audio_encoder.add_module("fc", nn.Identity())
            self.audio_transform = nn.Sequential(
                nn.Linear(width, width), nn.ReLU(), nn.Dropout(), nn.Linear(width, width)
            )

    def image(self, windows: Tensor) -> Tensor:
        """Normalise each window by itself, ``[B, 1, 257, columns]``.

        The published code normalises the whole batch together, so that embeddings depend on the other windows. For a batch of
        one, the results are equal.
        """
        mean = windows.mean((1, 2), keepdim=True)
        deviation = windows.std((1, 2), keepdim=True)
        return ((windows - mean) / (deviation + 1e-9))[:, None]

    def forward(self, windows: Tensor) -> Tensor:
        return self.audio_transform(self.audio_encoder(self.image(windows)))


_VIPANT_COLUMNS = 1000
"""Length of VIP-ANT's input in frames of 10 ms."""

_VIPANT_RATE = 44_100
_VIPANT_BANDS = 128
_FRAME_LENGTH = 1102
_HOP_LENGTH = 441
_FFT_LENGTH = 2048
_MIN_FREQUENCY = 20.0
"""Lower edge of the first band in Hz. The last band ends at half the sample rate."""
_PRE_EMPHASIS = 0.97
"""Fraction of the previous sample that is subtracted from each sample."""
_CHUNK = 4096
"""Number of frames that are transformed together, to limit the memory for long clips."""
_VIPANT_MEAN = -4.93839311
_VIPANT_STD = 5.75751113
_PATCH = 32
_STRIDE = (16, 24)


def kaldi_filter_bank(waveform: Tensor) -> Tensor:
    """Compute log mel energies like Kaldi.

    Incomplete frames are dropped. Dither and energy are off. The mean of each frame is subtracted, then the frame is
    pre-emphasised and Hann-windowed. Its power spectrum is summed by triangular filters on the mel scale 1127 ln(1 + f / 700).
    Energies are clamped to float32's epsilon. A waveform that is shorter than a frame is padded with zeros.

    Shape:
        returns ``[128, 1 + (samples - 1102) // 441]``.
    """
    waveform = F.pad(waveform, (0, max(_FRAME_LENGTH - len(waveform), 0)))
    window = torch.hann_window(_FRAME_LENGTH, periodic=False, device=waveform.device)
    filters = _filters().to(waveform)
    blocks = []
    for block in waveform.unfold(0, _FRAME_LENGTH, _HOP_LENGTH).split(_CHUNK):
        centred = block - block.mean(dim=1, keepdim=True)
        previous = F.pad(centred[:, None], (1, 0), mode="replicate")[:, 0, :-1]
        frames = (centred - _PRE_EMPHASIS * previous) * window
        power = torch.fft.rfft(frames, n=_FFT_LENGTH).abs().square()
        blocks.append(filters @ power.T)
    return torch.cat(blocks, dim=1).clamp_min(torch.finfo(torch.float32).eps).log()


@cache
def _filters() -> Tensor:
    """Make triangular mel filters, ``[128, 1025]``, without the last frequency, as in Kaldi."""
    low, high = (1127.0 * math.log1p(edge / 700.0) for edge in (_MIN_FREQUENCY, _VIPANT_RATE / 2))
    step = (high - low) / (_VIPANT_BANDS + 1)
    left = low + step * torch.arange(_VIPANT_BANDS, dtype=torch.float64)[:, None]
    bins = torch.arange(_FFT_LENGTH // 2 + 1, dtype=torch.float64)
    mel = 1127.0 * torch.log1p(bins * (_VIPANT_RATE / _FFT_LENGTH) / 700.0)[None]
    weights = torch.minimum((mel - left) / step, (left + 2 * step - mel) / step).clamp_min(0)
    weights[:, -1] = 0
    return weights.float()


VIPANT_FRONT_END = FrontEnd(
    _VIPANT_RATE,
    _VIPANT_RATE / _HOP_LENGTH,
    _VIPANT_COLUMNS,
    lambda waveform: kaldi_filter_bank(waveform - waveform.mean()),
    first_column=0.0125,
)
"""Kaldi's filter bank of the whole clip, minus its mean. The level is not normalised."""


class VipAntSoundEncoder(VisionTransformer):
    """The image tower of CLIP ViT-B/32 with one input channel, overlapping patches, and 306 positions.

    Time is the vertical axis of the input. There is a patch of 32x32 every 16 frames and 24 bands. A window with less than 1000
    columns is padded with zeros at its end, as in training. A longer one is cropped to its middle.

    Shape:
        ``windows``: ``[B, 128, columns]``, log mel energies; returns ``[B, dim]``, not normalised.
    """

    def __init__(self, width: int = 768, layers: int = 12, dim: int = 512) -> None:
        sides = zip((_VIPANT_COLUMNS, _VIPANT_BANDS), _STRIDE, strict=True)
        count = math.prod((side - _PATCH) // stride + 1 for side, stride in sides)
        with torch.random.fork_rng(devices=[]):
            super().__init__(nn.Conv2d(1, width, _PATCH, _STRIDE, bias=False), count, layers, dim)

    @classmethod
    def from_state(cls, state: Mapping[str, Tensor]) -> VipAntSoundEncoder:
        """Load converted weights. The sizes are read from their shapes."""
        width, dim = state["proj"].shape
        encoder = cls(width, count_layers(state, "transformer.resblocks."), dim)
        encoder.load_state_dict({key: value.float() for key, value in state.items()})
        return encoder.eval().requires_grad_(False)

    def image(self, windows: Tensor) -> Tensor:
        """Crop or pad windows to the network's input, ``[B, 1, 1000, 128]``."""
        surplus = max(windows.shape[-1] - _VIPANT_COLUMNS, 0)
        middle = windows[..., surplus // 2 : surplus // 2 + _VIPANT_COLUMNS]
        padded = F.pad(middle, (0, _VIPANT_COLUMNS - middle.shape[-1]))
        return ((padded - _VIPANT_MEAN) / _VIPANT_STD).transpose(1, 2)[:, None]

    def forward(self, windows: Tensor) -> Tensor:  # pyright: ignore[reportIncompatibleMethodOverride]
        return super().forward(self.image(windows))


_ENCODERS = {
    "swin_audio": (SwinSoundEncoder, PAPER_FRONT_END),
    "resnet18_audio": (ResNetSoundEncoder, PAPER_FRONT_END),
    "vipant_audio": (VipAntSoundEncoder, VIPANT_FRONT_END),
    "wav2clip_audio": (Wav2ClipSoundEncoder, WAV2CLIP_FRONT_END),
}

_BATCH_SIZE = 16


class ClipSpace(nn.Module):
    """CLIP's towers for images and texts. A subclass adds the sound encoder."""

    def __init__(self, clip: ClipTowers) -> None:
        super().__init__()
        self.clip = clip
        self.dim = clip.dim
        self.image_size = clip.image_size

    def embed_images(self, images: Tensor) -> Tensor:
        return self.clip.embed_images(images)

    def embed_text(self, texts: Sequence[str]) -> Tensor:
        return self.clip.embed_text(texts)

    def offloadable(self) -> list[nn.Module]:
        """List the networks that can move to the CPU, because the sampling steps do not need them."""
        return [part for name, part in self.clip.network.named_children() if name != "visual"]

    def offload(self) -> None:
        for network in self.offloadable():
            network.to("cpu")


class PaperJointSpace(ClipSpace):
    """CLIP's image and text towers, with a sound encoder that was trained for their space.

    Args:
        sound_encoder: ``[B, bands, window_columns]`` -> ``[B, dim]``.
    """

    def __init__(
        self,
        clip: ClipTowers,
        sound_encoder: nn.Module,
        front_end: FrontEnd = PAPER_FRONT_END,
        sound_name: str = "",
    ) -> None:
        super().__init__(clip.eval().requires_grad_(False))
        self.sound_encoder = sound_encoder.eval().requires_grad_(False)
        self.front_end = front_end
        self.sound_name = sound_name
        self.sample_rate = self.front_end.sample_rate
        self.window_seconds = self.front_end.window_columns / self.front_end.columns_per_second

    @classmethod
    def from_folders(cls, clip: Path, sound: Path) -> PaperJointSpace:
        """Load checkpoints that ``soundini weights import`` converted."""
        towers = ClipTowers.from_folder(clip)
        with loading("the sound encoder", sound, "import its checkpoint again"):
            name = read_json(sound / "config.json")["format"]
            encoder, front_end = _ENCODERS[name]
            sound_encoder = encoder.from_state(read_state(sound / _WEIGHTS_FILE))
        return cls(towers, sound_encoder, front_end, name)

    @torch.no_grad()
    def embed_sound(
        self, waveform: Tensor, times: Tensor, window_seconds: float | None = None
    ) -> Tensor:
        device = self.clip.device
        self.sound_encoder.to(device)  # it may be on the CPU, see offload()
        front = self.front_end
        columns = front.spectrogram(waveform.to(device))
        rate = front.columns_per_second
        length = front.window_columns
        if window_seconds is not None:
            length = max(round(window_seconds * rate), 1)
        embeds = [
            self.sound_encoder(sliding_windows(columns, centres, length))
            for centres in ((times - front.first_column) * rate).split(_BATCH_SIZE)
        ]
        return F.normalize(torch.cat(embeds), dim=-1).to(waveform.device)

    def offloadable(self) -> list[nn.Module]:
        return [self.sound_encoder, *super().offloadable()]
