"""The queue of all visitors' jobs. One thread runs them in turn, and keeps the models loaded.

Each job has a folder, with a *ticket* file that records its form and state. A *preview* here is a job of one or eight frames,
which may jump the queue. The queue also deletes old jobs and uploads if the server has a retention time.
"""

import logging
import secrets
import threading
import time
from collections.abc import Callable, Generator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from soundini.base.files import delete_own, writing
from soundini.config.migration.records import ORIGINALS
from soundini.editing.jobs.job import delete_job
from soundini.errors import ConfigError, Message, SoundiniError
from soundini.web.errors import BusyError, MissingError, field_of
from soundini.web.form import EditForm
from soundini.web.limits import Limits
from soundini.web.live_job import (
    BINNED,
    NO_ERROR,
    TICKET,
    JobEvent,
    JobUpdate,
    LiveJob,
    job_of,
    read_jobs,
)
from soundini.web.uploads import (
    OVERLAY_FILE,
    PREVIEW_FILES,
    clean_label,
    delete_upload,
    id_folders,
    last_used,
    owner_folder,
)
from soundini.web.views import JobView

_LOG = logging.getLogger("soundini.web")
WORK = "work"
"""Folder of the resumable edit within a job's folder."""
OUTPUT = "edit.mp4"
SOURCE = "source.mp4"
"""File next to the edited video that holds the same part of the source."""
SAMPLES = "samples.json"
_JOB_FILES = (
    rf"ticket(\.json|{ORIGINALS})|{BINNED}|samples\.json|"
    r"material\.npy|mask-\d+\.png|canvas-[0-9a-f]{32}\.safetensors"
    r"|(edit|source)(\.view)?\.mp4|edit\.(mov|webm)|edit(\.mov|\.webm)?\.recipe\.json"
)
MIN_TURN_SECONDS = 6.0
"""Minimum time that an edit runs before it is paused for a preview."""
_TIDY_SECONDS = 3600.0
"""Interval between two clean-ups of old files and jobs."""
_DAY_SECONDS = 86400.0
_BIN_SECONDS = 7 * _DAY_SECONDS


@dataclass(frozen=True)
class Keep:
    """Retention times of files and jobs. By default they are never deleted, because they are people's work.

    Args:
        files: days since an upload or an overlay was last used. Files of a job are kept as long as the job.
        jobs: days since a job ended. Jobs that wait or run are never deleted.
    """

    files: float | None = None
    jobs: float | None = None


FOR_EVER = Keep()


