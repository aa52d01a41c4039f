"""Cache the metrics of each edit in a benchmark, so that an interrupted run can resume."""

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

Metrics = dict[str, Any]
"""Results by name, as JSON values."""


def read_metrics(path: Path, cache_key: Mapping[str, Any]) -> Metrics | None:
    """Read stored metrics. Return None if they are missing or damaged, or were stored under another cache key."""
    try:
        metrics = read_json(path)
        return metrics if short_hash(metrics["made_by"]) == short_hash(cache_key) else None
    except OSError, ValueError, KeyError, TypeError:
        return None


def write_metrics(path: Path, cache_key: Mapping[str, Any], metrics: Metrics) -> Metrics:
    """Store metrics together with a cache key that describes all their inputs."""
    metrics = {**metrics, "made_by": cache_key}
    write_atomically(path, json.dumps(metrics, indent=1) + "\n")
    return metrics


def short_hash(values: Mapping[str, Any]) -> str:
    """Hash JSON values to 24 hexadecimal digits."""
    return hashlib.sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()[:24]


def machine() -> str:
    return f"{os.cpu_count()} cores ({platform.machine()}), torch {torch.__version__}"
