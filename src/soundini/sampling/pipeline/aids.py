"""Our *aids*: the heuristics that the pipeline adds at each hook of the denoising loop.

Most of them make the frames show one moving image, by sharing noise, gradients and the predicted clean frames x̂ along the
optical flow. Nothing is shared across a cut, or back across an onset of the sound. Each aid has a switch in the settings.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.aids import Aids
from soundini.method.context import GuidanceContext, Loss
from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs
from soundini.method.noise import frame_noise
from soundini.method.space import Space
from soundini.method.terms import WeightedTerm, weighted_sum
from soundini.models.flow.along import average_along, carry_noise
from soundini.models.geometry import binary
from soundini.sampling.pipeline.finite import FiniteGradients
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.stages import PipelineStage
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline, per_frame

_SMALL_REGION = 0.25
"""Gradients are scaled down in regions below this fraction of the crop. Concentrated on few pixels, they would cause noise."""
_FLOW_SECONDS = 1 / 12
"""L_flow pulls a frame towards the neighbours within about this time, and always towards the nearest."""
_FLOW_RATE = 5e-5
"""Step size of the descent on L_flow, per unit of λ_flow."""
_SEAM_WEIGHT = 3
"""Extra weight of the frame shared with the previous window. That frame is fixed, so it cannot meet its neighbour halfway."""
_MAX_DEVIATIONS = 3.0
"""Limit of an equalised gradient, in standard deviations."""
_RIPPLE_PIXELS = 0.6
_GRAIN_PIXELS = 1.8
_GRAIN_DEVIATION = 0.025


class StageAids(Aids):
    """The aids of one stage. The step index ``i`` restarts in each stage, while noise and seams are numbered across all stages.

    Args:
        start: the start images, at the size of the stage.
        motion: the flow that the edit follows, at any size, or None if no aid needs it.
        user_terms: a user's losses. They see every frame, and their gradient is not shared between frames.
        gradients: the gradient calculators for the paper's loss and for the user's.
    """

    def __init__(
        self,
        space: Space,
        seed: int,
        *,
        stage: PipelineStage,
        start: Start,
        network: BatchedPrior,
        motion: FlowPairs | None,
        seam: Seam,
        user_terms: Sequence[WeightedTerm],
        gradients: tuple[FiniteGradients, FiniteGradients],
    ) -> None:
        super().__init__(space, seed)
        self.stage, self.config, self.seam, self.user_terms = stage, stage.config, seam, user_terms
        self.timeline = timeline = start.timeline
        self._start_frames, self._mask = start.frames, binary(start.matte)
        self._network = network.conditioned(timeline, start.source, self._mask, stage.config)
        self._gradients, self._user_gradients = gradients
        self._stride = timeline.tuning.guided_stride(timeline.sound.durations.mean())
        self._shots = np.zeros(len(timeline.frames))
        # whether a pair of frames spans an onset, the beginning or the end of a bolt, or a cut
        self._is_break = timeline.is_onset[1:] | np.diff(timeline.flashes > 0)
        self._motion = self._loss_pairs = None
        if motion:
            height, width = space.source.shape[2:]
            self._motion = motion.resized((height, width))
            self._shots = motion.shots().numpy(force=True)
            self._is_break |= np.diff(self._shots) > 0
            # The losses pull both ways, so they must not cross a break. But L_DSG has to see a fire turn into an explosion.
            explodes = timeline.shares["fire"][:-1] * timeline.shares["explosion"][1:] > 0
            pairs = self._motion if (height, width) == stage.size else motion.resized(stage.size)
            self._loss_pairs = pairs.cut(torch.from_numpy(self._is_break & ~explodes))

    def noise(self, stream: int) -> Tensor:
        return self._draw_noise(2 * self.stage.first + stream)

    def start(self, eps: Tensor, t: int) -> Tensor:
        prior = self.space.prior
        if prior.is_latent and self.config.strength == 1 and not self.stage.first:
            return eps  # the noisiest step of Stable Diffusion still has some signal
        return prior.schedule.q_sample(prior.encode(self._start_frames), eps, t)

    def is_guided(self, i: int) -> bool:
        return self.stage.gains[i] > 0

    def run_prior(self, x: Tensor, t: int, i: int) -> Tensor:
        tracked = None if self.user_terms else self._choose_guided(i)
        x = x if self.stage.is_exact else x.detach()
        return self._network(x, t, self.seed, tracked, self.seam.shared)

    def before_losses(self, x_hat: Tensor, i: int) -> Tensor:
        """Replay the x̂ of the frame shared with the previous window, and record that of the last frame for the next."""
        name = f"x_hat {self.stage.first + i}"
        return self.seam.record(name, self.seam.replay(name, x_hat))

    def generator(self, i: int) -> torch.Generator:
        return super().generator(self.stage.first + i)

    def gradient(
        self, loss: Loss, context: GuidanceContext, x: Tensor, i: int
    ) -> tuple[Tensor, dict[str, Tensor]]:
        context = replace(context, guided=self._choose_guided(i), pairs=self._loss_pairs)
        total, losses = loss(context)
        gradient = self._gradients.of(total, x, retain_graph=bool(self.user_terms))
        gradient = self._equalise(self._share_gradient(gradient, context.guided, i))
        if self.user_terms:
            total, user_losses = weighted_sum(self.user_terms, context)
            gradient = gradient + self._user_gradients.of(total, x)
            losses |= user_losses
        limit = self.config.limit / math.sqrt(1 - self.space.prior.schedule.abar(context.t))
        return _limit_size(self.stage.gains[i] * gradient, self.space.mask, limit), losses

    def after_losses(self, x_hat: Tensor, t: int) -> Tensor:
        """Take a step of descent on L_flow: move each x̂ towards its warped neighbours, but never beyond them."""
        if not (self._motion and self.config.flow_on_xstart):
            return x_hat
        mask, T = self.space.mask, self.space.prior.schedule.num_timesteps
        seconds = np.maximum(_FLOW_SECONDS, self.timeline.sound.durations)
        weights = self._weigh_neighbours(seconds, range(len(mask)))
        weights[:, : self.seam.shared] *= _SEAM_WEIGHT
        neighbours = average_along(x_hat, self._motion, weights, mask)
        rate = _FLOW_RATE * ((T - t) / T) * self.config.lambda_flow * self.timeline.mix("flow_gain")
        return torch.lerp(x_hat, neighbours, mask * per_frame(-np.expm1(-rate), mask))

    def before_step(self, x_hat: Tensor, i: int) -> Tensor:
        if not self.stage.first:
            return x_hat
        if i + 1 < len(self.stage.steps):
            return self._add_ripples(x_hat, i)
        return smooth_clouds(x_hat, self.timeline)

    def _draw_noise(self, stream: int) -> Tensor:
        """Draw noise for all frames, and carry it along the flow if ``warped_noise`` is on."""
        config, timeline, like = self.config, self.timeline, self.space.source
        shares = config.shared_start and not config.warped_noise
        fresh = frame_noise(self.seed, stream, timeline.frames.tolist(), like, shares_start=shares)
        if not (self._motion and config.warped_noise):
            return fresh
        seconds = timeline.mix("noise_seconds") / timeline.pace
        correlations = np.exp(-timeline.sound.durations[:-1] / seconds[1:]).tolist()
        name = f"noise {stream}"
        carried = carry_noise(self.seam.replay(name, fresh), fresh, self._motion, correlations)
        return self.seam.record(name, carried)

    def _choose_guided(self, i: int) -> list[int] | None:
        """Choose the frames that get a gradient in step ``i``, or None for all. The choice rotates within each unbroken run."""
        if not (self._motion and self.config.share_gradient):
            return None
        is_edited = (self._mask.amax((1, 2, 3)) > 0).numpy(force=True)
        breaks = np.flatnonzero(self._is_break | np.diff(is_edited)) + 1
        targets, guided = self.timeline.targets.cpu(), []

        def differ(a: int, b: int) -> bool:
            return bool((targets[a] - targets[b]).norm() > self.config.min_change)

        for run in np.split(np.arange(len(is_edited)), breaks):
            if run[0] < self.seam.shared:  # the replayed gradient also serves the next frame
                run = run[2:] if len(run) > 2 else run[1:]
            if not len(run):
                continue
            min_guided = 2 if differ(run[-1], run[0]) else 1  # L_DSG needs two frames
            stride = min(self._stride, max(1, len(run) // min_guided))
            # Advance by a third of the stride per step. At a high frame rate, adjacent frames are almost the same.
            offset = (self.stage.first + i) * max(1, round(stride / 3)) % stride
            guided += [row for row in run[offset::stride].tolist() if is_edited[row]]
        if guided and self.seam.shared and differ(guided[0], 0):
            guided.insert(0, 0)  # for L_DSG across the seam
        return guided or None

    def _share_gradient(self, gradient: Tensor, guided: list[int] | None, i: int) -> Tensor:
        """Give each frame the gradients of the guided frames around it."""
        mask, shared = self.space.mask, self.seam.shared
        if self.config.share_gradient:
            gradient = gradient * (mask.mean((2, 3), keepdim=True) / _SMALL_REGION).clamp(max=1)
        if not (self._motion and guided):
            return gradient
        seconds = self.timeline.mix("gradient_seconds")
        weights = self._weigh_neighbours(seconds, [*range(shared), *guided])
        if self.timeline.tuning.stages:  # or flowers and stones would change after each seam
            weights[:, :shared] *= _SEAM_WEIGHT
        name = f"gradient {self.stage.first + i}"
        gradient = self.seam.replay(name, gradient)
        return self.seam.record(name, average_along(gradient, self._motion, weights, mask, norm=2))

    def _equalise(self, gradient: Tensor) -> Tensor:
        mask = self.space.mask
        if self.stage.is_exact and self.config.second_stage and self.timeline.tuning.stages:
            # A whole flower or stone has to fit into a patch.
            return _spread_energy(gradient, mask, patch=0.12, saturation=0.6)
        if self.stage.first:
            gains = per_frame(self.timeline.mix("detail_gain"), gradient)
            return _spread_energy(gradient, mask, patch=0.05, saturation=0.4) * gains
        return gradient

    def _add_ripples(self, x_hat: Tensor, i: int) -> Tensor:
        """Give water and flames back some of the variance that the second stage's few steps lose, since x̂ is a mean."""
        amounts, shares = self.timeline.mix("ripple_noise"), self.timeline.shares
        if not amounts.any():
            return x_hat
        grey = blurred(self._draw_noise(-1 - self.stage.first - i)[:, :1], _RIPPLE_PIXELS)
        wide, tall = F.avg_pool2d(grey, (1, 5), 1, (0, 2)), F.avg_pool2d(grey, (5, 1), 1, (2, 0))
        grey = grey.lerp(wide, per_frame(shares["water"], grey))
        grey = grey.lerp(tall, per_frame(shares["fire"], grey))
        count = len(self.stage.steps)
        weight = ((count - 1 - i) / sum(range(count)) * 2) ** 0.5  # early steps get the most
        return x_hat + weight * per_frame(amounts, grey) * grey / grey.std((2, 3), keepdim=True)

    def _weigh_neighbours(self, seconds: np.ndarray, sources: Sequence[int]) -> Tensor:
        """Return the weight of frame j for frame i, ``[N, N]``. It is 0 for frames past the next onset, or with an old bolt.

        Args:
            seconds: for each frame i, the standard deviation of the Gaussian over time.
            sources: the frames j that may have a weight.
        """
        timeline, frames = self.timeline, np.arange(len(seconds))
        times = timeline.sound.durations.cumsum() - timeline.sound.durations
        time_apart = np.abs(times - times[:, None]).round(9)
        onsets, has_bolt = timeline.is_onset.cumsum(), timeline.flashes > 0
        allowed = np.isin(frames, sources) & (onsets <= onsets[:, None])
        allowed &= ~has_bolt | (has_bolt[:, None] & (onsets == onsets[:, None]))
        is_near = np.abs(frames - frames[:, None]) < self._stride
        allowed &= is_near | (time_apart <= 2.5 * seconds[:, None])
        allowed &= self._shots == self._shots[:, None]
        weights = allowed * np.exp(-0.5 * (time_apart / seconds[:, None]) ** 2)
        return torch.from_numpy(weights / weights.max(1, keepdims=True).clip(1e-9)).float()


