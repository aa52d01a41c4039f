"""Report on a finished benchmark suite: in a CSV file, in an HTML page with plots and videos, and in a Markdown page.

A *job* is one edit of the suite, and a *variant* is one of the methods or settings that it compares.
"""

import csv
import io
import json
import math
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import torch
from torch import Tensor

from soundini.base.files import make_parent_folder, write_atomically
from soundini.base.resize import fit_within
from soundini.scene.masks.shapes import overlay
from soundini_lab.metrics import I3D, bootstrap_interval, frechet_distance
from soundini_lab.report import data_url, markdown_table, render, spread_frames, write_sheet
from soundini_lab.runs import machine
from soundini_lab.suite import BenchmarkJob, Suite

if TYPE_CHECKING:
    from matplotlib.figure import Figure

_PAGE_IMAGES = Path("images", "benchmark")
_SHEET_FRAMES = 5
_SHEET_FRAME_SIDE = 160  # pixels

LEGEND = """\
Means over the jobs, with 95 % bootstrap intervals. The best value is bold. The judge is a public model (SigLIP) that compares
pictures with sentences and guides no edit. Its probability is that of the sound's class in the region; "likeness" is the cosine
with the sentences of the class, and "likeness follows loudness" the rank correlation between loudness and the likeness that the
edit adds. Warp errors are those of the edited frames along the source's flow, in units of [-1, 1]. "Moves on its own" is the
mean length of the edit's flow minus the source's in the region, in percent of the frame's shorter side; it includes flicker.
"Seam" is the change of the effect across a border of windows, divided by its change elsewhere, before encoding. Peak memory
includes models and libraries. The CLIP score is the paper's: the cosine between the region and a sentence about the sound.
Without that column, run `soundini weights fetch clip_vit_b32`, and then the benchmark again.

Do not compare methods by cosines in the joint space, because that space guided the edits. The same is true of the CLIP score if
CLIP guided them, as it does with the models of the paper, and of the perceptual distance outside unless `guidance.perceptual`
is `none`."""
"""Explanation of the table of variants."""

COLUMNS = (
    ("judge_rise", "rise of the judge's probability", 2, 1),
    ("judge_after", "judge's probability", 2, 1),
    ("likeness", "likeness to the sound's class", 3, 1),
    ("likeness_follows", "likeness follows loudness", 2, 1),
    ("warp_edited", "warp error, region", 4, -1),
    ("warp_edited_frame", "warp error, frame", 4, -1),
    ("motion", "moves on its own, %", 2, 0),
    ("neighbours", "neighbours alike", 4, 1),
    ("psnr_outside", "PSNR outside, dB", 1, 1),
    ("ssim_outside", "SSIM outside", 4, 1),
    ("lpips_outside", "LPIPS outside", 4, -1),
    ("imagenet_outside", "ImageNet distance outside", 4, -1),
    ("follows_loudness", "follows loudness", 2, 1),
    ("peaks_align", "peaks align", 2, 1),
    ("follows_turn", "follows the turn", 2, 1),
    ("seam", "seam", 2, 0),
    ("seam_border", "change across borders, grey levels", 2, 0),
    ("seam_elsewhere", "change elsewhere, grey levels", 2, 0),
    ("seconds", "seconds a job", 1, -1),
    ("evaluations", "evaluations a frame", 1, 0),
    ("memory", "peak memory, GiB", 2, -1),
    ("device_memory", "peak memory of tensors on the device, GiB", 2, -1),
    ("joint_before", "joint space, source", 3, 0),
    ("joint_after", "joint space, edited", 3, 0),
    ("clip_before", "CLIP score, source", 3, 0),
    ("clip_after", "CLIP score, edited", 3, 1),
)
"""(name in :attr:`.suite.BenchmarkJob.row`, title, digits, direction).

The direction is 1 if larger values are better, -1 if smaller values are better, and otherwise 0.
"""

_FORMULA_STARTS = ("=", "+", "-", "@", "\t", "\r")
"""Characters at the start of a cell that make spreadsheets treat it as a formula."""


class Table(NamedTuple):
    """A table with an explanation. A cell between two pairs of asterisks is shown in bold."""

    title: str
    legend: str
    rows: list[list[str]]
    """The header, and the other rows."""


def _write_frames(path: Path, jobs: Sequence[BenchmarkJob]) -> None:
    """Write a contact sheet with a few frames of the source and of each job's edit. The first source frame shows the region."""
    source, masks = jobs[0].source_frames()
    source[0] = overlay(source[0], masks[0])
    videos = {"source": source} | {job.variant: job.edited_frames() for job in jobs}
    chosen = spread_frames(len(source), _SHEET_FRAMES)
    rows = [
        (name.replace("-", "-\n"), [fit_within(frames[i], _SHEET_FRAME_SIDE) for i in chosen])
        for name, frames in videos.items()
    ]
    write_sheet(path, rows)


