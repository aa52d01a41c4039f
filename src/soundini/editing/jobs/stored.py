"""Read a job's files of arrays, which may be missing or damaged. The job then computes their content again."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from soundini.base.sealed import read_sealed

type Arrays = dict[str, np.ndarray]
type Facts = dict[str, Any]
"""The JSON values that are stored beside the arrays."""


def read_if_intact[Result](path: Path, unpack: Callable[[Arrays, Facts], Result]) -> Result | None:
    """Read a file and decode it with ``unpack``. Return None if it is missing, damaged, or has an unexpected layout."""
    try:
        content = read_sealed(path)
        return None if content is None else unpack(*content)
    except FileNotFoundError, NotADirectoryError, LookupError, TypeError, ValueError:
        return None
