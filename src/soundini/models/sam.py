"""Run SAM 2.1 (Ravi et al., arXiv 2408.00714), as ``transformers`` implements it, on one image at a time.

``scene/objects`` tracks objects with it. The library's video predictor keeps every frame and its results. Here the caller keeps
only the few *memories* that it needs, which are the encodings of an object in earlier frames.
"""

import hashlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import dataclass
from math import isqrt
from pathlib import Path
from threading import Lock
from typing import Any, cast

import numpy as np
import torch
import torch.nn.functional as F
from safetensors import SafetensorError
from safetensors.torch import load_file
from transformers.initialization import no_init_weights

# Importing from the top-level package would make the type checker read all of its models.
from transformers.models.sam2_video.configuration_sam2_video import Sam2VideoConfig
from transformers.models.sam2_video.modeling_sam2_video import Sam2VideoModel, get_1d_sine_pe

from soundini.base.installed import transformers_version_errors
from soundini.base.resize import shrink
from soundini.errors import ModelError
from soundini.models.compute import cast_matrices_to_bfloat16, has_native_bfloat16, pick_device
from soundini.models.state_files import check_permission

SIDE = 448
"""Side of the network's square input in pixels. SAM was trained at 1024, but at 448 its attention windows need no padding."""

Point = tuple[float, float, int]
"""A prompt: x and y as fractions of the image size, and a label (0 background, 1 foreground, 2 and 3 the corners of a box)."""

_CACHED_ENCODINGS = 8
"""Number of cached image encodings, at 3 MB each. The tracks of a shot's objects and ground all start from the same frame."""
_MEAN = np.array([0.485, 0.456, 0.406], np.float32)
_DEVIATION = np.array([0.229, 0.224, 0.225], np.float32)


@dataclass(frozen=True)
class Encoded:
    """An encoded image: feature maps at strides 4, 8 and 16, and the positional encoding of the coarsest map."""

    maps: list[torch.Tensor]
    positions: torch.Tensor

    @property
    def side(self) -> int:
        return 4 * self.maps[0].shape[-1]


@dataclass(frozen=True)
class Proposal:
    """A mask that the network proposes."""

    logits: np.ndarray
    """Logits, at a quarter of the input's size."""
    quality: float
    """The predicted IoU with the true mask, or 0 if the network finds that the object is absent."""
    token: torch.Tensor


def empty_model(attention: str | None = None) -> Sam2VideoModel:
    """Build the tiny model, which is the library's default, for inputs of ``SIDE`` pixels."""
    config = Sam2VideoConfig()
    config._attn_implementation = attention
    return _model_for(config, SIDE)


