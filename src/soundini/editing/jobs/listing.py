"""List the jobs of a folder, with their state, progress and size."""

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

from soundini.base.files import files_in
from soundini.editing.jobs.job import is_foreign, is_running
from soundini.editing.jobs.log import LOG, last_step
from soundini.editing.jobs.record import RECORD, JobRecord, read_record
from soundini.errors import ConfigError, NewerFormatError
from soundini.media.containers import read_at

_MARKS = {
    RECORD: rb'"token": "[0-9a-f]{8}",\s*"created": |"created": "[^"]*",\s*"request": \{\s*"video": ',
    LOG: rb'\A\{"time": "[\d:.T-]{23}\+00:00", "event": ',
}
"""How files of a job begin, even if they are damaged further on."""


@dataclass(frozen=True)
class JobStatus:
    """A job in a list.

    Args:
        state: ``interrupted`` if it was stopped or killed, ``damaged`` if its record cannot be read, ``newer`` if a later
            release wrote it.
        record: the job's record, or None if it cannot be read.
        steps: finished network evaluations.
        age: seconds since it was created.
        size: bytes on disk.
    """

    folder: Path
    state: Literal["running", "interrupted", "done", "failed", "damaged", "newer"]
    record: JobRecord | None
    steps: int
    age: float
    size: int

    @classmethod
    def of(cls, folder: Path) -> JobStatus:
        size = sum(path.lstat().st_size for path in folder.rglob("*") if path.is_file())
        try:
            record = read_record(folder)
        except ConfigError as error:
            age = datetime.now(UTC).timestamp() - folder.stat().st_mtime
            return cls(
                folder,
                "newer" if isinstance(error, NewerFormatError) else "damaged",
                None,
                0,
                age,
                size,
            )
        age = (datetime.now(UTC) - datetime.fromisoformat(record.created)).total_seconds()
        if record.state == "done":
            state = "done"
        elif is_running(folder):
            state = "running"
        else:
            state = "failed" if record.state == "failed" else "interrupted"
        return cls(folder, state, record, last_step(folder), age, size)

    @property
    def progress(self) -> float:
        """Share of the finished steps. Without steps, 0 until the end."""
        if self.record is None:
            return 0.0
        if self.state == "done" or self.record.steps == 0:
            return float(self.state == "done")
        return min(1.0, self.steps / self.record.steps)


def list_jobs(folder: Path) -> list[JobStatus]:
    """List the jobs in a folder, the oldest first."""
    if not folder.is_dir():
        return []
    jobs = [JobStatus.of(path) for path in folder.iterdir() if _is_job(path)]
    return sorted(jobs, key=lambda status: (-status.age, status.folder.name))


def _is_job(folder: Path) -> bool:
    """Return whether a folder is a job, even a damaged one.

    Other programs write a ``job.json`` or a ``losses.csv`` too, so names prove nothing. A process that was killed before it
    wrote a record leaves only its lock.
    """
    if folder.is_symlink() or not folder.is_dir():
        return False
    for name, mark in _MARKS.items():
        if (folder / name).is_file() and re.search(mark, read_at(folder / name, 0, 256)):
            return True
    files = files_in(folder)
    return bool(files) and not any(map(is_foreign, files))
