"""The motion of effects, as sampling sees it.

A frame's noise is carried along with the effect, and what is expected to stay coherent inside the mask moves with it.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.paper.diffusion.noise import FrameNoise, NoiseKind
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import inside, warp

if TYPE_CHECKING:
    from soundini.cues.sheet import Cues

CANVAS_SIZE = 3
"""Moving noise is drawn this many times as long as the frame, and then repeats."""


def carry_noise(noise: Tensor, fresh: Tensor, pairs: FlowPairs) -> Tensor:
    """Carry the first frame's noise along the flow, and fill what comes into view from ``fresh``, independent noise.

    Noise moves to the nearest pixel, because interpolation would lower its variance. Where the flow stretches the picture, a
    value is used only once: a prior takes repeated ones for streaks.

    Shape:
        ``noise``, ``fresh``: ``[T, 3, H, W]``; returns the same.
    """
    height, width = noise.shape[-2:]
    places = torch.arange(height * width, device=noise.device)
    carried = [noise[:1]]
    for i in range(len(noise) - 1):
        right, down = pairs.flow_bwd[i].round().long().flatten(1)
        rows = (places // width + down).clamp(0, height - 1)
        origins = rows * width + (places % width + right).clamp(0, width - 1)
        nobody = torch.full_like(places, height * width).float()
        takers = torch.where(pairs.visible_bwd[i].flatten() > 0.5, places.float(), nobody)
        is_first = nobody.scatter_reduce(0, origins, takers, "amin")[origins] == places
        moved = carried[-1].flatten(2)[..., origins].unflatten(2, (height, width))
        carried.append(torch.where(is_first.view(height, width), moved, fresh[i + 1 : i + 2]))
    return torch.cat(carried)


@dataclass(frozen=True, eq=False)
class EffectMotion:
    """The cues of a window as tensors, see :class:`soundini.cues.sheet.Cues`.

    Args:
        strikes: its ``onsets`` for each effect, ``[T, C]``; -1 for one that does not strike.
        since: its ``camera_since_onset``.
        left: its ``decay``.
    """

    names: tuple[str, ...]
    shares: Tensor
    positions: Tensor
    strikes: Tensor
    velocities: Tensor
    times: Tensor
    ages: Tensor
    camera: Tensor | None = None
    since: Tensor | None = None
    left: Tensor | None = None

    @classmethod
    def of_cues(cls, cues: Cues) -> EffectMotion:
        strikes = np.full(cues.shares.shape, -1)
        for column, effect in cues.effects.items():
            if effect.strikes:
                strikes[:, column] = cues.onsets

        def tensor(values: np.ndarray) -> Tensor:
            return torch.tensor(values, dtype=torch.float32)

        return cls(
            cues.names,
            tensor(cues.shares),
            tensor(cues.positions),
            torch.from_numpy(strikes),
            tensor(cues.velocities),
            tensor(cues.times),
            tensor(cues.ages),
            tensor(cues.camera),
            tensor(cues.camera_since_onset),
            tensor(cues.decay),
        )

    def of(self, frames: list[int] | slice) -> EffectMotion:
        """Select frames."""
        fields = ("shares", "positions", "strikes", "times", "ages", "camera", "since", "left")
        values = {name: getattr(self, name) for name in fields}
        return replace(self, **{name: v[frames] for name, v in values.items() if v is not None})

    def pixels(self, size: tuple[int, int], grid: int) -> Tensor:
        """Return positions ``[T, C, 2]`` in pixels of a window, rounded to the network's grid."""
        return (self.positions * size[0] / grid).round() * grid

    def steps(self, size: tuple[int, int], grid: int) -> Tensor:
        """Return the mean movement ``[T - 1, 2]`` of the effects between frames, in pixels."""
        moved = self.pixels(size, grid).diff(dim=0)
        shares = (self.shares[:-1] + self.shares[1:])[..., None] / 2
        return (shares * moved).sum(1)


def moving_noise(
    seed: int,
    frames: Sequence[int],
    size: tuple[int, int],
    motion: EffectMotion,
    kind: NoiseKind,
    period: float,
    grid: int = 1,
) -> Callable[[int], Tensor]:
    """Return a function that draws noise which moves with the effects of a window's frames.

    noise_i = sum over classes of sqrt(share) · (the class's own noise, shifted by its position). The draws are independent, so
    the variance stays one.

    Args:
        frames: indices of the window's frames in the video.
        motion: of these frames.
        kind: ``shared`` or ``evolving``, with its ``period``, see :class:`FrameNoise`.
        grid: see :meth:`EffectMotion.pixels`.

    Shape:
        draws are ``[len(frames), 3, H, W]``.
    """
    moved = motion.pixels(size, grid).round().long()
    canvas = CANVAS_SIZE * size[0], CANVAS_SIZE * size[1]

    def draw(stream: int) -> Tensor:
        total = torch.zeros(len(frames), 3, *size)
        for number, name in enumerate(motion.names):
            own = stable_seed(seed, *name.encode())
            share = motion.shares[:, number]
            for i in torch.nonzero(share).flatten().tolist():
                strike = int(motion.strikes[i, number])
                if strike >= 0:
                    noise = FrameNoise(own, (strike,), size, "independent")
                else:
                    noise = FrameNoise(own, (frames[i],), canvas, kind, period)
                right, down = moved[i, number].tolist()
                there = noise(stream)[0].roll((down, right), (-2, -1))
                total[i] += math.sqrt(float(share[i])) * there[:, : size[0], : size[1]]
        return total

    return draw


def pairs_of_effect(pairs: FlowPairs, mask: Tensor, steps: Tensor) -> FlowPairs:
    """Return the scene's flow plus the effect's own motion inside the mask.

    Only what is inside the mask in both frames counts as visible, since there is no effect elsewhere.

    Shape:
        ``mask``: ``[T, 1, H, W]``; ``steps``: ``[T - 1, 2]``, of as many pairs.
    """
    region = (mask > 0.5).to(mask.dtype)
    moved = steps.to(mask)[..., None, None]
    here = region[:-1]
    there = region[1:]
    forward = pairs.flow_fwd + here * moved
    backward = pairs.flow_bwd - there * moved
    return FlowPairs(
        forward,
        backward,
        pairs.visible_fwd * here * inside(forward) * warp(there, forward),
        pairs.visible_bwd * there * inside(backward) * warp(here, backward),
    )
