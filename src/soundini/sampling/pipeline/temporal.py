"""The aids by which frames show one moving picture: they share noise, gradients and x̂ along the flow."""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs
from soundini.method.noise import FrameNoise
from soundini.models.flow.along import average_along, carry_noise
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.stages import PipelineStage
from soundini.sampling.pipeline.timeline import Timeline, per_frame
from soundini.sampling.pipeline.tunings import Tuning

_SMALL_REGION = 0.25
"""Share of the crop below which a gradient is scaled down. All of it falls on few pixels there, and would turn them to noise."""
_FLOW_REACH = 1 / 12
"""L_flow pulls a frame towards the neighbours within about this many seconds, and always towards the nearest."""
_FLOW_RATE = 5e-5
"""Size of the step on L_flow, for each unit of λ_flow."""
_SHARED_PULL = 3
"""Factor on the pull of a frame that the window before has sampled, since it cannot meet its neighbour halfway."""
_PATCH, _PEAK, _CHROMA = 0.05, 3.0, 0.4
"""For :func:`_even_out`: the size of a patch as a share of the side, the limit in deviations, and the colour that stays."""
_WIDE_PATCH, _RICH_CHROMA = 0.12, 0.6
"""The same for tunings with stages of their own. A whole flower or stone has to fit into a patch."""
_RIPPLE_BLUR = 0.6
_GRAIN, _GRAIN_BLUR = 0.025, 1.8
"""For clouds: the deviation of their grain, and its size in pixels."""


def guided_stride(tuning: Tuning, interval: float) -> int:
    """Return the stride of the frames whose gradient a step computes, given the seconds from one frame to the next."""
    return 1 + round(tuning.skipped / interval)


