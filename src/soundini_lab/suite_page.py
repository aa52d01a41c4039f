"""Report on a suite with pictures, plots and tables, as an HTML file and for the docs."""

import csv
import io
import json
import math
from collections.abc import Callable, Sequence
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import torch
from torch import Tensor

from soundini.base.files import write_whole
from soundini.errors import ConfigError
from soundini_lab.data import IMAGE_CLASS
from soundini_lab.features import HEAD_FEATURES, MIDDLE_FEATURES, PooledFeatures
from soundini_lab.metrics import I3D, bootstrap_interval, frechet_distance, kernel_distance
from soundini_lab.photographs import LabelledImages, centre_squares
from soundini_lab.report import (
    Part,
    PictureSheet,
    Rows,
    data_url,
    few_frames,
    render,
    spread_frames,
    write_page,
    write_sheet,
)
from soundini_lab.runs import machine, write
from soundini_lab.suite import BenchmarkJob, Suite

if TYPE_CHECKING:
    from matplotlib.figure import Figure

IMAGES = "images/benchmark"
"""Folder of a page's pictures, relative to the page."""

MIN_PICTURES = 128
"""Minimum number of pictures on both sides for FID. It must be larger than the number of features (112)."""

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
    """A table of Markdown text, with an explanation."""

    title: str
    legend: str
    rows: list[list[str]]
    """The header, and the other rows."""


def _strip(jobs: Sequence[BenchmarkJob]) -> Rows:
    """Build rows with the source and every variant."""
    frames, masks = jobs[0].source_frames()
    pictures = [few_frames(frames, job.edited_frames(), masks) for job in jobs]
    names = [job.variant.replace("-", "-\n") for job in jobs]
    edited = [pictures_of_job["edited"] for pictures_of_job in pictures]
    return [("source", pictures[0]["source"]), *zip(names, edited, strict=True)]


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


def _sweep_plot(suite: Suite, jobs: Sequence[BenchmarkJob]) -> Figure | None:
    """Plot warp error against added motion, for each point of the sweep.

    Both axes are logarithmic unless a value is 0. A line shows the error of the source, which edits that move with the source
    cannot go below.
    """
    motion, errors = (means(jobs, key) for key in ("motion", "warp_edited"))
    points = [
        (value, float(np.mean(motion[name])), float(np.mean(errors[name])))
        for value, name in suite.points
        if motion.get(name) and errors.get(name)
    ]
    sources = [value for values in means(jobs, "warp_source").values() for value in values]
    if suite.sweep is None or not points or not sources:
        return None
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
    return figure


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
    write_whole(path, out.getvalue())


def means(jobs: Sequence[BenchmarkJob], key: str) -> dict[str, list[float]]:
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
    columns = [list(means(jobs, "seconds"))]
    for key, title, digits, better in COLUMNS:
        values_by_variant = means(jobs, key)
        mean_of = {variant: sum(v) / len(v) for variant, v in values_by_variant.items() if v}
        if not mean_of:
            continue
        has_best = better and len(set(mean_of.values())) > 1
        best = max(better * mean for mean in mean_of.values())
        column = []
        for variant, values in values_by_variant.items():
            if variant not in mean_of:
                column.append("none")
                continue
            low, high = bootstrap_interval(values)
            mean, low, high = (f"{value:.{digits}f}" for value in (mean_of[variant], low, high))
            text = mean if low == high else f"{mean} ({low} to {high})"
            is_best = has_best and better * mean_of[variant] == best
            column.append(f"**{text}**" if is_best else text)
        head.append(title)
        columns.append(column)
    return Table("", LEGEND, [head, *map(list, zip(*columns, strict=True))])


