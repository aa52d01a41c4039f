"""Recognise published checkpoints by the names and shapes of their weights, and convert them for our networks.

There is a :class:`Format` for each entry of ``registry.yaml``. A *layout* is the shape of every tensor, by its name.
"""

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from functools import partial
from importlib import import_module
from typing import Any

import torch
from torch import Tensor, nn

from soundini.base.installed import transformers_version_errors
from soundini.errors import ModelError
from soundini.models.checkpoints.files import (
    Layout,
    Shape,
    layout_of,
    strip_prefix,
)
from soundini.models.dinov2 import WIDTH, published_name
from soundini.models.flow.raft import empty_raft
from soundini.models.joint.clip import ClipConfig, ClipNetwork
from soundini.models.joint.paper import (
    N_FFT,
    ResNetSoundEncoder,
    SwinSoundEncoder,
    VipAntSoundEncoder,
    Wav2ClipSoundEncoder,
)
from soundini.models.perceptual import lpips_lins, lpips_trunk
from soundini.models.priors.adm import (
    GUIDED_256_UNCOND,
    GUIDED_512_COND,
    GUIDED_512_UNCOND,
    AdmConfig,
    build_unet,
)
from soundini.models.state_files import load_weights, without_weights
from soundini.models.store import DETECTOR, LARGE_PARSER, OBJECTS
from soundini.models.vqgan import CONFIG_FILE, OFFICIAL, VQGAN, VQGANConfig

State = Mapping[str, Tensor]

_GUIDED_TOP_LEVEL = {
    "time_embedding.linear_1": "time_embed.0",
    "time_embedding.linear_2": "time_embed.2",
    "class_embedding": "label_emb",
    "conv_in": "input_blocks.0.0",
    "conv_norm_out": "out.0",
    "conv_out": "out.2",
}
_GUIDED_LAYERS = {
    "norm1": "in_layers.0",
    "conv1": "in_layers.2",
    "time_emb_proj": "emb_layers.1",
    "norm2": "out_layers.0",
    "conv2": "out_layers.3",
    "conv_shortcut": "skip_connection",
    "group_norm": "norm",
    "to_q": "qkv",
    "to_k": "qkv",
    "to_v": "qkv",
    "to_out.0": "proj_out",
}
"""Both tables map diffusers' layer names to guided-diffusion's: the first for top-level layers, the second inside blocks."""

SCHEDULER: dict[str, Any] = {
    "_class_name": "DDPMScheduler",
    "num_train_timesteps": 1000,
    "beta_schedule": "linear",
    "beta_start": 0.0001,
    "beta_end": 0.02,
    "prediction_type": "epsilon",
    "variance_type": "learned_range",
    "clip_sample": False,
}
"""``scheduler_config.json`` of the official models."""


@dataclass(frozen=True)
class Format:
    """One published checkpoint, and how to convert it."""

    name: str
    signature: Layout
    """Published names and shapes that distinguish it from all other formats."""
    network: Callable[[], nn.Module]
    """Builds the network for the weights."""
    json_files: Mapping[str, object] = field(default_factory=dict)
    """Content of the JSON files next to the weights, by file name."""
    published: Callable[[str], str] = str
    """Converts a name in the network to the published name."""
    left_out: str = "(?!)"
    """Pattern of published names that the network does not use."""
    prepare: Callable[[dict[str, Tensor]], dict[str, Tensor]] = dict
    """Converts the published weights, if more than their names differ."""
    published_layout: Callable[[], Layout] | None = None
    """Returns the published names and shapes, if the shapes differ from those in the network."""

    def matches(self, state: State) -> bool:
        """Return whether a checkpoint, without the prefix ``module.``, has this format."""
        return all(k in state and tuple(state[k].shape) == v for k, v in self.signature.items())

    def layout(self) -> Layout:
        """Return the published name and shape of every tensor."""
        if self.published_layout is not None:
            return self.published_layout()
        layout = layout_of(self._empty().state_dict())
        return {self.published(key): shape for key, shape in layout.items()} | dict(self.signature)

    def convert(self, state: State) -> dict[str, Tensor]:
        """Convert the weights for the network.

        Raises:
            ModelError: weights are missing, unknown, or have a wrong shape.
        """
        weights = {k: v for k, v in strip_prefix(state).items() if not re.search(self.left_out, k)}
        # this fails for some wrong shapes, for which load_weights() raises a clear error
        with suppress(RuntimeError):
            weights = self.prepare(weights)
        network = self._empty()
        names = {self.published(key): key for key in network.state_dict()}
        if not set(names.values()) <= weights.keys():  # not renamed by another program yet
            weights = {names.get(key, key): value for key, value in weights.items()}
        load_weights(network, weights, self.name)
        return weights

    def _empty(self) -> nn.Module:
        with without_weights():
            return self.network()


