"""One step of sampling: ancestral DDPM, DDIM, or a latent consistency (LCM) step.

A step knows nothing about sound, flow or masks. Guidance reaches it as ``Prediction.score_shift``.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Literal

import torch
from torch import Tensor

from soundini.method.prior import Prediction

StepName = Literal["ddpm", "ddim", "lcm"]


@dataclass(frozen=True, eq=False)
class SamplingState:
    """The noisy frames after ``index`` steps, from which a loop resumes exactly.

    The state needs no random generator, because noise depends on the number of the step.
    """

    index: int
    x: Tensor


@dataclass(frozen=True)
class SamplingStep:
    """A finished sampling step.

    Args:
        index: counted from 0.
        t: timestep at which the network was evaluated. ``x`` is at ``t_next``, and is decoded after the last step.
        pred_xstart: the clean frames predicted at ``t``, before guidance. They are decoded if ``x`` is a latent.
    """

    index: int
    total: int
    t: int
    t_next: int
    x: Tensor
    pred_xstart: Tensor
    diagnostics: Mapping[str, Tensor]

    @property
    def state(self) -> SamplingState:
        return SamplingState(self.index + 1, self.x)


def take_step(
    name: StepName,
    x: Tensor,
    p: Prediction,
    abar: float,
    abar_next: float,
    noise: Callable[[], Tensor],
    eta: float = 0.0,
) -> Tensor:
    """Take x from one noise level to a lower one.

    Args:
        name: ``ddpm`` (Ho et al. 2020), ``ddim`` (Song et al. 2021, arXiv 2010.02502, eq. 12 and 16), or ``lcm``, which
            noises each estimate anew (Luo et al. 2023, arXiv 2310.04378).
        eta: share of fresh noise in DDIM.
    """
    if name == "ddpm":
        return ddpm_step(x, p, abar, abar_next, noise)
    xstart = p.pred_xstart
    if p.score_shift is not None:  # arXiv 2105.05233, eq. 14
        xstart = xstart + (1 - abar) / math.sqrt(abar) * p.score_shift
    eps = (x - math.sqrt(abar) * xstart) / math.sqrt(1 - abar)
    # the variance of the noise after the step, and the part of it that is drawn anew
    variance = fresh = 1 - abar_next
    if name != "lcm":
        fresh = eta**2 * variance / (1 - abar) * max(1 - abar / abar_next, 0)
    x = math.sqrt(abar_next) * xstart + math.sqrt(max(variance - fresh, 0)) * eps
    return x + math.sqrt(fresh) * noise() if fresh else x


def ddpm_step(
    x: Tensor, p: Prediction, abar: float, abar_next: float, noise: Callable[[], Tensor]
) -> Tensor:
    """Sample q(x_next | x_t, x_0), with the mean shifted by the guidance."""
    beta = 1.0 - abar / abar_next
    mean = (
        math.sqrt(abar_next) * beta / (1.0 - abar) * p.pred_xstart
        + math.sqrt(1.0 - beta) * (1.0 - abar_next) / (1.0 - abar) * x
    )
    if abar_next >= 1.0:
        variance = x.new_full((), beta)
    else:
        posterior = beta * (1.0 - abar_next) / (1.0 - abar)
        if p.variance_mix is None:
            variance = x.new_full((), posterior)
        else:
            fraction = (p.variance_mix + 1.0) / 2.0
            variance = torch.exp(fraction * math.log(beta) + (1.0 - fraction) * math.log(posterior))
    if p.score_shift is not None:
        mean = mean + variance * p.score_shift
    return mean if abar_next >= 1.0 else mean + variance.sqrt() * noise()
