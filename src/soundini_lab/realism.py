"""Measure how far the edited regions of a benchmark are from real photographs of what their sounds show.

``soundini benchmark --photographs`` reports these distances, KID and FID, on the features of an ImageNet network that guides no
edit. A *job* is one edit of the benchmark, and a *variant* is one of the methods or settings that it compares.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from soundini.errors import ConfigError
from soundini_lab.features import PooledFeatures
from soundini_lab.metrics import frechet_distance, kernel_distance
from soundini_lab.photographs import LabelledImages
from soundini_lab.report import spread_frames
from soundini_lab.suite import BenchmarkJob
from soundini_lab.suite_page import Table

_LABELS = {"thunderstorm": ("storm",), "river": ("waterfall",), "snow_wind": ("snow", "ice")}
"""The image labels of each sound class, where they differ from the class's name."""
_FRAMES_OF_EACH_JOB = 5
_HEAD_FEATURES = slice(1280)
_STRIDE_16_FEATURES = slice(1408, 1520)
_MIN_FID_IMAGES = 128
"""FID fits a covariance, which needs more images on both sides than the 112 features at stride 16."""


def photograph_distances(jobs: Sequence[BenchmarkJob], data: Path) -> list[Table]:
    """Compare each variant with the held-out photographs of a data folder. Jobs with a changing sound are left out."""
    network, images = PooledFeatures(), LabelledImages(data, side="held_out")
    jobs = [job for job in jobs if not job.recordings]
    real = {s: _real_features(network, images, s) for s in dict.fromkeys(x.sound for x in jobs)}
    edited = _edited_features(network, jobs)
    counts = {s: min(len(by[s]) for by in edited.values() if s in by) for s in real}

    def rows(
        distance: Callable[[Tensor, Tensor], float], part: slice, sounds: Sequence[str]
    ) -> list[list[str]]:
        table = [["", *sounds]]
        for variant, by in edited.items():
            pairs = [(by[s][:, part], real[s][:, part]) if s in by else None for s in sounds]
            table.append([variant, *(f"{distance(*p):.3f}" if p else "none" for p in pairs)])
        return table

    sizes = ["frames, photographs", *(f"{n}, {len(real[s])}" for s, n in counts.items())]
    kernel = Table(
        "Kernel distance to photographs (KID)",
        "Between edited regions and held-out photographs of the sound's class, on the features of an ImageNet network's head "
        "(EfficientNet-Lite0, not Inception). Comparable within a column.",
        [*rows(kernel_distance, _HEAD_FEATURES, list(real)), sizes],
    )
    if not (enough := [s for s, n in counts.items() if min(n, len(real[s])) >= _MIN_FID_IMAGES]):
        return [kernel]
    frechet = Table(
        "Fréchet distance to photographs (FID)",
        "The same on 112 features of that network (means of its channels at stride 16), for sounds with at least "
        f"{_MIN_FID_IMAGES} images on both sides. Not comparable with published values.",
        rows(frechet_distance, _STRIDE_16_FEATURES, enough),
    )
    return [kernel, frechet]


def _real_features(network: PooledFeatures, images: LabelledImages, sound: str) -> Tensor:
    labels = _LABELS.get(sound, (sound,))
    photographs = [image for label in labels for image in images.by_label.get(label, [])]
    if len(photographs) < 2:
        raise ConfigError(
            "images.csv has fewer than two held-out pictures of {sound}; add some", sound=sound
        )
    return torch.cat([network.region(x[None], np.ones((1, *x.shape[:2]))) for x in photographs])


def _edited_features(
    network: PooledFeatures, jobs: Sequence[BenchmarkJob]
) -> dict[str, dict[str, Tensor]]:
    """Compute the region's features in a few frames of each job, by variant and sound. The source is added as a variant."""
    parts: dict[str, dict[str, list[Tensor]]] = defaultdict(lambda: defaultdict(list))
    for job in jobs:
        source, masks = job.source_frames()
        spread = dict.fromkeys(spread_frames(len(source), _FRAMES_OF_EACH_JOB))
        chosen = [frame for frame in spread if masks[frame].any()]
        videos = {"source": source} if job.variant == jobs[0].variant else {}
        for variant, frames in (videos | {job.variant: job.edited_frames()}).items():
            parts[variant][job.sound].append(network.region(frames[chosen], masks[chosen]))
    return {variant: {s: torch.cat(x) for s, x in by.items()} for variant, by in parts.items()}
