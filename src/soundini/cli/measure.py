"""The commands ``measure``, ``evaluate``, ``benchmark`` and ``study``."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Literal, get_args

import tyro
from tyro.conf import Positional, UseAppendAction, arg

from soundini.cli.options import Force, print_warning
from soundini.errors import ConfigError, ModelError
from soundini.request.own_files import keep_other_files

if TYPE_CHECKING:
    from soundini.events import TemporalFigures
    from soundini.request.edit import EditRequest
    from soundini_lab.judge import Judge
    from soundini_lab.measure import EditMeasures
    from soundini_lab.metrics import I3D
    from soundini_lab.suite import BenchmarkJob, Suite

BUILTIN = "builtin"
PAPER = "paper"
Part = Literal["judge", "spaces", "edits", "loudness", "coherence", "prior"]


@dataclass(frozen=True, kw_only=True)
class Measure:
    """Measure an edit against its source: coherence, fidelity, likeness to the sound, timing."""

    video: Positional[Annotated[Path, arg(metavar="EDITED.mp4")]]
    """A video that soundini wrote, with its .recipe.json next to it."""
    recipe: Annotated[Path | None, arg(metavar="FILE")] = None
    """The recipe, if it is in another place."""
    sound_class: Annotated[str | None, arg(metavar="NAME")] = None
    """The sound's class (fire, rain, ...; fire-to-rain if it changes). Default: the class that the models detect. For an edit
    with several sounds: fire,rain."""
    json: Annotated[Path | None, arg(metavar="FILE")] = None
    """Also write all figures to this file, including values per frame."""
    force: Force = False
    """Replace a file that soundini did not write."""

    def run(self) -> int:
        """Measure the edit and print the figures."""
        if self.json is not None and not self.force:
            keep_other_files([self.json])
        from soundini.base.files import file_hash, write_whole
        from soundini.request.paths import sidecar_path
        from soundini.request.record import Record

        record = Record.read(self.recipe or sidecar_path(self.video))
        if record is None:
            raise ConfigError("that recipe names no video; name the one written next to the output")
        request = record.request
        classes = _sound_classes(self.sound_class or "")
        if len(classes) > len(request.each):
            raise ConfigError(
                "{given} sound classes for an edit with {count} sounds; leave some out",
                given=len(classes),
                count=len(request.each),
            )
        unchanged = file_hash(self.video) == record.output.get("sha256")
        if not unchanged:
            print_warning(
                f"{self.video.name} is not the file that the recipe describes: it was encoded again, or is another edit"
            )
        judge = _open_judge(download=False)
        seams = record.seams if unchanged else None
        contents = []
        for number, effect in enumerate(request.each):
            sound = classes[number] if number < len(classes) else None
            measures = self._measure(request, number, sound, judge)
            if number > 0:
                print()
            if len(request.each) > 1:
                print(f"sound {number + 1}: {effect.sound}")
            print(_table(measures, seams))
            contents.append(
                measures.record()
                | {
                    "probability": measures.probability,
                    "likeness": measures.likeness,
                    "follows_loudness": measures.follows_loudness,
                    "follows_turn": measures.follows_turn,
                    "peaks_align": measures.peaks_align,
                    "seams": seams,
                }
            )
        if self.json is not None:
            content = contents[0] | ({"also": contents[1:]} if len(contents) > 1 else {})
            write_whole(self.json, json.dumps(content, indent=1) + "\n")
        return 0

    def _measure(
        self, request: EditRequest, number: int, sound: str | None, judge: Judge | None
    ) -> EditMeasures:
        """Measure one of the edit's sounds, and show the progress."""
        from rich.console import Console

        from soundini_lab.measure import EditMeasures, measure_edit

        measures: EditMeasures | None = None
        with Console(soft_wrap=True).status("measuring") as status:
            for event in measure_edit(request, self.video, judge, sound, number=number):
                if isinstance(event, EditMeasures):
                    measures = event
                else:
                    status.update(f"measuring {event.done}/{event.total}")
        assert measures is not None
        return measures


