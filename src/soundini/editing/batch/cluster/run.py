"""Run a batch on a cluster. Workers load the models once, check the rows, and edit them."""

import copyreg
import os
import platform
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Literal

import cv2
import ray
import torch

from soundini import __version__
from soundini.base.files import delete_own
from soundini.base.generators import finish
from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.cluster.pool import Pool
from soundini.editing.batch.events import Lost
from soundini.editing.batch.file import BatchPlan
from soundini.editing.batch.place import Place, RemotePlace, refuse_links
from soundini.editing.batch.row import Outcome, Row
from soundini.editing.batch.run import LocalBatch, RowChecker, RowEvent, attempt, job_of
from soundini.editing.jobs.job import delete_job, jobs_folder
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.mattes import has_large_parser
from soundini.errors import ConfigError, Message, Option
from soundini.events import EditEvent, FitStepDone, FrameDone, MasksReady, StepDone

JOBS = ".soundini-jobs"
"""Folder of the jobs. It is in the output folder, so that any machine can resume them."""
LOCK_TIMEOUT = 120.0
"""Seconds. A file server may need this time to release the lock of a lost machine."""

# A path would be pickled as a WindowsPath or a PosixPath, which the other kind of system cannot load.
copyreg.pickle(type(Path()), lambda path: (Path, (path.as_posix(),)))


class ClusterBatch(LocalBatch):
    """A batch that the workers of a cluster check and edit in parallel, the longest rows first.

    Use it as a context manager within :func:`soundini.editing.batch.cluster.connection.connected`.

    Args:
        count: number of workers, or None for as many as fit on the cluster now.
    """

    def __init__(self, batch: BatchPlan, needs: WorkerNeeds, count: int | None = None) -> None:
        super().__init__(batch)
        place = batch.place
        self._shared = None
        if not isinstance(place, RemotePlace):
            self.jobs = self._shared = batch.output / JOBS
            refuse_links(self._shared, place.root)
        fitting = needs.fitting(ray.nodes())
        if count is None and fitting == 0:
            raise ConfigError(
                "no machine of the cluster has {cpus} cores, {gpus:g} GPUs and {gigabytes:.1f} GB for a "
                "worker; ask for less, or name {option} and let the cluster grow",
                cpus=needs.cpus,
                gpus=needs.gpus,
                gigabytes=needs.memory / 1e9,
                option=Option("workers"),
            )
        count = min(count or fitting, max(1, len(batch.rows)))
        url = getattr(place, "url", "")
        arguments = (place.root, url, self._shared, needs.cpus, __version__, needs.gpus > 0)
        self._pool = Pool(Worker, arguments, count, needs)

    def __enter__(self) -> ClusterBatch:
        return self

    def __exit__(self, *error: object) -> None:
        self._pool.__exit__(*error)
        if self._shared is not None:
            delete_own(self._shared, "")  # unfinished jobs stay

    def _check(self, rows: Sequence[Row]) -> Iterator[Row]:
        for task, result, ended in self._pool.run([("check", _sent(row)) for row in rows]):
            if ended and isinstance(result, Lost):
                yield replace(rows[task], problem=Message(result.why))
            elif ended:
                yield _changed(result, EditRequest.absolute)  # as this system writes paths

    def _edit(self, rows: Sequence[Row]) -> Generator[tuple[Row, RowEvent]]:
        # if the longest row began last, all other workers would wait for it
        rows = sorted(rows, key=lambda row: -row.frames)
        for task, event, ended in self._pool.run([("edit", _sent(row)) for row in rows]):
            if ended and isinstance(event, Lost):
                event = Outcome("failed", error=event.why)
            yield rows[task], event


def _changed(row: Row, change: Callable[[EditRequest], EditRequest]) -> Row:
    return replace(row, request=change(row.edit), instant=row.instant and change(row.instant))


def _sent(row: Row) -> Row:
    """Return a row whose paths every system can take apart."""
    return _changed(row, lambda request: request.with_paths(lambda name: Path(name).as_posix()))


def _moved(row: Row, old: Path, new: Path) -> Row:
    """Return a row with its paths below another root."""

    def moved(name: str) -> str:
        return str(new / Path(name).relative_to(old))

    return row if old == new else _changed(row, lambda request: request.with_paths(moved))


class Worker:
    """An actor that does one task at a time, see :class:`soundini.editing.batch.cluster.pool.Pool`.

    Args:
        root: the batch's root on the machine that started it.
        url: address of the root; empty for a path that all machines share.
        jobs: folder of the jobs on the shared path, or None if each machine has its own.
        version: the version of soundini on the machine that started the batch.
        uses_gpu: whether Ray reserved a GPU, or a fraction of one, for this worker.
    """

    def __init__(
        self,
        root: Path,
        url: str,
        jobs: Path | None,
        threads: int,
        version: str,
        uses_gpu: bool = False,
    ) -> None:
        self._root = root
        self._url = url
        self._jobs = jobs
        self._threads = threads
        self._version = version
        self._models = ModelCache()
        self._checker = RowChecker(self._models)
        self._uses_gpu = uses_gpu
        self._plan: MasksReady | None = None
        self._only_draws = False
        self._last_step: EditEvent | None = None

    def ready(self) -> None:
        """Check the version of soundini, and hide other workers' GPUs."""
        if self._version != __version__:
            raise ConfigError(
                "soundini {here} is installed on {machine}, but {version} where the batch was "
                "started; install the same",
                here=__version__,
                machine=platform.node(),
                version=self._version,
            )
        if not self._uses_gpu:  # Ray would not hide them, and all workers would use the first GPU
            os.environ["CUDA_VISIBLE_DEVICES"] = ""

    def progress(self) -> EditEvent | None:
        """Return the plan of the edit once, and then its last new step or frame, without the picture."""
        if (plan := self._plan) is not None:
            self._plan = None
            return plan
        step = self._last_step
        self._last_step = None
        return step

    def do(self, task: tuple[Literal["check", "edit"], Row]) -> Row | Outcome:
        """Check or edit a row. A plain one gets its way in the check, by what the worker has installed.

        Args:
            task: the kind of task, and the row with its paths on the machine that started the batch.

        Returns:
            The checked row, or the outcome of the edit.
        """
        torch.set_num_threads(self._threads)  # Ray runs this method in a separate thread
        cv2.setNumThreads(self._threads)
        kind, row = task
        place = RemotePlace(self._url) if self._url else Place(self._root)
        row, jobs = _moved(row, self._root, place.root), self._jobs or jobs_folder()
        if kind == "check":
            return _moved(self._checker.check(row, place, jobs), place.root, self._root)
        request, mattes = row.edit, row.mattes
        if mattes and (mattes == "fine") != has_large_parser():  # another machine checked it
            request = request.with_recipes([one.replace(mattes=mattes) for one in request.recipes])
        jobs.mkdir(parents=True, exist_ok=True)
        work = attempt(request, place, self._models, jobs, LOCK_TIMEOUT)
        outcome = finish(work, self._note)
        self._plan = self._last_step = None
        if outcome.state == "done" and self._jobs is not None:
            delete_job(job_of(request.output, jobs))
        return outcome

    def _note(self, event: EditEvent) -> None:
        if isinstance(event, MasksReady):
            self._plan = event
            self._only_draws = not event.steps
        elif isinstance(event, FrameDone) and self._only_draws:
            self._last_step = replace(event, rgb=event.rgb[:0])
        elif isinstance(event, StepDone):
            self._last_step = replace(event, preview=event.preview[:0])
        elif isinstance(event, FitStepDone):
            self._last_step = event