def guided_format(name: str, config: AdmConfig) -> Format:
    signature = {
        "input_blocks.0.0.weight": (config.widths[0], config.in_channels, 3, 3),
        "time_embed.0.weight": (4 * config.model_channels, config.model_channels),
    }
    if config.num_classes is not None:
        signature["label_emb.weight"] = (config.num_classes, 4 * config.model_channels)
    return Format(
        name,
        signature,
        lambda: build_unet(config.settings()),
        {
            "config.json": {"_class_name": "UNet2DModel", **config.settings()},
            "scheduler_config.json": SCHEDULER,
        },
        prepare=lambda state: guided_to_diffusers(state, config),
        published_layout=lambda: guided_layout(config),
    )


def guided_to_diffusers(state: Mapping[str, Tensor], config: AdmConfig) -> dict[str, Tensor]:
    """Rename the weights of guided-diffusion for ``UNet2DModel``, and split their fused projections into q, k and v."""
    modules = {key.rpartition(".")[0] for key in _guided_shapes(config)}
    names = {_guided_name(module, config): module for module in modules}
    out: dict[str, Tensor] = {}
    for key, value in state.items():
        official, _, part = key.rpartition(".")
        module = names.get(official, official)
        layer = official.rpartition(".")[2]
        if layer == "qkv":
            # [3 C, ...] with q, k and v of the first head, then those of the next one
            heads = value.reshape(-1, 3, config.num_head_channels, *value.shape[1:2])
            for index, name in enumerate("qkv"):
                out[f"{module[:-1]}{name}.{part}"] = heads[:, index].flatten(0, 1)
        else:
            out[f"{module}.{part}"] = value.squeeze(-1) if layer == "proj_out" else value
    return out


def guided_layout(config: AdmConfig) -> dict[str, Shape]:
    """Return the shapes of an architecture's official weights."""
    layout: dict[str, Shape] = {}
    for key, shape in _guided_shapes(config).items():
        module, _, part = key.rpartition(".")
        official = _guided_name(module, config)
        layer = official.rpartition(".")[2]
        if layer == "qkv":
            shape = (3 * shape[0], *shape[1:])
        if layer in ("qkv", "proj_out") and part == "weight":
            shape = (*shape, 1)
        layout[f"{official}.{part}"] = shape
    return layout


def _guided_shapes(config: AdmConfig) -> dict[str, Shape]:
    with without_weights():
        return layout_of(build_unet(config.settings()).state_dict())


def _guided_name(module: str, config: AdmConfig) -> str:
    """Return the published name of a module.

    guided-diffusion numbers its blocks across all levels, diffusers within each level.
    """
    if module in _GUIDED_TOP_LEVEL:
        return _GUIDED_TOP_LEVEL[module]
    match = re.fullmatch(r"(\w+)_blocks?\.(?:(\d+)\.)?([a-z]+)\.(\d+)\.(.+)", module)
    assert match is not None, module
    side = match[1]
    level = int(match[2] or 0)
    kind = match[3]
    index = int(match[4])
    blocks_per_level = config.num_res_blocks + 1
    last_level = len(config.widths) - 1
    part = int(kind == "attentions")
    if side == "mid":
        place = f"middle_block.{part or 2 * index}"
    elif side == "down":
        number = blocks_per_level if kind == "downsamplers" else index + 1
        place = f"input_blocks.{level * blocks_per_level + number}.{part}"
    elif kind == "upsamplers":  # follows the attention, if the level has it
        attends = last_level - level in config.attention_levels
        place = f"output_blocks.{(level + 1) * blocks_per_level - 1}.{1 + attends}"
    else:
        place = f"output_blocks.{level * blocks_per_level + index}.{part}"
    return f"{place}.{_GUIDED_LAYERS[match[5]]}"


def clip_format(name: str, config: ClipConfig) -> Format:
    return _joint_format(
        name,
        {"visual.conv1.weight": (config.width, 3, config.patch, config.patch)},
        lambda: ClipNetwork(config),
        # attributes of the archived module that are not weights
        left_out=r"(^|\.)(input_resolution|context_length|vocab_size|attn_mask)$",
    )