def _sound_classes(text: str) -> list[str]:
    """Parse the classes of one or several sounds: ``fire``, ``Flames, rain`` or ``fire-to-rain``."""
    from soundini.soundtrack.names import class_of
    from soundini_lab.data import CLASSES

    return [
        "-to-".join(class_of(word, CLASSES) for word in item.split("-to-"))
        for item in text.split(",")
        if item.strip()
    ]


def _open_judge(*, download: bool = True) -> Judge | None:
    """Load the judge, or print a warning and return None if it is not available."""
    from soundini_lab.judge import Judge

    try:
        return Judge.from_pretrained(download=download)
    except ModelError as error:
        print_warning(error.message)
        return None


def _table(measures: EditMeasures, seams: Mapping[str, float] | None) -> str:
    """Format the figures, one per line. The seams come from the recipe."""
    similar = [_number(value, 4) for value in measures.similarity]
    scores = [_number(value, 3) for value in measures.joint_score]
    motion = f"{measures.motion or 0:.2%} of the frame's shorter side per frame (region, relative to the source's flow)"
    lines = {
        "frames": str(len(measures.change)),
        "warp error, region": _temporal(measures.region),
        "warp error, frame": _temporal(measures.whole),
        "moves on its own": "no two frames to compare" if measures.motion is None else motion,
        "neighbours alike": f"source {similar[0]}, edited {similar[1]} (cosine of ImageNet features, region)",
        "PSNR outside": f"{_number(measures.psnr_outside, 1)} dB",
        "SSIM outside": _number(measures.ssim_outside, 4),
        "perceptual outside": f"{_number(measures.perceptual_outside, 4)} ({measures.perceptual})",
        "follows loudness": f"{measures.follows_loudness:.2f} (rank correlation with the change)",
        "peaks align": f"{_number(measures.peaks_align, 2)} (AV-Align of loudness and change)",
    }
    if measures.probability[1] is not None:
        before, after = measures.probability
        likeness = [_number(value, 3) for value in measures.likeness]
        lines[f"looks like {measures.sound}"] = (
            f"source {_number(before, 2)}, edited {_number(after, 2)} (the judge's probability, region)"
        )
        lines["likeness"] = (
            f"source {likeness[0]}, edited {likeness[1]} (cosine with sentences about {measures.sound}, region)"
        )
    if measures.follows_turn is not None:
        lines["follows the turn"] = f"{measures.follows_turn:.2f} (rank correlation with time)"
    if seams is not None:
        figures = ", ".join(f"{n} {value:.2f}" for n, value in seams.items() if n != "pairs")
        lines["seams"] = f"{figures} (grey levels, before encoding, from the recipe)"
    lines["joint space"] = (
        f"source {scores[0]}, edited {scores[1]} (cosine with the sound; it guided the edit, so do not compare by it)"
    )
    clip = [_number(value, 3) for value in measures.clip_score]
    lines["CLIP score"] = (
        f"source {clip[0]}, edited {clip[1]} (the paper's: cosine with a sentence about {measures.sound}, region)"
        if measures.clip_score[1] is not None
        else "none (it needs CLIP: soundini weights fetch clip_vit_b32)"
    )
    width = max(map(len, lines))
    return "\n".join(f"{name:<{width}}  {value}" for name, value in lines.items())


def _temporal(figures: TemporalFigures | None) -> str:
    if figures is None:
        return "no two frames to compare"
    return f"source {figures.source:.4f}, edited {figures.edited:.4f}, ratio {figures.ratio:.2f}"


def _number(value: float | None, digits: int) -> str:
    return "none" if value is None else f"{value:.{digits}f}"