def smooth_clouds(x_hat: Tensor, timeline: Timeline) -> Tensor:
    """Remove the grain that the second stage leaves in a sky, by a Wiener filter. Bolts, stars and edges stay sharp."""
    sky = timeline.shares["thunderstorm"] + timeline.shares["soft"]
    if not sky.any():
        return x_hat
    mean = blurred(x_hat, _GRAIN_PIXELS)
    variance = blurred((x_hat - mean).square().mean(1, keepdim=True), _GRAIN_PIXELS)
    smooth = mean.lerp(x_hat, variance / (variance + _GRAIN_DEVIATION**2))
    return x_hat.lerp(smooth, per_frame(sky, x_hat))


def _spread_energy(gradient: Tensor, mask: Tensor, patch: float, saturation: float) -> Tensor:
    """Give each patch of the region an equally strong gradient. A few small views would leave coloured spots, and miss the rest.

    Args:
        patch: its size, as a share of the frame's side.
        saturation: the share of its colour that the gradient keeps.
    """
    gradient = mask * gradient.mean(1, keepdim=True).lerp(gradient, saturation)
    energy = gradient.square().mean(1, keepdim=True) + 1e-20
    mean = energy.sum((2, 3), keepdim=True) / mask.sum((2, 3), keepdim=True).clamp_min(1)
    local = blurred(energy, patch * mask[0].numel() ** 0.5) + 0.1 * mean
    return mean.sqrt() * (gradient / local.sqrt()).clamp(-_MAX_DEVIATIONS, _MAX_DEVIATIONS)


def _limit_size(gradient: Tensor, mask: Tensor, limit: float) -> Tensor:
    """Scale down each frame whose root mean square within its mask exceeds a limit, unless the limit is 0."""
    if not limit:
        return gradient
    energy = (mask * gradient.square()).mean(1, keepdim=True).sum((2, 3), keepdim=True)
    size = (energy / mask.sum((2, 3), keepdim=True).clamp_min(1)).sqrt()
    return gradient * (limit / size.clamp_min(limit))
