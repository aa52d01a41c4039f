"""Combine a denoiser and a list of weighted terms into a guided denoiser."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import repeat
from typing import Any, Literal, NamedTuple

import torch
from torch import Tensor
from torch.utils.checkpoint import checkpoint

from soundini.base.seeds import stable_seed
from soundini.paper.diffusion.prior import ClassLabel, Prediction, Prior
from soundini.paper.diffusion.secondary import SecondaryDenoiser
from soundini.paper.diffusion.transfer import send
from soundini.paper.guidance.context import GuidanceContext, GuidanceTerm

GradientMode = Literal["exact", "fast", "secondary"]
Rule = Literal["normalised", "tapered", "paper"]


@dataclass(frozen=True)
class WeightedTerm:
    """A guidance term and its weight, the paper's lambda."""

    weight: float
    term: GuidanceTerm


@dataclass(frozen=True)
class HeldFrames:
    """Frames that are not changed and need no network evaluation.

    Args:
        free: true for frames that are not held. It is on the CPU, so that reading it does not wait for the device.

    Shape:
        ``x_start``: ``[T, 3, H, W]``; ``free``: ``[T]``, boolean.
    """

    x_start: Tensor
    free: Tensor


class Decoded(NamedTuple):
    """What a latent decodes to.

    Args:
        frames: in [-1, 1].
        seen: what the image encoder sees of them.
    """

    frames: Tensor
    seen: Tensor