def clip_distances(jobs: Sequence[BenchmarkJob], network: I3D) -> Table:
    """Compute the Fréchet distance between edits and source clips.

    It also includes intended changes. Variants with less than two clips have no row.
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


def photograph_distances(jobs: Sequence[BenchmarkJob], data: Path) -> list[Table]:
    """Compute the distances between edited regions and photographs.

    The photographs are from the held-out side. They use a few frames of each edit, and features of an ImageNet network that
    guides no edit. FID fits a covariance, which needs more pictures than features. So it only uses the 112 channels at stride 16,
    and sounds with :data:`MIN_PICTURES` pictures on both sides. Sounds that change are ignored, because no photographs exist
    of them.
    """
    network = PooledFeatures()
    images = LabelledImages(data, side="held_out")
    regions: dict[str, dict[str, list[Tensor]]] = {"source": {}}
    photographs: dict[str, Tensor] = {}
    for job in (job for job in jobs if not job.recordings):
        if job.sound not in photographs:
            labels = tuple(label for label, name in IMAGE_CLASS.items() if name == job.sound)
            pictures, _ = centre_squares(images, 160, labels)
            if len(pictures) < 2:
                raise ConfigError(
                    "images.csv has fewer than two held-out pictures of {sound}; add some",
                    sound=job.sound,
                )
            photographs[job.sound] = network(pictures)
        source, masks = job.source_frames()
        chosen = [k for k in dict.fromkeys(spread_frames(len(source))) if masks[k].any()]
        videos = {"source": source} if job.variant == jobs[0].variant else {}
        videos[job.variant] = job.edited_frames()
        for variant, frames in videos.items():
            parts = regions.setdefault(variant, {}).setdefault(job.sound, [])
            parts.append(network.region(frames[chosen], masks[chosen]))
    features = {v: {s: torch.cat(f) for s, f in by.items()} for v, by in regions.items()}
    counts = {s: min(len(by[s]) for by in features.values() if s in by) for s in photographs}

    def rows(
        distance: Callable[[Tensor, Tensor], float], part: slice, sounds: Sequence[str]
    ) -> list[list[str]]:
        table = [["", *sounds]]
        for variant, by in features.items():
            pairs = [(by[s][:, part], photographs[s][:, part]) if s in by else None for s in sounds]
            table.append([variant, *(f"{distance(*p):.3f}" if p else "none" for p in pairs)])
        return table

    kernel = Table(
        "Kernel distance to photographs (KID)",
        "Between edited regions and held-out photographs of the sound's class, on the features of an ImageNet network's head "
        "(EfficientNet-Lite0, not Inception). Comparable within a column.",
        rows(kernel_distance, HEAD_FEATURES, list(photographs)),
    )
    numbers = [f"{n}, {len(photographs[s])}" for s, n in counts.items()]
    kernel.rows.append(["pictures, photographs", *numbers])
    enough = [s for s, n in counts.items() if min(n, len(photographs[s])) >= MIN_PICTURES]
    if not enough:
        return [kernel]
    frechet = Table(
        "Fréchet distance to photographs (FID)",
        "The same on 112 features of that network (means of its channels at stride 16), for sounds with at least "
        f"{MIN_PICTURES} pictures on both sides. Not comparable with published values.",
        rows(frechet_distance, MIDDLE_FEATURES, enough),
    )
    return [kernel, frechet]


def write_reports(
    suite: Suite,
    jobs: Sequence[BenchmarkJob],
    failed: Sequence[str],
    command: str,
    run: Path,
    page: Path | None,
    distances: Sequence[Table] = (),
) -> Path:
    """Write ``report.html``, and optionally a Markdown page.

    Args:
        jobs: the finished jobs.
        failed: a line for each failed job.
        run: folder of the jobs and the report.
        page: a Markdown file, or None. Pictures of clips that may be published are written to ``images/benchmark`` next to it.
        distances: tables that compare all edits of a variant with photographs or other clips.
    """
    table = summarise(jobs) if jobs else Table("", LEGEND, [[""]])
    curve = _sweep_plot(suite, jobs)
    shown: list[Part] = []
    pairs = []
    if page is not None and curve is not None:
        name = f"{page.stem}-sweep"
        shown.append(f"![{name}]({IMAGES}/{name}.png)")
        png = io.BytesIO()
        curve.savefig(png, format="png", dpi=110, metadata={"Software": None})
        write(page.parent / IMAGES / f"{name}.png", png.getvalue())
    for (clip, sound), group in groupby(jobs, key=lambda job: (job.clip.name, job.sound)):
        jobs_of_pair = list(group)
        strip = run / "strips" / f"{clip}-{sound}.png"
        rows = _strip(jobs_of_pair)
        write_sheet(strip, rows)
        if page is not None and (not suite.shown or clip in suite.shown):
            shown.append(PictureSheet(f"{page.stem}-{clip}-{sound}", rows))
        pairs.append(
            {
                "name": f"{clip}, {sound}",
                "strip": data_url("image/png", strip),
                "players": {
                    job.variant: data_url("video/mp4", job.request.output) for job in jobs_of_pair
                },
                "plot": _loudness_plot(jobs_of_pair),
            }
        )
    presets = ", ".join(dict.fromkeys(job.request.recipe.preset for job in jobs)) or "none"
    models = ", ".join(dict.fromkeys(job.request.models for job in jobs)) or "none"
    counts = f"{len(suite.clips)} clips, {len(suite.sounds)} sounds, {suite.frames} frames each"
    written = f"{counts}, preset {presets}, models {models}"
    text = render(
        "report.html",
        command=command,
        written=f"{written}, on {machine()}",
        failed=failed,
        tables=[table, *distances],
        sweep=_svg_of(curve) if curve else "",
        pairs=pairs,
        settings={
            variant: json.dumps(suite.recipe(variant).model_dump(mode="json"), indent=1)
            for variant in suite.compared
        },
    )
    write(run / "report.html", text)
    if page is not None:
        if len(table.rows) < len(table.rows[0]):  # with few variants, swap rows and columns
            table = table._replace(rows=[list(row) for row in zip(*table.rows, strict=True)])
        variants = "\n".join(
            f"- **{name}**: {' '.join(f'`{s}`' for s in settings) or 'as the preset'}"
            for name, settings in suite.compared.items()
        )
        parts: list[Part] = [*(f"Failed: {line}" for line in failed), table.rows, LEGEND, variants]
        for title, legend, rows in distances:
            parts += [f"## {title}", legend, rows]
        write_page(page, "Methods, side by side", command, written, [*parts, *shown], IMAGES)
    return run / "report.html"
