"""Cache the *figures* (metrics) of each edit in a benchmark, so that an interrupted run can resume."""

import hashlib
import json
import os
import platform
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import torch

from soundini.base.files import write_atomically
from soundini.base.settings_files import read_json

Figures = dict[str, Any]
"""Results by name, as JSON values."""


def read_figures(path: Path, made_by: Mapping[str, Any]) -> Figures | None:
    """Read stored figures. Return None if they are missing or damaged, or were stored with another ``made_by``."""
    try:
        figures = read_json(path)
        return figures if short_hash(figures["made_by"]) == short_hash(made_by) else None
    except OSError, ValueError, KeyError, TypeError:
        return None


def write_figures(path: Path, made_by: Mapping[str, Any], figures: Figures) -> Figures:
    """Store figures together with ``made_by``, the cache key that describes all their inputs."""
    figures = {**figures, "made_by": made_by}
    write_atomically(path, json.dumps(figures, indent=1) + "\n")
    return figures


def short_hash(depends_on: Mapping[str, Any]) -> str:
    """Hash JSON values to 24 hexadecimal digits."""
    return hashlib.sha256(json.dumps(depends_on, sort_keys=True).encode()).hexdigest()[:24]


def machine() -> str:
    return f"{os.cpu_count()} cores ({platform.machine()}), torch {torch.__version__}"
