"""Check the claims of the paper for ``soundini benchmark paper``, and write the page with the results.

Each claim compares two *variants*, which are ways to edit (see ``claim_edits.py``), on the same *cases*, which are clips with
their sounds (see ``claim_cases.py``). The *plain loop* is the published method, and the *aided loop* adds our temporal aids.
"""

import math
import statistics
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from scipy import stats

from soundini.base.files import write_atomically
from soundini.base.resize import fit_within
from soundini_lab.claim_edits import AIDED, BASELINES, PLAIN, VARIANTS, Results, stored_frames
from soundini_lab.claim_votes import vote_table
from soundini_lab.report import markdown_table, write_sheet
from soundini_lab.runs import Metrics, machine
from soundini_lab.steadiness import measure_film

HEADER = ["claim", "measure", "ours", "control", "difference", "films differ by", "named", "holds"]
MIN_VISIBLE_CHANGE = 2.0
"""Minimum mean difference in grey levels for two edits to look different."""
MIN_RECOGNISED_SHARE = 1 / 3
"""Minimum fraction of edited frames that SigLIP must classify correctly for a claim about content to hold. It chooses among nine
classes, or thirteen in the scenario ``other``."""
LEGEND = f"""These are means over all cases, with the 95 % interval of their paired differences. A claim is unclear if that
includes 0. It has no visible effect if the films, or two measures in grey levels, differ by less than {MIN_VISIBLE_CHANGE:g}.
A claim about what the films show is not recognised if SigLIP names less than {MIN_RECOGNISED_SHARE:.2f} of our frames."""
FILM_LEGEND = """Steadiness is the correlation of neighbouring frames' detail along the video's own flow, and a frozen image gets
1. Motion is the distance between that flow and the source's, in pixels a second, so flicker counts as motion. Detail is the mean
local contrast in grey levels. The CLIP score is the cosine between the region and a sentence about the sound, and the CLIP
consistency that between neighbouring frames."""
VOTES_LEGEND = """`edits/pairs` shows two edits in each picture, in random order and without names. Let somebody choose the more
realistic one, and write a line such as `PICTURE,above` (or `below` or `tie`) for each into `edits/votes.csv`. Then run the
command again."""
METRICS = {
    "probability": "SigLIP's probability",
    "named": "share that SigLIP names",
    "last_change": "change of the region",
    "outside": "change outside the region",
    "warp": "warp error",
    "steadiness": "steadiness",
    "motion": "motion",
    "loud_motion": "motion",
    "detail": "detail",
    "clip": "CLIP score",
    "consistency": "CLIP consistency",
}
PARTS = {
    "a steady sound": AIDED,
    "a sound that swells": "swelling",
    "a sound that pushes": "pushing",
    "a change between fire and waves": "changing",
    "a fresh pair of sounds": "fresh pair",
    "a whole frame under water": "whole frame",
    "other sounds": "other sound",
}
"""For each part of the test, a representative variant. All variants of a part have the same sounds."""
_IN_GREY_LEVELS = ("last_change", "outside")
_CONTENT_METRICS = ("probability", "named", "clip")
_MOTION_METRICS = ("steadiness", "motion", "detail")
_SHOWN_SIDE = 240


@dataclass(frozen=True)
class Claim:
    """A metric that should be larger (``sign`` 1) or smaller (-1) with one variant than with another.

    Args:
        other_metric: the metric of the variant ``other``, if it differs from ``metric``.
    """

    words: str
    metric: str
    ours: str
    other: str
    sign: int = 1
    other_metric: str = ""