class JobQueue:
    """Runs jobs in order of submission, previews first.

    A running edit pauses for a preview, and continues after it. Jobs that an earlier server left unfinished wait until their
    owner resumes them.

    Every method may be called from any thread. ``owner`` names a visitor's folder. An unknown job and somebody else's job raise
    the same :class:`MissingError`.

    Args:
        models: the server's model pack, needed to migrate stored jobs.
        load: loads the models in the queue's thread, before the first job or when :meth:`preload` is called.
        run: does the work of a job in that thread.
    """

    def __init__(
        self,
        folder: Path,
        limits: Limits,
        keep: Keep,
        models: str,
        load: Callable[[], None],
        run: Callable[[LiveJob], Generator[JobEvent]],
    ) -> None:
        self.folder = folder
        self.limits = limits
        self._load = load
        self._run_job = run
        self._changed = threading.Condition()
        self._jobs = {job.shown.id: job for job in read_jobs(folder, models)}
        self._waiting: list[LiveJob] = []
        self._closing = False
        self._is_preload_asked = False
        for job in self._jobs.values():
            job.announce(None)
        self._thread = threading.Thread(target=self._work, name="soundini edits", daemon=True)
        self._thread.start()
        self._cleaner = threading.Thread(target=self._tidy_periodically, args=[keep], daemon=True)
        self._cleaner.start()

    def close(self) -> None:
        """Stop the running job after its current step. It and the waiting jobs can be resumed."""
        with self._changed:
            self._closing = True
            for job in self._waiting:
                job.update(state="interrupted")
            self._waiting.clear()
            self._changed.notify_all()
        self._thread.join()
        self._cleaner.join()

    def preload(self) -> None:
        """Load the models now, so that the first job need not wait for them."""
        with self._changed:
            self._is_preload_asked = True
            self._changed.notify_all()

    def enter(self, owner: str, form: EditForm, label: str, notes: Sequence[Message] = ()) -> str:
        """Queue a new job, whose warnings begin with ``notes``, and return its id."""
        created = datetime.now(UTC).isoformat(timespec="milliseconds")
        with self._changed:
            self._check_queue_limits(owner)
            name = secrets.token_hex(16)
            folder = owner_folder(self.folder, owner) / "jobs" / name
            folder.mkdir(parents=True)
            record = {"label": label, "form": form, "created": created, "notes": notes}
            job = job_of(owner, folder, record)
            job.update()
            self._jobs[name] = job
            self._enqueue(job)
            return name

    def find(self, owner: str, job_id: str) -> LiveJob:
        job = self._jobs.get(job_id)
        if job is None or not job.is_of(owner):
            raise MissingError("there is no such job")
        return job

    def jobs(self, owner: str) -> list[JobView[Message]]:
        """Return the jobs of an owner, the newest first."""
        with self._changed:
            return [
                job.view(self._place(job))
                for job in reversed(self._jobs.values())
                if job.is_of(owner)
            ]

    def job(self, owner: str, job_id: str) -> JobView[Message]:
        with self._changed:
            job = self.find(owner, job_id)
            return job.view(self._place(job))

    def form(self, owner: str, job_id: str) -> EditForm:
        return self.find(owner, job_id).shown.form

    def news(self, owner: str, job_id: str, after: int) -> tuple[list[JobUpdate], bool]:
        """Return the events numbered above ``after``, and whether the job has ended, without blocking."""
        with self._changed:
            job = self.find(owner, job_id)
            return job.news(after), self._closing or job.ended

    def cancel(self, owner: str, job_id: str) -> None:
        """Stop a job after its current step, or remove it from the queue. It can be resumed."""
        with self._changed:
            job = self.find(owner, job_id)
            if job in self._waiting:
                self._waiting.remove(job)
                self._change_state(job, state="cancelled")
            elif not job.ended:
                job.must_stop = True

    def resume(self, owner: str, job_id: str) -> None:
        """Queue a cancelled, interrupted or failed job again. It continues where it stopped."""
        with self._changed:
            job = self.find(owner, job_id)
            if job.shown.state == "done":
                raise ConfigError("this job is done; there is nothing left to do")
            if not job.ended:
                raise ConfigError("this job waits or runs already")
            self._check_queue_limits(job.owner)
            job.update(state="queued", error=NO_ERROR)
            self._enqueue(job)

    def rename(self, owner: str, job_id: str, label: str) -> None:
        """Rename a job, which also renames its downloads."""
        with self._changed:
            job = self.find(owner, job_id)
            job.update(label=clean_label(label))
            self._announce(job)

    def delete(self, owner: str, job_id: str) -> None:
        """Delete a job and its files. A running job is stopped first."""
        with self._changed:
            self.cancel(owner, job_id)
            self._delete_when_stopped(self.find(owner, job_id))

    def put_in_bin(self, owner: str, job_id: str) -> None:
        """Stop a job and hide it. It keeps its files, and can be restored for a week."""
        with self._changed:
            job = self.find(owner, job_id)
            with writing(job.folder):
                (job.folder / BINNED).touch()
            self.cancel(owner, job_id)
            job.binned = time.time()

    def binned(self, owner: str) -> list[JobView[Message]]:
        """Return the jobs in an owner's bin, the most recently binned first."""
        with self._changed:
            jobs = [job for job in self._jobs.values() if job.is_in_bin_of(owner)]
            return [job.view(None) for job in sorted(jobs, key=lambda job: -(job.binned or 0))]

    def restore(self, owner: str, job_id: str) -> None:
        """Take a job out of the bin."""
        with self._changed:
            job = self._jobs.get(job_id)
            if job is None or not job.is_in_bin_of(owner):
                raise MissingError("there is no such job")
            delete_own(job.folder / BINNED, BINNED)
            job.binned = None

    def empty_bin(self, owner: str) -> None:
        with self._changed:
            for job in [job for job in self._jobs.values() if job.is_in_bin_of(owner)]:
                self._delete_when_stopped(job)

    def tidy(self, keep: Keep, now: float) -> None:
        """Delete expired files and jobs, and jobs that have been in the bin for a week.

        Args:
            now: the current Unix time.
        """
        with self._changed:
            for job in [
                x for x in self._jobs.values() if x.binned and x.binned < now - _BIN_SECONDS
            ]:
                self._delete_when_stopped(job)
        if keep.jobs is not None:
            before = now - _DAY_SECONDS * keep.jobs
            with self._changed:
                for job in [job for job in self._jobs.values() if job.ended]:
                    # a ticket is written when its state changes
                    if (job.folder / TICKET).stat().st_mtime < before:
                        self._delete_when_stopped(job)
        if keep.files is not None:
            before = now - _DAY_SECONDS * keep.files
            in_use = self.files_in_use()
            for folder in id_folders(self.folder, "owners/*/files/*"):
                if folder.name not in in_use and last_used(folder) < before:
                    delete_upload(folder)
            for frames in id_folders(self.folder, "owners/*/plays/*"):
                if last_used(frames) < before:
                    delete_own(frames, PREVIEW_FILES)
            for overlay in self.folder.glob("owners/*/*/*.mp4"):  # jobs' videos are deeper
                if last_used(overlay) < before:
                    delete_own(overlay, OVERLAY_FILE)

    def _tidy_periodically(self, keep: Keep) -> None:
        """Tidy now and every hour, until the server closes."""
        closing = False
        while not closing:
            try:
                self.tidy(keep, time.time())
            except OSError:  # a folder that cannot be read, say; the next round tries again
                _LOG.exception("tidying %s", self.folder)
            with self._changed:
                closing = self._changed.wait_for(lambda: self._closing, _TIDY_SECONDS)

    def files_in_use(self) -> set[str]:
        """Return the ids of all files that jobs use, whatever their state."""
        with self._changed:
            return {name for job in self._jobs.values() for name in job.shown.form.files}

    def _check_queue_limits(self, owner: str) -> None:
        busy = [job for job in self._jobs.values() if not job.ended]
        if sum(job.owner == owner for job in busy) >= self.limits.waiting:
            raise BusyError(
                "{count} edits of yours wait or run already; wait for one, or cancel one",
                count=self.limits.waiting,
            )
        if len(busy) >= self.limits.waiting_in_all:
            raise BusyError("too many edits wait here already; try again later")

    def _enqueue(self, job: LiveJob) -> None:
        job.must_stop = False
        self._waiting.append(job)
        self._waiting.sort(key=lambda waiting: not waiting.is_preview)
        self._announce(*self._waiting)

    def _place(self, job: LiveJob) -> int | None:
        """Return a job's place in the queue, from 1, or None if it waits for no other job."""
        if job not in self._waiting:
            return 1 if job.shown.state == "queued" else None  # paused for previews
        place = self._waiting.index(job) + 1
        is_next = place == 1 and all(j.shown.state != "running" for j in self._jobs.values())
        return None if is_next else place  # it only waits for the models

    def _announce(self, *jobs: LiveJob) -> None:
        for job in jobs:
            job.announce(self._place(job))
        self._changed.notify_all()

    def _change_state(self, job: LiveJob, **changes: object) -> None:
        """Save a job's new state, and announce it even if it cannot be saved."""
        try:
            job.update(**changes)
        finally:
            self._announce(job, *self._waiting)

    def _delete_when_stopped(self, job: LiveJob) -> None:
        """Delete a job now, or once it has stopped."""
        job.is_deleted = True
        if job.ended:
            self._delete_files(job)

    def _delete_files(self, job: LiveJob) -> None:
        self._jobs.pop(job.shown.id, None)
        for work in job.folder.glob(f"{WORK}*/"):  # including renamed old folders
            with suppress(SoundiniError, OSError):
                delete_job(work)
        delete_own(job.folder, _JOB_FILES)

    def _work(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self._is_preload_asked or self._closing)
            if self._closing:
                return
        self._load()
        while not self._closing:
            self._run_next()
            with self._changed:
                self._changed.wait_for(lambda: self._waiting or self._closing)

    def _run_next(self, *, only_preview: bool = False) -> bool:
        """Run the first waiting job, and return whether there was one."""
        with self._changed:
            if not (self._preview_waits() if only_preview else self._waiting):
                return False
            job = self._waiting.pop(0)
            with suppress(SoundiniError):  # the disk is full, which the edit will report
                job.begin()
            self._announce(job, *self._waiting)
        try:
            self._run(job)
        except Exception:  # for example, the disk is full and the ticket cannot be written
            _LOG.exception("job %s", job.shown.id)
        return True

    def _preview_waits(self) -> bool:
        return bool(self._waiting) and self._waiting[0].is_preview

    def _pause_for_previews(self, job: LiveJob) -> bool:
        """Run the waiting previews, and return whether there were any.

        The paused edit stays in memory, because restarting it would draw its frames again.
        """
        with self._changed:
            if job.must_stop or not self._preview_waits():
                return False
            job.is_uninterrupted = False
            self._change_state(job, state="queued")
        while not job.must_stop and self._run_next(only_preview=True):
            pass
        with self._changed:
            self._change_state(job, state="running")
        return True

    def _run(self, job: LiveJob) -> None:
        error = NO_ERROR
        field = ""
        began = time.monotonic()
        try:
            with closing(self._run_job(job)) as events:
                for event in events:
                    with self._changed:
                        if job.record(event):
                            self._announce(job)
                    had_turn = not job.is_preview and time.monotonic() - began >= MIN_TURN_SECONDS
                    if had_turn and self._pause_for_previews(job):
                        began = time.monotonic()
                    if job.must_stop or self._closing:
                        break
        except SoundiniError as problem:
            error = problem.message
            field = field_of(problem)
        except Exception as problem:  # out of memory, or a defect: the server continues
            _LOG.exception("job %s", job.shown.id)
            text = " ".join(str(problem).split())
            error = Message("{kind}: {why}", {"kind": type(problem).__name__, "why": text})
        with self._changed:
            job.preview, job.finished_frames = None, []
            if job.is_deleted:
                self._delete_files(job)
            elif job.summary is not None:
                self._change_state(job, state="done", summary=job.summary)
            elif error != NO_ERROR:
                self._change_state(job, state="failed", error=error, field=field)
            else:
                self._change_state(job, state="cancelled" if job.must_stop else "interrupted")