@dataclass(frozen=True, kw_only=True)
class Evaluate:
    """Measure models on held-out sounds, pictures and clips, and write a page of results."""

    what: Positional[Literal["embedded"]]
    """The kind of models, as in ``soundini train``."""
    data: Positional[Annotated[Path, arg(metavar="DATA")]]
    """A folder with images.csv, sounds.csv (columns path and label) and a folder named clips."""
    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")]
    """Folder of the results. An interrupted evaluation resumes there."""
    output: Annotated[Path, arg(metavar="PAGE.md", aliases=("-o",))] = Path(
        "docs/evaluation-embedded.md"
    )
    """The page. Its pictures are written to images/evaluation next to it."""
    models: Annotated[str, arg(metavar="PACK")] = "embedded"
    """The models to measure."""
    baseline: Annotated[str | None, arg(metavar="PACK")] = None
    """Models to compare the prior with."""
    part: UseAppendAction[tuple[Part, ...]] = ()
    """Parts to measure. Default: all."""
    clips: Annotated[Path, arg(metavar="YAML")] = Path("bench/embedded_clips.yaml")
    """The clips to edit, with their regions."""
    set: Annotated[UseAppendAction[tuple[str, ...]], arg(metavar="NAME=VALUE")] = ()
    """A setting of the evaluation, such as frames=7."""
    force: Force = False
    """Replace a page that soundini did not write."""

    def run(self) -> int:
        """Measure the requested parts and write the page."""
        from soundini.cli.progress import counter
        from soundini.config.presets import override
        from soundini.models.compute import pick_device, pick_dtype
        from soundini.paper.packs.loading import load_pack
        from soundini_lab.evaluation import EvaluationSettings, Results, Subject
        from soundini_lab.evaluation_page import write_page
        from soundini_lab.suite import load_clips

        if self.output.suffix.lower() != ".md":
            raise ConfigError(
                "{output}: the page is Markdown; choose a name that ends in .md", output=self.output
            )
        if not self.force:
            keep_other_files([self.output])
        settings = override(EvaluationSettings(), self.set)
        settings.recipe()  # refuse a wrong setting before measuring anything
        dtype = pick_dtype("auto", pick_device("cpu"))  # the same as for an edit on this machine
        subject = Subject(
            data=self.data,
            clips=load_clips(self.clips),
            pack=load_pack(self.models, dtype=dtype),
            judge=_open_judge(),
            settings=settings,
            results=Results(self.run_folder),
            baseline=load_pack(self.baseline, dtype=dtype) if self.baseline else None,
        )
        results: dict[str, list[Any]] = {}
        with counter() as progress:
            for part in dict.fromkeys(self.part or get_args(Part)):
                task = progress.add_task(part, total=None)
                for event in subject.measure(part):
                    results.setdefault(part, []).append(event.figures)
                    progress.update(task, completed=event.done, total=event.total)
        self.output.parent.mkdir(parents=True, exist_ok=True)
        for target in write_page(subject, results, self._command(), self.output):
            print(
                f"{'met    ' if target.met else 'not met'} {target.result:.3f}  {target.description}"
            )
        print(self.output)
        return 0

    def _command(self) -> str:
        """Return the command for the page: options that change the figures, without local folders."""
        words = ["soundini", "evaluate", self.what, "DATA", "--run", "FOLDER"]
        words += ["--models", self.models] * (self.models != "embedded")
        words += ["--baseline", "PACK"] * (self.baseline is not None)
        words += [word for part in self.part for word in ("--part", part)]
        words += [word for setting in self.set for word in ("--set", setting)]
        return shlex.join(words)


