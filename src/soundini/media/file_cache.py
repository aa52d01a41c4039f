"""Cache the results of functions that inspect a file, until the file changes."""

from collections.abc import Callable
from functools import lru_cache, wraps
from pathlib import Path
from typing import Any, cast


def once_per_file[Function: Callable[..., Any]](
    max_results: int = 64,
) -> Callable[[Function], Function]:
    """Cache a function of a path by the file's inode, size and time of modification.

    Results are shared, so callers must not change them. Errors are not cached. Concurrent calls may each run the function.

    Args:
        max_results: the least recently used results beyond this number are dropped.
    """

    def decorate(function: Function) -> Function:
        @lru_cache(max_results)
        def cached(_version: tuple[int, ...], path: Path, *args: Any, **kwargs: Any) -> Any:
            return function(path, *args, **kwargs)

        @wraps(function)
        def call(path: Path, *args: Any, **kwargs: Any) -> Any:
            try:
                status = path.stat()
            except OSError, ValueError:  # the function reports what is wrong
                return function(path, *args, **kwargs)
            version = status.st_ino, status.st_size, status.st_mtime_ns
            return cached(version, path, *args, **kwargs)

        return cast("Function", call)

    return decorate
