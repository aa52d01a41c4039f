"""Choose how many threads this process uses, and keep OpenCV's results independent of that number."""

import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import cv2
import psutil

_MAX_SPARE_THREADS = 6
"""Each of them holds the float images of a whole frame."""
_lock = threading.Lock()
_saved_counts: list[int] = []
"""OpenCV's number of threads at the start of each :func:`one_thread` block that is still running."""


def thread_count() -> int:
    """Return the number of threads to use: torch's setting if torch is loaded, and otherwise torch's default."""
    if (torch := sys.modules.get("torch")) and hasattr(torch, "get_num_threads"):
        return torch.get_num_threads()
    requested = os.environ.get("OMP_NUM_THREADS", "")
    cores = min(cv2.getNumberOfCPUs(), psutil.cpu_count(logical=False) or sys.maxsize)
    return max(1, int(requested) if requested.isdecimal() else cores)


def spare_threads() -> int:
    """Return how many threads may finish frames beside other work. With two cores, that would only cost memory."""
    return min(max(0, thread_count() - 2), _MAX_SPARE_THREADS)


@contextmanager
def worker_pool(threads: int) -> Iterator[ThreadPoolExecutor]:
    """Provide a thread pool that drops its waiting work at the end of the block, so that cancelling is quick."""
    pool = ThreadPoolExecutor(max(1, threads))
    try:
        yield pool
    finally:
        pool.shutdown(cancel_futures=True)


@contextmanager
def one_thread() -> Iterator[None]:
    """Limit OpenCV to one thread, because its optical flow depends on the thread count. Concurrent use is safe."""
    with _lock:
        _saved_counts.append(cv2.getNumThreads())
        if len(_saved_counts) == 1:
            cv2.setNumThreads(1)
    try:
        yield
    finally:
        with _lock:
            threads = _saved_counts.pop()
            if not _saved_counts:
                cv2.setNumThreads(threads)


def map_in_threads[Result](work: Callable[..., Result], *arguments: Iterable[Any]) -> list[Result]:
    """Call a function on each set of arguments in a thread pool, while OpenCV itself is limited to one thread."""
    with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
        return list(pool.map(work, *arguments))
