"""Estimate how long an edit takes, before it begins."""

from __future__ import annotations

from typing import TYPE_CHECKING

from soundini.config.recipe import Recipe
from soundini.drawing.stream import DRAWING_SECONDS
from soundini.request.edit import is_sampled
from soundini.web.form import steps_of

if TYPE_CHECKING:
    from soundini.packs.files import Pack

DOWNLOAD_FACTOR = 1.2
PIXELS_SECONDS = 0.15
"""A frame of a download takes that factor more processor time than one that was played, and so much more for a million pixels."""
SAMPLING_SECONDS = 1.5e-5
"""Processor time of the embedded network for a pixel. It counts until the first edit that samples has loaded the network."""
MIN_FRAMES = 5
"""Shorter edits say little: most of their time goes into starting."""


class Pace:
    """Estimates how long edits take on this machine. Each finished edit corrects the next estimate."""

    def __init__(self, models: str) -> None:
        self._models = models
        self._pixel_seconds = 0.0
        self._threads = 0
        self._correction = 1.0
        self._played: tuple[float, float] | None = None

    def calibrate(self, pack: Pack) -> None:
        """Count the threads, and time the diffusion network on small squares if it is loaded."""
        from soundini.threads import thread_count

        if pack.has_prior and not self._pixel_seconds:
            from soundini.diffusion.timing import time_network

            seconds, side = time_network(pack.with_prior().denoiser)
            self._pixel_seconds = seconds / side**2
        self._threads = thread_count()

    def observe(self, seconds: float, processor_seconds: float) -> None:
        """Note how long a frame took to draw for playing. That shows what the effect costs, and how busy the machine is."""
        if processor_seconds > 0:
            if self._played is None:  # it corrected another estimate
                self._correction = 1.0
            self._played = seconds, processor_seconds

    def learn(self, recipe: Recipe, frames: int, pixels: int, seconds: float) -> None:
        """Correct the estimate by an uninterrupted edit."""
        expected = self.seconds(recipe, frames, pixels)
        if expected is not None and frames >= MIN_FRAMES:
            self._correction *= seconds / expected

    def seconds(self, recipe: Recipe, frames: int, pixels: int) -> float | None:
        """Estimate the seconds of an edit, or return None before the models are loaded.

        Args:
            frames: number of frames.
            pixels: of each frame.
        """
        if not self._threads:
            return None
        drawing = DRAWING_SECONDS * pixels / 1e6 / self._threads
        if self._played is not None:
            seconds, processor_seconds = self._played
            work = DOWNLOAD_FACTOR * processor_seconds + PIXELS_SECONDS * pixels / 1e6
            drawing = work * seconds / processor_seconds
        pixel_seconds = self._pixel_seconds or SAMPLING_SECONDS / self._threads
        sampling = pixel_seconds * _sampled_pixels(recipe) * is_sampled(recipe, self._models)
        return self._correction * frames * (drawing + sampling)


def _sampled_pixels(recipe: Recipe) -> float:
    """Return the pixels that pass the network for each frame, in all steps."""
    window = recipe.window
    overlapped = window.frames / max(1, window.frames - window.overlap)
    return steps_of(recipe) * recipe.region.size**2 * overlapped / window.stride