CLAIMS = (
    *(
        Claim("L_SG makes the region show the sound", metric, AIDED, f"{AIDED} without L_SG")
        for metric in ("probability", "named")
    ),
    Claim("the plain loop shows the sound", "probability", PLAIN, "source"),
    Claim("a louder sound gives more", "last_change", "swelling", "swelling", 1, "first_change"),
    Claim(
        "the picture moves with its sound", "loud_motion", "pushing", "pushing", 1, "soft_motion"
    ),
    *(
        Claim(words, "probability", variant, variant, 1, "swapped")
        for words, variant in (
            ("the picture follows a changing sound", "changing"),
            ("it follows with the true classes", "changing with the true classes"),
            ("the picture follows a fresh pair of sounds", "fresh pair"),
            ("it follows that pair with the true classes", "fresh pair with the true classes"),
        )
    ),
    Claim("L_DSG helps it to follow", "probability", "changing", "changing without L_DSG"),
    Claim("L_DSG helps with a fresh pair", "probability", "fresh pair", "fresh pair without L_DSG"),
    *(
        Claim(f"L_flow steadies the {loop}", metric, loop, f"{loop} without L_flow", sign)
        for loop in (PLAIN, AIDED)
        for metric, sign in (("warp", -1), ("steadiness", 1))
    ),
    Claim("our temporal aids steady the loop", "steadiness", AIDED, PLAIN),
    Claim("L_back keeps the background", "outside", AIDED, f"{AIDED} without L_back", -1),
    Claim("the loop puts a whole frame under water", "probability", "whole frame", "whole source"),
    Claim("L_SG adds to that edit", "probability", "whole frame", "whole frame without L_SG"),
    Claim("an edit of a file does so", "probability", "whole frame of a file", "whole source"),
    *(
        Claim(words, "probability", variant, "world's source")
        for words, variant in (
            ("the loop makes a whole frame a fire, a sea or a storm", "world by the loop"),
            ("an edit of a file makes that world", "world of a file"),
        )
    ),
    Claim("other sounds are shown too", "probability", "other sound", "other source"),
    Claim("L_SG adds to those edits", "probability", "other sound", "other sound without L_SG"),
    *(
        Claim(f"the plain loop beats {baseline}", metric, PLAIN, baseline)
        for baseline in BASELINES
        for metric in ("clip", "consistency")
    ),
)


def paired_difference(ours: Sequence[float], others: Sequence[float]) -> tuple[float, float]:
    """Return the mean difference of at least two pairs, and half of its 95 % confidence interval."""
    differences = [a - b for a, b in zip(ours, others, strict=True)]
    quantile = float(stats.t.ppf(0.975, len(differences) - 1))
    error = statistics.stdev(differences) / math.sqrt(len(differences))
    return statistics.fmean(differences), quantile * error


def verdict(
    difference: float, uncertainty: float, visible: float = math.inf, named: float = 1
) -> str:
    """Judge a claim by a difference that should be positive.

    Args:
        visible: how far the compared edits differ, in grey levels.
        named: fraction of the frames of the variant ``ours`` that SigLIP classifies correctly.
    """
    if visible < MIN_VISIBLE_CHANGE:
        return "no visible effect"
    if difference < -uncertainty:
        return "**no**"
    if named < MIN_RECOGNISED_SHARE:
        return "not recognised"
    return "yes" if difference > uncertainty else "unclear"


def table(results: Results, folder: Path) -> list[list[str]]:
    """Make a row for each claim that has at least two cases."""
    rows = [HEADER]
    for claim in CLAIMS:
        edits, controls = _figures_of(results, claim.ours), _figures_of(results, claim.other)
        if len(edits) < 2:
            continue
        named = statistics.fmean(each["named"] for each in edits)
        is_about_content = claim.metric in _CONTENT_METRICS
        ours = [each[claim.metric] for each in edits]
        others = [each[claim.other_metric or claim.metric] for each in controls]
        difference, uncertainty = paired_difference(ours, others)
        distance = math.inf if claim.other_metric else _distance(edits, controls, folder)
        visible = abs(difference) if claim.metric in _IN_GREY_LEVELS else distance
        digits = 3 if claim.metric in ("clip", "consistency", "outside") else 2
        cells = [
            claim.words,
            METRICS[claim.metric],
            f"{statistics.fmean(ours):.{digits}f}",
            f"{statistics.fmean(others):.{digits}f}",
            f"{difference:+.{digits}f} ± {uncertainty:.{digits}f}",
            "" if claim.other_metric else f"{distance:.1f}",
            f"{named:.2f}" if is_about_content else "",
            verdict(
                claim.sign * difference, uncertainty, visible, named if is_about_content else 1
            ),
        ]
        rows.append(cells)
    return rows


