"""The claims of the paper, each as a comparison of two ways to edit the same clips."""

import math
import statistics
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from soundini_lab.claim_cases import Case
from soundini_lab.claim_edits import BASELINES, FIRES, VARIANTS, WITHOUT
from soundini_lab.report import PictureSheet, write_page
from soundini_lab.runs import Figures, shown_pictures

Results = Mapping[tuple[Case, str], Figures]
STUDENT = (
    12.71,
    4.3,
    3.18,
    2.78,
    2.57,
    2.45,
    2.36,
    2.31,
    2.26,
    2.23,
    2.2,
    2.18,
    2.16,
    2.14,
    2.13,
    2.12,
)
"""The 97.5 % quantile of Student's t with 1, 2, 3 and more degrees of freedom. For even more, the last is a little too large."""
HEADER = ["claim", "measured", "with", "without", "difference", "holds"]
LEGEND = """Means over the cases, and the 95 % interval of their paired differences. "Without" is the edit without the loss, by a
steady sound, or by the other method. A claim is unclear if the interval includes 0."""
FIRE_LEGEND = """What each loss adds to a normal edit by the sound of fire: the figure with all losses, minus that without one.

The region in the first, middle and last frame of two cases:"""
METRICS = {
    "probability": "probability of what is heard, by SigLIP",
    "growth": "growth of the change from the first frame to the last, grey levels",
    "turn": "share of the probability that moves to the next sound",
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
    Claim("L_SG: the region shows what is heard", "probability", "soundini", "without L_SG"),
    Claim("a louder sound gives more", "growth", "swelling", "soundini"),
    Claim("the picture follows a sound that keeps changing", "turn", "changing", "soundini"),
    Claim("L_DSG helps it to follow", "turn", "changing", "changing without L_DSG"),
    Claim("L_flow lowers the warp error", "warp", "soundini", "without L_flow", -1),
    Claim("L_flow costs motion", "motion", "soundini", "without L_flow", -1),
    Claim("L_back keeps the background", "outside", "soundini", "without L_back", -1),
    *(
        Claim(f"it beats {baseline}", metric, "soundini", baseline)
        for baseline in BASELINES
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
        return "unclear"
    return "yes" if difference > 0 else "**no**"


def table(results: Results) -> list[list[str]]:
    cases = list(dict.fromkeys(case for case, _ in results))
    rows = [HEADER]
    for claim in CLAIMS:
        ours, others = (
            [results[case, name][claim.metric] for case in cases]
            for name in (claim.ours, claim.other)
        )
        difference, uncertainty = paired_difference(ours, others)
        digits = 3 if claim.metric in ("clip", "consistency", "outside") else 2
        cells = [
            claim.words,
            METRICS[claim.metric],
            f"{statistics.fmean(ours):.{digits}f}",
            f"{statistics.fmean(others):.{digits}f}",
            f"{difference:+.{digits}f} ± {uncertainty:.{digits}f}",
            verdict(claim.sign * difference, uncertainty),
        ]
        rows.append(cells)
    return rows


def fire_table(results: Results, folder: Path) -> list[list[str]]:
    cases = [case for case, name in results if name == "fire"]
    metrics = ("probability", "warp")
    rows = [["loss", "changes the region by, grey levels", *(METRICS[one] for one in metrics)]]
    for loss in WITHOUT:
        both = [
            [results[case, name] for case in cases] for name in ("fire", f"fire without {loss}")
        ]
        full, without = ([shown_pictures(folder, one)["edited"] for one in each] for each in both)
        cells = [loss, f"{np.abs(np.subtract(full, without, dtype=float)).mean():.1f}"]
        for metric in metrics:
            gain, uncertainty = paired_difference(*([one[metric] for one in each] for each in both))
            cells.append(f"{gain:+.2f} ± {uncertainty:.2f}")
        rows.append(cells)
    return rows


def write_claims(results: Results, folder: Path, command: str, page: Path) -> None:
    """Write the tables, and a sheet with the pictures that are stored in a folder."""
    cases = list(dict.fromkeys(case for case, _ in results))
    rows = []
    for name in VARIANTS | FIRES:
        stored = [shown_pictures(folder, results[case, name]) for case in cases[:2]]
        rows.append((textwrap.fill(name, 18), [frame for one in stored for frame in one["edited"]]))
    about = f"{len(cases)} cases, each edited in {len(VARIANTS)} ways"
    fires = fire_table(results, folder)
    parts = [table(results), LEGEND, fires, FIRE_LEGEND, PictureSheet(page.stem, rows)]
    write_page(page, "The paper's claims", command, about, parts)


def is_earlier_page(path: Path) -> bool:
    """Return whether a file is a table of a release up to 0.6, which did not name its command."""
    return path.is_file() and path.read_bytes().startswith(b"| claim | measured |")
