"""A sampler that takes no steps, because its material is known."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields
from functools import cached_property

import numpy as np
import torch
from torch import Tensor

from soundini.paper.sampling.latent import Sampled
from soundini.paper.sampling.painting import MaterialSampler, Painter
from soundini.paper.sampling.plan import Window
from soundini.paper.sampling.sampler import Sampler, Steps, WindowEditor

_KEYFRAME_SECONDS = 1.2
"""Time in which a material changes from one of its keyframes into the next."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Repainting(MaterialSampler):
    """Paints all shots with one material, which runs to and fro through its keyframes.

    Args:
        latents: of the keyframes, ``[K, 3, h, w]``.
    """

    latents: Tensor

    @classmethod
    def of(cls, sampler: Sampler, latents: np.ndarray) -> Repainting:
        planned = {field.name: getattr(sampler, field.name) for field in fields(sampler)}
        return cls(**planned, latents=torch.from_numpy(latents).to(sampler.pack.device))

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        return ()

    def editor(self, steps: Steps) -> WindowEditor:
        return _Repainter(self, steps).edit

    def latent_at(self, row: int) -> Tensor:
        """Return the latent of a frame. It depends on the frame's time alone, however the windows are planned."""
        last = len(self.latents) - 1
        place = abs(
            (float(self.cues.times[row]) / _KEYFRAME_SECONDS + last) % (2 * last or 1) - last
        )
        before = min(int(place), last)
        return torch.lerp(self.latents[before], self.latents[min(before + 1, last)], place - before)


class _Repainter(Painter):
    def __init__(self, sampler: Repainting, steps: Steps) -> None:
        super().__init__(sampler, steps)
        self._latent_at = sampler.latent_at

    def materials(
        self, window: Window, result: np.ndarray, carried: list[Sampled]
    ) -> list[Sampled]:
        return [Sampled(row, self._latent_at(row)) for row in window.sampled_rows]
