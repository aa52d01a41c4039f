"""A pool of Ray actors that share a list of tasks. If a worker is lost, another one gets its task."""

import time
from collections import Counter, deque
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

import ray
from ray.exceptions import OutOfMemoryError, RayError

from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.row import Begun, Lost
from soundini.errors import ConfigError

MAX_LOSSES = 3
"""Lost workers after which a task has failed. The task itself probably kills them."""
_MIN_POLL_SECONDS = 0.5
_MAX_POLLS_PER_SECOND = 500
"""Limit for all workers together, so that a thousand of them do not overload this process."""


class Report(NamedTuple):
    """News of a task, which is named by its index.

    Args:
        event: :class:`Begun`, :class:`Lost`, the worker's progress, or the task's result.
        is_last: whether the task has ended, with its result or with its last :class:`Lost`.
    """

    task: int
    event: Any
    is_last: bool = False


@dataclass
class _Worker:
    """An actor with its pending calls.

    Args:
        call: ``ready`` while it starts, ``do`` while it has a ``task``, and None while it is idle.
    """

    actor: Any
    call: Any
    task: int | None = None
    progress_call: Any = None


class Pool:
    """Runs a number of actors of one class, until :meth:`close`.

    Args:
        kind: the class of the actors. ``ready()`` returns when the actor can work, and ``do(task)`` returns the result.
            ``progress()`` is called during a task, and returns an event or None.
    """

    def __init__(
        self, kind: type, arguments: tuple[Any, ...], count: int, needs: WorkerNeeds
    ) -> None:
        actor_class = ray.remote(kind).options(
            num_cpus=needs.cpus,
            num_gpus=needs.gpus,
            memory=needs.memory,
            max_concurrency=2,
            scheduling_strategy="SPREAD",
        )
        self._make_actor = partial(actor_class.remote, *arguments)
        self._workers = [self._start_worker() for _ in range(count)]
        self._failed_starts = 0
        self._last_progress_time = 0.0
        self._waiting: deque[int] = deque()
        self._losses: Counter[int] = Counter()

    def close(self) -> None:
        with suppress(ConnectionError):  # the cluster ends the workers of a client that is gone
            for worker in self._workers if ray.is_initialized() else ():
                ray.kill(worker.actor)

    def run(self, tasks: Sequence[Any]) -> Generator[Report]:
        """Do all tasks, each on one worker. A task is anything that can be pickled.

        Raises:
            ConfigError: the connection to the cluster is lost, or no worker can be started.
        """
        self._waiting = deque(range(len(tasks)))
        self._losses = Counter()
        try:
            while self._waiting or any(worker.task is not None for worker in self._workers):
                for worker in self._workers:
                    if worker.call is None and self._waiting:
                        worker.task = self._waiting.popleft()
                        worker.call = worker.actor.do.remote(tasks[worker.task])
                        yield Report(worker.task, Begun())
                interval = max(_MIN_POLL_SECONDS, len(self._workers) / _MAX_POLLS_PER_SECOND)
                yield from self._collect_results(interval)
                if time.monotonic() - self._last_progress_time >= interval:
                    self._last_progress_time = time.monotonic()
                    yield from self._collect_progress()
        except Exception as error:
            if isinstance(error, ConnectionError) or not ray.is_initialized():
                raise ConfigError(
                    "the connection to the cluster was lost; finished rows and windows are kept, so run the batch again"
                ) from None
            raise

    def _start_worker(self) -> _Worker:
        actor = self._make_actor()
        return _Worker(actor, actor.ready.remote())

    def _collect_results(self, timeout: float) -> Iterator[Report]:
        """Wait for the first call to return, and handle all that have."""
        pending = {worker.call: worker for worker in self._workers if worker.call is not None}
        ray.wait(list(pending), num_returns=1, timeout=timeout)
        for call in _returned(list(pending)):
            worker = pending[call]
            task, worker.task, worker.call = worker.task, None, None
            try:
                result = ray.get(call)
            except RayError as error:
                yield from self._replace_worker(worker, task, _describe_loss(error))
                continue
            if task is None:
                self._failed_starts = 0
            else:
                yield Report(task, result, is_last=True)

    def _replace_worker(self, worker: _Worker, task: int | None, why: str) -> Iterator[Report]:
        """Replace a lost worker, and queue its task again. It has no task if it was lost while it started."""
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
                yield Report(task, Lost(why), is_last=True)
            else:
                self._waiting.appendleft(task)
                yield Report(task, Lost(why))
        self._workers[self._workers.index(worker)] = self._start_worker()

    def _collect_progress(self) -> Iterator[Report]:
        """Ask busy workers for their progress, and yield the answers that have arrived."""
        for worker in self._workers:
            if worker.task is not None and worker.progress_call is None:
                worker.progress_call = worker.actor.progress.remote()
        pending = {x.progress_call: x for x in self._workers if x.progress_call is not None}
        for call in _returned(list(pending)):
            worker = pending[call]
            worker.progress_call = None
            with suppress(RayError):  # the worker's task reports the error too
                if (event := ray.get(call)) is not None and worker.task is not None:
                    yield Report(worker.task, event)


def _returned(calls: list[Any]) -> list[Any]:
    return ray.wait(calls, num_returns=len(calls), timeout=0)[0] if calls else []


def _describe_loss(error: Exception) -> str:
    """Say why a worker was lost. Ray does that in its last line, unless it goes on with advice on memory."""
    if isinstance(error, OutOfMemoryError) or "running low on memory" in str(error):
        return "its machine ran out of memory; raise the worker memory, so that fewer share one"
    if "OOM killer" in str(error):
        return "it was killed or crashed; if memory ran out, raise the worker memory"
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    return lines[-1] if lines else type(error).__name__