@dataclass(frozen=True, kw_only=True)
class Benchmark:
    """Edit clips with several methods or settings, measure all edits, and write a report.

    An interrupted run resumes where it stopped.
    """

    suite: Positional[Annotated[str, arg(metavar="SUITE.yaml|builtin|paper")]]
    """The suite: what to compare, and on which clips. ``builtin`` needs no files. ``paper`` checks the paper's claims with
    paper-cpu, and writes claims.md and claims.png."""
    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")] = Path("benchmark")
    """Folder for the edits, jobs.csv and report.html."""
    data: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of the suite's videos and sounds. Default: the folder of the suite."""
    photographs: Annotated[Path | None, arg(metavar="DATA")] = None
    """A folder with images.csv. Also measures how far edits are from its held-out photographs of the sound's class."""
    i3d: Annotated[Path | None, arg(metavar="FILE")] = None
    """Your copy of the weights of I3D (Kinetics-400). Also measures FVD between edited clips and source clips."""
    page: Annotated[Path | None, arg(metavar="PAGE.md")] = None
    """Also write a page for the docs. Its pictures are written to images/benchmark next to it."""
    models: Annotated[str, arg(metavar="PACK")] = "embedded"
    """The models of all edits."""
    force: Force = False
    """Replace reports that soundini did not write."""

    def run(self) -> int:
        """Run all jobs and write the report.

        Returns:
            0, or 1 if a job failed.
        """
        if self.suite == PAPER:
            return self._check_claims()
        from soundini.cli.progress import counter
        from soundini_lab import report
        from soundini_lab.builtin import make_builtin
        from soundini_lab.suite import load_suite, plan_jobs, run_jobs

        if self.page is not None and self.page.suffix.lower() != ".md":
            raise ConfigError(
                "{page}: the page is Markdown; choose a name that ends in .md", page=self.page
            )
        if not self.force:
            reports = [self.run_folder / "jobs.csv", self.run_folder / "report.html"]
            keep_other_files([*reports, *([] if self.page is None else [self.page])])
        builtin = self.suite == BUILTIN
        path = make_builtin(self.run_folder / BUILTIN) if builtin else Path(self.suite)
        folder = self.data or path.parent
        suite = load_suite(path, folder)
        network = self._video_network(suite)
        judge = _open_judge()
        self.run_folder.mkdir(parents=True, exist_ok=True)
        jobs = plan_jobs(suite, folder, self.run_folder, self.models)
        done: list[BenchmarkJob] = []
        failed: list[str] = []
        with counter() as progress:
            task = progress.add_task("edits", total=len(jobs))
            for job, error in run_jobs(jobs, judge):
                if error is None:
                    done.append(job)
                    report.write_csv(self.run_folder / "jobs.csv", done)
                else:
                    failed.append(f"{job.name}: {error}")
                progress.advance(task)
        distances: list[report.Table] = []
        if self.photographs is not None and done:
            distances += report.photograph_distances(done, self.photographs)
        if network is not None and done:
            distances.append(report.clip_distances(done, network))
        written = report.write_reports(
            suite, done, failed, self._command(), self.run_folder, self.page, distances
        )
        for line in failed:
            print(f"failed  {line}")
        print(written)
        return 1 if failed else 0

    def _check_claims(self) -> int:
        """Make the edits that the paper's claims need, and print and write the table."""
        if self.data or self.photographs or self.i3d or self.page or self.models != "embedded":
            raise ConfigError("the benchmark paper has its own clips and models; give only --run")
        from soundini.base.files import write_error, write_whole
        from soundini.cli.files import check_picture, strip, write_png
        from soundini.cli.progress import counter
        from soundini.editing.editor import SoundEditor
        from soundini.models.store import LIGHT_PACK
        from soundini_lab import claims
        from soundini_lab.claim_edits import CASES, VARIANTS, Examiner
        from soundini_lab.judge import Judge

        editor = SoundEditor.from_pretrained(LIGHT_PACK)
        try:
            self.run_folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise write_error(self.run_folder, error) from None
        page = self.run_folder / "claims.md"
        picture = check_picture(self.run_folder / "claims.png", force=self.force)
        if not self.force and not claims.is_own_page(page):
            keep_other_files([page])
        examiner = Examiner(editor, Judge.from_pretrained(), self.run_folder / "edits")
        with counter() as progress:
            edits = [(case, name) for case in CASES for name in VARIANTS]
            results = {
                edit: examiner.result(*edit) for edit in progress.track(edits, description="edits")
            }
        table = claims.page(results)
        write_whole(page, table)
        write_png(picture, strip(claims.pictures(results)))
        print(f"{table}\n{page}\n{picture}")
        return 0

    def _video_network(self, suite: Suite) -> I3D | None:
        """Load the network for FVD if it was requested. The suite needs enough clips."""
        if self.i3d is None:
            return None
        from soundini.paper.weights.formats import read_i3d
        from soundini_lab.metrics import I3D, MIN_FRAMES

        if len(suite.clips) < 2 or suite.frames < MIN_FRAMES:
            raise ConfigError(
                "FVD needs at least two clips of at least {least} frames; add some, or leave out --i3d",
                least=MIN_FRAMES,
            )
        network = I3D()
        read_i3d(self.i3d, network)
        return network

    def _command(self) -> str:
        """Return the command for the report, without local folders."""
        words = ["soundini", "benchmark", self.suite, "--run", "FOLDER"]
        words += ["--data", "DATA"] * (self.data is not None)
        words += ["--photographs", "DATA"] * (self.photographs is not None)
        words += ["--i3d", "FILE"] * (self.i3d is not None)
        return shlex.join([*words, *(["--models", self.models] * (self.models != "embedded"))])


