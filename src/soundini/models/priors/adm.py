"""The paper's diffusion model: the U-Net of OpenAI's guided-diffusion (ADM), built as a ``UNet2DModel`` of diffusers.

That class brings gradient checkpointing and fused attention.
"""

import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from safetensors.torch import load_file

from soundini.models.state_files import without_weights

if TYPE_CHECKING:
    from diffusers import UNet2DModel

WEIGHTS_FILE = "diffusion_pytorch_model.safetensors"
TIMESTEP_KEY = "timestep_channels"
"""Our addition to a ``config.json``: the length of the sinusoidal timestep embedding, which diffusers cannot configure."""


def unet_class() -> type[UNet2DModel]:
    """Import ``UNet2DModel``. That takes seconds, and the default edit does not need it."""
    from diffusers import UNet2DModel

    return UNet2DModel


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
        attends = [level in self.attention_levels for level in range(len(self.widths))]
        return {
            "sample_size": self.sample_size,
            "in_channels": self.in_channels,
            "out_channels": self.out_channels,
            "block_out_channels": list(self.widths),
            "layers_per_block": self.num_res_blocks,
            "down_block_types": [
                "AttnDownBlock2D" if a else "ResnetDownsampleBlock2D" for a in attends
            ],
            "up_block_types": [
                "AttnUpBlock2D" if a else "ResnetUpsampleBlock2D" for a in reversed(attends)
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
    settings = json.loads((folder / "config.json").read_text("utf-8"))
    with without_weights():
        unet = build_unet(settings)
    count = sum(parameter.numel() for parameter in unet.parameters())
    stored = sum(file.stat().st_size for file in folder.glob("*.safetensors"))
    if count > stored:  # every parameter takes at least one byte
        raise ValueError(f"config.json asks for {count} numbers, the weights have {stored} bytes")
    unet.load_state_dict(load_file(folder / WEIGHTS_FILE), assign=True)
    return unet.eval().requires_grad_(False)
