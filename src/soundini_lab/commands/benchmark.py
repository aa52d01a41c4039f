"""The command ``soundini benchmark``, which runs a suite of edits or checks the claims of the paper."""

import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import Positional, arg

from soundini.base.files import make_parent_folder
from soundini.cli.options import Force
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.errors import ConfigError, SoundiniError
from soundini_lab.commands.shared import check_page, open_judge

if TYPE_CHECKING:
    from soundini_lab.metrics import I3D
    from soundini_lab.suite import Suite


BUILTIN = "builtin"
PAPER = "paper"


@dataclass(frozen=True, kw_only=True)
class Benchmark:
    """Edit clips with several methods or settings, measure all edits, and write a report.

    An interrupted run resumes where it stopped.
    """

    suite: Positional[Annotated[str, arg(metavar="SUITE.yaml|builtin|paper")]]
    """The suite: what to compare, and on which clips. ``builtin`` needs no files. ``paper`` checks the paper's claims with
    paper-small, and writes claims.md and claims.png."""
    run_folder: Annotated[Path, arg(name="run", metavar="FOLDER")] = Path("benchmark")
    """Folder for the edits, jobs.csv and report.html."""
    data: Annotated[Path | None, arg(metavar="FOLDER")] = None
    """Folder of the suite's videos and sounds. Default: the folder of the suite. For ``paper``, a folder in the layout of DAVIS,
    whose clips are edited by the recordings in its sounds/fire, sounds/ocean_waves, sounds/underwater_bubbles,
    sounds/thunderstorm, sounds/birdsong, sounds/sheep, sounds/crickets and sounds/rooster. Two files such as
    changes/CLIP/1-fire.wav and changes/CLIP/2-sea.wav give a clip a change of its own. The videos in the folder real are
    measured for comparison."""
    photographs: Annotated[Path | None, arg(metavar="DATA")] = None
    """A folder with images.csv. Also measures how far edits are from its held-out photographs of the sound's class."""
    i3d: Annotated[Path | None, arg(metavar="FILE")] = None
    """Your copy of the weights of I3D (Kinetics-400). Also measures FVD between edited clips and source clips."""
    page: Annotated[Path | None, arg(metavar="PAGE.md")] = None
    """Also write a page for the docs. Its pictures are written to images/benchmark next to it."""
    models: Annotated[str | None, arg(metavar="PACK")] = None
    """The models of all edits. Default: those that the suite names, or embedded. A variant that samples gets paper-small in
    place of embedded."""
    force: Force = False
    """Replace reports that soundini did not write."""

    def run(self) -> int:
        """Run all jobs and write the report. Return 1 if a job failed, otherwise 0."""
        if self.suite == PAPER:
            return self._check_claims()
        from soundini.cli.progress import counter
        from soundini.editing.models import ModelCache
        from soundini_lab import suite_page
        from soundini_lab.builtin import make_builtin
        from soundini_lab.realism import photograph_distances
        from soundini_lab.suite import load_suite, plan_jobs, run_job

        table, report = self.run_folder / "jobs.csv", self.run_folder / "report.html"
        if self.page is not None:
            check_page(self.page, "Markdown", ".md")
        if not self.force:
            refuse_foreign_files([table, report, *filter(None, [self.page])])
        builtin = self.suite == BUILTIN
        path = make_builtin(self.run_folder / BUILTIN) if builtin else Path(self.suite)
        folder = self.data or path.parent
        suite = load_suite(path, folder, self.models)
        network, judge = self._video_network(suite), open_judge()
        make_parent_folder(report)
        jobs, models = plan_jobs(suite, folder, self.run_folder), ModelCache(only_last=True)
        models.open(jobs[0].request)  # if models cannot be loaded, the whole run fails
        done, failed = [], []
        with counter() as progress:
            for job in progress.track(jobs, description="edits"):
                try:
                    done.append(run_job(job, models, judge))
                except SoundiniError as error:
                    failed.append(f"{job.name}: {error}")
                else:
                    suite_page.write_csv(table, done)
        distances = (
            photograph_distances(done, self.photographs) if self.photographs and done else []
        )
        if network is not None:
            distances.append(suite_page.clip_distances(done, network))
        suite_page.write_report(report, suite, done, failed, self._command(), distances)
        if self.page is not None:
            suite_page.write_page(self.page, suite, done, failed, self._command(), distances)
        for line in failed:
            print(f"failed  {line}")
        print(report)
        return 1 if failed else 0

    def _check_claims(self) -> int:
        """Make the edits that the paper's claims need, and print and write the table."""
        if self.photographs or self.i3d or self.page or self.models:
            raise ConfigError(
                "the benchmark paper has its own models and page; give only --run and --data"
            )
        from soundini.cli.files import check_picture
        from soundini.cli.progress import counter
        from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline
        from soundini_lab.claim_cases import davis_cases, demo_cases, real_videos
        from soundini_lab.claim_edits import Examiner, variants_of
        from soundini_lab.claims import write_claims
        from soundini_lab.judge import Judge

        cases = demo_cases() if self.data is None else davis_cases(self.data)
        real = {} if self.data is None else real_videos(self.data)
        pipe = SoundiniPipeline.from_pretrained().to("auto")
        make_parent_folder(page := self.run_folder / "claims.md")
        sheet = check_picture(page.with_suffix(".png"), force=self.force)
        if not self.force:
            refuse_foreign_files([page])
        pipe.set_progress_bar_config(disable=True)
        examiner = Examiner(pipe, Judge.from_pretrained(), self.run_folder / "edits")
        edits = [(case, name) for case in cases for name in variants_of(case)]
        with counter() as progress:
            results = {x: examiner.figures(*x) for x in progress.track(edits, description="edits")}
        write_claims(results, real, examiner.folder, self._command(), page)
        print(f"{page.read_text('utf-8')}\n{page}\n{sheet}")
        return 0

    def _video_network(self, suite: Suite) -> I3D | None:
        """Load the network for FVD if it was requested. The suite needs enough clips."""
        if self.i3d is None:
            return None
        from soundini_lab.metrics import I3D, MIN_FRAMES

        if len(suite.clips) < 2 or suite.frames < MIN_FRAMES:
            raise ConfigError(
                "FVD needs at least two clips of at least {least} frames; add some, or leave out --i3d",
                least=MIN_FRAMES,
            )
        return I3D.from_file(self.i3d)

    def _command(self) -> str:
        """Return the command for the report, without local folders."""
        words = ["soundini", "benchmark", self.suite, "--run", "FOLDER"]
        words += ["--data", "DATA"] * (self.data is not None)
        words += ["--photographs", "DATA"] * (self.photographs is not None)
        words += ["--i3d", "FILE"] * (self.i3d is not None)
        return shlex.join([*words, *(["--models", self.models] if self.models else [])])
