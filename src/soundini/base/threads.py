"""The threads of this process: how many it may use, and how OpenCV is kept to one."""

import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import cv2
import psutil

_lock = threading.Lock()
_found: list[int] = []
"""OpenCV's number of threads when each open :func:`one_thread` began."""


def thread_count() -> int:
    """Return this process's share of the cores: torch's if it is loaded, otherwise what torch would take."""
    if (torch := sys.modules.get("torch")) and hasattr(torch, "get_num_threads"):
        return torch.get_num_threads()
    asked = os.environ.get("OMP_NUM_THREADS", "")
    cores = min(cv2.getNumberOfCPUs(), psutil.cpu_count(logical=False) or sys.maxsize)
    return max(1, int(asked) if asked.isdecimal() else cores)


@contextmanager
def one_thread() -> Iterator[None]:
    """Limit OpenCV to one thread, on whose number DIS depends. Uses in several threads may overlap."""
    with _lock:
        _found.append(cv2.getNumThreads())
        if len(_found) == 1:
            cv2.setNumThreads(1)
    try:
        yield
    finally:
        with _lock:
            threads = _found.pop()
            if not _found:
                cv2.setNumThreads(threads)


def map_in_threads[Result](work: Callable[..., Result], *arguments: Iterable[Any]) -> list[Result]:
    """Do pieces of work side by side, each with one thread of OpenCV."""
    with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
        return list(pool.map(work, *arguments))
