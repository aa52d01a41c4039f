"""The command ``benchmark``."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import Positional, arg

from soundini.cli.options import Force
from soundini.errors import ConfigError
from soundini.request.own_files import keep_other_files
from soundini_lab.commands.measure import open_judge

if TYPE_CHECKING:
    from soundini_lab.metrics import I3D
    from soundini_lab.suite import BenchmarkJob, Suite


BUILTIN = "builtin"
PAPER = "paper"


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
        judge = open_judge()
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