def vqgan_format(name: str, config: VQGANConfig) -> Format:
    return Format(
        name,
        {
            "decoder.norm_out.weight": (config.widths[0],),
            "quantize.embedding.weight": (config.n_embed, config.embed_dim),
        },
        lambda: VQGAN(config),
        {CONFIG_FILE: asdict(config)},
        left_out=r"^loss\.",  # the discriminator and the perceptual network of the training
    )


def vipant_format(width: int = 768, layers: int = 12) -> Format:
    return _joint_format(
        "vipant_audio",
        {"pre_encoder.conv1.weight": (width, 3, 32, 32)},
        lambda: VipAntSoundEncoder(width, layers),
        published=_vipant_name,
        prepare=_with_mean_kernel,
    )


def _joint_format(name: str, signature: Layout, network: Callable[[], nn.Module], **rest) -> Format:
    """Make the format of CLIP or of a sound encoder for CLIP's space. Its ``config.json`` records the format's name."""
    return Format(name, signature, network, {"config.json": {"format": name}}, **rest)


def _vipant_name(key: str) -> str:
    for ours, published in (
        ("conv1.", "pre_encoder.conv1."),
        ("ln_pre.", "pre_encoder.ln."),
        ("transformer.resblocks.", "encoder.resblocks."),
        ("ln_post.", "post_encoder.ln."),
        ("proj", "post_encoder.proj"),
    ):
        if key.startswith(ours):
            return key.replace(ours, published, 1)
    return f"misc.{key}"


def _with_mean_kernel(state: dict[str, Tensor]) -> dict[str, Tensor]:
    """Average the first kernel over its input channels, because a spectrogram has only one channel."""
    name = "pre_encoder.conv1.weight"
    return state | {name: state[name].float().mean(dim=1, keepdim=True)}


def _swin_name(key: str) -> str:
    """Return the name in timm before 0.9, where downsampling belongs to the previous stage."""
    return re.sub(
        r"\.layers\.(\d+)\.downsample\.",
        lambda match: f".layers.{int(match[1]) - 1}.downsample.",
        key.replace("extractor.head.fc.", "extractor.head."),
    )


def rename_weights(state: State, rules: Mapping[str, str]) -> dict[str, Tensor]:
    """Apply regular expression replacements to all names, in order."""
    renamed = {}
    for key, value in state.items():
        for pattern, replacement in rules.items():
            key = re.sub(pattern, replacement, key)
        renamed[key] = value
    return renamed


_RAFT_NAMES = {
    r"^fnet\.": "feature_encoder.",
    r"^cnet\.": "context_encoder.",
    r"_encoder\.conv1\.": "_encoder.convnormrelu.0.",
    r"_encoder\.norm1\.": "_encoder.convnormrelu.1.",
    r"_encoder\.conv2\.": "_encoder.conv.",
    r"(layer\d\.\d)\.conv(\d)\.": r"\1.convnormrelu\2.0.",
    r"(layer\d\.\d)\.norm([12])\.": r"\1.convnormrelu\2.1.",
    r"^update_block\.encoder\.conv([cf])([12])\.": r"update_block.motion_encoder.conv\1\2.0.",
    r"motion_encoder\.convc(\d)": r"motion_encoder.convcorr\1",
    r"motion_encoder\.convf(\d)": r"motion_encoder.convflow\1",
    r"^update_block\.encoder\.conv\.": "update_block.motion_encoder.conv.0.",
    r"^update_block\.gru\.conv([zrq])([12])\.": r"update_block.recurrent_block.convgru\2.conv\1.",
    r"^update_block\.mask\.0\.": "mask_predictor.convrelu.0.",
    r"^update_block\.mask\.2\.": "mask_predictor.conv.",
}
"""Replacements that convert the authors' names to torchvision's. They do not change torchvision's names."""


def _raft_for_torchvision(state: dict[str, Tensor]) -> dict[str, Tensor]:
    """Convert the authors' RAFT for torchvision. Their file has the norm of every strided block twice."""
    for key in [key for key in state if ".norm3." in key]:
        twin = key.replace("norm3", "downsample.1")
        value = state.pop(key)
        if twin in state and not torch.equal(value, state[twin]):
            raise ModelError(
                "RAFT's {key} and {twin} should be one tensor and differ; fetch the file again",
                key=key,
                twin=twin,
            )
    return rename_weights(state, _RAFT_NAMES)


