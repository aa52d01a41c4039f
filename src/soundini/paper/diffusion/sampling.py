"""Ancestral DDPM, DDIM(eta), DPM-Solver++(2M) and consistency samplers, as one generator.

Samplers know frames, timesteps and a denoiser, but nothing about sound, flow or masks. Guidance reaches them as
``Prediction.score_shift``. The function ``constrain`` can hold parts of the frames fixed.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import torch
from torch import Tensor

from soundini.paper.diffusion.denoiser import Denoise
from soundini.paper.diffusion.prior import Prediction
from soundini.paper.diffusion.schedule import NoiseSchedule, Transition

SamplerName = Literal["ddpm", "ddim", "dpmpp_2m", "lcm"]
Noise = Callable[[int], Tensor]
Constrain = Callable[[Tensor, int], Tensor]


@dataclass(frozen=True, eq=False)
class SamplingState:
    """The state of a sampler between two steps, from which :func:`sample` resumes exactly.

    It needs no random generator, because noise depends on the number of the step.

    Args:
        index: number of finished steps.
        history: for DPM-Solver++(2M), the guided estimate of the clean frames at the last step, otherwise None.

    Shape:
        ``x``, ``history``: ``[T, 3, H, W]``.
    """

    index: int
    x: Tensor
    history: Tensor | None = None

    def to(self, device: torch.device | str) -> SamplingState:
        history = self.history.to(device) if self.history is not None else None
        return SamplingState(self.index, self.x.to(device), history)


@dataclass(frozen=True)
class SamplingStep:
    """A finished sampling step.

    Args:
        index: counted from 0.
        t: timestep at which the network was evaluated. ``x`` is at ``t_next``.
        pred_xstart: the clean frames predicted at ``t``, before guidance. They are decoded if ``x`` is a latent.
        lost_guidance: whether no frame had a finite gradient; see :class:`Prediction`.
    """

    index: int
    total: int
    t: int
    t_next: int
    x: Tensor
    pred_xstart: Tensor
    diagnostics: Mapping[str, Tensor]
    history: Tensor | None = None
    lost_guidance: Tensor | None = None

    @property
    def state(self) -> SamplingState:
        return SamplingState(self.index + 1, self.x, self.history)


def sample(
    denoise: Denoise,
    schedule: NoiseSchedule,
    plan: Sequence[Transition],
    x: Tensor | SamplingState,
    *,
    noise: Noise,
    method: SamplerName = "ddim",
    eta: float = 0.0,
    clip: bool = False,
    constrain: Constrain | None = None,
) -> Iterator[SamplingStep]:
    """Denoise ``x``, and yield after every network evaluation.

    If the plan returns to a noisier timestep (a repeated step), noise is added to ``x`` first.

    Args:
        plan: transitions from :func:`soundini.paper.diffusion.schedule.plan_transitions`.
        x: frames at ``plan[0].t``, or a state from which to resume the same plan.
        noise: ``noise(stream)`` returns noise shaped like ``x``. Step i uses stream ``2 i + 1``, and noise that is added before
            it stream ``2 i + 2``.
        method: ``ddpm`` (Ho et al. 2020), ``ddim`` (Song et al. 2021), ``dpmpp_2m`` (Lu et al. 2022, arXiv 2211.01095), or
            ``lcm`` for consistency models, which noises each estimate anew (Luo et al. 2023, arXiv 2310.04378).
        eta: fraction of fresh noise in DDIM, 0 (none) to 1.
        clip: for DDIM and DPM-Solver++, clamp the guided estimate of the clean frames to [-1, 1] after guidance. Otherwise
            guidance accumulates over the steps, colours leave the range of the training, and areas turn flat.
        constrain: ``constrain(x, t)`` is applied after every step and may hold parts of ``x`` fixed.

    Yields:
        :class:`SamplingStep`. The last one's ``x`` is the result.
    """
    state = x if isinstance(x, SamplingState) else SamplingState(0, x)
    x = state.x
    history = state.history
    t_now = plan[state.index - 1].t_next if state.index else plan[0].t
    for index, step in enumerate(plan[state.index :], state.index):
        if step.t > t_now:
            x = schedule.renoise(x, noise(2 * index + 2), t_now, step.t)
            history = None
        prediction = denoise(x, step.t)
        pred_xstart = prediction.pred_xstart if prediction.decoded is None else prediction.decoded
        abar = schedule.abar(step.t)
        abar_next = schedule.abar(step.t_next)
        if method == "ddpm":
            x = ddpm_step(x, prediction, abar, abar_next, lambda i=index: noise(2 * i + 1))
        else:
            eps, xstart = _apply_shift(x, prediction, abar, clip)
            if method == "ddim":
                x = _ddim(xstart, eps, abar, abar_next, eta, lambda i=index: noise(2 * i + 1))
            elif method == "lcm":
                x = schedule.q_sample(xstart, noise(2 * index + 1), step.t_next)
            else:
                abar_before = schedule.abar(plan[index - 1].t) if history is not None else None
                x = _dpmpp_2m(x, xstart, abar, abar_next, history, abar_before)
                history = xstart.contiguous()
        if constrain is not None:
            x = constrain(x, step.t_next)
        # contiguous like a state loaded from a file, because the rounding of sums depends on the strides
        x = x.contiguous()
        t_now = step.t_next
        yield SamplingStep(
            index,
            len(plan),
            step.t,
            step.t_next,
            x,
            pred_xstart,
            prediction.diagnostics,
            history,
            prediction.lost_guidance,
        )


def _apply_shift(x: Tensor, p: Prediction, abar: float, clip: bool) -> tuple[Tensor, Tensor]:
    """Return guided eps and x_0 (arXiv 2105.05233, eq. 14)."""
    if p.score_shift is None:
        return p.eps, p.pred_xstart
    a = math.sqrt(abar)
    s = math.sqrt(1.0 - abar)
    eps = p.eps - s * p.score_shift
    xstart = (x - s * eps) / a
    if not clip:
        return eps, xstart
    xstart = xstart.clamp(-1, 1)
    return (x - a * xstart) / s, xstart


def ddpm_step(
    x: Tensor, p: Prediction, abar: float, abar_next: float, noise: Callable[[], Tensor]
) -> Tensor:
    """Sample q(x_next | x_t, x_0), with a mean that guidance moves."""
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


def _ddim(
    xstart: Tensor,
    eps: Tensor,
    abar: float,
    abar_next: float,
    eta: float,
    noise: Callable[[], Tensor],
) -> Tensor:
    """Take a DDIM step (arXiv 2010.02502, eq. 12 and 16)."""
    sigma = eta * math.sqrt((1 - abar_next) / (1 - abar)) * math.sqrt(max(1 - abar / abar_next, 0))
    x = math.sqrt(abar_next) * xstart + math.sqrt(max(1 - abar_next - sigma**2, 0.0)) * eps
    return x + sigma * noise() if sigma > 0 else x


def _log_snr(abar: float) -> float:
    """Compute lambda_t = log(alpha_t / sigma_t)."""
    return 0.5 * (math.log(abar) - math.log1p(-abar))


def _dpmpp_2m(
    x: Tensor,
    xstart: Tensor,
    abar: float,
    abar_next: float,
    xstart_before: Tensor | None,
    abar_before: float | None,
) -> Tensor:
    """Take a DPM-Solver++(2M) step, or a first-order one at the start."""
    if abar_next >= 1.0:
        return xstart
    lam = _log_snr(abar)
    lam_next = _log_snr(abar_next)
    h = lam_next - lam
    estimate = xstart
    if xstart_before is not None and abar_before is not None:
        r = (lam - _log_snr(abar_before)) / h
        estimate = (1 + 1 / (2 * r)) * xstart - 1 / (2 * r) * xstart_before
    sigma_ratio = math.sqrt((1 - abar_next) / (1 - abar))
    return sigma_ratio * x - math.sqrt(abar_next) * math.expm1(-h) * estimate
