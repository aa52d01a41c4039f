"""Time the diffusion network."""

import time

import torch

from soundini.paper.diffusion.denoiser import UNetDenoiser

TIMED_SIDE = 96
"""Side of the timed pictures in pixels, before it is rounded up to the network's stride."""
TIMED_FRAMES = 4
_TIMED_RUNS = 3


def time_network(denoiser: UNetDenoiser) -> tuple[float, int]:
    """Time the network without guidance, which adds about a third.

    Returns:
        Seconds per picture in the fastest of three runs, and the side of the square pictures in pixels.
    """
    device = next(denoiser.parameters()).device
    side = -(-TIMED_SIDE // denoiser.stride) * denoiser.stride
    frames = torch.zeros(TIMED_FRAMES, 3, side, side, device=device)
    durations = []
    with torch.no_grad():
        for _ in range(_TIMED_RUNS):
            start = time.perf_counter()
            float(denoiser.output(frames, 500).sum())  # reading the result waits for the device
            durations.append(time.perf_counter() - start)
    return min(durations) / TIMED_FRAMES, side
