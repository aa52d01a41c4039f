"""The claims of the paper, each as a comparison of two ways to edit the same clips."""

from __future__ import annotations

import math
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from soundini.base.resize import shrink
from soundini_lab.claim_edits import VARIANTS, Case, Examined

Results = Mapping[tuple[Case, str], Examined]
STUDENT = (12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26)
"""The 97.5 % quantile of Student's t with 1, 2, 3 and more degrees of freedom."""
PICTURE_SIZE = (320, 136)
HEADING = "| claim | measured | with | without | difference | holds |"
METRICS = {
    "shown": "probability of what is heard, by SigLIP",
    "growth": "rank correlation of loudness and likeness to what is heard",
    "turn": "share of the probability that moves to the second sound",
    "warp": "warp error, grey levels",
    "motion": "own motion, pixels a frame",
    "outside": "change outside the region, grey levels",
    "clip": "CLIP score",
    "consistency": "cosine of neighbouring frames, by CLIP",
}


@dataclass(frozen=True)
class Claim:
    """A metric that should be larger (``sign`` 1) or smaller (-1) with one variant than with another."""

    words: str
    metric: str
    ours: str
    other: str
    sign: int = 1


CLAIMS = (
    Claim("L_SG: the region shows what is heard", "shown", "soundini", "without L_SG"),
    Claim("L_SG: a whole frame can be edited", "shown", "whole frame", "whole frame without L_SG"),
    Claim("a louder sound gives more", "growth", "swelling", "soundini"),
    Claim("the picture follows a sound that turns", "turn", "turning", "soundini"),
    Claim("L_DSG helps it to follow", "turn", "turning", "turning without L_DSG"),
    Claim("L_flow lowers the warp error", "warp", "soundini", "without L_flow", -1),
    Claim("L_flow costs motion", "motion", "soundini", "without L_flow", -1),
    Claim("L_back keeps the background", "outside", "soundini", "without L_back", -1),
    *(
        Claim(f"it beats {baseline}", metric, "soundini", baseline)
        for baseline in ("Neural Layered Atlases", "Blended Diffusion", "VQGAN+CLIP")
        for metric in ("clip", "consistency")
    ),
)


def paired_difference(ours: Sequence[float], others: Sequence[float]) -> tuple[float, float]:
    """Return the mean difference of at least two pairs, and half of its 95 % confidence interval."""
    differences = [a - b for a, b in zip(ours, others, strict=True)]
    quantile = STUDENT[min(len(differences) - 2, len(STUDENT) - 1)]
    error = statistics.stdev(differences) / math.sqrt(len(differences))
    return statistics.fmean(differences), quantile * error


def verdict(difference: float, uncertainty: float) -> str:
    """Say whether a difference that should be positive is."""
    if abs(difference) <= uncertainty:
        return "**no**: within the uncertainty"
    return "yes" if difference > 0 else "**no**: the opposite"


def page(results: Results) -> str:
    """Write the table of the claims in Markdown."""
    cases = list(dict.fromkeys(case for case, _ in results))
    lines = [HEADING, "|---|---|---:|---:|---:|---|"]
    for claim in CLAIMS:
        ours, others = (
            [results[case, name].figures[claim.metric] for case in cases]
            for name in (claim.ours, claim.other)
        )
        difference, uncertainty = paired_difference(ours, others)
        digits = 3 if claim.metric in ("clip", "consistency") else 2
        cells = (
            claim.words,
            METRICS[claim.metric],
            f"{statistics.fmean(ours):.{digits}f}",
            f"{statistics.fmean(others):.{digits}f}",
            f"{difference:+.{digits}f} ± {uncertainty:.{digits}f}",
            verdict(claim.sign * difference, uncertainty),
        )
        lines.append(f"| {' | '.join(cells)} |")
    notes = (
        f"Means of {len(cases)} edits, and the 95 % interval of their paired differences. "
        '"Without" is the edit without the loss, by a steady sound, or by the other method.',
        "Each row of claims.png has the first, middle and last frame of two edits, in this order: "
        f"{', '.join(VARIANTS)}.",
    )
    return "\n\n".join(["\n".join(lines), *notes]) + "\n"


def is_own_page(path: Path) -> bool:
    """Return whether a file is a table that :func:`page` wrote."""
    return path.is_file() and path.read_bytes().startswith(HEADING.encode())


def pictures(results: Results) -> list[list[np.ndarray]]:
    """Return a row of frames for each variant, from the first two cases."""
    cases = list(dict.fromkeys(case for case, _ in results))[:2]
    return [
        [shrink(frame, PICTURE_SIZE) for case in cases for frame in results[case, name].frames]
        for name in VARIANTS
    ]
