"""The commands that edit, and that show what an edit would do: ``edit``, ``resume`` and ``preview``."""

import os
import tempfile
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

from rich.console import Console
from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.base.files import file_hash
from soundini.base.settings_files import read_json
from soundini.cli.files import check_picture, spread, strip, write_png
from soundini.cli.options import (
    EditOptions,
    Force,
    Output,
    option,
    print_warning,
)
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.paths import sidecar_path
from soundini.editing.request.record import MATTES, Record
from soundini.errors import ConfigError, MaskError

if TYPE_CHECKING:
    import numpy as np

    from soundini.editing.edit import FileEdit

_FLASH = 0.2
"""Seconds after a burst of sound begins in which its flash hides the rest of the effect."""
_SWELL = 0.5
"""Seconds after a hit within which its sound is loudest."""
_SPREAD = 1.0
"""Seconds after which a material has risen over its object."""
_WITHOUT_HIT = 2**-4
"""Weight of frames far from the times that the user gave."""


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
        """Edit, or print what an edit would take."""
        request = self.request(self.output, self.layer)
        from soundini.cli.job import do_edit

        if self.dry_run:
            from soundini.cli.dry_run import WIDTH, print_plan

            print_plan(self.announce(request, WIDTH), exact=self.exact)
            return 0
        record = Record.read(self.recipe.recipe) if self.recipe.recipe is not None else None
        done = do_edit(
            request,
            self.preview_file,
            folder=self.job,
            keep=not self.no_job,
            curve=self.curve,
            force=self.force,
            announce=self.announce,
        )
        if record is not None:
            print("\n".join(_compared(record, request, done.path)))
        return 0


def _compared(record: Record, request: EditRequest, output: Path) -> list[str]:
    """Say whether an edit made again is the one that was recorded, and if not, why."""
    lines = [
        f"warning     {Path(name).name} is another file than the recipe was made with"
        for name, digest in record.inputs.items()
        if os.path.isfile(name) and file_hash(Path(name)) != digest  # noqa: PTH113 -- of any name
    ]
    then, now = record.versions, read_json(sidecar_path(output))["versions"]
    if MATTES in then and MATTES in now and then[MATTES] != now[MATTES]:
        lines.append(
            f"warning     the recipe had other mattes: {then[MATTES]}, and now {now[MATTES]}"
        )
    places = {"output": request.output, "layer": request.layer}
    as_recorded = record.request.model_copy(update=places)
    if request != as_recorded or request.has_film != record.request.has_film:
        return lines  # another edit, so nothing is expected
    if file_hash(output) == record.output.get("sha256"):
        return [*lines, "record      the same bytes as recorded"]
    moved = [f"{k} {then[k]} -> {v}" for k, v in now.items() if then.get(k, v) != v]
    why = f" ({', '.join(moved)})" if moved else ""
    return [*lines, f"record      not the bytes that were recorded{why}"]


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
        """Do the rest of the edit."""
        from soundini.cli.job import resume

        resume(self.job, self.output, self.preview_file, force=self.force, moved_to=self.inputs)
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
        """Edit the frames and place them side by side."""
        if self.output is None:
            raise ConfigError("name the picture to write: -o strip.png")
        with tempfile.TemporaryDirectory() as folder:
            request = self.request(Path(folder) / "preview.mp4")
            output = check_picture(self.output, request.inputs, force=self.force)
            from soundini.editing.overview import Overview

            request = self.announce(request)
            excerpts = [None] if self.exact else Overview.of(request).around_loudest(self.frames)
            try:
                shown = self._edited(request, excerpts)
            except MaskError:  # the mask may be empty around the loudest moments
                shown = self._edited(request, [None])
        frames, edited, numbers = zip(*shown, strict=True)
        write_png(output, strip([frames, edited]))
        names = ", ".join(map(str, numbers))
        print(f"{output}: frame {names} of {request.video}, the source above the edit")
        return 0

    def _edited(
        self, request: EditRequest, excerpts: Sequence[range | None]
    ) -> list[tuple[np.ndarray, np.ndarray, int]]:
        """Return source, edit and number of the frames to show, from some excerpts of an edit."""
        from soundini.cli.job import prepare, print_sounds
        from soundini.events import EditDone, FrameDone

        shown: list[tuple[np.ndarray, np.ndarray, int]] = []
        warnings: list[set[str]] = []
        pack = None
        for excerpt in excerpts:
            with closing(prepare(request, Console(), pack, excerpt)) as edit:
                pack = edit.pack
                request = edit.request
                if not shown:
                    print_sounds(edit)
                if not shown and excerpt is not None:
                    _warn_of_places(edit)
                wanted = self.frames if len(excerpts) == 1 else 1
                few = edit.cut(choose(edit, wanted), neighbours=False)
                frames = [frame.rgb for frame in few.sources()]
                edited = []
                for event in few.run(frames):
                    if isinstance(event, FrameDone):
                        edited.append(event.rgb)
                    elif isinstance(event, EditDone):
                        warnings.append(set(event.warnings))
            sources, results = (map(edit.info.as_shown, each) for each in (frames, edited))
            shown += zip(sources, results, few.frames, strict=True)
        for warning in warnings[0].intersection(*warnings):
            print_warning(warning)
        return shown


def _warn_of_places(edit: FileEdit) -> None:
    passes = zip(edit.passes, edit.request.each, strict=True)
    if any(one.cues.layouts and not alone.mask.has_region for one, alone in passes):
        print_warning(
            "only a few seconds were read, so the edit may put the effect at another place; "
            "--exact reads the whole video"
        )


def choose(edit: FileEdit, wanted: int) -> list[int]:
    """Choose frames with a mask: spread over the part, or the one where the sound's loudest moment is best seen."""
    from soundini.sound.track.onsets import least_strength

    covered = [i for i, b in enumerate(edit.passes[0].region.bounds) if b is not None]
    if wanted > 1:
        return [covered[i] for i in spread(len(covered), wanted)]
    one = edit.passes[0]
    # Where the user has deleted a hit, the sound is loud and nothing is seen.
    strength = edit.track.strength * (least_strength(one.driver) + _WITHOUT_HIT)
    loudest = max(covered, key=lambda i: float(strength[i]))
    strikes = any(effect.strikes for effect in one.cues.effects.values())
    if strikes and one.cues.ages[loudest] < _SWELL:
        loudest = next(i for i in covered if one.cues.onsets[i] == one.cues.onsets[loudest])
    # A burst begins with a flash that hides it.
    seen = edit.times[loudest] + (_SPREAD if one.painting else _FLASH)
    later = [i for i in covered if i >= loudest and edit.times[i] <= seen]
    return [max(later, key=lambda i: (float(edit.track.strength[i]) > 0, i))]
