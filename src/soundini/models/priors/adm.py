"""The U-Net of guided-diffusion (ADM) as a diffusers ``UNet2DModel``. See docs/decisions.md."""

import importlib
import json
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from importlib import metadata
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from soundini.models.state_files import without_weights

if TYPE_CHECKING:
    from diffusers import UNet2DModel

_UNET_MODULE = "diffusers.models.unets.unet_2d"
_SLOW_PACKAGES = ("diffusers.models.transformers", "diffusers.models.unets")
"""Packages whose ``__init__`` imports all networks of diffusers, and with them scipy and torchvision."""
_OPTIONAL_MODULE = "torch._dynamo"
"""Module that diffusers does not need. ``torch.compile`` imports it itself."""
_import_lock = threading.Lock()
WEIGHTS_FILE = "diffusion_pytorch_model.safetensors"
TIMESTEP_KEY = "timestep_channels"


def unet_class() -> type[UNet2DModel]:
    """Import ``diffusers.UNet2DModel`` quickly.

    This takes one second of CPU time instead of six. ``from diffusers import UNet2DModel`` returns the same class, whether it
    runs before or after. It is also the fallback if the files of diffusers are arranged in an unexpected way.
    """
    with _import_lock:
        if _UNET_MODULE not in sys.modules:
            with suppress(ImportError):
                _import_unet()
    from diffusers import UNet2DModel

    return UNet2DModel


def _import_unet() -> None:
    with _blocked_import(_OPTIONAL_MODULE), _no_package_listing():
        models = importlib.import_module("diffusers.models")
        with _empty_packages(Path(models.__path__[0])):
            importlib.import_module(_UNET_MODULE)


@contextmanager
def _blocked_import(name: str) -> Iterator[None]:
    """Make the import of a module fail, unless it is already imported."""
    blocked = name not in sys.modules
    if blocked:
        sys.modules[name] = None  # type: ignore[assignment]
    try:
        yield
    finally:
        if blocked:
            sys.modules.pop(name, None)


@contextmanager
def _no_package_listing() -> Iterator[None]:
    """Keep diffusers from listing all installed files, which takes 2 s."""
    listing = metadata.packages_distributions
    metadata.packages_distributions = lambda: {}
    try:
        yield
    finally:
        metadata.packages_distributions = listing


@contextmanager
def _empty_packages(models: Path) -> Iterator[None]:
    """Replace slow packages by empty ones, from which single modules can be imported."""
    replaced = [name for name in _SLOW_PACKAGES if name not in sys.modules]
    for name in replaced:
        spec = ModuleSpec(name, None, is_package=True)
        spec.submodule_search_locations = [str(models / name.rpartition(".")[2])]
        sys.modules[name] = module_from_spec(spec)
    try:
        yield
    finally:
        for name in replaced:
            sys.modules.pop(name, None)


@dataclass(frozen=True)
class AdmConfig:
    """Architecture of an ADM U-Net (arXiv 2105.05233) with residual resampling and scale-shift norm.

    Args:
        widths: channels of each level, the finest first. They are multiples of 32.
        attention_levels: indices of the levels with self-attention.
        model_channels: length of the sinusoidal timestep embedding. In the 512 px model it is twice the first width.
        num_res_blocks: residual blocks per level of the encoder. The decoder has one more.
        num_head_channels: channels per attention head.
        num_classes: rows of the class embedding, or None for an unconditional model.
        out_channels: 3, or 6 with a learned-range variance.
        sample_size: side of the training images in pixels. It does not change the network.
    """

    widths: tuple[int, ...]
    attention_levels: tuple[int, ...]
    model_channels: int
    num_res_blocks: int = 2
    num_head_channels: int = 64
    num_classes: int | None = None
    in_channels: int = 3
    out_channels: int = 6
    sample_size: int | None = None

    def settings(self) -> dict[str, Any]:
        """Return the arguments of ``UNet2DModel``, as JSON values."""
        attended = [level in self.attention_levels for level in range(len(self.widths))]
        return {
            "sample_size": self.sample_size,
            "in_channels": self.in_channels,
            "out_channels": self.out_channels,
            "block_out_channels": list(self.widths),
            "layers_per_block": self.num_res_blocks,
            "down_block_types": [
                "AttnDownBlock2D" if a else "ResnetDownsampleBlock2D" for a in attended
            ],
            "up_block_types": [
                "AttnUpBlock2D" if a else "ResnetUpsampleBlock2D" for a in reversed(attended)
            ],
            "downsample_type": "resnet",
            "upsample_type": "resnet",
            "resnet_time_scale_shift": "scale_shift",
            "attention_head_dim": self.num_head_channels,
            # otherwise the attention in the middle block of a scale-shift network has no norm
            "attn_norm_num_groups": 32,
            "norm_num_groups": 32,
            "norm_eps": 1e-5,
            "flip_sin_to_cos": True,
            "freq_shift": 0,
            "time_embedding_dim": 4 * self.model_channels,
            "num_class_embeds": self.num_classes,
            TIMESTEP_KEY: self.model_channels,
        }


GUIDED_256_UNCOND = AdmConfig(
    (256, 256, 512, 512, 1024, 1024), (3, 4, 5), model_channels=256, sample_size=256
)
GUIDED_512_COND = AdmConfig(
    (128, 256, 256, 512, 512, 1024, 1024),
    (4, 5, 6),
    model_channels=256,
    num_classes=1000,
    sample_size=512,
)
GUIDED_512_UNCOND = replace(GUIDED_512_COND, num_classes=None)


def build_unet(settings: dict[str, Any]) -> UNet2DModel:
    """Build a ``UNet2DModel`` from the content of a ``config.json``.

    Its timestep embedding may be longer than its first width. Keys that begin with ``_`` are ignored.
    """
    arguments = {k: v for k, v in settings.items() if not k.startswith("_")}
    channels = arguments.pop(TIMESTEP_KEY, None)
    unet = unet_class()(**arguments)
    first = arguments["block_out_channels"][0]
    if channels is not None and channels != first:
        from diffusers.models.embeddings import TimestepEmbedding, Timesteps

        unet.time_proj = Timesteps(channels, flip_sin_to_cos=True, downscale_freq_shift=0)
        unet.time_embedding = TimestepEmbedding(channels, arguments["time_embedding_dim"])
    return unet


def load_unet(folder: Path) -> UNet2DModel:
    """Load a frozen U-Net from a folder in diffusers format.

    The weights are memory-mapped, so the model is not in memory twice.

    Raises:
        ValueError: the configuration describes a larger network than the weights.
    """
    from safetensors.torch import load_file

    settings = json.loads((folder / "config.json").read_text("utf-8"))
    with without_weights():
        unet = build_unet(settings)
    count = sum(parameter.numel() for parameter in unet.parameters())
    stored = sum(file.stat().st_size for file in folder.glob("*.safetensors"))
    if count > stored:  # every parameter takes at least one byte
        raise ValueError(f"config.json asks for {count} numbers, the weights have {stored} bytes")
    unet.load_state_dict(load_file(folder / WEIGHTS_FILE), assign=True)
    return unet.eval().requires_grad_(False)