def _object_network(module: str) -> nn.Module:
    try:
        return import_module(f"soundini.models.{module}").empty_model()
    except ImportError:
        raise ModelError(
            'following objects needs transformers; in your clone of soundini, run: pip install ".[objects]"'
        ) from None


def _detector_name(key: str) -> str:
    """Return the name in transformers 4."""
    key = key.replace("backbone.model", "backbone.conv_encoder.model")
    return key.replace(".o_proj", ".out_proj").replace(".mlp.", ".")


def _parser_backbone() -> nn.Module:
    """Build DINOv2, to validate custom weights or generate random ones. The published weights are only copied."""
    with transformers_version_errors():
        # Importing from the top-level package would make the type checker read all of its models.
        from transformers.models.dinov2.configuration_dinov2 import Dinov2Config
        from transformers.models.dinov2.modeling_dinov2 import Dinov2Model
    with torch.random.fork_rng(devices=[]):
        return Dinov2Model(Dinov2Config(hidden_size=WIDTH, num_attention_heads=6, image_size=518))


FORMATS = (
    guided_format("guided_256_uncond", GUIDED_256_UNCOND),
    guided_format("guided_512_cond", GUIDED_512_COND),
    guided_format("guided_512_uncond", GUIDED_512_UNCOND),
    clip_format("clip_vit_b32", ClipConfig()),
    clip_format("clip_vit_b16", ClipConfig(patch=16)),
    _joint_format(
        "swin_audio",
        {"feature_extractor.patch_embed.proj.weight": (96, 1, 4, 4)},
        SwinSoundEncoder,
        published=_swin_name,
        left_out="(relative_position_index|attn_mask)$",  # computed by the network
    ),
    _joint_format(
        "resnet18_audio",
        {"feature_extractor.layer4.1.conv2.weight": (512, 512, 3, 3)},
        ResNetSoundEncoder,
    ),
    vipant_format(),
    _joint_format(
        "wav2clip_audio",
        {"audio_encoder.spectrogram.window": (N_FFT,)},
        Wav2ClipSoundEncoder,
        published=lambda key: key.replace("audio_transform.", "audio_transform.sequential."),
        left_out=r"spectrogram\.window$|^(?!audio_)",  # the Hann window is computed
    ),
    Format(
        "raft_large",
        {"update_block.flow_head.conv2.weight": (2, 256, 3, 3)},
        empty_raft,
        prepare=_raft_for_torchvision,
    ),
    Format(
        "vgg16",
        {"features.28.weight": (512, 512, 3, 3)},
        lpips_trunk,
        left_out=r"^(classifier|pre_logits|head)\.",  # torchvision's classifier, and timm's
    ),
    Format(
        "lpips_vgg_lins",
        {"lin0.model.1.weight": (1, 64, 1, 1)},
        lpips_lins,
    ),
    *(vqgan_format(name, config) for name, config in OFFICIAL.items()),
    Format(
        OBJECTS,
        {"vision_encoder.backbone.patch_embed.projection.weight": (96, 3, 7, 7)},
        partial(_object_network, "sam"),
    ),
    Format(
        DETECTOR,
        {"class_labels_classifier.weight": (92, 256)},
        partial(_object_network, "detector"),
        published=_detector_name,
        left_out="num_batches_tracked$",
    ),
    Format(
        LARGE_PARSER,
        {"embeddings.position_embeddings": (1, 1370, WIDTH)},
        _parser_backbone,
        published=published_name,
    ),
)


def find_format(name: str) -> Format:
    for candidate in FORMATS:
        if candidate.name == name:
            return candidate
    names = ", ".join(candidate.name for candidate in FORMATS)
    raise ModelError("there is no layout {name!r}; use one of {names}", name=name, names=names)


def recognise(state: State, formats: tuple[Format, ...] = FORMATS) -> Format:
    """Recognise the format of a checkpoint by its names and shapes."""
    state = strip_prefix(state)
    for candidate in formats:
        if candidate.matches(state):
            return candidate
    names = ", ".join(candidate.name for candidate in formats)
    first = next(iter(state), "nothing")
    raise ModelError(
        "this checkpoint ({count} tensors, the first {first}) is none of {names}; check which "
        "file it is",
        count=len(state),
        first=first,
        names=names,
    )
