"""Check a whole batch before any edit begins, then run it. A failed row does not stop the others."""

import hashlib
import json
import os
import sys
import unicodedata
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from soundini import __version__
from soundini.base.files import (
    file_hash,
    make_folder_of,
    sync_folder,
    write_error,
    writing,
)
from soundini.base.generators import finish, map_events
from soundini.config.migration.records import FORMAT, dropped_notes
from soundini.editing.batch.events import Begun, Lost
from soundini.editing.batch.file import BatchPlan
from soundini.editing.batch.place import Place, refuse_links
from soundini.editing.batch.row import Outcome, Row
from soundini.editing.batch.shared import Shared
from soundini.editing.files import preparing_edit
from soundini.editing.jobs.job import JOB_PATIENCE, Job, delete_job, jobs_folder
from soundini.editing.jobs.listing import JobStatus
from soundini.editing.models import ModelCache, weight_hashes
from soundini.editing.overview import Overview
from soundini.editing.request.default import DEFAULT, require_method
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.request.mattes import with_mattes
from soundini.editing.request.outputs import check_outputs
from soundini.editing.request.own_files import keep_other_files
from soundini.editing.request.part import keep_earlier_layer
from soundini.editing.request.paths import is_record_of, sidecar_path
from soundini.editing.request.record import MATTES, Record, follower_versions, hash_inputs
from soundini.editing.source import open_source
from soundini.editing.way import choose_ways
from soundini.errors import ConfigError, Message, NewerFormatError, Option, SoundiniError
from soundini.events import EditEvent, FileDone
from soundini.media.layer import layer_files
from soundini.models.store import SMALL_PACK

RowEvent = Begun | Lost | EditEvent | Outcome
"""An event of a row. The outcome comes last, and is written to the manifest."""
_WAS_DRAWN = Message(
    "already drawn, so it is kept; use {option} to redo it by the paper's method",
    {"option": Option("again")},
)
_WAS_SAMPLED = Message(
    "already made by the paper's method, so it is kept; {option} would draw it instead",
    {"option": Option("again")},
)


