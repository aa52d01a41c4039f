"""List the jobs of a folder, with their state, progress and size."""

import re
import time
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Literal

from soundini.base.files import files_in
from soundini.editing.jobs.job import blocks_new_job, is_running
from soundini.editing.jobs.log import LOG, last_step
from soundini.editing.jobs.record import RECORD, JobRecord, read_record
from soundini.errors import ConfigError, NewerFormatError
from soundini.media.containers import read_at

_SIGNATURES = {
    RECORD: rb'"token": "[0-9a-f]{8}",\s*"created": |"created": "[^"]*",\s*"request": \{\s*"video": ',
    LOG: rb'\A\{"time": "[\d:.T-]{23}\+00:00", "event": ',
}
"""Patterns for the first bytes of a job's files, which identify them even if they are damaged further on."""


@dataclass(frozen=True)
class JobStatus:
    """What ``soundini jobs`` shows of a job.

    Args:
        state: ``interrupted`` if it was stopped or killed, ``damaged`` if its record cannot be read, ``newer`` if a later
            release wrote it.
        record: the job's record, or None if it cannot be read.
        progress: the fraction of its sampling steps that is done. A job without steps has 0 until it ends.
        age: seconds since it was created.
        size: bytes on disk.
    """

    folder: Path
    state: Literal["running", "interrupted", "done", "failed", "damaged", "newer"]
    record: JobRecord | None
    progress: float
    age: float
    size: int

    @classmethod
    def of(cls, folder: Path) -> JobStatus:
        size = sum(path.lstat().st_size for path in folder.rglob("*") if path.is_file())
        try:
            record = read_record(folder)
        except ConfigError as error:
            state = "newer" if isinstance(error, NewerFormatError) else "damaged"
            return cls(folder, state, None, 0.0, time.time() - folder.stat().st_mtime, size)
        age = time.time() - datetime.fromisoformat(record.created).timestamp()
        if record.state == "done":
            return cls(folder, "done", record, 1.0, age, size)
        state = "failed" if record.state == "failed" else "interrupted"
        progress = min(1.0, last_step(folder) / record.steps) if record.steps else 0.0
        return cls(folder, "running" if is_running(folder) else state, record, progress, age, size)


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
    for name, signature in _SIGNATURES.items():
        if (folder / name).is_file() and re.search(signature, read_at(folder / name, 0, 256)):
            return True
    files = files_in(folder)
    return bool(files) and not any(map(blocks_new_job, files))