def _loudness_plot(jobs: Sequence[BenchmarkJob]) -> str:
    """Plot loudness and change over the frames, as SVG."""
    from matplotlib.figure import Figure

    figure = Figure(figsize=(6, 1.8), layout="constrained")
    axes = figure.subplots()
    axes.plot(jobs[0].measures.loudness, color="black", linestyle="dotted", label="loudness")
    axes.set(xlabel="frame", ylabel="loudness", ylim=(0, 1.05))
    changes = axes.twinx()
    for job in jobs:
        changes.plot(job.measures.change, label=f"change, {job.variant}")
    changes.set(ylabel="change", ylim=(0, None))
    figure.legend(fontsize="x-small", loc="outside right center")
    return _svg_of(figure)


def _sweep_plot(suite: Suite, jobs: Sequence[BenchmarkJob]) -> str:
    """Plot warp error against added motion, for each point of the sweep, as SVG. Without a sweep, return "".

    Both axes are logarithmic unless a value is 0. A line shows the error of the source, which edits that move with the source
    cannot go below.
    """
    motion, errors = (_finite_values(jobs, key) for key in ("motion", "warp_edited"))
    points = [
        (value, float(np.mean(motion[name])), float(np.mean(errors[name])))
        for value, name in suite.points
        if motion.get(name) and errors.get(name)
    ]
    sources = [value for values in _finite_values(jobs, "warp_source").values() for value in values]
    if suite.sweep is None or not points or not sources:
        return ""
    from matplotlib.figure import Figure

    source = sum(sources) / len(sources)
    figure = Figure(figsize=(5.6, 3.6), layout="constrained")
    axes = figure.subplots()
    _, motions, heights = zip(*points, strict=True)
    axes.axhline(source, color="grey", linestyle="dotted", label="source")
    axes.plot(motions, heights, marker="o", label=suite.sweep.setting)
    for number, (value, moves, error) in enumerate(points):
        offset = 7 if number % 2 == 0 else -15  # above or below, because neighbours may be close
        axes.annotate(f"{value:g}", (moves, error), (-3, offset), textcoords="offset points")
    axes.margins(0.15)
    axes.set(xlabel="added motion, % of the frame's shorter side per frame")
    axes.set(ylabel="warp error, region")
    if min(*motions, *heights, source) > 0:
        axes.set(xscale="log", yscale="log")
    else:
        axes.set(ylim=(0, None))
    axes.legend(fontsize="small")
    return _svg_of(figure)


def _svg_of(figure: Figure) -> str:
    from matplotlib import rc_context

    out = io.StringIO()
    with rc_context({"svg.hashsalt": "soundini"}):  # otherwise the ids are random
        figure.savefig(out, format="svg", metadata={"Date": None})
    text = out.getvalue()
    return text[text.index("<svg") :]


def write_csv(path: Path, jobs: Sequence[BenchmarkJob]) -> None:
    """Write a line for each job. Text that could be a formula gets a leading apostrophe."""

    def as_text(cell: str | float | None) -> str | float | None:
        return f"'{cell}" if isinstance(cell, str) and cell.startswith(_FORMULA_STARTS) else cell

    out = io.StringIO(newline="")
    writer = csv.writer(out)
    writer.writerow(jobs[0].row)
    writer.writerows(map(as_text, job.row.values()) for job in jobs)
    write_atomically(path, out.getvalue())


def _finite_values(jobs: Sequence[BenchmarkJob], key: str) -> dict[str, list[float]]:
    """Collect the finite values of a metric by variant."""
    values: dict[str, list[float]] = {job.variant: [] for job in jobs}
    for job in jobs:
        value = job.row[key]
        if isinstance(value, int | float) and math.isfinite(value):
            values[job.variant].append(value)
    return values


def summarise(jobs: Sequence[BenchmarkJob]) -> Table:
    """Compute the means of each variant over its jobs. Columns without values are left out."""
    head = [""]
    columns = [list(dict.fromkeys(job.variant for job in jobs))]
    for key, title, digits, direction in COLUMNS:
        values_by_variant = _finite_values(jobs, key)
        mean_of = {variant: sum(v) / len(v) for variant, v in values_by_variant.items() if v}
        if not mean_of:
            continue
        has_best = direction and len(set(mean_of.values())) > 1
        best = max(direction * mean for mean in mean_of.values())
        column = []
        for variant, values in values_by_variant.items():
            if variant not in mean_of:
                column.append("none")
                continue
            low, high = bootstrap_interval(values)
            mean, low, high = (f"{value:.{digits}f}" for value in (mean_of[variant], low, high))
            text = mean if low == high else f"{mean} ({low} to {high})"
            is_best = has_best and direction * mean_of[variant] == best
            column.append(f"**{text}**" if is_best else text)
        head.append(title)
        columns.append(column)
    return Table("", LEGEND, [head, *map(list, zip(*columns, strict=True))])


