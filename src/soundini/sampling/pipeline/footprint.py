"""Count the bytes that a sampling step holds, without running it at full size."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace
from weakref import WeakKeyDictionary

import torch
from torch import Tensor, nn

from soundini.config.recipe import ComputeConfig
from soundini.method.context import GuidanceContext
from soundini.method.flow import estimate_pairs
from soundini.method.losses import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    RangeGuidance,
    SoundGuidance,
)
from soundini.method.prior import Prior
from soundini.method.views import RegionEmbeddings
from soundini.models.flow.dis import DISFlow
from soundini.models.joint.paper import ClipSpace
from soundini.models.joint.protocol import OffloadsTowers
from soundini.models.packs.pack import ModelPack
from soundini.models.perceptual import load_perceptual
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling.pipeline.config import PipelineConfig

_WORKING = 3
"""Copies of the largest activation that a pass without a gradient holds."""
_LATENTS = 20
"""Latents that the decoder of the light prior takes as much memory as, for each of these copies."""
_AUTOCAST = 0.85
"""Bytes that a network keeps under autocast, as a share of those in float32: its norms stay in float32."""
_COUNTED: WeakKeyDictionary[UNetDenoiser, dict[object, tuple[int, int]]] = WeakKeyDictionary()


@dataclass(frozen=True)
class Footprint:
    """The bytes that a step holds, without the weights.

    Args:
        network: kept of each frame that passes the network for the gradient.
        network_recomputed: the same with ``compute.checkpoint``.
        working: of each frame that passes it without a gradient.
        losses: kept of each frame of a window by the losses.
        offloaded: what ``compute.offload`` moves off the device, once; 0 on a CPU.
        decoding: kept of one frame while its latent is decoded for the gradient.
    """

    network: int
    network_recomputed: int
    working: int
    losses: int
    offloaded: int
    decoding: int = 0

    def with_gradient_at(self, share: float) -> Footprint:
        """Count the network's gradient at a share of the pixels, as the first of two stages takes it."""
        return replace(
            self,
            network=round(share * self.network),
            network_recomputed=round(share * self.network_recomputed),
        )

    def need(self, frames: int, compute: ComputeConfig) -> int:
        """Return the bytes of a step in which some frames are guided."""
        network = self.network_recomputed if compute.recomputes else self.network
        together = min(compute.frames_at_once or frames, frames)
        held = frames * self.losses + together * (network or self.working) + self.decoding
        return held - (self.offloaded if compute.offloads else 0)


def footprint(
    pack: ModelPack, config: PipelineConfig, size: tuple[int, int], *, recompute: bool = True
) -> Footprint:
    """Count what a step of a pack holds for a region of that height and width.

    The network runs without memory (on torch's ``meta`` device) and what it would keep for its gradient is added up. The
    losses run on one grey frame and on two: the difference is what a frame holds, and the pair that it makes.

    Args:
        recompute: whether to count what gradient checkpointing saves, which takes a second or two.
    """
    decoding = 0
    if pack.decoder is not None:
        once = again = 0
        largest = _LATENTS * 3 * 4 * math.prod(pack.decoder.size)
    elif isinstance(pack.denoiser, UNetDenoiser):
        once, largest = network_bytes(pack.denoiser, size, recompute=False)
        again = network_bytes(pack.denoiser, size, recompute=True)[0] if recompute else once
    else:
        once, largest, decoding = _prior_bytes(pack.denoiser, size)
        again = once
    joint = pack.joint
    device = pack.device
    towers = []
    if isinstance(joint, OffloadsTowers) and device.type != "cpu":
        towers = joint.offloadable()
    alone = _loss_bytes(pack, config, size, 1)
    losses = max(_loss_bytes(pack, config, size, 2) - alone, alone)
    return Footprint(
        once,
        again,
        _WORKING * largest,
        losses,
        sum(p.numel() * p.element_size() for tower in towers for p in tower.parameters()),
        decoding,
    )


