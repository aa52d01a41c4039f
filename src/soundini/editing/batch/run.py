"""Run the rows of a batch as jobs, and log how each ended. A failed row does not stop the others."""

import json
import os
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from soundini.base.files import make_parent_folder, open_to_append, sync_folder, writing
from soundini.base.generators import map_events
from soundini.config.migration.records import FORMAT, dropped_notes
from soundini.editing.batch.check import RowChecker, find_clashes, job_of
from soundini.editing.batch.file import BatchPlan
from soundini.editing.batch.place import Place, refuse_links
from soundini.editing.batch.row import Begun, Outcome, Row, RowEvent
from soundini.editing.jobs.job import LOCK_WAIT_SECONDS, Job, delete_job, jobs_folder
from soundini.editing.jobs.listing import JobStatus
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import NO_SOUND, SELF, EditRequest
from soundini.editing.request.outputs import claiming_outputs
from soundini.editing.request.paths import sidecar_path
from soundini.errors import SoundiniError
from soundini.events import EditEvent, FileDone
from soundini.media.layer import layer_files


class LocalBatch:
    """A batch that this process runs, row by row. Call :meth:`check`, and then :meth:`run`."""

    def __init__(self, batch: BatchPlan, models: ModelCache | None = None) -> None:
        self.batch = batch
        self.jobs = jobs_folder()
        self._models = ModelCache() if models is None else models

    def check(self, *, force: bool = True, again: bool = False) -> Iterator[Row]:
        """Check the rows for clashes, and each with :meth:`RowChecker.check`. Yield the rows in any order."""
        rows = find_clashes(self.batch.rows)
        yield from (row for row in rows if row.problem)
        yield from self._check([row for row in rows if not row.problem], force=force, again=again)

    def run(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        """Edit the rows that are not done. After a stop or a crash the same call resumes, and writes the same bytes.

        Args:
            rows: all rows of the batch from :meth:`check`, none with a problem.
        """
        with writing(self.jobs):
            self.jobs.mkdir(parents=True, exist_ok=True)
        manifest = Manifest(self.batch.manifest, self.batch.place)
        for row in rows:
            if row.finished is None:
                continue
            # Delete a job that a killed process left behind. If the row has a warning, the job may be a redo, so it stays.
            if not row.finished.warnings:
                _delete_job_if(job_of(row.edit.output, self.jobs), "interrupted", "failed")
            manifest.add(row, row.finished)
            yield row, row.finished
        with closing(self._edit([row for row in rows if row.finished is None])) as events:
            for row, event in events:
                if isinstance(event, Outcome):
                    warnings = dict.fromkeys((*dropped_notes(row.dropped), *event.warnings))
                    event = replace(event, warnings=tuple(warnings))
                    manifest.add(row, event)
                yield row, event

    def _check(self, rows: Sequence[Row], **options: bool) -> Iterator[Row]:
        checker = RowChecker(self.batch.place, self.jobs, self._models)
        return (checker.check(row, **options) for row in rows)

    def _edit(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        for row in rows:
            yield row, Begun()
            work = edit_row(row.edit, self.batch.place, self._models, self.jobs)
            outcome = yield from map_events(work, lambda event, row=row: (row, event))
            yield row, outcome


def edit_row(
    request: EditRequest,
    place: Place,
    models: ModelCache,
    jobs: Path,
    timeout: float = LOCK_WAIT_SECONDS,
) -> Generator[EditEvent, None, Outcome]:
    """Edit a row, or resume its job, and return how it ended. Errors become a failed outcome.

    Args:
        timeout: seconds to wait for the job's lock. A worker that is presumed dead may still hold it.
    """
    try:
        refuse_links(request.output, place.root)  # recheck: the first check may be old
        make_parent_folder(request.output)
        place.fetch_inputs(request)
        with claiming_outputs(request, timeout):
            folder = job_of(request.output, jobs)
            _delete_job_if(folder, "done")  # the check found its result outdated
            job, edit = yield from Job.beginning(request, folder, models.open(request), timeout)
            event = None
            with job, closing(edit), closing(job.run(edit)) as events:
                for event in events:
                    yield event
            assert isinstance(event, FileDone)
            layer = [] if event.layer is None else layer_files(event.layer)
            place.upload(*layer, event.path, event.recipe)
        return Outcome("done", event.seconds, warnings=event.warnings)
    except SoundiniError as error:
        why = str(error)
    except Exception as error:  # out of memory, or a bug; other rows may still work
        why = f"{type(error).__name__}: {error}"
    return Outcome("failed", error=" ".join(why.split()))


def _delete_job_if(folder: Path, *states: str) -> None:
    if folder.exists() and JobStatus.of(folder).state in states:
        delete_job(folder)


class Manifest:
    """A file of JSON lines, one for each row that ended. Lines of earlier runs stay, except for an incomplete last one.

    A line's ``state`` is ``done``, ``skipped`` or ``failed``.
    """

    def __init__(self, path: Path, place: Place) -> None:
        self._path = path
        self._place = place
        refuse_links(path, place.root)
        place.fetch(path, missing_ok=True)
        make_parent_folder(path)
        with writing(path), path.open("ab+") as file:
            file.seek(0)
            file.truncate(sum(len(line) for line in file if line.endswith(b"\n")))
            os.fsync(file.fileno())
            sync_folder(path.parent)

    def add(self, row: Row, outcome: Outcome) -> None:
        """Append how a row ended, and force the line to disk."""
        sound, output = row.edit.sound, row.edit.output
        line = {
            "time": datetime.now(UTC).isoformat(timespec="seconds"),
            "format": FORMAT,
            "row": row.number,
            "state": outcome.state,
            "video": self._relative(row.edit.video),
            "sound": sound if sound in (SELF, NO_SOUND) else self._relative(sound),
            "output": self._relative(output),
            "recipe": None if outcome.state == "failed" else self._relative(sidecar_path(output)),
            "seconds": None if outcome.seconds is None else round(outcome.seconds, 2),
            "error": outcome.error or None,
        }
        with writing(self._path), open_to_append(self._path) as file:
            print(json.dumps(line, ensure_ascii=False), file=file, flush=True)
            os.fsync(file.fileno())
        self._place.upload(self._path)

    def _relative(self, path: str | Path) -> str:
        """Return a path relative to the manifest, so that the folder can be moved as a whole."""
        return Path(os.path.relpath(path, self._path.parent)).as_posix()
