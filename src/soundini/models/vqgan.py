"""The VQGAN of the VQGAN+CLIP baseline. Its modules are named as in taming-transformers, whose weights it loads."""

import json
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.base.settings_files import read_json
from soundini.models.state_files import loading, read_state, seeded, without_weights

_EPS = 1e-6


@dataclass(frozen=True)
class VQGANConfig:
    """Architecture of a VQGAN (arXiv 2012.09841). Fields are named as in the authors' ``ddconfig``."""

    ch: int
    """Channels at full resolution, a multiple of ``norm_groups``."""
    ch_mult: tuple[int, ...]
    """Multiplier of ``ch`` for each level, the finest first. Each level has half the resolution of the previous one."""
    num_res_blocks: int
    """Residual blocks per level of the encoder. The decoder has one more."""
    attn_resolutions: tuple[int, ...]
    """Resolutions at which blocks are followed by self-attention, for images of side ``resolution``."""
    z_channels: int
    """Channels of the encoder's output."""
    embed_dim: int
    """Length of a code."""
    n_embed: int
    """Number of codes."""
    resolution: int = 256
    """Side in pixels to which ``attn_resolutions`` refers. The sides of images can be any multiples of ``factor``."""
    norm_groups: int = 32
    """Groups of the group norms, 32 in the authors' models."""
    unit_codes: bool = False
    """Normalise codes and latents to unit length (ViT-VQGAN, arXiv 2110.04627), so that the whole codebook stays in use. False in
    the authors' models."""

    @property
    def factor(self) -> int:
        """The downsampling factor: each code describes a square of this many pixels per side."""
        return 2 ** (len(self.ch_mult) - 1)

    @property
    def widths(self) -> tuple[int, ...]:
        """Channels of each level, the finest first."""
        return tuple(self.ch * factor for factor in self.ch_mult)

    def attends(self, level: int) -> bool:
        return self.resolution // 2**level in self.attn_resolutions


_IMAGENET_F16 = VQGANConfig(
    ch=128,
    ch_mult=(1, 1, 2, 2, 4),
    num_res_blocks=2,
    attn_resolutions=(16,),
    z_channels=256,
    embed_dim=256,
    n_embed=1024,
)
OFFICIAL = {
    f"vqgan_imagenet_f16_{count}": replace(_IMAGENET_F16, n_embed=count) for count in (1024, 16384)
}
"""The published models by name."""


class ResnetBlock(nn.Module):
    """Two 3x3 convolutions, each after a group norm and SiLU, with a skip connection."""

    def __init__(self, channels: int, out_channels: int, groups: int) -> None:
        super().__init__()
        self.norm1 = nn.GroupNorm(groups, channels, _EPS)
        self.conv1 = nn.Conv2d(channels, out_channels, 3, padding=1)
        self.norm2 = nn.GroupNorm(groups, out_channels, _EPS)
        self.conv2 = nn.Conv2d(out_channels, out_channels, 3, padding=1)
        resizes = channels != out_channels
        self.nin_shortcut = nn.Conv2d(channels, out_channels, 1) if resizes else None

    def forward(self, x: Tensor) -> Tensor:
        h = self.conv1(F.silu(self.norm1(x)))
        h = self.conv2(F.silu(self.norm2(h)))
        return h + (x if self.nin_shortcut is None else self.nin_shortcut(x))


class AttnBlock(nn.Module):
    """Single-head self-attention over all positions, added to its input."""

    def __init__(self, channels: int, groups: int) -> None:
        super().__init__()
        self.norm = nn.GroupNorm(groups, channels, _EPS)
        self.q, self.k, self.v, self.proj_out = (nn.Conv2d(channels, channels, 1) for _ in range(4))

    def forward(self, x: Tensor) -> Tensor:
        h = self.norm(x)
        q, k, v = (part(h).flatten(2).transpose(1, 2) for part in (self.q, self.k, self.v))
        attended = F.scaled_dot_product_attention(q, k, v).transpose(1, 2)
        return x + self.proj_out(attended.unflatten(2, x.shape[-2:]))


