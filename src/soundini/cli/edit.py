"""The commands ``edit``, ``resume`` and ``preview``. ``job.py``, ``dry_run.py`` and ``preview.py`` do their work."""

import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Literal

from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.base.files import file_hash
from soundini.base.memory import paused_gc
from soundini.base.settings_files import read_json
from soundini.cli.files import check_picture, strip, write_png
from soundini.cli.messages import print_line
from soundini.cli.options import EditOptions, Force, Output, option
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.own_files import claiming
from soundini.editing.request.paths import sidecar_path
from soundini.editing.request.record import Record
from soundini.errors import ConfigError


@dataclass(frozen=True)
class Edit(EditOptions):
    """Edit a video so that it follows a sound, by default by the paper's method.

    --and begins another sound, with its own look, place and time: --text gold --and --effect snow.
    """

    output: Output = None
    """The MP4 to write. Its recipe is written next to it."""
    layer: Annotated[Path | None, option("FILE|FOLDER")] = None
    """The effect by itself, transparent, for other programs: a .mov (ProRes 4444), a .webm (VP9) or a folder of PNGs; without -o
    instead of the MP4."""
    dry_run: FlagCreatePairsOff[bool] = False
    """Print the settings, the windows, the expected time and memory, and write nothing."""
    exact: FlagCreatePairsOff[bool] = False
    """With --dry-run, read all of a long video, and follow its objects as the edit does."""
    preview_file: Annotated[Path | None, option("FILE.png")] = None
    """A PNG that shows the work in progress, rewritten at most twice a second."""
    curve: Annotated[Path | None, option("FILE.csv|FILE.json")] = None
    """Write the effect's level at each frame: time in seconds, and value from 0 to 1."""

    job: Annotated[Path | None, option("FOLDER")] = None
    """The job's folder, from which an edit that was stopped can be resumed; by default with the other jobs."""
    no_job: FlagCreatePairsOff[bool] = False
    """Keep no job, so the edit cannot be resumed."""
    force: Force = False
    """Replace files that soundini did not write."""

    def run(self) -> int:
        request = self.request(self.output, self.layer)
        with paused_gc():
            from soundini.cli import dry_run, job

        if self.dry_run:
            dry_run.print_plan(self.announce(request, width=dry_run.LABEL_WIDTH), exact=self.exact)
            return 0
        record = self.read_record()  # the edit may replace it
        done = job.do_edit(
            request,
            self.preview_file,
            folder=self.job,
            keeps_job=not self.no_job,
            curve=self.curve,
            force=self.force,
            announce=self.announce,
        )
        if record is not None:
            _compare_with_record(record, request, done.path)
        return 0


def _compare_with_record(record: Record, request: EditRequest, output: Path) -> None:
    """Print whether an edit with ``--recipe`` reproduced the recorded output, and if not, the possible reasons."""
    recorded = record.request.model_copy(update={"output": request.output, "layer": request.layer})
    if request != recorded or request.has_film != record.request.has_film:
        return  # the options changed the edit, so its output may differ
    if file_hash(output) == record.output.get("sha256"):
        print_line("record", "the same bytes as recorded")
        return
    old, new = record.versions, read_json(sidecar_path(output))["versions"]
    updates = ", ".join(f"{k} {old[k]} -> {v}" for k, v in new.items() if old.get(k, v) != v)
    print_line("record", "not the bytes that were recorded" + (f" ({updates})" if updates else ""))


@dataclass(frozen=True)
class Resume:
    """Resume an edit that was stopped, killed, or ran out of disk; on a CPU the result is the same, byte for byte."""

    job: Positional[Annotated[str, option("JOB")]]
    """Its name, as "soundini jobs" lists it, or its folder."""
    output: Output = None
    """Another place for the MP4."""
    preview_file: Annotated[Path | None, option("FILE.png")] = None
    """A PNG that shows the work in progress, rewritten at most twice a second."""
    force: Force = False
    """Replace files that soundini did not write."""
    inputs: Annotated[Path | None, option("FOLDER")] = None
    """The folder to which the video, the sound and the masks were moved, if they are not found."""

    def run(self) -> int:
        from soundini.cli.job import resume

        resume(self.job, self.output, self.preview_file, self.inputs, force=self.force)
        return 0


@dataclass(frozen=True)
class Preview(EditOptions):
    """Edit one frame, or eight, as edit would, and write them below the source frames as a PNG strip."""

    output: Output = None
    """The PNG to write."""
    frames: Annotated[Literal[1, 8], arg(metavar="1|8")] = 1
    """One frame, where the sound is strongest, or eight spread over the part."""
    force: Force = False
    """Replace a picture that soundini did not write."""
    exact: FlagCreatePairsOff[bool] = False
    """Read all of a long video, so that effects are at the same places as in the edit."""

    def run(self) -> int:
        if self.output is None:
            raise ConfigError("name the picture to write: -o strip.png")
        with tempfile.TemporaryDirectory() as folder:
            request = self.request(Path(folder) / "preview.mp4")
            output = check_picture(self.output, request.inputs, force=self.force)
            from soundini.cli.preview import edit_few_frames

            with claiming([output], request.inputs):
                previews = edit_few_frames(self.announce(request), self.frames, exact=self.exact)
                sources, edited, numbers = zip(*previews, strict=True)
                write_png(output, strip([sources, edited]))
        names = ", ".join(map(str, numbers))
        print(f"{output}: frame {names} of {request.video}, the source above the edit")
        return 0