class LocalBatch:
    """A batch that this process runs, row by row."""

    def __init__(self, batch: BatchPlan, models: ModelCache | None = None) -> None:
        self.batch = batch
        self.jobs = jobs_folder()
        self._models = ModelCache() if models is None else models

    def check(self, *, force: bool = True, again: bool = False) -> Iterator[Row]:
        """Check every row by itself and against all others. Nothing is left on disk.

        Unless a row is done already, its video is read to the end, its masks are made, its sound is classified and its windows
        are planned. Rows that differ only in what they write share that work.

        Args:
            force: whether rows may replace files that soundini did not write.
            again: whether rows are edited again whose earlier result would be kept with a warning.

        Yields:
            Every row with its problem, its earlier result or its number of frames, in any order.
        """
        rows = find_clashes(self.batch.rows)
        yield from (row for row in rows if row.problem is not None)
        for row in self._check([replace(row, again=again) for row in rows if row.problem is None]):
            yield row if force else _keep_others(row, self.batch.place)

    def run(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        """Edit the rows that are not done. After a stop or a crash the same call resumes, and writes the same bytes.

        Args:
            rows: all rows of the batch from :meth:`check`, none with a problem.
        """
        with writing(self.jobs):
            self.jobs.mkdir(parents=True, exist_ok=True)
        manifest = Manifest(self.batch.manifest, self.batch.place)
        for row in rows:
            if row.finished is not None:
                _tidy(row, self.jobs)
                manifest.add(row, row.finished)
                yield row, row.finished
        with closing(self._edit([row for row in rows if row.finished is None])) as events:
            for row, event in events:
                if isinstance(event, Outcome):
                    notes = dict.fromkeys((*dropped_notes(row.dropped), *event.warnings))
                    event = replace(event, warnings=tuple(notes))
                    manifest.add(row, event)
                yield row, event

    def _check(self, rows: Sequence[Row]) -> Iterator[Row]:
        checker = RowChecker(self._models)
        return (checker.check(row, self.batch.place, self.jobs) for row in rows)

    def _edit(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        for row in rows:
            yield row, Begun()
            work = attempt(row.edit, self.batch.place, self._models, self.jobs)
            outcome = yield from map_events(work, lambda event, row=row: (row, event))
            yield row, outcome


def find_clashes(rows: Sequence[Row]) -> list[Row]:
    """Return the rows, and set the problem of those that would overwrite an input or the output of another row."""
    edits = [row for row in rows if row.request is not None]
    files = [
        *(path for row in edits for path in row.edit.inputs),
        *(row.recipe_file for row in edits),
    ]
    read = {_identity(path) for path in files if path is not None}
    writers: dict[str, Row] = {}

    def clash(row: Row) -> Message | None:
        if row.request is None:
            return row.problem
        output = row.request.output
        first = writers.setdefault(_comparable(output), row)
        if first is not row:
            return Message(
                "writes {output}, as {name} ({where}) does; "
                "tell them apart by name:, with {{folder}}, {{suffix}}, {{mask}} or {{recipe}} in it, "
                "or give each a row with a name of its own",
                {"output": output, "name": first.name, "where": first.where},
            )
        if any(_identity(path) in read for path in row.request.written):
            return Message(
                "{output} would overwrite an input; choose another name or output",
                {"output": output},
            )
        if _identity(output.parent) in read:
            return Message(
                "{output} is in a folder of masks; choose another name or output",
                {"output": output},
            )
        return None

    return [replace(row, problem=clash(row)) for row in rows]


def _identity(path: Path) -> tuple[int, int] | str:
    """Return a value that is equal for two names of one file. The file need not exist yet."""
    try:
        status = path.stat()
    except OSError, ValueError:
        return _comparable(path)
    return status.st_dev, status.st_ino


def _comparable(path: Path) -> str:
    """Return a path in a form that is equal for all spellings that this system takes for one file."""
    if sys.platform == "darwin":  # ignores case, and how accents are stored
        return unicodedata.normalize("NFC", str(path)).casefold()
    return os.path.normcase(path)


class _Preview(NamedTuple):
    """What the check finds out about an edit. :class:`soundini.editing.batch.row.Row` describes the fields."""

    frames: int
    mattes: str
    seconds: float
    plan: tuple[str, ...]
    doubts: tuple[Message, ...]


class RowChecker:
    """Checks the rows of one batch, whose inputs do not change meanwhile."""

    def __init__(self, models: ModelCache) -> None:
        self._models = models
        self._ways = Shared(choose_ways)
        self._previews = Shared(self._preview)

    def check(self, row: Row, place: Place, jobs: Path) -> Row:
        """Check a row by itself, and return it with its way, and its problem, its earlier result or its number of frames."""
        request, is_plain = row.edit, row.instant is not None

        def find(request: EditRequest) -> Outcome | None:
            found = _find_finished(request, self._models, is_plain=is_plain)
            return None if row.again and found and found.warnings else found

        try:
            for path in request.written:
                refuse_links(path, place.root)
            place.fetch(*_read_by(request))
            place.fetch(*request.written, missing_ok=True)
            row = _in_its_way(row, jobs)
            finished = find(row.edit)
            if row.refusal and not (finished and finished.warnings):
                return replace(row, problem=row.refusal)
            request = row.edit if finished else self._in_chosen_ways(row)
            if request != row.edit:
                row, finished = replace(row, request=request), find(request)
            if finished:
                return replace(row, finished=finished)
            check_outputs(request, new_folder=True)
            return replace(row, **self._previews(request)._asdict())
        except SoundiniError as error:
            return replace(row, problem=error.message)
        except OSError as error:
            return replace(row, problem=write_error(request.output, error).message)

    def _in_chosen_ways(self, row: Row) -> EditRequest:
        chosen = self._ways(row.edit, any_models=row.any_models)
        return chosen.model_copy(update={"output": row.edit.output, "layer": row.edit.layer})

    def _preview(self, request: EditRequest) -> _Preview:
        if request.models == SMALL_PACK:
            require_method()
        checking = preparing_edit(request, self._models.open(request), new_folder=True)
        with closing(finish(checking)) as edit:
            planned = (n for n, one in enumerate(edit.passes) if one.follows_plan)
            return _Preview(
                frames=len(edit.frames),
                mattes=edit.request.recipe.mattes,
                seconds=Overview.guess_seconds(request),
                plan=tuple(line for n in planned for line in edit.plan_lines(n)),
                doubts=edit.warnings,
            )


def _in_its_way(row: Row, jobs: Path) -> Row:
    """Give a plain row the way of its unfinished job, or else the paper's method if this machine has it."""
    if row.instant is None:
        return row
    folder = job_of(row.edit.output, jobs)
    begun = JobStatus.of(folder).record if folder.is_dir() else None
    if begun is not None and begun.state != "done":
        fallback, is_instant = None, "paper" not in begun.ways
    else:
        fallback = DEFAULT.here().fallback
        is_instant = fallback is not None
    request = row.instant if is_instant else row.edit
    return replace(row, request=request, instant=None, any_models=is_instant, fallback=fallback)


def _keep_others(row: Row, place: Place) -> Row:
    """Return a row with a problem if it would replace files that soundini did not write, or does not write again."""
    if row.problem is not None or row.finished is not None:
        return row
    try:
        place.fetch(*row.edit.written, missing_ok=True)
        keep_other_files(row.edit.written)
        keep_earlier_layer(row.edit, open_source)
    except SoundiniError as error:
        return replace(row, problem=error.message)
    return row


def _read_by(request: EditRequest) -> list[Path]:
    """List the inputs of an edit, and its models if they are a folder."""
    models = map(Path, (request.models, request.prior, request.listener))
    return [*dict.fromkeys(request.inputs), *filter(Path.is_absolute, models)]


def _find_finished(request: EditRequest, models: ModelCache, *, is_plain: bool) -> Outcome | None:
    """Return the earlier result if the output is intact and nothing it depends on has changed.

    A new release changes settings and weights. Outputs of another one are kept, with a warning, and so are those whose
    objects were followed by other means, or whose mattes would now be fine. So is that of a plain row, which names no
    way, if it would now take the other one.
    """
    path = sidecar_path(request.output)
    if not all(written.exists() for written in request.written):
        return None
    try:
        record = Record.read(path)
    except NewerFormatError:
        raise
    except ConfigError as error:
        unread = Message(
            "already made, and its recipe cannot be read ({why}), so it is kept; use {option} to redo it",
            {"why": error.message, "option": Option("again")},
        )
        return (
            Outcome("skipped", warnings=(unread,)) if is_record_of(path, request.output) else None
        )
    try:
        if record is None or record.output["sha256"] != file_hash(request.output):
            return None
        if record.inputs != hash_inputs(request):
            return None
        ratio = None if record.temporal is None else record.temporal["ratio"]
        earlier = Outcome("skipped", record.seconds["total"], ratio)
        if is_plain and ("paper" in request.ways) != ("paper" in record.request.ways):
            note = _WAS_DRAWN if "paper" in request.ways else _WAS_SAMPLED
            return replace(earlier, warnings=(note,))
        now = with_mattes(request, [])
        is_same = (request if request.recipe.mattes == "auto" else now).is_same(
            record.request
        ) and (
            record.models["sha256"] == weight_hashes(models.open(request), *record.request.recipes)
        )
        mattes = record.versions.get(MATTES)
        is_rougher = (record.request.recipe.mattes, now.recipe.mattes) == ("quick", "fine")
        if is_same and not is_rougher and (mattes is None or mattes == follower_versions()[MATTES]):
            return earlier
        release = record.versions["soundini"]
    except SoundiniError, KeyError:
        return None  # a record of something else; the check reports errors of the edit itself
    kept = Message(
        "already made by soundini {release} with other settings or models, so it is kept; use {option} to redo it",
        {"release": release, "option": Option("again")},
    )
    return None if release == __version__ and not is_same else replace(earlier, warnings=(kept,))


def job_of(output: Path, jobs: Path) -> Path:
    """Return the folder of an output's job. The name depends only on the output, so that a later run finds it."""
    digest = hashlib.sha256(os.fsencode(output)).hexdigest()
    return jobs / f"{output.stem}-{digest[:8]}"


def attempt(
    request: EditRequest,
    place: Place,
    models: ModelCache,
    jobs: Path,
    patience: float = JOB_PATIENCE,
) -> Generator[EditEvent, None, Outcome]:
    """Edit a row and return how it ended. Errors become a failed outcome.

    Args:
        patience: seconds to wait for a job that another process holds: a lost worker may still be running.
    """
    try:
        refuse_links(request.output, place.root)  # again, because much time may have passed
        make_folder_of(request.output)
        place.fetch(*_read_by(request))
        folder = job_of(request.output, jobs)
        if folder.exists() and JobStatus.of(folder).state == "done":
            delete_job(folder)  # it would make the same again
        pack = models.open(request)
        job, edit = yield from Job.beginning(request, folder, pack, patience)
        done = None
        with job, closing(edit), closing(job.run(edit)) as events:
            for event in events:
                if isinstance(event, FileDone):
                    done = event
                yield event
        assert done is not None
        layer = [] if done.layer is None else layer_files(done.layer)
        place.upload(*layer, done.path, done.recipe)
        return Outcome("done", done.seconds, warnings=done.warnings)
    except SoundiniError as error:
        words = str(error)
    except Exception as error:  # out of memory, or a defect; other rows may still work
        words = f"{type(error).__name__}: {error}"
    return Outcome("failed", error=" ".join(words.split()))


def _tidy(row: Row, jobs: Path) -> None:
    """Delete what is left of the job of a finished row, unless it redoes an edit that was kept."""
    folder = job_of(row.edit.output, jobs)
    redone = row.finished is not None and row.finished.warnings
    if not redone and folder.exists() and JobStatus.of(folder).state in ("interrupted", "failed"):
        delete_job(folder)


class Manifest:
    """A file of JSON lines, one for each row that ended. Lines of earlier runs are kept above.

    Args:
        path: the file. It is created if it does not exist, and an incomplete last line is removed.
        place: the batch's place. No part of the path below its root may be a link.
    """

    def __init__(self, path: Path, place: Place) -> None:
        self._path = path
        self._place = place
        refuse_links(path, place.root)
        place.fetch(path, missing_ok=True)
        with writing(path):
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("ab+") as file:
                file.seek(0)
                file.truncate(sum(len(line) for line in file if line.endswith(b"\n")))
                os.fsync(file.fileno())
            sync_folder(path.parent)

    def add(self, row: Row, outcome: Outcome) -> None:
        """Append how a row ended, and force it to disk."""
        request = row.edit
        ratio = outcome.warp_ratio
        succeeded = outcome.state != "failed"
        line = {
            "time": datetime.now(UTC).isoformat(timespec="seconds"),
            "format": FORMAT,
            "row": row.number,
            "state": outcome.state,
            "video": self._near(request.video),
            "sound": request.sound
            if request.sound in (SELF, NO_SOUND)
            else self._near(request.sound),
            "output": self._near(request.output),
            "recipe": self._near(sidecar_path(request.output)) if succeeded else None,
            "seconds": None if outcome.seconds is None else round(outcome.seconds, 2),
            "warp_ratio": None if ratio is None else round(ratio, 4),
            "error": outcome.error or None,
        }
        flags = os.O_WRONLY | os.O_APPEND | getattr(os, "O_NOFOLLOW", 0)
        with writing(self._path), os.fdopen(os.open(self._path, flags), "ab") as file:
            file.write((json.dumps(line, ensure_ascii=False) + "\n").encode())
            file.flush()
            os.fsync(file.fileno())
        self._place.upload(self._path)

    def _near(self, path: str | Path) -> str:
        """Name a file relative to the manifest, so that the folder can be moved as a whole."""
        return Path(os.path.relpath(path, self._path.parent)).as_posix()