class Downsample(nn.Module):
    """Halves the resolution with a strided convolution, padded only at the right and the bottom."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = nn.Conv2d(channels, channels, 3, stride=2)

    def forward(self, x: Tensor) -> Tensor:
        return self.conv(F.pad(x, (0, 1, 0, 1)))


class Upsample(nn.Module):
    """Doubles the resolution by nearest neighbour, followed by a convolution."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = nn.Conv2d(channels, channels, 3, padding=1)

    def forward(self, x: Tensor) -> Tensor:
        return self.conv(F.interpolate(x, scale_factor=2.0, mode="nearest"))


class Middle(nn.Module):
    """The coarsest part of encoder and decoder: a residual block, attention, and another block."""

    def __init__(self, channels: int, groups: int) -> None:
        super().__init__()
        self.block_1 = ResnetBlock(channels, channels, groups)
        self.attn_1 = AttnBlock(channels, groups)
        self.block_2 = ResnetBlock(channels, channels, groups)

    def forward(self, x: Tensor) -> Tensor:
        return self.block_2(self.attn_1(self.block_1(x)))


class Resolution(nn.Module):
    """Blocks of one resolution, each followed by attention if the level has it.

    ``resample`` is the name and the class of the layer that changes the resolution at the end, or None.
    """

    def __init__(
        self,
        channels: int,
        out_channels: int,
        blocks: int,
        groups: int,
        attends: bool,
        resample: tuple[str, type[Downsample] | type[Upsample]] | None,
    ) -> None:
        super().__init__()
        inputs = [channels, *[out_channels] * (blocks - 1)]
        self.block = nn.ModuleList(ResnetBlock(width, out_channels, groups) for width in inputs)
        self.attn = nn.ModuleList(
            AttnBlock(out_channels, groups) for _ in range(blocks if attends else 0)
        )
        self._resample = None
        if resample is not None:
            self._resample, kind = resample
            self.add_module(self._resample, kind(out_channels))

    def forward(self, x: Tensor) -> Tensor:
        for index, block in enumerate(self.block):
            x = block(x)
            if len(self.attn):
                x = self.attn[index](x)
        return x if self._resample is None else self.get_submodule(self._resample)(x)


class Encoder(nn.Module):
    """Encodes images. Its output goes through ``quant_conv`` to the codebook."""

    def __init__(self, config: VQGANConfig) -> None:
        super().__init__()
        widths = config.widths
        groups = config.norm_groups
        self.conv_in = nn.Conv2d(3, config.ch, 3, padding=1)
        self.down = nn.ModuleList()
        channels = config.ch
        for level, width in enumerate(widths):
            down = ("downsample", Downsample) if level + 1 < len(widths) else None
            blocks = config.num_res_blocks
            self.down.append(
                Resolution(channels, width, blocks, groups, config.attends(level), down)
            )
            channels = width
        self.mid = Middle(channels, groups)
        self.norm_out = nn.GroupNorm(groups, channels, _EPS)
        self.conv_out = nn.Conv2d(channels, config.z_channels, 3, padding=1)

    def forward(self, x: Tensor) -> Tensor:
        """Encode images: ``[B, 3, H, W]`` -> ``[B, Z, H / f, W / f]``."""
        h = self.conv_in(x)
        for level in self.down:
            h = level(h)
        return self.conv_out(F.silu(self.norm_out(self.mid(h))))


class Decoder(nn.Module):
    """Decodes the output of ``post_quant_conv``. Its levels are numbered as in the encoder, and run in reverse."""

    def __init__(self, config: VQGANConfig) -> None:
        super().__init__()
        widths = config.widths
        groups = config.norm_groups
        self.conv_in = nn.Conv2d(config.z_channels, widths[-1], 3, padding=1)
        self.mid = Middle(widths[-1], groups)
        self.up = nn.ModuleList()
        for level, width in enumerate(widths):
            channels = widths[min(level + 1, len(widths) - 1)]
            up = ("upsample", Upsample) if level > 0 else None
            blocks = config.num_res_blocks + 1
            self.up.append(Resolution(channels, width, blocks, groups, config.attends(level), up))
        self.norm_out = nn.GroupNorm(groups, widths[0], _EPS)
        self.conv_out = nn.Conv2d(widths[0], 3, 3, padding=1)

    def forward(self, z: Tensor) -> Tensor:
        """Decode codes: ``[B, Z, h, w]`` -> ``[B, 3, f h, f w]``."""
        h = self.mid(self.conv_in(z))
        for level in reversed(self.up):
            h = level(h)
        return self.conv_out(F.silu(self.norm_out(h)))