def clip_distances(jobs: Sequence[BenchmarkJob], network: I3D) -> Table:
    """Compute the Fréchet distance between edits and source clips.

    The distance includes the intended changes. Variants with fewer than two clips have no row.
    """

    def describe(frames: np.ndarray) -> Tensor:
        return network(torch.from_numpy(frames).movedim(-1, 1).float() / 127.5 - 1)

    sources: dict[str, Tensor] = {}
    edits: dict[str, list[Tensor]] = {}
    for job in jobs:
        if job.clip.name not in sources:
            sources[job.clip.name] = describe(job.source_frames()[0])
        edits.setdefault(job.variant, []).append(describe(job.edited_frames()))
    rows = [["", "distance", "edits", "sources"]]
    for variant, clips in edits.items():
        if min(len(sources), len(clips)) > 1:
            distance = frechet_distance(torch.stack(clips), torch.stack([*sources.values()]))
            rows.append([variant, f"{distance:.1f}", str(len(clips)), str(len(sources))])
    legend = (
        "Between edited clips and their sources, on 400 logits of I3D. Comparable between variants with equally many clips, but "
        "not with published values."
    )
    return Table("Fréchet distance to the source clips (FVD)", legend, rows)


def write_report(
    path: Path,
    suite: Suite,
    jobs: Sequence[BenchmarkJob],
    failed: Sequence[str],
    command: str,
    distances: Sequence[Table],
) -> None:
    """Write an HTML page that needs no other file.

    Args:
        jobs: the finished jobs.
        failed: a line for each failed job.
        distances: tables that compare all edits of a variant with photographs or other clips.
    """
    sections = []
    for (clip, sound), group in groupby(jobs, key=lambda job: (job.clip.name, job.sound)):
        compared = list(group)
        _write_frames(sheet := path.parent / "strips" / f"{clip}-{sound}.png", compared)
        sections.append(
            {
                "name": f"{clip}, {sound}",
                "strip": data_url("image/png", sheet),
                "players": {x.variant: data_url("video/mp4", x.request.output) for x in compared},
                "plot": _loudness_plot(compared),
            }
        )
    recipes = {name: suite.recipe(name).model_dump(mode="json") for name in suite.compared}
    text = render(
        "report.html",
        command=command,
        written=_conditions(suite, jobs),
        failed=failed,
        tables=[summarise(jobs), *distances],
        sweep=_sweep_plot(suite, jobs),
        pairs=sections,
        settings={name: json.dumps(recipe, indent=1) for name, recipe in recipes.items()},
    )
    write_atomically(path, text)


def write_page(
    path: Path,
    suite: Suite,
    jobs: Sequence[BenchmarkJob],
    failed: Sequence[str],
    command: str,
    distances: Sequence[Table],
) -> None:
    """Write the tables as Markdown, with frames of the clips that the suite allows to be shown. See :func:`write_report`."""
    summary = summarise(jobs).rows
    parts = ["# Methods, side by side", f"Written by `{command}`: {_conditions(suite, jobs)}."]
    parts += [f"Failed: {line}" for line in failed]
    parts += [markdown_table([*zip(*summary, strict=True)]), LEGEND]
    for variant, settings in suite.compared.items():
        parts.append(f"- **{variant}**: {' '.join(f'`{x}`' for x in settings) or 'as the preset'}")
    for title, legend, rows in distances:
        parts += [f"## {title}", legend, markdown_table(rows)]
    make_parent_folder(path.parent / _PAGE_IMAGES / path.name)

    def linked(name: str) -> Path:
        file = _PAGE_IMAGES / f"{path.stem}-{name}"
        parts.append(f"![{file.stem}]({file.as_posix()})")
        return path.parent / file

    if sweep := _sweep_plot(suite, jobs):
        write_atomically(linked("sweep.svg"), sweep)
    for (clip, sound), group in groupby(jobs, key=lambda job: (job.clip.name, job.sound)):
        if not suite.shown or clip in suite.shown:
            _write_frames(linked(f"{clip}-{sound}.png"), list(group))
    write_atomically(path, "\n\n".join(parts) + "\n")


def _conditions(suite: Suite, jobs: Sequence[BenchmarkJob]) -> str:
    presets = ", ".join(dict.fromkeys(job.request.recipe.preset for job in jobs)) or "none"
    models = ", ".join(dict.fromkeys(job.request.models for job in jobs)) or "none"
    counts = f"{len(suite.clips)} clips, {len(suite.sounds)} sounds, {suite.frames} frames each"
    return f"{counts}, preset {presets}, models {models}, on {machine()}"
