"""The loop of Soundini (arXiv 2304.06818): all frames are denoised together, and the gradient of a loss guides each step.

The *prior* is the diffusion model. x_t are the noisy frames at timestep t, x̂ the predicted clean frames, and m the mask.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from itertools import pairwise

import torch
from torch import Tensor

from soundini.method.aids import Aids
from soundini.method.context import GuidanceContext, Loss
from soundini.method.prior import Prior
from soundini.method.schedule import CLEAN
from soundini.method.space import Space
from soundini.method.step import SamplingState, SamplingStep, StepName, take_step


@torch.no_grad()
def denoise(
    prior: Prior,
    loss: Loss,
    source: Tensor,
    mask: Tensor,
    timesteps: Iterable[int],
    *,
    method: StepName = "ddpm",
    eta: float = 0.0,
    seed: int = 0,
    make_aids: Callable[[Space, int], Aids] = Aids,
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Noise the frames, and denoise their masked region under the guidance of a loss.

    Args:
        loss: given a :class:`GuidanceContext`, returns the scalar to minimise, and named tensors to report.
        mask: 1 is edited, and 0 stays as it is.
        timesteps: the timesteps of the prior's schedule to visit, in any order. Sampling starts at the noisiest.
        method: the kind of step, which is ``ddpm``, ``ddim`` or ``lcm``.
        eta: the share of fresh noise in a step of ``ddim``.
        make_aids: builds the loop's hooks from the :class:`Space` and the seed. The default adds nothing to the paper's method.
        state: the ``state`` of a finished step, from which to resume.

    Yields:
        each finished step, with its timestep ``t``, the predicted clean frames ``pred_xstart``, and the means of the
        reported losses as ``diagnostics``. The ``x`` of the last step holds the edited frames.

    Shape:
        ``source``: ``[N, 3, H, W]`` in [-1, 1]; ``mask``: ``[N, 1, H, W]``.
    """
    timesteps, abar = sorted(timesteps, reverse=True), prior.schedule.abar
    steps = list(pairwise([*timesteps, CLEAN]))
    space = Space(prior, source, mask)
    aids = make_aids(space, seed)
    eps = aids.noise(0)
    # x_t = √ᾱ_t x_0 + √(1 − ᾱ_t) ε
    state = state or SamplingState(0, aids.start(eps, timesteps[0]))
    x = state.x
    for i, (t, t_next) in enumerate(steps[state.index :], state.index):
        x = x.detach().contiguous().requires_grad_()
        with torch.set_grad_enabled(is_guided := aids.is_guided(i)):
            # x̂ = (x_t − √(1 − ᾱ_t) ε_θ(x_t, t)) / √ᾱ_t
            prediction = prior.interpret(x, t, aids.run_prior(x, t, i))
            x_hat = aids.before_losses(prediction.pred_xstart, i)
            shift, losses, frames = None, {}, None
            if is_guided:
                shift, losses, frames = _guide(space, loss, aids, x, x_hat, t, i)
        x_hat = aids.after_losses(x_hat.detach(), t)
        # x_{t−1} ~ N(μ_θ(x_t, t) − Σ ∇L, Σ), or the same shift of the score in another kind of step
        prediction = replace(prediction, pred_xstart=aids.before_step(x_hat, i), score_shift=shift)
        noise = partial(aids.noise, 2 * i + 1)
        x = take_step(method, x, prediction, abar(t), abar(t_next), noise, eta)
        # x_{t−1} ← m · x_{t−1} + (1 − m) · the source at that noise level
        x = space.restored(x, eps, t_next).contiguous()
        yield SamplingStep(i, len(steps), t, t_next, x, space.preview(x_hat, frames), losses)


def _guide(
    space: Space, loss: Loss, aids: Aids, x: Tensor, x_hat: Tensor, t: int, i: int
) -> tuple[Tensor, dict[str, Tensor], Tensor]:
    """Return −∇L with respect to x_t, the mean of each loss, and x̂ decoded to frames."""
    schedule, frames = space.prior.schedule, space.for_losses(x_hat)
    x_t = frames if space.prior.is_latent else x  # a noisy latent is not decoded
    # f_v sees √(1 − ᾱ_t) x̂ + (1 − √(1 − ᾱ_t)) x_t
    sigma = math.sqrt(1 - schedule.abar(t))
    x_in = sigma * frames + (1 - sigma) * x_t
    context = GuidanceContext(x_t, frames, x_in, t, schedule.num_timesteps, aids.generator(i))
    gradient, losses = aids.gradient(loss, context, x, i)
    means = {name: each.detach().mean() for name, each in losses.items()}
    return -gradient, means, frames.detach()