def _model_for(config: Any, side: int) -> Sam2VideoModel:
    config = deepcopy(config)
    config.image_size = config.prompt_encoder_config.image_size = side
    config.memory_attention_rope_feat_sizes = [side // 16] * 2
    # Padded windows would cost as much as a larger image.
    window = side // 32 if side > 256 else side // 16
    config.vision_config.backbone_config.window_size_per_stage[2:] = window, window // 2
    with torch.random.fork_rng(devices=[]):
        return Sam2VideoModel(config)


def read_weights(weights: Path) -> dict[str, torch.Tensor]:
    """Read one of the checkpoints that are fetched as ``objects``."""
    check_permission(weights)
    try:
        return load_file(weights)
    except SafetensorError, RuntimeError, OSError:
        raise ModelError(
            "{file} is damaged; delete it, and run: soundini weights fetch objects", file=weights
        ) from None


def normalised(image: np.ndarray) -> np.ndarray:
    """Normalise a ``uint8`` image by the colours of ImageNet."""
    return (image.astype(np.float32) / 255 - _MEAN) / _DEVIATION


def _prefers_bfloat16(device: torch.device) -> bool:
    """Return whether SAM is faster in bfloat16. On Intel's processors without AMX, float32 takes a third less time."""
    cpu = getattr(torch.cpu, "get_capabilities", dict)()  # not in every supported torch
    is_intel_without_amx = "Intel" in cpu.get("cpu_name", "") and not cpu.get("amx_bf16")
    return has_native_bfloat16(device) and not (device.type == "cpu" and is_intel_without_amx)


class Sam:
    def __init__(self, model: Sam2VideoModel, device: str = "auto") -> None:
        self._device = pick_device(device)
        self._side = cast(int, model.config.image_size)
        self._models = {self._side: model.eval().to(self._device)}  # pyright: ignore[reportArgumentType]
        self._encoded: dict[bytes, Encoded] = {}
        self._building = Lock()

    @classmethod
    def load(cls, weights: Path, device: str) -> Sam:
        tensors, target = read_weights(weights), pick_device(device)
        use_bf16 = target.type == "cpu" and _prefers_bfloat16(target)
        with transformers_version_errors(), no_init_weights():
            # In bfloat16, torch's fused attention for CPUs takes twice as long as eager attention.
            model = empty_model("eager" if use_bf16 else None)
        with transformers_version_errors(RuntimeError):  # layers have other names or shapes
            model.load_state_dict(tensors, assign=True)
        if use_bf16:
            cast_matrices_to_bfloat16(model)
        return cls(model, device)

    def encode(self, image: np.ndarray, side: int = SIDE) -> Encoded:
        """Encode a ``uint8`` image of any size. A smaller side, a multiple of 64, is quicker and coarser."""
        side = min(side, self._side)
        square = shrink(image, (side, side))
        key = hashlib.blake2b(square.tobytes()).digest()
        encoded = self._encoded.get(key) or self._encode(square)
        self._encoded = dict([*self._encoded.items(), (key, encoded)][-_CACHED_ENCODINGS:])
        return encoded

    def _encode(self, square: np.ndarray) -> Encoded:
        pixels = self._tensor(normalised(square)).permute(2, 0, 1)[None]
        model = self._model(len(square))
        with self._running():
            features = model.vision_encoder(pixels)
            fine, middle, coarse = features.fpn_hidden_states
            decoder = model.mask_decoder
            maps = [decoder.conv_s0(fine), decoder.conv_s1(middle), coarse]
        return Encoded(maps, features.fpn_position_encoding[-1])

    def propose(
        self, encoded: Encoded, points: Sequence[Point] = (), memories: Sequence[np.ndarray] = ()
    ) -> list[Proposal]:
        """Propose one mask, or three if the prompt is ambiguous because it has fewer than two points.

        Args:
            memories: the memory of a prompted frame, followed by the memories of other frames, the nearest in time first.
        """
        model = self._model(encoded.side)
        prompt = self._tensor(np.array(points or [(0, 0, -1)], np.float32))[None, None]
        with self._running():
            sparse, dense = model.prompt_encoder(
                prompt[..., :2] * encoded.side, prompt[..., 2].int(), None, None
            )
            masks, qualities, tokens, presence = model.mask_decoder(
                image_embeddings=self._attend_to_memories(encoded, memories),
                image_positional_embeddings=model.get_image_wide_positional_embeddings(),
                sparse_prompt_embeddings=sparse,
                dense_prompt_embeddings=dense,
                multimask_output=len(points) < 2,
                high_resolution_features=encoded.maps[:2],
            )[:4]
        is_present = bool(points) or presence.item() > 0
        return [
            Proposal(mask.float().cpu().numpy(), quality.item() * is_present, token)
            for mask, quality, token in zip(masks[0, 0], qualities[0, 0], tokens[0, 0], strict=True)
        ]

    def remember(self, encoded: Encoded, proposal: Proposal) -> np.ndarray:
        """Return the memory of an object in an image: one row per feature map position, followed by SAM's object pointer.

        The library binarises the mask of a prompted frame. Here it stays soft, so that uncertain parts can be recovered later.
        """
        model = self._model(encoded.side)
        with self._running():
            logits = F.interpolate(
                self._tensor(proposal.logits)[None, None], encoded.side, mode="bilinear"
            )
            mask = logits.sigmoid() * model.config.sigmoid_scale_for_mem_enc
            spatial, _ = model.memory_encoder(
                encoded.maps[-1], mask + model.config.sigmoid_bias_for_mem_enc
            )
            pointer = model.object_pointer_proj(proposal.token).reshape(-1, model.mem_dim)
            return torch.cat([spatial[0].flatten(1).T, pointer]).half().cpu().numpy()

    def _attend_to_memories(self, encoded: Encoded, memories: Sequence[np.ndarray]) -> torch.Tensor:
        """Return the coarsest map of an image after it has attended to memories."""
        model, coarse = self._model(encoded.side), encoded.maps[-1]
        if not memories:
            return coarse + model.no_memory_embedding.view(1, -1, 1, 1)
        count = coarse.shape[2] * coarse.shape[3]
        spatial, pointers = self._tensor(np.stack(memories)).float().tensor_split([count], 1)
        slots = list(range(-1, len(memories) - 1))
        positions = model.memory_encoder.position_encoding(
            torch.Size((1, model.mem_dim, *coarse.shape[2:])), self._device, torch.float32
        )
        positions = positions.flatten(2).mT + model.memory_temporal_positional_encoding[slots, 0]
        oldest = model.config.max_object_pointers_in_encoder - 1
        ages = np.array([1 if slot < 0 else (slot + 1) / oldest for slot in slots], np.float32)
        times = model.temporal_positional_encoding_projection_layer(
            get_1d_sine_pe(self._tensor(ages), model.hidden_dim)
        ).repeat_interleave(pointers.shape[1], 0)
        attended = model.memory_attention(
            coarse.flatten(2).permute(2, 0, 1),
            torch.cat([spatial.flatten(0, 1), pointers.flatten(0, 1)])[:, None],
            encoded.positions.flatten(2).permute(2, 0, 1),
            torch.cat([positions.flatten(0, 1), times])[:, None],
            len(times),
        )
        return attended.reshape(count, -1).T.reshape(coarse.shape)

    def side_of(self, memory: np.ndarray) -> int:
        """Return the input size in pixels at which a memory was computed."""
        return 16 * isqrt(len(memory))

    def _model(self, side: int) -> Sam2VideoModel:
        """Return the network for an input size, building it lazily. The networks of all sizes share their weights."""
        with self._building:
            if side not in self._models:
                main = self._models[self._side]
                with transformers_version_errors(), no_init_weights(), torch.inference_mode(False):
                    model = _model_for(main.config, side)
                    model.load_state_dict(main.state_dict(), assign=True)
                self._models[side] = model.eval().to(self._device)  # pyright: ignore[reportArgumentType]
        return self._models[side]

    def _tensor(self, values: np.ndarray) -> torch.Tensor:
        return torch.from_numpy(values).to(self._device)

    @contextmanager
    def _running(self) -> Iterator[None]:
        """Enter inference mode with a fixed precision. A caller's autocast must not change the mattes, which are cached."""
        half = torch.bfloat16 if _prefers_bfloat16(self._device) else None
        autocast = torch.autocast(self._device.type, half, enabled=half is not None)
        with transformers_version_errors(), torch.inference_mode(), autocast:
            yield
