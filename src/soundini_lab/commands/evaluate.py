"""The command ``evaluate``."""

import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Literal, get_args

from tyro.conf import Positional, UseAppendAction, arg

from soundini.cli.options import Force
from soundini.config.presets import override
from soundini.request.own_files import keep_other_files
from soundini_lab.commands.shared import check_page, open_judge, with_progress

Part = Literal["judge", "spaces", "edits", "loudness", "coherence", "prior"]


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
        from soundini.models.compute import pick_device
        from soundini.paper.arithmetic import pick_dtype
        from soundini.sampling.packs import load_pack
        from soundini_lab.evaluation import EvaluationSettings, Subject
        from soundini_lab.evaluation_page import write_evaluation
        from soundini_lab.runs import run_tasks
        from soundini_lab.suite import load_clips

        check_page(self.output)
        if not self.force:
            keep_other_files([self.output])
        settings = override(EvaluationSettings(), self.set)
        settings.recipe()  # refuse a wrong setting before measuring anything
        dtype = pick_dtype("auto", pick_device("cpu"))  # the same as for an edit on this machine
        subject = Subject(
            data=self.data,
            clips=load_clips(self.clips),
            pack=load_pack(self.models, dtype=dtype),
            judge=open_judge(),
            settings=settings,
            folder=self.run_folder,
            baseline=load_pack(self.baseline, dtype=dtype) if self.baseline else None,
        )
        results = {}
        for part in dict.fromkeys(self.part or get_args(Part)):
            if tasks := list(subject.tasks(part)):
                results[part] = list(with_progress(run_tasks(part, tasks)))
        for target in write_evaluation(subject, results, self._command(), self.output):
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
