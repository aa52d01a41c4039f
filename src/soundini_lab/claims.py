"""The claims of the paper, each as a comparison of two ways to edit the same clips."""

import math
import random
import statistics
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini_lab.claim_cases import Case
from soundini_lab.claim_edits import BASELINES, FIRES, VARIANTS, WITHOUT
from soundini_lab.report import PictureSheet, write_page
from soundini_lab.runs import Figures, shown_pictures, write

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
HEADER = ["claim", "measured", "ours", "other", "difference", "holds", "heard rightly", "misheard"]
LEGEND = """Means over all cases, and the 95 % interval of their paired differences. A claim is unclear if that includes 0.
"Other" is the edit without the loss, the other frame, the source or the baseline. The last two columns give the difference, and
the number of cases, where the sounds were heard rightly and where one was not."""
FIRE_LEGEND = """What each loss adds to a normal edit by the sound of fire: the figure with all losses, minus that without one.

The edits of the first two cases:"""
PAIRS_LEGEND = """`edits/pairs` shows each edit beside that of each baseline, in random order and without names. Let somebody
choose the better row of each picture, and then look up the methods in `edits/pairs.csv`."""
METRICS = {
    "probability": "SigLIP's probability",
    "named": "share of frames that SigLIP names",
    "last_change": "change of the region, grey levels",
    "warp": "warp error, grey levels",
    "motion": "added motion, pixels a frame",
    "outside": "change outside the region, grey levels",
    "clip": "CLIP score",
    "consistency": "CLIP's cosine of the frames",
}
_SHOWN_SIDE = 240


@dataclass(frozen=True)
class Claim:
    """A metric that should be larger (``sign`` 1) or smaller (-1) with one variant than with another.

    Args:
        other_metric: what is measured of the other variant, if it is not ``metric``.
    """

    words: str
    metric: str
    ours: str
    other: str
    sign: int = 1
    other_metric: str = ""


CLAIMS = (
    *(
        Claim("L_SG makes the region show the sound", metric, "soundini", "without L_SG")
        for metric in ("probability", "named")
    ),
    Claim(
        "a louder sound gives more (by our rule, not by an encoder)",
        "last_change",
        "swelling",
        "swelling",
        other_metric="first_change",
    ),
    Claim(
        "the picture follows a changing sound",
        "probability",
        "changing",
        "changing",
        other_metric="swapped",
    ),
    Claim("L_DSG helps it to follow", "probability", "changing", "changing without L_DSG"),
    Claim("L_flow lowers the warp error", "warp", "soundini", "without L_flow", -1),
    Claim("L_flow costs motion", "motion", "soundini", "without L_flow", -1),
    Claim("L_back keeps the background", "outside", "soundini", "without L_back", -1),
    Claim("a whole frame can be edited", "probability", "whole frame", "source"),
    Claim("L_SG adds to that edit", "probability", "whole frame", "whole frame without L_SG"),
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
        ours = [results[case, claim.ours][claim.metric] for case in cases]
        others = [results[case, claim.other][claim.other_metric or claim.metric] for case in cases]
        pairs = np.transpose([ours, others])
        misheard = np.array([results[case, claim.ours]["misheard"] for case in cases], bool)
        difference, uncertainty = paired_difference(ours, others)
        digits = 3 if claim.metric in ("clip", "consistency", "outside") else 2
        cells = [
            claim.words,
            METRICS[claim.metric],
            f"{statistics.fmean(ours):.{digits}f}",
            f"{statistics.fmean(others):.{digits}f}",
            f"{difference:+.{digits}f} ± {uncertainty:.{digits}f}",
            verdict(claim.sign * difference, uncertainty),
            *(_summary(pairs[some], digits) for some in (~misheard, misheard)),
        ]
        rows.append(cells)
    return rows


def _summary(pairs: np.ndarray, digits: int) -> str:
    """Format the difference of some pairs, ``[count, 2]``, and their number."""
    if len(pairs) < 2:
        return f"too few ({len(pairs)})"
    difference, uncertainty = paired_difference(*pairs.T.tolist())
    return f"{difference:+.{digits}f} ± {uncertainty:.{digits}f} ({len(pairs)})"


def fire_table(results: Results, folder: Path) -> list[list[str]]:
    cases = [case for case, name in results if name == "fire"]
    metrics = ("probability", "warp")
    rows = [["loss", "changes the region by, grey levels", *(METRICS[one] for one in metrics)]]
    for loss in WITHOUT:
        both = [
            [results[case, name] for case in cases] for name in ("fire", f"fire without {loss}")
        ]
        pictures = ([shown_pictures(folder, one) for one in each] for each in both)
        changes = [
            np.abs(full["edited"] - without["edited"].astype(float))[full["region"]].mean()
            for full, without in zip(*pictures, strict=True)
        ]
        cells = [loss, f"{np.mean(changes):.1f}"]
        for metric in metrics:
            gain, uncertainty = paired_difference(*([one[metric] for one in each] for each in both))
            cells.append(f"{gain:+.2f} ± {uncertainty:.2f}")
        rows.append(cells)
    return rows


def write_blind_pairs(results: Results, folder: Path) -> None:
    """Write a picture of our edit and a baseline's for each case, and a list that says which is above."""
    chance = random.Random(0)
    pairs = [(case, name) for case, name in results if name in BASELINES]
    lines = ["picture,above,below"]
    for number, (case, baseline) in enumerate(chance.sample(pairs, len(pairs)), 1):
        names = chance.sample(["soundini", baseline], 2)
        edits = [shown_pictures(folder, results[case, name])["edited"] for name in names]
        picture = np.vstack([np.hstack(list(frames)) for frames in edits])
        file = f"{number:02}-{case.kinds[0]}.png"
        write(folder / "pairs" / file, cv2.imencode(".png", picture[..., ::-1])[1].tobytes())
        lines.append(",".join([file, *names]))
    write(folder / "pairs.csv", "\n".join(lines) + "\n")


def write_claims(results: Results, folder: Path, command: str, page: Path) -> None:
    """Write the tables, and a sheet with the pictures that are stored in a folder."""
    cases = list(dict.fromkeys(case for case, _ in results))
    rows = []
    for name in VARIANTS | FIRES:
        stored = [shown_pictures(folder, results[case, name]) for case in cases[:2]]
        frames = [fit_within(frame, _SHOWN_SIDE) for one in stored for frame in one["edited"]]
        rows.append((textwrap.fill(name, 18), frames))
    write_blind_pairs(results, folder)
    about = f"{len(cases)} cases, each edited in {len(VARIANTS)} ways"
    fires = fire_table(results, folder)
    parts = [
        table(results),
        LEGEND,
        PAIRS_LEGEND,
        fires,
        FIRE_LEGEND,
        PictureSheet(page.stem, rows),
    ]
    write_page(page, "The paper's claims", command, about, parts)


def is_earlier_page(path: Path) -> bool:
    """Return whether a file is a table of a release up to 0.6, which did not name its command."""
    return path.is_file() and path.read_bytes().startswith(b"| claim | measured |")
