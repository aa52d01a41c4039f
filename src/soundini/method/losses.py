"""The four losses of the paper: L_SG, L_DSG, L_flow and L_back, and a fifth from its authors' code.

x0 is a predicted clean frame, m its mask, and s its sound. f_v and f_s encode images and sounds, and d_cos is 1 − cosine.
"""

from collections.abc import Callable

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.context import GuidanceContext
from soundini.method.flow import FlowPairs
from soundini.method.perceptual import PerceptualDistance
from soundini.method.views import RegionEmbeddings
from soundini.method.warp import warp

EstimatePairs = Callable[[Tensor], FlowPairs]


class SoundGuidance:
    """The loss L_SG = d_cos(f_v(x_in · m), f_s(s)), averaged over the augmented crops.

    Shape:
        ``sound_embeds``: ``[T, D]``; calls return ``[T]`` in [0, 2].
    """

    name = "sound"

    def __init__(self, embeddings: RegionEmbeddings, sound_embeds: Tensor) -> None:
        self.embeddings = embeddings
        self.sound_embeds = sound_embeds

    def __call__(self, context: GuidanceContext) -> Tensor:
        return (1 - (self.embeddings(context) * self.sound_embeds).sum(-1)).mean(0)


class DirectionalSoundGuidance:
    """The loss L_DSG = d_cos(dv, dz): the region should change in the direction of the sound.

    Pairs of frames whose sound does not change, or hardly, have no meaningful direction and are ignored.

    Args:
        min_change: ignore pairs whose dz has at most this length, in [0, 2]. Rounding errors of unit embeddings are about 1e-7.

    Shape:
        ``sound_embeds``: ``[T, D]``; calls return ``[T]``. Each frame gets half of the loss of each of its pairs.
    """

    name = "directional"

    def __init__(
        self, embeddings: RegionEmbeddings, sound_embeds: Tensor, min_change: float = 1e-2
    ) -> None:
        self.embeddings = embeddings
        self.change = sound_embeds.diff(dim=0)
        if len(self.change):  # Apple's GPU can crash on empty tensors
            self.active = (self.change.norm(dim=-1) > min_change).to(sound_embeds)

    def __call__(self, context: GuidanceContext) -> Tensor:
        if not len(self.change):
            return 0 * context.x_in.mean((1, 2, 3))
        image_change = self.embeddings(context).diff(dim=1)
        similarity = F.cosine_similarity(image_change, self.change.expand_as(image_change), dim=-1)
        per_pair = (1 - similarity).mean(0) * self.active
        if context.pairs is not None:  # ignore pairs that span a cut
            shots = context.pairs.shots()[context.guided or slice(None)]
            per_pair = per_pair * (shots.diff() == 0)
        return pairs_to_frames(per_pair)


class FlowGuidance:
    """The loss L_flow: each predicted clean frame should resemble its neighbours warped onto it.

    xbar_{i+1}(p) = x0_i(p + F_{i+1->i}(p)) and xbar_i(p) = x0_{i+1}(p + F_{i->i+1}(p)). The loss is the squared difference over
    the whole frame, for pixels that are visible in both.

    Args:
        pairs: flow between neighbours, estimated once on the source, or a function that estimates it on the predicted clean
            frames at every step, as the paper does. No gradient passes through the flow, as in the authors' code.
    """

    name = "flow"

    def __init__(self, pairs: FlowPairs | EstimatePairs) -> None:
        self.pairs = pairs

    def __call__(self, context: GuidanceContext) -> Tensor:
        frames = context.pred_xstart
        pairs = self.pairs if isinstance(self.pairs, FlowPairs) else self.pairs(frames.detach())
        errors = _squared_errors(frames, pairs)
        forward, backward = (error.mean((1, 2, 3)) for error in errors)
        return pairs_to_frames(forward + backward)


class BackgroundGuidance:
    """The loss L_back = L1(x0 (1 - m), x (1 - m)) + LPIPS(x0 (1 - m), x (1 - m)), or L1 alone without ``perceptual``.

    Both parts are means over the whole frame, so a smaller background has less weight.
    """

    name = "background"

    def __init__(
        self, source: Tensor, mask: Tensor, perceptual: PerceptualDistance | None = None
    ) -> None:
        self.keep = 1 - mask
        self.source = source * self.keep
        self.perceptual = perceptual
        self.target = None if perceptual is None else perceptual.prepare(self.source)

    def __call__(self, context: GuidanceContext) -> Tensor:
        kept = context.pred_xstart * self.keep
        loss = (kept - self.source).abs().mean((1, 2, 3))
        if self.perceptual is not None and self.target is not None:
            loss = loss + self.perceptual.distance_to(self.target, kept)
        return loss


class RangeGuidance:
    """The loss mean((x0 - clamp(x0, -1, 1))²) of each frame, which penalises values outside [-1, 1]."""

    name = "range"

    def __call__(self, context: GuidanceContext) -> Tensor:
        x = context.pred_xstart
        return (x - x.clamp(-1, 1)).square().mean((1, 2, 3))


def pairs_to_frames(per_pair: Tensor) -> Tensor:
    """Split the loss of each pair between its frames: ``[T - 1]`` -> ``[T]``."""
    return 0.5 * (F.pad(per_pair, (0, 1)) + F.pad(per_pair, (1, 0)))


def _squared_errors(frames: Tensor, pairs: FlowPairs) -> list[Tensor]:
    """Compute squared differences between frames and their warped next and previous ones, ``[T - 1, 1, H, W]`` each.

    Points that are occluded in the neighbour count as 0.
    """
    earlier = frames[:-1]
    later = frames[1:]
    forward = (warp(later, pairs.flow_fwd) - earlier).square().mean(1, keepdim=True)
    backward = (warp(earlier, pairs.flow_bwd) - later).square().mean(1, keepdim=True)
    return [
        torch.where(pairs.visible_fwd > 0.5, forward, 0.0),
        torch.where(pairs.visible_bwd > 0.5, backward, 0.0),
    ]
