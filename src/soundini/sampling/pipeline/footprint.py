"""Count the bytes that a sampling step needs, without running it at full size.

``memory.py`` and ``sampling/cost.py`` choose batch sizes by this count. It adds up the tensors that autograd saves.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from weakref import WeakKeyDictionary

import torch
from torch import Tensor

from soundini.config.recipe import ComputeConfig
from soundini.method.context import GuidanceContext
from soundini.method.flow import FlowPairs
from soundini.method.losses import BackgroundGuidance, FlowGuidance, RangeGuidance
from soundini.method.prior import Prior
from soundini.models.joint.protocol import OffloadsTowers
from soundini.models.packs.pack import ModelPack
from soundini.models.perceptual import load_perceptual
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sampling.pipeline.config import PipelineConfig

_WORKING_COPIES = 3
"""Copies of the largest activation that a pass without a gradient holds."""
_TEXTURE_DECODER_LATENTS = 20
"""Size of the texture decoder's largest activation, in multiples of its latent."""
_AUTOCAST_SHARE = 0.85
"""Bytes that a network saves under autocast, as a share of those in float32. Its norms stay in float32."""
_BYTES_CACHE: WeakKeyDictionary[UNetDenoiser, dict[object, tuple[int, int]]] = WeakKeyDictionary()


@dataclass(frozen=True)
class Footprint:
    """The bytes that a step holds, without the weights.

    Args:
        network: saved by the prior for the gradient of one frame.
        network_recomputed: the same with ``compute.checkpoint``.
        working: needed by the prior for one frame without a gradient.
        losses: saved by the losses for one frame.
        offloaded: the weights that ``compute.offload`` moves off the device; 0 on a CPU.
        decoding: saved while the latent of one frame is decoded for the gradient.
    """

    network: int
    network_recomputed: int
    working: int
    losses: int
    offloaded: int
    decoding: int = 0

    def with_gradient_at(self, share: float) -> Footprint:
        """Scale the prior's saved bytes for a gradient at a fraction of the pixels, as in a smaller first stage."""
        return replace(
            self,
            network=round(share * self.network),
            network_recomputed=round(share * self.network_recomputed),
        )

    def need(self, frames: int, compute: ComputeConfig) -> int:
        """Return the bytes of a step that computes the gradient of a given number of frames."""
        network = self.network_recomputed if compute.recomputes else self.network
        batch_size = min(compute.frames_at_once or frames, frames)
        held = frames * self.losses + batch_size * (network or self.working) + self.decoding
        return held - (self.offloaded if compute.offloads else 0)


def footprint(
    pack: ModelPack, config: PipelineConfig, size: tuple[int, int], *, recompute: bool = True
) -> Footprint:
    """Count the bytes of a step for frames of a given height and width.

    Args:
        recompute: whether to count with gradient checkpointing too, which takes a second or two.
    """
    decoding = 0
    if pack.decoder is not None:
        saved = recomputed = 0
        largest = _TEXTURE_DECODER_LATENTS * 3 * 4 * math.prod(pack.decoder.size)
    elif isinstance(pack.denoiser, UNetDenoiser):
        saved, largest = network_bytes(pack.denoiser, size, recompute=False)
        recomputed, _ = network_bytes(pack.denoiser, size, recompute=recompute)
    else:
        saved, largest, decoding = _prior_bytes(pack.denoiser, size)
        recomputed = saved
    offloaded = 0
    if isinstance(pack.joint, OffloadsTowers) and pack.device.type != "cpu":
        offloaded = sum(p.nbytes for tower in pack.joint.offloadable() for p in tower.parameters())
    losses = _loss_bytes(pack, config, size)
    return Footprint(saved, recomputed, _WORKING_COPIES * largest, losses, offloaded, decoding)


