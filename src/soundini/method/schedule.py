"""The noise schedule of a diffusion model, and the choice of a few of its timesteps. ``abar`` stands for ᾱ."""

import math
from collections.abc import Mapping
from dataclasses import dataclass

import torch
from torch import Tensor

CLEAN = -1
"""Timestep of a clean image, where ``alphas_cumprod`` is 1."""
_MAX_TIMESTEPS = 100_000
"""Published schedules have 1,000."""
_NO_SIGNAL = 2.0**-40
"""Replaces an abar of 0, so that samplers do not divide by zero."""


@dataclass(frozen=True)
class NoiseSchedule:
    """The forward process q(x_t | x_0) = N(sqrt(abar_t) x_0, (1 - abar_t) I), in discrete steps.

    Timesteps count from 0 (least noise) to ``num_timesteps - 1``. :data:`CLEAN` (-1) is the image itself.

    Args:
        alphas_cumprod: abar_t in (0, 1], decreasing, float64 ``[num_timesteps]``.
    """

    alphas_cumprod: Tensor

    def __post_init__(self) -> None:
        abar = self.alphas_cumprod
        if abar.dtype != torch.float64 or abar.ndim != 1:
            raise ValueError("alphas_cumprod must be a float64 vector")
        if not bool((abar > 0).all() and (abar <= 1).all() and (abar.diff() <= 0).all()):
            raise ValueError("alphas_cumprod must decrease within (0, 1]")

    @classmethod
    def from_diffusers(cls, config: Mapping[str, object]) -> NoiseSchedule:
        """Build the schedule of a diffusers ``scheduler_config.json``."""
        from diffusers import DDPMScheduler

        steps = config.get("num_train_timesteps")
        if steps is not None and not (isinstance(steps, int) and 0 < steps <= _MAX_TIMESTEPS):
            raise ValueError(f"num_train_timesteps is {steps}, not within 1 to {_MAX_TIMESTEPS}")
        keys = (
            *("num_train_timesteps", "beta_start", "beta_end", "beta_schedule"),
            *("trained_betas", "rescale_betas_zero_snr"),
        )
        scheduler = DDPMScheduler(**{k: config[k] for k in keys if config.get(k) is not None})  # type: ignore[arg-type]
        # computed again in float64, because diffusers' float32 product has relative errors up to 1.7e-4 in 1 - abar_t
        abar = torch.cumprod(1.0 - scheduler.betas.double(), 0)
        return cls(abar.clamp_min(_NO_SIGNAL) if config.get("rescale_betas_zero_snr") else abar)

    @classmethod
    def cosine(cls, num_timesteps: int = 1000) -> NoiseSchedule:
        """Build the cosine schedule (Nichol & Dhariwal 2021, eq. 17), without importing diffusers."""
        levels = torch.linspace(0, 1, num_timesteps + 1, dtype=torch.float64)
        signal = torch.cos((levels + 0.008) / 1.008 * math.pi / 2).square()
        return cls(torch.cumprod((signal[1:] / signal[:-1]).clamp_min(0.001), 0))

    @property
    def num_timesteps(self) -> int:
        return len(self.alphas_cumprod)

    def abar(self, t: int) -> float:
        """Return abar_t, which is 1 for :data:`CLEAN`."""
        return 1.0 if t == CLEAN else float(self.alphas_cumprod[t])

    def span(self, level: float, last_level: float) -> tuple[int, int]:
        """Convert a first and a last noise level, each from 0 to 1, to timesteps. The second lies below the first."""
        start = max(1, round(level * self.num_timesteps))
        return start, min(round(last_level * self.num_timesteps), start - 1)

    def nearest(self, abar: float, timesteps: list[int]) -> int:
        """Choose among ``timesteps`` the one whose mix of signal and noise is nearest to ``abar``."""
        distances = self.alphas_cumprod[timesteps].sqrt().acos() - math.acos(math.sqrt(abar))
        return timesteps[int(distances.abs().argmin())]

    def q_sample(self, x_start: Tensor, eps: Tensor, t: int) -> Tensor:
        """Return sqrt(abar_t) x_0 + sqrt(1 - abar_t) eps."""
        abar = self.abar(t)
        return math.sqrt(abar) * x_start + math.sqrt(1.0 - abar) * eps


def respace(num_timesteps: int, steps: int) -> list[int]:
    """Choose ``steps`` evenly spaced timesteps, including both ends.

    Step i is round(i (T - 1) / (steps - 1)), as in guided-diffusion's ``space_timesteps`` with one section.
    """
    if not 1 <= steps <= num_timesteps:
        raise ValueError(f"steps must be within 1..{num_timesteps}, got {steps}")
    if steps == 1:
        return [num_timesteps - 1]
    return [round(i * (num_timesteps - 1) / (steps - 1)) for i in range(steps)]
