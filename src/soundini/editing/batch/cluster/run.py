"""Run a batch on a cluster. Each worker loads the models once, and then checks or edits one row at a time.

The *driver* is the process that started the batch. It may run on another kind of system than the workers.
"""

import copyreg
import os
import platform
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

import cv2
import ray

from soundini import __version__
from soundini.base.files import delete_own
from soundini.base.generators import finish
from soundini.editing.batch.check import RowChecker, job_of
from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.cluster.pool import Pool
from soundini.editing.batch.file import BatchPlan
from soundini.editing.batch.place import Place, RemotePlace, refuse_links
from soundini.editing.batch.row import Lost, Outcome, Row, RowEvent
from soundini.editing.batch.run import LocalBatch, edit_row
from soundini.editing.jobs.job import delete_job, jobs_folder
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.mattes import has_large_parser
from soundini.errors import ConfigError, Message, Option
from soundini.events import EditEvent, FitStepDone, FrameDone, MasksReady, StepDone

JOBS = ".soundini-jobs"
"""Folder of the jobs. It is in the output folder, so that any machine can resume them."""
_LOCK_WAIT_SECONDS = 120.0
"""A file server may need this time to release the lock of a lost machine."""

# A path would be pickled as a WindowsPath or a PosixPath, which the other kind of system cannot load.
copyreg.pickle(type(Path()), lambda path: (Path, (path.as_posix(),)))


class ClusterBatch(LocalBatch):
    """A batch that the workers of a cluster check and edit in parallel.

    Use and close it within :func:`soundini.editing.batch.cluster.connection.connected`.

    Args:
        count: number of workers, or None for as many as fit on the cluster now.
    """

    def __init__(self, batch: BatchPlan, needs: WorkerNeeds, count: int | None = None) -> None:
        super().__init__(batch)
        place = batch.place
        if not place.url:
            self.jobs = batch.output / JOBS
            refuse_links(self.jobs, place.root)
        if not (count := count or needs.count_workers(ray.nodes())):
            raise ConfigError(
                "no machine of the cluster has {cpus} cores, {gpus:g} GPUs and {gigabytes:.1f} GB for a "
                "worker; ask for less, or name {option} and let the cluster grow",
                cpus=needs.cpus,
                gpus=needs.gpus,
                gigabytes=needs.memory / 1e9,
                option=Option("workers"),
            )
        arguments = place.root, place.url, self.jobs, needs, __version__
        self._pool = Pool(Worker, arguments, min(count, len(batch.rows)), needs)

    def close(self) -> None:
        self._pool.close()
        if not self.batch.place.url:
            delete_own(self.jobs, "")  # only an empty folder goes

    def _check(self, rows: Sequence[Row], **options: bool) -> Iterator[Row]:
        tasks = [(_with_slashes(row), options) for row in rows]
        for task, result, is_last in self._pool.run(tasks):
            if is_last and isinstance(result, Lost):
                yield replace(rows[task], problem=Message(result.why))
            elif is_last:
                yield _change_requests(result, EditRequest.absolute)  # as this system writes paths

    def _edit(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        # If the longest row began last, all other workers would wait for it.
        rows = sorted(rows, key=lambda row: -row.forecast.frames)
        for task, event, is_last in self._pool.run([(_with_slashes(row), None) for row in rows]):
            if is_last and isinstance(event, Lost):
                event = Outcome("failed", error=event.why)
            yield rows[task], event


def _change_requests(row: Row, change: Callable[[EditRequest], EditRequest]) -> Row:
    drawn = row.drawn_request and change(row.drawn_request)
    return replace(row, request=change(row.edit), drawn_request=drawn)


def _with_slashes(row: Row) -> Row:
    """Return a row whose paths every system can take apart."""
    return _change_requests(row, lambda x: x.with_paths(lambda name: Path(name).as_posix()))


def _with_root(row: Row, old: Path, new: Path) -> Row:
    def move(name: str) -> str:
        return str(new / Path(name).relative_to(old))

    return row if old == new else _change_requests(row, lambda request: request.with_paths(move))


@dataclass(eq=False)
class Worker:
    """An actor for a :class:`soundini.editing.batch.cluster.pool.Pool`. It imports torch only if a row needs it.

    Args:
        root: the batch's root on the driver.
        url: address of the root; empty for a path that all machines share.
        shared_jobs: folder of the jobs on the shared path. With an address, each machine has its own instead.
        version: the driver's version of soundini.
    """

    root: Path
    url: str
    shared_jobs: Path
    needs: WorkerNeeds
    version: str
    _models: ModelCache = field(default_factory=ModelCache)
    _unreported_plan: MasksReady | None = None
    _unreported_step: EditEvent | None = None
    _takes_steps: bool = False

    def ready(self) -> None:
        """Check the version of soundini, and keep this process to the cores and GPUs that Ray reserved."""
        if self.version != __version__:
            raise ConfigError(
                "soundini {here} is installed on {machine}, but {version} where the batch was "
                "started; install the same",
                here=__version__,
                machine=platform.node(),
                version=self.version,
            )
        for name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS"):  # torch reads both on import
            os.environ[name] = str(self.needs.cpus)
        cv2.setNumThreads(self.needs.cpus)
        if not self.needs.gpus:  # Ray would not hide them, and all workers would use the first GPU
            os.environ["CUDA_VISIBLE_DEVICES"] = ""

    def progress(self) -> EditEvent | None:
        """Return the plan of the edit once, and then its last new step or frame, without the pixels."""
        if self._unreported_plan is not None:
            event, self._unreported_plan = self._unreported_plan, None
        else:
            event, self._unreported_step = self._unreported_step, None
        return event

    def do(self, task: tuple[Row, dict[str, bool] | None]) -> Row | Outcome:
        """Check a row with some options and return it, or without options edit it and return the outcome."""
        row, options = task
        row = _with_root(row, self.root, self._place.root)
        if options is not None:
            return _with_root(self._checker.check(row, **options), self._place.root, self.root)
        request, mattes = row.edit, row.forecast.mattes
        if mattes and (mattes == "fine") != has_large_parser():  # another machine checked the row
            request = row.edit_with_mattes
        self._jobs.mkdir(parents=True, exist_ok=True)
        work = edit_row(request, self._place, self._models, self._jobs, _LOCK_WAIT_SECONDS)
        outcome = finish(work, self._keep_for_report)
        self._unreported_plan = self._unreported_step = None
        if outcome.state == "done" and not self.url:
            delete_job(job_of(request.output, self._jobs))
        return outcome

    @cached_property
    def _place(self) -> Place:
        return RemotePlace(self.url) if self.url else Place(self.root)

    @property
    def _jobs(self) -> Path:
        return jobs_folder() if self.url else self.shared_jobs

    @cached_property
    def _checker(self) -> RowChecker:
        return RowChecker(self._place, self._jobs, self._models)

    def _keep_for_report(self, event: EditEvent) -> None:
        if isinstance(event, MasksReady):
            self._unreported_plan, self._takes_steps = event, bool(event.steps)
        elif isinstance(event, FrameDone) and not self._takes_steps:
            self._unreported_step = replace(event, rgb=event.rgb[:0])
        elif isinstance(event, StepDone):
            self._unreported_step = replace(event, preview=event.preview[:0])
        elif isinstance(event, FitStepDone):
            self._unreported_step = event
