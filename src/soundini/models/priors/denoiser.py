"""Wrap a U-Net that works on pixels as a *prior*, the diffusion model that the sampling loop calls.

The wrapper handles what differs between networks: precision, memory layout, class labels, conditions and extra inputs.
"""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from safetensors.torch import load_file
from torch import Tensor, nn

from soundini.config.recipe import Recipe
from soundini.method.prior import PredictionType, Prior
from soundini.method.schedule import NoiseSchedule
from soundini.method.transfer import send
from soundini.models.state_files import without_weights

CONDITION_FILE = "condition.safetensors"


class ConditionEmbedding(nn.Module):
    """Maps a condition to a vector that is added to the timestep embedding.

    A zero vector is the empty condition, a unit vector the full one. A new embedding adds nothing, so the output of an
    unconditional network stays the same until the embedding is trained.

    Shape:
        ``[B, dim]`` -> ``[B, time_dim]``.
    """

    def __init__(self, dim: int, time_dim: int) -> None:
        super().__init__()
        self.dim = dim
        with without_weights():
            self.inner = nn.Linear(dim, time_dim)
            self.outer = nn.Linear(time_dim, time_dim)
        generator = torch.Generator().manual_seed(0)
        # unit-length input then gives output of unit variance
        self.inner.weight = nn.Parameter(torch.empty(time_dim, dim).normal_(generator=generator))
        self.inner.bias = nn.Parameter(torch.zeros(time_dim))
        self.outer.weight = nn.Parameter(torch.zeros(time_dim, time_dim))
        self.outer.bias = nn.Parameter(torch.zeros(time_dim))

    @classmethod
    def from_folder(cls, folder: Path) -> ConditionEmbedding | None:
        path = folder / CONDITION_FILE
        if not path.exists():
            return None
        state = {k: v.float() for k, v in load_file(path).items()}
        time_dim, dim = state["inner.weight"].shape
        embedding = cls(dim, time_dim)
        embedding.load_state_dict(state)
        return embedding

    def forward(self, condition: Tensor) -> Tensor:
        return self.outer(nn.functional.silu(self.inner(condition)))


class GradientScaler:
    """Scales each frame's gradient inside the network to a maximum of 1, to stay in the range of float16."""

    _magnitude: Tensor

    def enter(self, x: Tensor) -> Tensor:
        """Undo the scaling of the gradient at the network's input."""
        if x.requires_grad and torch.is_grad_enabled():
            x = x.clone()
            x.register_hook(lambda gradient: gradient * self._magnitude)
        return x

    def leave(self, out: Tensor) -> Tensor:
        """Scale the gradient at the network's output."""
        if out.requires_grad:
            out.register_hook(self._scale)
        return out

    def _scale(self, gradient: Tensor) -> Tensor:
        self._magnitude = gradient.abs().amax((1, 2, 3), keepdim=True).clamp_min(1e-30)
        return gradient / self._magnitude