@dataclass
class GuidedDenoiser:
    """Adds the gradient of weighted terms to a prediction, as ``Prediction.score_shift``.

    Every step takes one forward pass of the network. The gradient has three modes. ``exact`` needs a backward pass. ``fast``
    treats the network's output as constant and needs none. ``secondary`` computes the terms and their gradient from the estimate
    of a small denoiser, while the large network still predicts the step. A frame whose gradient is not finite gets no guidance.

    Rules:
        ``paper``: shift = -grad L, so an ancestral sampler's mean moves by variance · grad (Dhariwal & Nichol 2021).
        ``normalised``: shift = -s / sqrt(1 - abar) · g / rms(g), so eps moves by ``strength`` standard deviations. This does
        not depend on the model, the resolution, or a common factor of the weights.
        ``tapered``: the same times sqrt(abar), so that the noisiest steps leave no harsh contrast. The image encoder sees the
        predicted clean frames alone.

    Args:
        terms: guidance terms. Those with weight 0 are not computed.
        strength: the size of the shift, unless the rule is ``paper``. One number, or one for each frame.
        guide_from: highest timestep with guidance.
        guide_until: lowest timestep with guidance. Below it, the denoiser removes the remaining noise alone.
        clamp: limit for |g| / rms(g) of a pixel.
        roi: region in which rms(g) is measured, ``[T, 1, H, W]``.
        chunk: frames per network pass, 0 for all. With ``exact``, smaller chunks are recomputed for the backward pass.
        seed: seed of the terms' random choices.
        held: frames that are not changed, or None.
        class_label: label for a class-conditional denoiser, see :meth:`Prior.class_labels`.
        condition: embedding of each frame's sound or prompt for a denoiser that takes them, or None.
        seen: source and mask for a denoiser that sees them, from :meth:`Prior.see`, or None to withhold them.
        smooth: function that is applied to the gradient before it is normalised. An average along the flow makes all frames of
            a scene change alike.
        calls: number of earlier steps, on which the terms' random choices depend.
        secondary: the small denoiser for ``secondary`` mode.
        decode: for a denoiser of latents, decodes a clean one. It is differentiable, and may draw from the step's generator.
    """

    denoiser: Prior
    terms: Sequence[WeightedTerm]
    strength: Tensor | float = 1.0
    rule: Rule = "normalised"
    gradient: GradientMode = "exact"
    guide_from: int = 10**9
    guide_until: int = 0
    clamp: float = 4.0
    roi: Tensor | None = None
    chunk: int = 0
    seed: int = 0
    held: HeldFrames | None = None
    class_label: ClassLabel = "random"
    condition: Tensor | None = None
    seen: Tensor | None = None
    smooth: Callable[[Tensor], Tensor] | None = None
    calls: int = 0
    secondary: SecondaryDenoiser | None = None
    decode: Callable[[Tensor, torch.Generator], Decoded] | None = None

    def __call__(self, x: Tensor, t: int) -> Prediction:
        """Predict for frames at timestep ``t``, with guidance."""
        self.calls += 1
        active = [w for w in self.terms if w.weight != 0]
        generator = torch.Generator().manual_seed(stable_seed(self.seed, self.calls))
        if not active or not self.guide_until <= t <= self.guide_from:
            with torch.no_grad():
                prediction = self._interpret(x, t, self._output(x, t))
                if self.decode is None:
                    return prediction
                return replace(
                    prediction, decoded=self.decode(prediction.pred_xstart, generator).frames
                )
        exact = self.gradient == "exact"
        x_leaf = x.detach().requires_grad_()
        with torch.set_grad_enabled(exact):
            output = self._output(x_leaf, t)
        with torch.enable_grad():
            prediction = self._interpret(x_leaf, t, output)
            xstart = prediction.pred_xstart
            if self.gradient == "secondary":
                assert self.secondary is not None
                xstart = self._hold(self.secondary(x_leaf, self.denoiser.schedule.abar(t)))
            context = self._context(x_leaf, xstart, t, generator)
            total, diagnostics = total_loss(active, context)
            (gradient,) = torch.autograd.grad(total, x_leaf)
        finite = torch.isfinite(gradient).all(dim=(1, 2, 3), keepdim=True)
        return Prediction(
            eps=prediction.eps.detach(),
            pred_xstart=prediction.pred_xstart.detach(),
            variance_mix=None
            if prediction.variance_mix is None
            else prediction.variance_mix.detach(),
            score_shift=self._shift(torch.where(finite, gradient, 0), t),
            diagnostics=diagnostics,
            decoded=None if self.decode is None else context.pred_xstart.detach(),
            lost_guidance=self._lost_all(finite.flatten()),
        )

    def _lost_all(self, finite: Tensor) -> Tensor:
        """Return whether the gradient was dropped for every frame that is not held."""
        kept = finite if self.held is None else finite & send(self.held.free, finite.device)
        return ~(finite.all() | kept.any())

    def _interpret(self, x: Tensor, t: int, output: Tensor) -> Prediction:
        prediction = self.denoiser.interpret(x, t, output)
        return replace(prediction, pred_xstart=self._hold(prediction.pred_xstart))

    def _hold(self, xstart: Tensor) -> Tensor:
        """Replace the estimates of held frames with the frames."""
        if self.held is None:
            return xstart
        free = send(self.held.free, xstart.device).view(-1, 1, 1, 1)
        return torch.where(free, xstart, self.held.x_start)

    def _output(self, x: Tensor, t: int) -> Tensor:
        """Run the network on the free frames. Others get zeros."""
        condition = self._condition(len(x), t)
        if self.held is None or bool(self.held.free.all()):
            return self._network(x, t, condition, self.seen)
        free = torch.nonzero(self.held.free).flatten()
        if len(free) == 0:
            return torch.zeros_like(x)
        free = send(free, x.device)
        out = self._network(x[free], t, _rows(condition, free), _rows(self.seen, free))
        return out.new_zeros(len(x), *out.shape[1:]).index_copy(0, free, out)

    def _condition(self, count: int, t: int) -> Tensor | None:
        """Return the class label or the embedding of each frame."""
        if self.denoiser.num_classes is None:
            return self.condition
        return self.denoiser.class_labels(count, t, self.class_label, self.seed)

    def _network(self, x: Tensor, t: int, condition: Tensor | None, seen: Tensor | None) -> Tensor:
        size = self.chunk or len(x)
        output: Callable[..., Any] = self.denoiser.output
        if size >= len(x):
            return output(x, t, condition, seen)
        if torch.is_grad_enabled():
            output = partial(checkpoint, output, use_reentrant=False)
        splits = (repeat(None) if each is None else each.split(size) for each in (condition, seen))
        chunks = zip(x.split(size), *splits, strict=False)
        return torch.cat([output(part, t, label, view) for part, label, view in chunks])

    def _context(
        self, x: Tensor, xstart: Tensor, t: int, generator: torch.Generator
    ) -> GuidanceContext:
        if self.decode is None:
            fraction = math.sqrt(1.0 - self.denoiser.schedule.abar(t))
            x_in = xstart if self.rule == "tapered" else fraction * xstart + (1 - fraction) * x
        else:  # no noisy frames belong to a noisy latent
            xstart, x_in = self.decode(xstart, generator)
            x = xstart
        return GuidanceContext(
            x=x,
            pred_xstart=xstart,
            x_in=x_in,
            t=t,
            num_timesteps=self.denoiser.schedule.num_timesteps,
            generator=generator,
        )

    def _shift(self, gradient: Tensor, t: int) -> Tensor:
        """Turn the gradient of the loss into ``Prediction.score_shift``, by the chosen rule."""
        if self.smooth is not None:
            gradient = self.smooth(gradient)
        if self.rule == "paper":
            return -gradient
        square = gradient.square()
        if self.roi is None:
            mean_square = square.mean((1, 2, 3), keepdim=True)
        else:
            area = self.roi.sum((1, 2, 3), keepdim=True) * gradient.shape[1]
            mean_square = (square * self.roi).sum((1, 2, 3), keepdim=True) / area.clamp_min(1)
        unit = (gradient / (mean_square.sqrt() + 1e-12)).clamp(-self.clamp, self.clamp)
        strength = torch.as_tensor(self.strength, dtype=unit.dtype, device=unit.device)
        scale = strength.view(-1, 1, 1, 1)
        abar = self.denoiser.schedule.abar(t)
        if self.rule == "tapered":
            scale = scale * math.sqrt(abar)
        return -scale / math.sqrt(1.0 - abar) * unit


def total_loss(
    terms: Sequence[WeightedTerm], context: GuidanceContext
) -> tuple[Tensor, dict[str, Tensor]]:
    """Return the weighted sum of the terms, and the mean of each."""
    total = context.x.new_zeros(())
    diagnostics: dict[str, Tensor] = {}
    for weighted in terms:
        loss = weighted.term(context)
        diagnostics[weighted.term.name] = loss.detach().mean()
        # not a mean, so that a frame's gradient does not depend on the length of the window
        total = total + weighted.weight * loss.sum()
    return total, diagnostics


def _rows(tensor: Tensor | None, rows: Tensor) -> Tensor | None:
    return None if tensor is None else tensor[rows.to(tensor.device)]
