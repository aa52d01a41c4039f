"""A pool of workers on a cluster. If a worker is lost, another one gets its task."""

import time
from collections import Counter, deque
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import ray
from ray.exceptions import OutOfMemoryError, RayError

from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.events import Begun, Lost
from soundini.errors import ConfigError

MAX_LOSSES = 3
"""Lost workers after which a task has failed. The task itself probably kills them."""
_REQUESTS_PER_SECOND = 500
"""Limit for status requests, so that a thousand workers do not overload this process."""


@dataclass
class _Worker:
    """An actor, the number of its task, and its calls that have not returned yet."""

    actor: Any
    ready: Any
    started: bool = False
    task: int | None = None
    work: Any = None
    progress: Any = None


class Pool:
    """A context manager that runs a number of actors of one class.

    Args:
        kind: the class of the actors. ``ready()`` returns when the actor can work, and ``do(task)`` returns the result.
            ``progress()`` is called during a task, and returns an event or None.
        count: number of workers, 1 or more.
    """

    def __init__(
        self, kind: type, arguments: tuple[Any, ...], count: int, needs: WorkerNeeds
    ) -> None:
        self._kind = ray.remote(kind).options(
            num_cpus=needs.cpus,
            num_gpus=needs.gpus,
            memory=needs.memory,
            max_concurrency=2,
            scheduling_strategy="SPREAD",
        )
        self._arguments = arguments
        self._workers = [self._start() for _ in range(count)]
        self._failed_starts = 0
        self._last_progress = 0.0
        self._waiting: deque[int] = deque()
        self._losses: Counter[int] = Counter()

    def __enter__(self) -> Pool:
        return self

    def __exit__(self, *_: object) -> None:
        with suppress(ConnectionError):  # the cluster ends the workers of a client that is gone
            for worker in self._workers if ray.is_initialized() else ():
                ray.kill(worker.actor)

    def run(self, tasks: Sequence[Any]) -> Generator[tuple[int, Any, bool]]:
        """Do all tasks, each on one worker. A task is anything that can be pickled.

        Yields:
            The number of a task, an event or the result, and whether the task has ended. Events are :class:`Begun`,
            :class:`Lost` and the worker's progress.

        Raises:
            ConfigError: the connection to the cluster is lost.
        """
        self._waiting = deque(range(len(tasks)))
        self._losses = Counter()
        try:
            yield from self._running(tasks)
        except Exception as error:
            if isinstance(error, ConnectionError) or not ray.is_initialized():
                raise ConfigError(
                    "the connection to the cluster was lost; finished rows and windows are kept, so run the batch again"
                ) from None
            raise

    def _running(self, tasks: Sequence[Any]) -> Generator[tuple[int, Any, bool]]:
        unfinished = len(tasks)
        while unfinished:
            for worker in self._workers:
                if worker.started and worker.task is None and self._waiting:
                    worker.task = self._waiting.popleft()
                    worker.work = worker.actor.do.remote(tasks[worker.task])
                    yield worker.task, Begun(), False
            for event in self._poll():
                unfinished -= event[2]
                yield event

    def _start(self) -> _Worker:
        actor = self._kind.remote(*self._arguments)
        return _Worker(actor, actor.ready.remote())

    def _poll(self) -> Iterator[tuple[int, Any, bool]]:
        """Wait a short time, and yield events and results of workers."""
        refs = {}
        for worker in self._workers:
            if not worker.started:
                refs[worker.ready] = worker
            elif worker.work is not None:
                refs[worker.work] = worker
        interval = poll_interval(len(self._workers))
        returned, _ = ray.wait(list(refs), num_returns=1, timeout=interval)
        if returned:
            returned, _ = ray.wait(list(refs), num_returns=len(refs), timeout=0)
        for ref in returned:
            worker = refs[ref]
            task = worker.task
            worker.task = None
            worker.work = None
            try:
                result = ray.get(ref)
            except RayError as error:
                yield from self._replace(worker, task, _cause(error))
                continue
            if task is None:
                worker.started = True
                self._failed_starts = 0
            else:
                yield task, result, True
        if time.monotonic() - self._last_progress >= interval:
            self._last_progress = time.monotonic()
            yield from self._ask_progress()

    def _replace(
        self, worker: _Worker, task: int | None, why: str
    ) -> Iterator[tuple[int, Lost, bool]]:
        """Replace a lost worker, and queue its task again."""
        ray.kill(worker.actor)
        if task is None:
            self._failed_starts += 1
            if self._failed_starts > MAX_LOSSES:  # the other workers continue without it
                self._workers.remove(worker)
                if not self._workers:
                    raise ConfigError("workers cannot be started on the cluster: {why}", why=why)
                return
        else:
            self._losses[task] += 1
            if self._losses[task] >= MAX_LOSSES:
                why = f"lost {MAX_LOSSES} workers one after the other: {why}"
                yield task, Lost(why), True
            else:
                self._waiting.appendleft(task)
                yield task, Lost(why), False
        self._workers[self._workers.index(worker)] = self._start()

    def _ask_progress(self) -> Iterator[tuple[int, Any, bool]]:
        """Ask busy workers for progress, and yield answers that arrived."""
        for worker in self._workers:
            if worker.task is not None and worker.progress is None:
                worker.progress = worker.actor.progress.remote()
        pending = {w.progress: w for w in self._workers if w.progress is not None}
        if not pending:
            return
        answered, _ = ray.wait(list(pending), num_returns=len(pending), timeout=0)
        for ref in answered:
            worker = pending[ref]
            worker.progress = None
            try:
                event = ray.get(ref)
            except RayError:  # the worker's task reports the error too
                continue
            if event is not None and worker.task is not None:
                yield worker.task, event, False


def _cause(error: Exception) -> str:
    """Say why a worker was lost. Ray does that in its last line, unless it goes on with advice on memory."""
    if isinstance(error, OutOfMemoryError) or "running low on memory" in str(error):
        return "its machine ran out of memory; raise the worker memory, so that fewer share one"
    if "OOM killer" in str(error):
        return "it was killed or crashed; if memory ran out, raise the worker memory"
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    return lines[-1] if lines else type(error).__name__


def poll_interval(workers: int) -> float:
    """Return the seconds between two requests to the same worker."""
    return max(0.5, workers / _REQUESTS_PER_SECOND)
