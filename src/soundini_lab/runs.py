"""Run the tasks of a benchmark, and store their figures so that a run can be resumed."""

import hashlib
import json
import os
import platform
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from safetensors.numpy import load_file, save

from soundini.base.files import make_folder_of, write_whole
from soundini.base.settings_files import read_json
from soundini.errors import SoundiniError
from soundini.events import ItemMeasured

Figures = dict[str, Any]
"""Results by name, as JSON values."""


class Task(NamedTuple):
    name: str
    finish: Callable[[], Figures]
    """Returns the stored figures, or measures and stores them."""


def run_tasks(
    part: str, tasks: Sequence[Task], failed: list[str] | None = None
) -> Iterator[ItemMeasured]:
    """Finish the tasks in their order.

    Args:
        failed: gets a line for each task that fails, which then has no figures. With None, the first failure ends the run.
    """
    for done, task in enumerate(tasks, 1):
        try:
            figures = task.finish()
        except SoundiniError as error:
            if failed is None:
                raise
            failed.append(f"{task.name}: {error}")
            figures = {}
        yield ItemMeasured(part, done, len(tasks), figures)


def read_figures(path: Path, made_by: Mapping[str, Any]) -> Figures | None:
    """Read stored figures. Return None if they are missing, damaged, or were made by something else."""
    try:
        figures = read_json(path)
        return figures if short_hash(figures["made_by"]) == short_hash(made_by) else None
    except OSError, ValueError, KeyError, TypeError:
        return None


def write_figures(path: Path, made_by: Mapping[str, Any], figures: Figures) -> Figures:
    figures = {**figures, "made_by": made_by}
    write(path, json.dumps(figures, indent=1) + "\n")
    return figures


def stored_task(folder: Path, made_by: Mapping[str, Any], measure: Callable[[], Figures]) -> Task:
    """Make a task that is measured once.

    Args:
        made_by: everything that the figures depend on. Its hash names their file, so figures of other models or settings are
            kept but not used.
        measure: pictures among its figures, arrays by name under ``shown``, are replaced by the name of their file.
    """
    path = folder / f"{short_hash(made_by)}.json"

    def measure_and_store() -> Figures:
        figures = measure()
        if "shown" in figures:
            pictures = path.with_suffix(".safetensors")
            stacks = {name: np.array(row, order="C") for name, row in figures["shown"].items()}
            write(pictures, save(stacks))
            figures["shown"] = pictures.name
        return write_figures(path, made_by, figures)

    return Task(path.stem, lambda: read_figures(path, made_by) or measure_and_store())


def shown_pictures(folder: Path, figures: Mapping[str, Any]) -> dict[str, np.ndarray]:
    """Read the pictures of a :func:`stored_task`."""
    return load_file(folder / figures["shown"])


def write(path: Path, content: bytes | str) -> None:
    """Write a file atomically, and create its folder."""
    make_folder_of(path)
    write_whole(path, content)


def short_hash(depends_on: Mapping[str, Any]) -> str:
    """Hash JSON values to 24 hexadecimal digits."""
    return hashlib.sha256(json.dumps(depends_on, sort_keys=True).encode()).hexdigest()[:24]


def machine() -> str:
    return f"{os.cpu_count()} cores ({platform.machine()}), torch {torch.__version__}"
