"""The weighted sum of the losses, which guides the loop.

There are N frames x_i with masks m_i and sound embeddings z_i. x̂_i is the predicted clean frame, f_v is the image encoder,
and d_cos is 1 minus the cosine.
"""

from dataclasses import KW_ONLY, dataclass
from functools import cache, partial

from torch import Tensor

from soundini.method.context import GuidanceContext
from soundini.method.encoder import EmbedsImages
from soundini.method.flow import EstimateFlow, estimate_pairs
from soundini.method.losses import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    RangeGuidance,
    SoundGuidance,
)
from soundini.method.perceptual import PerceptualDistance
from soundini.method.views import AugmentConfig, RegionEmbeddings

_PAPER_VIEWS = AugmentConfig(views=8, min_scale=1.0, max_scale=1.0, rotation=15.0)


@dataclass(eq=False)
class SoundiniLoss:
    """The paper's total loss, for :func:`denoise`. The default weights are those for the paper's networks.

    Args:
        sound_embeds: the target of each frame in the space of the encoder, of unit length.
        flow: given two batches of frames, returns the optical flow from the first to the second in pixels, ``[B, 2, H, W]``.
        perceptual: the perceptual part of L_back, such as LPIPS, or None for L1 alone.
        views: the random views of the region that the encoder sees.
        min_change: L_DSG ignores pairs of frames whose targets are at most this far apart.
        hold_region: apply L_back inside the mask too, and fade it in, as the authors' code does.
        flow_of_source: estimate the flow once on the source, instead of on the predicted frames at every step.
        aids_descend_flow: if the context has a flow, report L_flow but detach it, because a hook of the loop then minimises it.

    Shape:
        ``source``: ``[N, 3, H, W]`` in [-1, 1]; ``mask``: ``[N, 1, H, W]``; ``sound_embeds``: ``[N, D]``.
    """

    source: Tensor
    mask: Tensor
    sound_embeds: Tensor
    encoder: EmbedsImages
    flow: EstimateFlow
    _: KW_ONLY
    lambda_sound: float = 1000
    lambda_directional: float = 1000
    lambda_flow: float = 5000
    lambda_background: float = 100
    lambda_range: float = 50
    perceptual: PerceptualDistance | None = None
    views: AugmentConfig = _PAPER_VIEWS
    min_change: float = 1e-5
    hold_region: bool = False
    flow_of_source: bool = False
    aids_descend_flow: bool = False

    def __post_init__(self) -> None:
        # F_{i→i+1} and F_{i+1→i}, as constants: on x̂ at each step, or once on the source when they are first needed
        estimate = partial(estimate_pairs, estimator=self.flow)
        of_source = cache(partial(estimate, self.source))
        self._flows = of_source if self.flow_of_source else lambda: estimate
        edited = 0 * self.mask if self.hold_region else self.mask
        self._background = BackgroundGuidance(self.source, edited, self.perceptual)

    def __call__(self, context: GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
        """Return the total loss of a step, and the unweighted per-frame losses by name."""
        T, t = context.num_timesteps, context.t
        i, guided = context.guided or slice(None), context.only_guided()
        # v_i = f_v(x̂_i · m_i), of several random views
        v, z = RegionEmbeddings(self.encoder, self.mask[i], self.views), self.sound_embeds[i]
        L = {
            # L_SG = d_cos(v_i, z_i)
            "sound": SoundGuidance(v, z)(guided),
            # L_DSG = d_cos(v_{i+1} − v_i, z_{i+1} − z_i)
            "directional": DirectionalSoundGuidance(v, z, self.min_change)(guided),
            # L_flow = L2(x̂_i, warp(x̂_{i+1}, F_{i→i+1})) + L2(x̂_{i+1}, warp(x̂_i, F_{i+1→i}))
            "flow": FlowGuidance(context.pairs or self._flows())(context),
            # L_back = (L1 + LPIPS)(x̂_i · (1 − m_i), x_i · (1 − m_i))
            "background": self._background(context),
            # (x̂_i − clamp(x̂_i, −1, 1))², from the authors' research code
            "range": RangeGuidance()(context),
        }
        if self.aids_descend_flow and context.pairs:
            L["flow"] = L["flow"].detach()
        # The authors' code fades L_back in over the first half of the timesteps.
        fade = min(1, 2 * (T - t) / T) if self.hold_region else 1
        # L = λ_SG L_SG + λ_DSG L_DSG + (T − t)/T λ_flow L_flow + λ_back L_back
        # The paper averages over the frames. With the sum, one set of weights suits any N.
        total = (
            self.lambda_sound * L["sound"].sum()
            + self.lambda_directional * L["directional"].sum()
            + self.lambda_flow * ((T - t) / T * L["flow"]).sum()
            + self.lambda_background * fade * L["background"].sum()
            + self.lambda_range * L["range"].sum()
        )
        return total, L