class UNetDenoiser(Prior):
    """Wraps a diffusers ``UNet2DModel`` (or any module called as ``unet(x, t).sample``).

    Args:
        unet: the network. With ``2 * channels`` outputs, the second half is a learned-range variance.
        schedule: the schedule of its training. ``t`` is passed to the network unchanged.
        unshuffle: the network's input is ``pixel_unshuffle(x, unshuffle)``. 1 for a plain pixel model.
        stride: height and width of frames must be multiples of this.
        autocast: dtype of the network's arithmetic, or None for the dtype of the frames.
        clip_xstart: clamp ``pred_xstart`` to [-1, 1], and adjust ``eps`` to match.
        sees_source: whether the network takes the clean source frame and the mask as extra input channels, for inpainting.

    Shape:
        ``x``: ``[T, 3, H, W]`` with H, W multiples of ``stride``.
    """

    def __init__(
        self,
        unet: nn.Module,
        schedule: NoiseSchedule,
        *,
        prediction_type: PredictionType = "epsilon",
        unshuffle: int = 1,
        stride: int = 16,
        autocast: torch.dtype | None = None,
        clip_xstart: bool = False,
        num_classes: int | None = None,
        condition: ConditionEmbedding | None = None,
        sees_source: bool = False,
        memory_format: torch.memory_format = torch.channels_last,
    ) -> None:
        super().__init__(schedule, prediction_type, stride)
        self.memory_format = memory_format
        # not diffusers' own to(), which imports half of diffusers
        nn.Module.to(unet.eval().requires_grad_(False), memory_format=memory_format)  # pyright: ignore
        self.unet = unet
        self.unshuffle = unshuffle
        self.autocast = autocast
        self.clip_xstart = clip_xstart
        self.num_classes = num_classes
        self.sees_source = sees_source
        self._compiled = False
        self.condition = condition
        if condition is not None:
            self.condition_dim = condition.eval().requires_grad_(False).dim
            self.unet.class_embedding = nn.Identity()

    def set_up(self, recipe: Recipe) -> None:
        self.recompute_activations(recipe.compute.recomputes)
        if recipe.compute.compile:
            self.compile_network()

    def recompute_activations(self, enabled: bool) -> None:
        """Switch gradient checkpointing of the network on or off."""
        if hasattr(self.unet, "enable_gradient_checkpointing"):
            switch = "enable" if enabled else "disable"
            getattr(self.unet, f"{switch}_gradient_checkpointing")()

    @contextmanager
    def recomputing(self, enabled: bool) -> Iterator[None]:
        """Switch gradient checkpointing, and restore it afterwards."""
        before = bool(getattr(self.unet, "is_gradient_checkpointing", False))
        self.recompute_activations(enabled)
        try:
            yield
        finally:
            self.recompute_activations(before)

    def compile_network(self, **options: Any) -> None:
        """Compile the network with ``torch.compile`` at its next call."""
        if not self._compiled:
            self.unet.compile(**options)
            self._compiled = True

    def output(
        self,
        x: Tensor,
        t: int | Tensor,
        condition: Tensor | None = None,
        seen: Tensor | None = None,
    ) -> Tensor:
        """Return the network's raw output, in float32.

        Args:
            t: one timestep for all frames, or one for each.
            condition: class labels (default: random ones from seed 0), or condition vectors for a network that takes
                embeddings (default: the empty condition).
            seen: the inpainting input, if ``sees_source``: the source and mask, concatenated by :meth:`see` (default: blank).

        Shape:
            ``x``: ``[T, 3, H, W]``; ``condition``: ``[T]`` or ``[T, D]``; ``seen``: ``[T, 4, H, W]``; returns
            ``[T, 3 or 6, H, W]``.
        """
        if condition is None or (self.condition is None and self.num_classes is None):
            condition = self._default_condition(x, t)
        dtype = x.dtype
        weight_dtype = next(self.unet.parameters(), x).dtype
        scaler = GradientScaler() if torch.float16 in (weight_dtype, self.autocast) else None
        if scaler is not None:
            x = scaler.enter(x)
        if self.sees_source:
            if seen is None:  # as in training, "no source" is a grey frame with a full mask
                seen = self.see(torch.zeros_like(x), torch.ones_like(x[:, :1]))
            x = torch.cat([x, seen.to(x)], 1)
        h = F.pixel_unshuffle(x, self.unshuffle) if self.unshuffle > 1 else x
        if weight_dtype in (torch.bfloat16, torch.float16):
            h = h.to(weight_dtype)
        h = h.contiguous(memory_format=self.memory_format)
        steps = t if isinstance(t, Tensor) else torch.full((len(x),), t, device=x.device)
        arithmetic = (
            nullcontext()
            if self.autocast is None
            else torch.autocast(x.device.type, dtype=self.autocast)
        )
        with arithmetic:
            labels = {}
            if condition is not None:
                condition = send(condition, x.device)
                labels["class_labels"] = (
                    condition if self.condition is None else self.condition(condition)
                )
            out = self.unet(h, steps, **labels).sample
        out = (F.pixel_shuffle(out, self.unshuffle) if self.unshuffle > 1 else out).to(dtype)
        return out if scaler is None else scaler.leave(out)

    def _default_condition(self, x: Tensor, t: int | Tensor) -> Tensor | None:
        if self.condition is not None:
            return x.new_zeros(len(x), self.condition.dim)
        return None if isinstance(t, Tensor) else self.class_labels(len(x), t)


def precision_of(prior: Prior) -> torch.dtype:
    """Return the dtype in which a prior's network computes."""
    return getattr(prior, "autocast", None) or next(prior.parameters(), torch.empty(0)).dtype
