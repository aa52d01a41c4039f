"""The *judge* of edits: SigLIP (Zhai et al., ICCV 2023), a public model that compares images with sentences.

It says which class of sound an edited region looks like. It guides no edit, so its verdict is independent.
"""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.errors import ConfigError, ModelError
from soundini.models.hub import limit_waiting
from soundini.models.state_files import first_line, read_state, without_weights
from soundini_lab.data import CLASSES
from soundini_lab.features import region_crops, resize_square

MODEL = "google/siglip-base-patch16-224"
"""Name of the model on Hugging Face (Apache-2.0, 813 MB)."""

REVISION = "7fd15f0689c79d79e38b1c2e2e2370a7bf2761ed"
"""Commit of the weights that the stored embeddings of the sentences belong to."""

SENTENCES = {
    "fire": ("a photo of fire", "something burning in flames"),
    "explosion": ("a photo of an explosion", "a fireball explosion with smoke"),
    "thunderstorm": ("a photo of a thunderstorm", "lightning and dark storm clouds"),
    "rain": ("a photo of heavy rain", "a rainy day, wet ground"),
    "sea": ("a photo of the sea with waves", "ocean waves on a shore"),
    "river": ("a photo of a river", "a stream of running water"),
    "snow_wind": ("a photo of snow", "a snowstorm, ground covered by snow"),
    "underwater": ("an underwater photo", "a scene under water with bubbles"),
    "none": ("a photo of a landscape", "a sunny day"),
}
"""Sentences of each class. ``bench/judge_sentences.py`` computes their embeddings, which are in ``judge.safetensors``."""

OTHER_SENTENCES = {
    "birdsong": ("a photo of flowers", "a meadow in bloom"),
    "sheep": ("a photo of wool", "the white fleece of a sheep"),
    "crickets": ("a photo of a starry night", "stars in a dark sky"),
    "rooster": ("a photo of a sunrise", "a golden sky at dawn"),
}
"""Sentences that describe the edits of four more sounds. Only the test of the paper's claims uses them."""

CHANGE_SEPARATOR = "-to-"
"""Separator of the two classes of a sound that changes, as in ``fire-to-rain``."""

_WEIGHTS_FILE = "model.safetensors"
_SIDE = 224
_BATCH_SIZE = 16
_TOWER = "vit_base_patch16_siglip_224"
_RENAMED = {
    "vision_model.": "",
    "embeddings.patch_embedding": "patch_embed.proj",
    "embeddings.position_embedding.weight": "pos_embed",
    "encoder.layers": "blocks",
    "layer_norm": "norm",
    "self_attn.out_proj": "attn.proj",
    "post_layernorm": "norm",
    "head.probe": "attn_pool.latent",
    "head.attention.out_proj": "attn_pool.proj",
    "head.layernorm": "attn_pool.norm",
    "head.mlp": "attn_pool.mlp",
}
"""Parts of parameter names in the published file, with their replacements in timm."""


class Judge(nn.Module):
    """A zero-shot classifier of images, whose classes are sounds.

    Args:
        network: image tower, ``[B, 3, 224, 224]`` in [-1, 1] -> ``[B, D]``.
        sentences: embedding of each class, ``[classes, D]``, of unit length.
        scale: factor from cosines to logits.
        name: name of the model, which is stored with metrics.
        others: embeddings of :data:`OTHER_SENTENCES`.
    """

    classes: tuple[str, ...] = CLASSES
    sentences: Tensor

    def __init__(
        self,
        network: nn.Module,
        sentences: Tensor,
        scale: float,
        name: str = MODEL,
        others: Tensor | None = None,
    ) -> None:
        super().__init__()
        self.network = network.eval().requires_grad_(False)
        self.register_buffer("sentences", sentences)
        self.scale = scale
        self.name = name
        self._others = sentences[:0] if others is None else others

    @classmethod
    def from_pretrained(cls, *, download: bool = True) -> Judge:
        """Load the public model. Without ``download``, raise a ``ModelError`` unless it was downloaded earlier."""
        from huggingface_hub import hf_hub_download

        limit_waiting()
        try:
            path = hf_hub_download(
                MODEL, _WEIGHTS_FILE, revision=REVISION, local_files_only=not download
            )
        except Exception as error:  # network errors differ between versions of the client
            raise ModelError(
                "revision {revision} of the judge is not available ({why}); "
                "download it with: hf download {model} {file} (and name that revision)",
                model=MODEL,
                file=_WEIGHTS_FILE,
                revision=REVISION,
                why=first_line(error) if download else "not downloaded",
            ) from None
        state = read_state(Path(path))
        stored = read_state(Path(__file__).with_suffix(".safetensors"))
        sentences, others = (
            F.normalize(stored[key].float(), dim=-1) for key in ("sentences", "others")
        )
        return cls(_image_tower(state), sentences, float(state["logit_scale"].exp()), others=others)

    def with_other_sounds(self) -> Judge:
        """Return a judge that also chooses among :data:`OTHER_SENTENCES`."""
        wider = Judge(
            self.network, torch.cat([self.sentences, self._others]), self.scale, self.name
        )
        wider.classes = (*CLASSES, *OTHER_SENTENCES)
        return wider

    @torch.no_grad()
    def likeness(self, images: Tensor) -> Tensor:
        """Compute cosines ``[T, classes]`` of images ``[T, 3, H, W]`` in [-1, 1], of any size."""
        images = resize_square(images, _SIDE)
        embeds = torch.cat([self.network(part) for part in images.split(_BATCH_SIZE)])
        return F.normalize(embeds, dim=-1) @ self.sentences.T

    def region(self, frames: np.ndarray, masks: np.ndarray) -> Tensor:
        """Compare the regions of frames with each class, ``[T, classes]``."""
        return self.likeness(region_crops(frames, masks, _SIDE))

    def probabilities(self, likeness: Tensor) -> Tensor:
        """Turn the cosines with the classes into their probabilities."""
        return (self.scale * likeness).softmax(-1)


def class_columns(sound: str) -> list[int]:
    """Return the index of a sound's class, or two for ``fire-to-rain``."""
    names = sound.split(CHANGE_SEPARATOR)
    if len(names) > 2 or any(name not in CLASSES for name in names):
        raise ConfigError(
            "unknown sound class {sound}; choose from {known}",
            sound=sound,
            known=", ".join(CLASSES),
        )
    return [CLASSES.index(name) for name in names]


def _image_tower(state: Mapping[str, Tensor]) -> nn.Module:
    """Load the published weights of the image tower into timm's network."""
    import timm  # slow to import

    converted: dict[str, Tensor] = {}
    for key, value in state.items():
        if key.startswith("vision_model."):
            for published, replacement in _RENAMED.items():
                key = key.replace(published, replacement)
            converted[key] = value
    with without_weights():
        tower = timm.create_model(_TOWER, num_classes=0, act_layer="gelu_tanh")
    converted["pos_embed"] = converted["pos_embed"][None]
    for kind in ("weight", "bias"):
        joined = converted.pop(f"head.attention.in_proj_{kind}")
        query, key_value = joined.tensor_split([len(joined) // 3])
        converted[f"attn_pool.q.{kind}"] = query
        converted[f"attn_pool.kv.{kind}"] = key_value
        for block in range(len(tower.get_submodule("blocks"))):  # pyright: ignore[reportArgumentType]
            parts = [
                converted.pop(f"blocks.{block}.self_attn.{part}_proj.{kind}") for part in "qkv"
            ]
            converted[f"blocks.{block}.attn.qkv.{kind}"] = torch.cat(parts)
    tower.load_state_dict(converted, assign=True)
    return tower