class TemporalAids:
    """The temporal aids of one stage.

    Args:
        motion: the flow of the edit at any size, or None if no aid needs it.
        like: the frames or the latents that are sampled.

    Attributes:
        pairs: that flow for the losses. They pull both ways, so it is also cut at onsets and after lightning.
    """

    def __init__(
        self,
        stage: PipelineStage,
        timeline: Timeline,
        motion: FlowPairs | None,
        seed: int,
        like: Tensor,
        seam: Seam,
    ) -> None:
        self.timeline, self.seam = timeline, seam
        self._stage, self._config = stage, stage.config
        shares_start = stage.config.shared_start and not stage.config.warped_noise
        frames = tuple(timeline.frames.tolist())
        self._noise = FrameNoise(seed, frames, like.shape[1:], shares_start, like.device)
        self._motion = self.pairs = None
        self._durations = timeline.sound.durations
        self._stride = guided_stride(timeline.tuning, self._durations.mean())
        self._shots = np.zeros(len(frames))
        self._is_break = timeline.is_onset[1:] | np.diff(timeline.flashes > 0)
        if motion:
            self._motion = motion.resized((like.shape[2], like.shape[3]))
            self._shots = motion.shots().numpy(force=True)
            self._is_break |= np.diff(self._shots) > 0
            # L_DSG has to see a fire turn into an explosion.
            explodes = timeline.shares["fire"][:-1] * timeline.shares["explosion"][1:] > 0
            of_frames = self._motion if like.shape[2:] == stage.size else motion.resized(stage.size)
            self.pairs = of_frames.cut(torch.from_numpy(self._is_break & ~explodes))

    def noise(self, stream: int) -> Tensor:
        """Draw noise for all frames. In the authors' code they share stream 0, and no other."""
        fresh = self._noise(stream)
        if not (self._motion and self._config.warped_noise):
            return fresh
        lifetimes = self.timeline.mix("lifetime") / self.timeline.pace
        correlations = np.exp(-self._durations[:-1] / lifetimes[1:])
        first = self.seam.replay(name := f"noise {stream}", fresh)
        return self.seam.record(
            name, carry_noise(first, fresh, self._motion, correlations.tolist())
        )

    def join_windows(self, x_hat: Tensor, step: int) -> Tensor:
        """Give a frame that the window before has sampled the x̂ that it had there."""
        return self.seam.record(name := f"x_hat {step}", self.seam.replay(name, x_hat))

    def choose_guided(self, step: int, m: Tensor) -> list[int] | None:
        """Choose the frames whose gradient a step computes, or None for all. They take turns between any two breaks."""
        if not (self._motion and self._config.share_gradient):
            return None
        is_edited = (m.amax((1, 2, 3)) > 0).numpy(force=True)
        breaks = np.flatnonzero(self._is_break | np.diff(is_edited)) + 1
        z, guided = self.timeline.targets.cpu(), []
        for run in np.split(np.arange(len(m)), breaks):
            if run[0] < self.seam.shared:  # it brings a gradient, which also serves its neighbour
                run = run[2:] if len(run) > 2 else run[1:]
            if not len(run):
                continue
            # L_DSG needs two frames.
            changes = bool((z[run[-1]] - z[run[0]]).norm() > self._config.min_change)
            longest = max(1, len(run) // (1 + changes))
            stride = min(self._stride, longest)
            # At a high frame rate, the next frame would see almost the same.
            turn = step * max(1, round(stride / 3)) % stride
            guided += [i for i in run[turn::stride].tolist() if is_edited[i]]
        if guided and self.seam.shared and (z[guided[0]] - z[0]).norm() > self._config.min_change:
            guided.insert(0, 0)  # for L_DSG across the seam
        return guided or None

    def share_gradient(
        self, gradient: Tensor, guided: list[int] | None, m: Tensor, step: int
    ) -> Tensor:
        """Give each frame the gradients of the guided frames around it. The second stage also evens them out."""
        if self._config.share_gradient:
            gradient = gradient * (m.mean((2, 3), keepdim=True) / _SMALL_REGION).clamp(max=1)
        if self._motion and guided:
            givers = [*range(self.seam.shared), *guided]
            weights = self._weights(self.timeline.mix("reach"), givers)
            if self.timeline.tuning.stages:  # or what stands still would change after each seam
                weights[:, : self.seam.shared] *= _SHARED_PULL
            gradient = self.seam.replay(name := f"gradient {step}", gradient)
            gradient = self.seam.record(
                name, average_along(gradient, self._motion, weights, m, norm=2)
            )
        if self._stage.is_exact and self._config.second_stage and self.timeline.tuning.stages:
            return _even_out(gradient, m, _WIDE_PATCH, _RICH_CHROMA)
        if self._stage.first:
            gradient = _even_out(gradient, m, _PATCH, _CHROMA) * per_frame(
                self.timeline.mix("detail"), gradient
            )
        return gradient

    def descend_flow(self, x_hat: Tensor, m: Tensor, ramp: float) -> Tensor:
        """Take a step of descent on L_flow: move each x̂ towards its warped neighbours, but never beyond them."""
        if not (self._motion and self._config.flow_on_xstart):
            return x_hat
        reach = np.maximum(_FLOW_REACH, self._durations)
        weights = self._weights(reach, list(range(len(m))))
        weights[:, : self.seam.shared] *= _SHARED_PULL
        neighbours = average_along(x_hat, self._motion, weights, m)
        rate = _FLOW_RATE * ramp * self._config.lambda_flow * self.timeline.mix("steadiness")
        return torch.lerp(x_hat, neighbours, m * per_frame(-np.expm1(-rate), m))

    def add_ripples(self, x_hat: Tensor, step: int) -> Tensor:
        """Give water and flames back some of the variance that the second stage's few steps lose, since x̂ is a mean."""
        stage, amounts = self._stage, self.timeline.mix("ripples")
        left = stage.stop - 1 - step
        if not (stage.first and left and amounts.any()):
            return x_hat
        grey = blurred(self.noise(-1 - step)[:, :1], _RIPPLE_BLUR)
        wide, tall = F.avg_pool2d(grey, (1, 5), 1, (0, 2)), F.avg_pool2d(grey, (5, 1), 1, (2, 0))
        shares = self.timeline.shares
        grey = grey.lerp(wide, per_frame(shares["water"], grey)).lerp(
            tall, per_frame(shares["fire"], grey)
        )
        share = (left / sum(range(len(stage.steps))) * 2) ** 0.5
        return x_hat + share * per_frame(amounts, grey) * grey / grey.std((2, 3), keepdim=True)

    def smooth_clouds(self, x_hat: Tensor, step: int) -> Tensor:
        """Remove the grain that the second stage leaves in a sky. Bolts, stars and edges stay sharp."""
        stage, sky = (
            self._stage,
            self.timeline.shares["thunderstorm"] + self.timeline.shares["soft"],
        )
        if not (stage.first and step == stage.stop - 1 and sky.any()):
            return x_hat
        mean = blurred(x_hat, _GRAIN_BLUR)
        variance = blurred((x_hat - mean).square().mean(1, keepdim=True), _GRAIN_BLUR)
        smooth = mean.lerp(x_hat, variance / (variance + _GRAIN**2))
        return x_hat.lerp(smooth, per_frame(sky, x_hat))

    def _weights(self, reach: np.ndarray, givers: list[int]) -> Tensor:
        """Return how much frame i takes from frame j, ``[N, N]``: nothing from beyond the next onset, nor from a past bolt."""
        timeline, frames = self.timeline, np.arange(len(reach))
        times = self._durations.cumsum() - self._durations
        seconds = np.abs(times - times[:, None]).round(9)
        onsets, has_bolt = timeline.is_onset.cumsum(), timeline.flashes > 0
        allowed = np.isin(frames, givers) & (onsets <= onsets[:, None])
        allowed &= ~has_bolt | (has_bolt[:, None] & (onsets == onsets[:, None]))
        is_near = np.abs(frames - frames[:, None]) < self._stride
        allowed &= is_near | (seconds <= 2.5 * reach[:, None])
        allowed &= self._shots == self._shots[:, None]
        weights = allowed * np.exp(-0.5 * (seconds / reach[:, None]) ** 2)
        return torch.from_numpy(weights / weights.max(1, keepdims=True).clip(1e-9)).float()


def _even_out(gradient: Tensor, m: Tensor, patch: float, chroma: float) -> Tensor:
    """Spread a gradient's energy over the region. A few small views would burn coloured spots into it, and miss the rest."""
    gradient = m * gradient.mean(1, keepdim=True).lerp(gradient, chroma)
    energy = gradient.square().mean(1, keepdim=True) + 1e-20
    usual = energy.sum((2, 3), keepdim=True) / m.sum((2, 3), keepdim=True).clamp_min(1)
    local = blurred(energy, patch * m[0].numel() ** 0.5) + 0.1 * usual
    return usual.sqrt() * (gradient / local.sqrt()).clamp(-_PEAK, _PEAK)