def network_bytes(
    denoiser: UNetDenoiser, size: tuple[int, int], *, recompute: bool
) -> tuple[int, int]:
    """Return the bytes that the network keeps of one frame, and those of its largest activation."""
    dtype = next(denoiser.unet.parameters()).dtype
    counted, key = _COUNTED.setdefault(denoiser, {}), (size, recompute, dtype, denoiser.autocast)
    if key in counted:
        return counted[key]
    weights = {
        name: torch.empty_like(value, device="meta")
        for name, value in (*denoiser.unet.named_parameters(), *denoiser.unet.named_buffers())
    }
    side = denoiser.unshuffle
    channels = next(p for p in denoiser.unet.parameters() if p.ndim == 4).shape[1]
    x = torch.empty(1, channels, size[0] // side, size[1] // side, device="meta", dtype=dtype)
    labels = {}
    if denoiser.condition is not None:
        labels["class_labels"] = torch.empty(
            1, denoiser.condition.outer.out_features, device="meta", dtype=dtype
        )
    elif denoiser.num_classes is not None:
        labels["class_labels"] = torch.zeros(1, dtype=torch.long, device="meta")
    step = torch.zeros(1, dtype=torch.long, device="meta")
    with denoiser.recomputing(recompute), _Kept(weights.values()) as kept:
        torch.func.functional_call(denoiser.unet, weights, (x.requires_grad_(), step), labels)
    share = 1.0 if denoiser.autocast is None else _AUTOCAST
    # while a part is computed again, its activations take memory too
    block = 2 * kept.largest if recompute else 0
    counted[key] = int(share * (kept.total + block)), int(share * kept.largest)
    return counted[key]


def _prior_bytes(prior: Prior, size: tuple[int, int]) -> tuple[int, int, int]:
    """Run any prior on a small frame, and scale its bytes to the area of a large one.

    Returns:
        What its network keeps, the largest activation of that and of its decoder, and what decoding for the losses keeps.
    """
    with torch.no_grad():
        x = prior.encode(torch.zeros(1, 3, prior.stride, prior.stride, device=prior.device))
    counts = []
    for part in (lambda noisy: prior.output(noisy, 0), prior.decode, prior.sketch):
        with torch.enable_grad(), _Kept(prior.parameters(), only_traced=True) as kept:
            part(x.clone().requires_grad_())
        counts.append(kept)
    network, decoder, sketch = counts
    scale = math.prod(size) / prior.stride**2
    largest = max(network.largest, decoder.largest)
    once = int(scale * network.total) + network.untraced
    return once, int(scale * largest), int(scale * sketch.total)


def _loss_bytes(pack: ModelPack, config: PipelineConfig, size: tuple[int, int], count: int) -> int:
    """Return the bytes that the losses keep for a window of ``count`` frames."""
    device = pack.device
    grey = torch.zeros(count, 3, *size, device=device)
    embeds = torch.eye(count, pack.joint.dim, device=device)
    mask = torch.ones_like(grey[:, :1])
    x = grey.clone().requires_grad_()
    context = GuidanceContext(
        x=x,
        pred_xstart=x,
        x_in=x,
        t=0,
        num_timesteps=pack.denoiser.schedule.num_timesteps,
        generator=torch.Generator().manual_seed(0),
    )
    seen = RegionEmbeddings(pack.image_encoder, mask, config.views)
    terms = (
        SoundGuidance(seen, embeds),
        DirectionalSoundGuidance(seen, embeds),
        FlowGuidance(estimate_pairs(grey, DISFlow())),
        BackgroundGuidance(grey, mask, load_perceptual(config.perceptual, pack.perceptual_folder)),
        RangeGuidance(),
    )
    networks: tuple[object, ...] = (pack.image_encoder,)
    if isinstance(pack.joint, ClipSpace):
        networks += (pack.joint.clip.network,)  # which is built when it is first asked for
    weights = [p for each in networks if isinstance(each, nn.Module) for p in each.parameters()]
    with torch.enable_grad(), _Kept(weights) as kept:
        losses = [term(context) for term in terms]
    del losses
    return kept.total


class _Kept:
    """Counts the bytes that autograd keeps while it is open, without some known tensors.

    Args:
        only_traced: count what has no gradient, such as copies of frozen weights, in ``untraced`` alone.
    """

    def __init__(self, apart: Iterable[Tensor], *, only_traced: bool = False) -> None:
        self._only_traced = only_traced
        self._apart = {t.untyped_storage()._cdata for t in apart}
        self._storages: dict[int, torch.UntypedStorage] = {}
        self._hooks = torch.autograd.graph.saved_tensors_hooks(self._keep, lambda tensor: tensor)
        self.total = self.largest = self.untraced = 0

    def _keep(self, tensor: Tensor) -> Tensor:
        """Count a tensor, and return a detached one. The tensor itself would form a cycle that is never freed."""
        storage = tensor.untyped_storage()
        if storage._cdata in self._apart:
            return tensor.detach()
        if self._only_traced and not tensor.requires_grad:
            self.untraced += storage.nbytes()
            return tensor.new_empty(0)  # no gradient is computed, so it can go
        # kept alive, so that its address is not reused
        self._storages[storage._cdata] = storage
        return tensor.detach()

    def __enter__(self) -> _Kept:
        self._hooks.__enter__()
        return self

    def __exit__(self, *error: object) -> None:
        self._hooks.__exit__(*error)
        sizes = [storage.nbytes() for storage in self._storages.values()]
        self.total = sum(sizes)
        self.largest = max(sizes, default=0)
        self._storages.clear()