class Codebook(nn.Module):
    def __init__(self, config: VQGANConfig) -> None:
        super().__init__()
        self.embedding = nn.Embedding(config.n_embed, config.embed_dim)
        self.unit = config.unit_codes

    def codes(self) -> Tensor:
        """Return all codes, ``[n_embed, embed_dim]``."""
        codes = self.embedding.weight
        return F.normalize(codes, dim=-1) if self.unit else codes

    def compared(self, z: Tensor) -> Tensor:
        """Prepare latents ``[B, D, h, w]`` for comparison with the codes: normalise them if the codes have unit length."""
        return F.normalize(z, dim=1) if self.unit else z

    def confine(self, z: Tensor) -> Tensor:
        """Restrict latents to unit length, or to the range of the codes."""
        if self.unit:
            return F.normalize(z, dim=1)
        low, high = self.embedding.weight.aminmax(dim=0)
        return z.clamp(low.view(1, -1, 1, 1), high.view(1, -1, 1, 1))

    def forward(self, z: Tensor) -> tuple[Tensor, Tensor]:
        """Find the nearest code of each position.

        Shape:
            ``z``: ``[B, D, h, w]`` from :meth:`compared`; returns codes ``[B, D, h, w]``, which have no gradient in ``z``, and
            their indices ``[B, h, w]``.
        """
        codes = self.codes()
        with torch.no_grad():
            rows = z.detach().movedim(1, -1).float()
            # |z - e|^2 without |z|^2, which is the same for all codes e
            distances = codes.square().sum(1) - 2 * rows @ codes.T
            indices = distances.argmin(-1)
        return F.embedding(indices, codes).movedim(-1, 1), indices


class VQGAN(nn.Module):
    """A VQGAN (Esser et al., arXiv 2012.09841) with the parameter names of taming-transformers."""

    def __init__(self, config: VQGANConfig) -> None:
        super().__init__()
        self.config = config
        self.encoder = Encoder(config)
        self.decoder = Decoder(config)
        self.quantize = Codebook(config)
        self.quant_conv = nn.Conv2d(config.z_channels, config.embed_dim, 1)
        self.post_quant_conv = nn.Conv2d(config.embed_dim, config.z_channels, 1)

    def encode(self, x: Tensor) -> Tensor:
        """Encode images ``[B, 3, H, W]`` in [-1, 1] to latents ``[B, D, H / f, W / f]``, before quantisation."""
        return self.quantize.compared(self.quant_conv(self.encoder(x)).float())

    def decode(self, codes: Tensor) -> Tensor:
        """Decode codes to images: ``[B, D, h, w]`` -> ``[B, 3, f h, f w]``."""
        return self.decoder(self.post_quant_conv(codes)).float()

    def straight_through(self, z: Tensor) -> Tensor:
        """Replace latents ``[B, D, h, w]`` with the nearest codes.

        The gradient of the codes is passed on to the latents. This is z + stop(e(z) - z) of van den Oord et al., arXiv
        1711.00937.
        """
        latents = self.quantize.compared(z)
        codes, _ = self.quantize(latents)
        return latents + (codes - latents).detach()

    def forward(self, x: Tensor) -> Tensor:
        """Reconstruct images ``[B, 3, H, W]``."""
        return self.decode(self.straight_through(self.encode(x)))


CONFIG_FILE = "config.json"
WEIGHTS_FILE = "model.safetensors"


def build_vqgan(config: VQGANConfig, seed: int = 0) -> VQGAN:
    with seeded(seed):
        return VQGAN(config)


def config_text(config: VQGANConfig) -> str:
    return json.dumps(asdict(config), indent=2) + "\n"


def load_vqgan(folder: Path) -> VQGAN:
    """Load a frozen VQGAN in float32 onto the CPU."""
    with loading("the VQGAN", folder, "repair the folder or train the VQGAN again"):
        settings = read_json(folder / CONFIG_FILE)
        lists = {k: tuple(v) for k, v in settings.items() if isinstance(v, list)}
        config = VQGANConfig(**{**settings, **lists})
        with without_weights():
            vqgan = VQGAN(config)
        state = read_state(folder / WEIGHTS_FILE)
        vqgan.load_state_dict({k: v.float() for k, v in state.items()}, assign=True)
    return vqgan.eval().requires_grad_(False)
