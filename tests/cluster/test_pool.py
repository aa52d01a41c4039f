import os
import signal
import time
from contextlib import closing

import psutil
import pytest

pytest.importorskip("ray", reason="Ray has no build for this Python; use Python 3.14")

from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.cluster.pool import MAX_LOSSES, Pool
from soundini.editing.batch.row import Begun, Lost
from soundini.errors import ConfigError

# Ray leaves files of its own open.
pytestmark = pytest.mark.filterwarnings(
    "ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning"
)
SMALL = WorkerNeeds(cpus=1, memory=10**8)


class Squarer:
    """Square numbers, and die of those that are meant to kill it."""

    def __init__(self, folder):
        self._folder = folder
        self._word = None

    def ready(self):
        if self._folder is None:
            raise ConfigError("there is nothing to work in")

    def progress(self):
        return self._word

    def do(self, task):
        number, deaths = task
        self._word = f"at {number}"
        tries = self._folder / f"{number}"
        with tries.open("a") as file:
            file.write("x")
        if len(tries.read_text()) <= deaths:
            os.kill(os.getpid(), signal.SIGKILL)
        until = time.monotonic() + 20
        while number == 7 and not (self._folder / "heard").exists() and time.monotonic() < until:
            time.sleep(0.05)
        return number**2


def run(folder, tasks):
    with closing(Pool(Squarer, (folder,), 1, SMALL)) as pool:
        return list(pool.run(tasks))


def results(events):
    return {task: event for task, event, ended in events if ended}


def test_every_task_is_done_once_and_workers_speak_meanwhile(driver, tmp_path):
    tasks = [(number, 0) for number in (1, 2, 7, 4, 5)]
    heard, done, begun = [], {}, []
    with closing(Pool(Squarer, (tmp_path,), 2, SMALL)) as pool, closing(pool.run(tasks)) as events:
        for task, event, ended in events:
            if isinstance(event, Begun):
                begun.append(task)
            elif ended:
                done[task] = event
            else:
                heard.append((task, event))
                (tmp_path / "heard").touch()
        again = results(pool.run([(3, 0)]))
    assert done == {i: number**2 for i, (number, _) in enumerate(tasks)}
    assert sorted(begun) == [0, 1, 2, 3, 4]
    assert (2, "at 7") in heard
    assert again == {0: 9}
    assert {(tmp_path / str(number)).read_text() for number, _ in tasks} == {"x"}


def test_the_task_of_a_killed_worker_is_done_again_unless_it_keeps_killing(driver, tmp_path):
    events = run(tmp_path, [(1, 99), (2, 1), (3, 0)])
    given_up, *others = (results(events)[task] for task in range(3))
    assert others == [4, 9]
    assert f"lost {MAX_LOSSES} workers" in given_up.why
    assert [(tmp_path / name).read_text() for name in "123"] == ["x" * MAX_LOSSES, "xx", "x"]
    (lost,) = [event for task, event, _ in events if task == 1 and isinstance(event, Lost)]
    assert lost.why
    assert "\n" not in lost.why


def test_workers_that_cannot_start_are_told_in_a_line(driver):
    with pytest.raises(ConfigError, match=r"cannot be started.*nothing to work in") as caught:
        run(None, [(1, 0)])
    assert "\n" not in str(caught.value)


class Picky(Squarer):
    """One of them works, until the other has tried to start often enough to be given up."""

    def ready(self):
        with (self._folder / "starts").open("a") as file:
            file.write("x")
        holder = self._folder / "the one that works"
        try:
            holder.touch(exist_ok=False)
        except FileExistsError:
            process = holder.read_text()
            if not process or psutil.pid_exists(int(process)):  # on a busy machine, Ray may lose it
                raise ConfigError("one is enough") from None
        holder.write_text(str(os.getpid()))

    def do(self, task):
        until = time.monotonic() + 60
        while len((self._folder / "starts").read_text()) < 2 + MAX_LOSSES:
            assert time.monotonic() < until
            time.sleep(0.05)
        return super().do(task)


def test_workers_that_cannot_start_do_not_stop_the_others(driver, tmp_path):
    with closing(Pool(Picky, (tmp_path,), 2, SMALL)) as pool:
        events = list(pool.run([(1, 0), (2, 0), (3, 0)]))
    assert results(events) == {0: 1, 1: 4, 2: 9}


def test_workers_are_counted_by_what_is_scarcest():
    gib = 2**30
    nodes = [
        {"Alive": True, "Resources": {"CPU": 8.0, "GPU": 2.0, "memory": 64.0 * gib}},
        {"Alive": True, "Resources": {"CPU": 8.0, "memory": 64.0 * gib}},
        {"Alive": False, "Resources": {"CPU": 99.0, "GPU": 99.0, "memory": 999.0 * gib}},
    ]
    assert WorkerNeeds(cpus=1, memory=4 * gib).count_workers(nodes) == 16
    assert WorkerNeeds(cpus=2, memory=40 * gib).count_workers(nodes) == 2
    assert WorkerNeeds(cpus=1, gpus=0.5, memory=4 * gib).count_workers(nodes) == 4
    assert WorkerNeeds(cpus=9, memory=gib).count_workers(nodes) == 0
