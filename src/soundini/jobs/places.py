"""Store the places of effects, so that they are chosen once."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch

from soundini.editing.edit import FileEdit
from soundini.effects.stage import Hearth, SceneMap, Stage
from soundini.jobs.store import read_sealed, write_sealed


def with_stored_places(
    edit: FileEdit, path: Path, choose: Callable[[], Sequence[Stage]] | None = None
) -> FileEdit:
    """Load the places of one sound's effects into its edit. If the file is missing or damaged, write it first.

    Args:
        choose: returns the places to write. By default they are the edit's own.
    """
    if edit.motion is None or not edit.stages:
        return edit
    stages = _read(path)
    if len(stages) != len(edit.frames):
        stages = edit.stages if choose is None else choose()
        _write(path, stages)
    return replace(edit, motion=replace(edit.motion, stages=stages))


def _write(path: Path, stages: Sequence[Stage]) -> None:
    numbers: dict[SceneMap, int] = {}  # the frames of a shot share their maps
    frames = [
        {
            **vars(stage),
            "open": numbers.setdefault(stage.open, len(numbers)),
            "low": numbers.setdefault(stage.low, len(numbers)),
            "hearths": [vars(hearth) for hearth in stage.hearths],
        }
        for stage in stages
    ]
    tensors = {}
    for scene_map, number in numbers.items():
        tensors[f"values{number}"] = torch.tensor(scene_map.values)
        tensors[f"first{number}"] = torch.tensor(scene_map.first)
    write_sealed(path, tensors, {"frames": frames})


def _read(path: Path) -> Sequence[Stage]:
    """Read the stage of each frame, or none if the file is missing, damaged or of another layout."""
    with suppress(FileNotFoundError, LookupError, TypeError):
        tensors, facts = read_sealed(path) or ({}, {})
        maps = [
            SceneMap(tensors[f"values{number}"].numpy(), tensors[f"first{number}"].numpy())
            for number in range(len(tensors) // 2)
        ]
        return [_stage(fields, maps) for fields in facts["frames"]]
    return []


def _stage(stored: dict[str, Any], maps: Sequence[SceneMap]) -> Stage:
    fields: dict[str, Any] = {
        name: tuple(v) if isinstance(v, list) else v for name, v in stored.items()
    }
    fields["open"] = maps[stored["open"]]
    fields["low"] = maps[stored["low"]]
    fields["hearths"] = tuple(Hearth(**hearth) for hearth in stored["hearths"])
    return Stage(**fields)