def network_bytes(
    denoiser: UNetDenoiser, size: tuple[int, int], *, recompute: bool
) -> tuple[int, int]:
    """Return the bytes that a U-Net saves for one frame, and its largest activation. It runs on torch's ``meta`` device."""
    dtype = next(denoiser.unet.parameters()).dtype
    cache, key = _BYTES_CACHE.setdefault(denoiser, {}), (size, recompute, dtype, denoiser.autocast)
    if key in cache:
        return cache[key]
    weights = {
        name: torch.empty_like(value, device="meta")
        for name, value in (*denoiser.unet.named_parameters(), *denoiser.unet.named_buffers())
    }
    side = denoiser.unshuffle
    channels = next(p for p in denoiser.unet.parameters() if p.ndim == 4).shape[1]
    x = torch.empty(1, channels, size[0] // side, size[1] // side, device="meta", dtype=dtype)
    labels = {}
    if denoiser.condition is not None:
        labels["class_labels"] = x.new_empty(1, denoiser.condition.outer.out_features)
    elif denoiser.num_classes is not None:
        labels["class_labels"] = torch.zeros(1, dtype=torch.long, device="meta")
    step = torch.zeros(1, dtype=torch.long, device="meta")
    with denoiser.recomputing(recompute), _SavedBytes(weights.values()) as saved:
        torch.func.functional_call(denoiser.unet, weights, (x.requires_grad_(), step), labels)
    share = 1.0 if denoiser.autocast is None else _AUTOCAST_SHARE
    # while a part is computed again, its activations take memory too
    block = 2 * saved.largest if recompute else 0
    cache[key] = int(share * (saved.total + block)), int(share * saved.largest)
    return cache[key]


def _prior_bytes(prior: Prior, size: tuple[int, int]) -> tuple[int, int, int]:
    """Run any prior on a small frame, and scale its bytes to the area of a large one.

    Returns:
        The bytes that its network saves, the largest activation of network and decoder, and what decoding for the losses saves.
    """
    with torch.no_grad():
        x = prior.encode(torch.zeros(1, 3, prior.stride, prior.stride, device=prior.device))
    counts = []
    for part in (lambda noisy: prior.output(noisy, 0), prior.decode, prior.sketch):
        with torch.enable_grad(), _SavedBytes(prior.parameters(), split_constants=True) as saved:
            part(x.clone().requires_grad_())
        counts.append(saved)
    network, decoder, loss_decoder = counts
    scale = math.prod(size) / prior.stride**2
    largest = max(network.largest, decoder.largest)
    total = int(scale * network.total) + network.constant
    return total, int(scale * largest), int(scale * loss_decoder.total)


def _loss_bytes(pack: ModelPack, config: PipelineConfig, size: tuple[int, int]) -> int:
    """Return the bytes that the losses save for each frame."""
    side = config.views.side_for(pack.image_encoder)
    perceptual = load_perceptual(config.perceptual, pack.perceptual_folder)

    def other_losses(x: Tensor) -> list[Tensor]:
        source = x.detach()
        flow = FlowGuidance(FlowPairs.still(source[1:, :1]))
        background = BackgroundGuidance(source, source[:, :1], perceptual)
        context = GuidanceContext(x, x, x, 0, 1, torch.Generator())
        return [term(context) for term in (flow, background, RangeGuidance())]

    view = _bytes_per_image(pack.image_encoder.embed_images, (side, side), pack.device)
    return config.views.views * view + _bytes_per_image(other_losses, size, pack.device)


def _bytes_per_image(
    run: Callable[[Tensor], object], size: tuple[int, int], device: torch.device
) -> int:
    """Return how much more a function saves for two grey images than for one. Its weights cancel out in that difference."""
    totals = []
    for count in (1, 2):
        with torch.enable_grad(), _SavedBytes(()) as saved:
            run(torch.zeros(count, 3, *size, device=device, requires_grad=True))
        totals.append(saved.total)
    return totals[1] - totals[0]


class _SavedBytes:
    """A context that counts the bytes which autograd saves for a backward pass.

    Args:
        split_constants: count tensors without a gradient, such as copies of frozen weights, in ``constant`` instead of ``total``.
    """

    def __init__(self, ignored: Iterable[Tensor], *, split_constants: bool = False) -> None:
        self._only_traced = split_constants
        self._ignored = {t.untyped_storage()._cdata for t in ignored}
        self._storages: dict[int, torch.UntypedStorage] = {}
        self._hooks = torch.autograd.graph.saved_tensors_hooks(self._keep, lambda tensor: tensor)
        self.total = self.largest = self.constant = 0

    def _keep(self, tensor: Tensor) -> Tensor:
        """Count a tensor, and return a detached one. The tensor itself would form a cycle that is never freed."""
        storage = tensor.untyped_storage()
        if storage._cdata in self._ignored:
            return tensor.detach()
        if self._only_traced and not tensor.requires_grad:
            self.constant += storage.nbytes()
            return tensor.new_empty(0)  # no gradient is computed, so it can go
        # kept alive, so that its address is not reused
        self._storages[storage._cdata] = storage
        return tensor.detach()

    def __enter__(self) -> _SavedBytes:
        self._hooks.__enter__()
        return self

    def __exit__(self, *error: object) -> None:
        self._hooks.__exit__(*error)
        sizes = [storage.nbytes() for storage in self._storages.values()]
        self.total = sum(sizes)
        self.largest = max(sizes, default=0)
        self._storages.clear()
