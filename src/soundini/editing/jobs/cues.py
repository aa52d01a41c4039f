"""Store the cue sheets of a job, so that a resumed edit matches its finished part, even after an update of soundini.

A *cue sheet* holds the level, the onsets and the layout of the scene for each frame of one sound. A layout's *sites* are the
positions at which effects stand.
"""

from collections.abc import Sequence
from dataclasses import fields, replace
from functools import cache
from pathlib import Path

import numpy as np
from pydantic import ConfigDict, TypeAdapter

from soundini.base.files import rename_over, writing
from soundini.base.sealed import write_sealed
from soundini.editing.jobs.stored import Arrays, Facts, read_if_intact
from soundini.kit.layout import SceneMap, ShotLayout
from soundini.rendering.cues.sheet import BY_FRAME, Cues

SITES = "sites"
"""File name prefix of an outdated cue sheet. Only its sites are reused."""
_ARRAY_FIELDS = ("velocities", *BY_FRAME)
_MAP_FIELDS = ("open", "low", "walls", "waters")
_LAYOUTS = TypeAdapter(list[ShotLayout], config=ConfigDict(arbitrary_types_allowed=True))


def stored_cues(cues: Cues, folder: Path, number: int) -> Cues:
    """Load the stored cue sheet of a job's sound ``number``. If it is missing or damaged, store and return ``cues``."""

    def unpack(arrays: Arrays, facts: Facts) -> Cues | None:
        layouts = unpack_layouts(arrays, facts) if facts["has_layouts"] else ()
        lengths = {len(layouts) or len(cues), *(len(arrays[name]) for name in BY_FRAME)}
        if lengths != {len(cues)}:
            return None
        values = {name: arrays[name] for name in _ARRAY_FIELDS}
        return Cues(names=tuple(facts["names"]), layouts=layouts, **values)

    def with_kept_sites(_: Arrays, facts: Facts) -> list[ShotLayout]:
        pairs = zip(layouts, facts["frames"], strict=True)
        return [replace(new, sites={**new.sites, **old["sites"]}) for new, old in pairs]

    path = folder / f"cues-{number}.safetensors"
    if (stored := read_if_intact(path, unpack)) is not None:
        return stored
    layouts = [cues.layouts[i] for i in range(len(cues.layouts))]
    if kept := read_if_intact(folder / f"{SITES}-{number}.safetensors", with_kept_sites):
        layouts, cues = kept, replace(cues, layouts=kept)
    arrays, facts = pack_layouts(layouts)
    arrays |= {name: getattr(cues, name) for name in _ARRAY_FIELDS}
    write_sealed(path, arrays, {**facts, "names": cues.names, "has_layouts": bool(layouts)})
    return cues


def keep_only_sites(folder: Path) -> None:
    """Mark a job's cue sheets as outdated, so that they are recomputed but each effect keeps its position."""
    for path in folder.glob("cues-*.safetensors"):
        with writing(path):
            rename_over(path, path.with_name(path.name.replace("cues", SITES)))


def pack_layouts(layouts: Sequence[ShotLayout]) -> tuple[Arrays, Facts]:
    """Turn layouts into arrays and JSON values. The frames of a shot share their maps, so each map is stored once."""
    indices: dict[SceneMap, int] = {}
    frames = [
        vars(layout)
        | {name: indices.setdefault(getattr(layout, name), len(indices)) for name in _MAP_FIELDS}
        for layout in layouts
    ]
    arrays = {}
    for scene_map, number in indices.items():
        arrays[f"values{number}"] = scene_map.values
        arrays[f"first{number}"] = scene_map.first
    return arrays, {"frames": frames}


def unpack_layouts(arrays: Arrays, facts: Facts) -> list[ShotLayout]:
    """Invert :func:`pack_layouts`. Malformed data raises a LookupError, TypeError or ValueError."""

    @cache
    def unpack_map(number: int) -> SceneMap:
        values = np.asarray(arrays[f"values{number}"], np.float32)
        first = np.asarray(arrays[f"first{number}"], int)
        if values.ndim != 2 or not values.size or first.shape != (2,):
            raise ValueError("a map has the wrong shape")
        return SceneMap(values, first)

    def unpack_frame(frame: Facts) -> Facts:
        maps = {name: unpack_map(frame[name]) for name in _MAP_FIELDS}
        values = {"road_end": None} | frame | maps  # no other field may be missing
        return {field.name: values[field.name] for field in fields(ShotLayout)}

    return _LAYOUTS.validate_python([unpack_frame(frame) for frame in facts["frames"]])