def _figures_of(results: Results, variant: str) -> list[Metrics]:
    return [figures for (_, name), figures in results.items() if name == variant]


def _distance(edits: list[Metrics], controls: list[Metrics], folder: Path) -> float:
    """Return the mean difference of two edits inside their regions, in grey levels."""
    stored = ((stored_frames(folder, each) for each in some) for some in (edits, controls))
    return statistics.fmean(
        cv2.absdiff(a["edited"], b["edited"])[a["region"]].mean()
        for a, b in zip(*stored, strict=True)
    )


def motion_table(results: Results, real: Mapping[str, tuple[np.ndarray, float]]) -> list[list[str]]:
    """Tabulate the motion and the steadiness of each method. A frozen video would have a motion of 0 and a steadiness of 1."""
    metrics = (*_MOTION_METRICS, "probability")
    rows = [["film", *(METRICS[metric] for metric in metrics)]]
    for name in (name for name, variant in VARIANTS.items() if variant.scenario == "steady"):
        means = (
            statistics.fmean(each[metric] for each in _figures_of(results, name))
            for metric in metrics
        )
        rows.append([name, *(f"{mean:.2f}" for mean in means)])
    for name, (frames, fps) in real.items():
        figures = measure_film(frames, frames[[0] * len(frames)], np.ones(frames.shape[:3]), fps)
        rows.append([f"real {name}", *(f"{figures[metric]:.2f}" for metric in _MOTION_METRICS), ""])
    return rows


def hearing_table(results: Results) -> list[list[str]]:
    """Count the misclassified sounds in each of :data:`PARTS`."""
    rows = [["part", "cases", "misheard"]]
    for part, variant in PARTS.items():
        if edits := _figures_of(results, variant):
            rows.append([part, str(len(edits)), str(sum(each["misheard"] for each in edits))])
    return rows


def case_table(results: Results, *names: str) -> list[list[str]]:
    """List the probabilities of some variants of one part, for each case that has them."""
    rows = [["clip", "sound", "misheard", *names]]
    for case in (case for case, name in results if name == names[0]):
        misheard = "yes" if results[case, names[0]]["misheard"] else ""
        shown = (f"{results[case, name]['probability']:.2f}" for name in names)
        sounds = " to ".join(dict.fromkeys(case.kinds(VARIANTS[names[0]].scenario)))
        rows.append([case.clip.name, sounds, misheard, *shown])
    return rows


def write_claims(
    results: Results,
    real: Mapping[str, tuple[np.ndarray, float]],
    folder: Path,
    command: str,
    page: Path,
) -> None:
    """Write the tables, and a contact sheet of the first case from the frames that are stored in ``folder``."""
    rows, variants = [], dict.fromkeys(name for _, name in results)
    for name in variants:
        frames = stored_frames(folder, _figures_of(results, name)[0])["edited"]
        rows.append((textwrap.fill(name, 18), [fit_within(frame, _SHOWN_SIDE) for frame in frames]))
    about = f"{len(_figures_of(results, AIDED))} cases, in {len(variants)} variants"
    write_sheet(page.with_suffix(".png"), rows)
    parts = [
        "# The paper's claims",
        f"Written by `{command}`: {about}, on {machine()}.",
        table(results, folder),
        LEGEND,
        hearing_table(results),
        motion_table(results, real),
        FILM_LEGEND,
        VOTES_LEGEND,
        vote_table(results, folder),
        "SigLIP's probability in each case:",
        case_table(results, "source", f"{AIDED} without L_SG", PLAIN, AIDED),
        case_table(results, "other source", "other sound without L_SG", "other sound"),
        case_table(results, "fresh pair", "fresh pair with the true classes"),
        case_table(results, "world by the loop", "world of a file"),
        f"![{page.stem}]({page.stem}.png)",
    ]
    texts = (part if isinstance(part, str) else markdown_table(part) for part in parts)
    write_atomically(page, "\n\n".join(texts) + "\n")