@dataclass(frozen=True, kw_only=True)
class Make:
    """Make a page of anonymous pairs from a benchmark, on which viewers vote without a server."""

    suite: Positional[Annotated[Path, arg(metavar="SUITE.yaml")]]
    """The suite of the benchmark. Its first variant is compared with each of the others."""
    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")]
    """The folder of the benchmark's run."""
    output: Annotated[Path, arg(metavar="PAGE.html", aliases=("-o",))]
    """The page. The names of the variants are written to a .key.json next to it, which viewers must not see."""
    data: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of the suite's videos and sounds. Default: the folder of the suite."""
    models: Annotated[str, arg(metavar="PACK")] = "embedded"
    """The models of the benchmark's run."""
    seed: int = 0
    """Seed for the order of the pairs."""
    force: Force = False
    """Replace a page that soundini did not write."""

    def run(self) -> int:
        """Write the page and its key."""
        from soundini_lab.study import key_path, write_study
        from soundini_lab.suite import load_suite, plan_jobs

        if self.output.suffix.lower() != ".html":
            raise ConfigError(
                "{output}: the page is HTML; choose a name that ends in .html", output=self.output
            )
        if not self.force:
            keep_other_files([self.output, key_path(self.output)])
        folder = self.data or self.suite.parent
        suite = load_suite(self.suite, folder)
        jobs = plan_jobs(suite, folder, self.run_folder, self.models)
        count = write_study(jobs, self.output, self.seed)
        print(f"{self.output}: {count} pairs; the names of the variants: {key_path(self.output)}")
        return 0


@dataclass(frozen=True, kw_only=True)
class Tally:
    """Count the votes that viewers saved."""

    key: Positional[Annotated[Path, arg(metavar="STUDY.key.json")]]
    """The key file with the names of the variants."""
    votes: Positional[Annotated[tuple[Path, ...], arg(metavar="VOTES.json...")]]
    """The files that viewers saved."""

    def run(self) -> int:
        """Print a line for each question and pair of variants."""
        from soundini_lab.study import read_votes, tally

        votes, warnings = read_votes(self.votes)
        for warning in warnings:
            print_warning(warning)
        for result in tally(self.key, votes):
            interval = f"{result.low:.0%} to {result.high:.0%}, {result.votes} votes"
            names = f"{result.variant} preferred to {result.other}"
            print(f"{result.question:<10}{names}: {result.share:.0%} ({interval})")
        return 0


@dataclass(frozen=True)
class Study:
    """Ask viewers which edit they prefer."""

    what: (
        Annotated[Make, tyro.conf.subcommand("make")]
        | Annotated[Tally, tyro.conf.subcommand("tally")]
    )

    def run(self) -> int:
        """Run the chosen subcommand."""
        return self.what.run()
