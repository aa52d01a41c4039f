"""Store the cue sheets of a job, so that a resumed edit goes on as it began."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

from soundini.base.files import rename_over, writing
from soundini.base.sealed import read_sealed, write_sealed
from soundini.kit.layout import SceneMap, ShotLayout
from soundini.rendering.cues.sheet import BY_FRAME, Cues

SITES = "sites"
"""Name of a cue sheet of which only the sites still count."""
_ARRAYS = ("velocities", *BY_FRAME)
_MAPS = ("open", "low", "walls", "waters")
_NUMBERS = (
    *("horizon", "sky", "water", "ground", "close_up", "sure_sky"),
    *("rise", "zoom", "tilt", "reach"),
)


def stored_cues(cues: Cues, folder: Path, number: int) -> Cues:
    """Return the cue sheet that a job holds for one of its passes. If it is missing or damaged, write this one first."""
    path = folder / f"cues-{number}.safetensors"
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):
        arrays, facts = read_sealed(path) or ({}, {})
        fields = {name: arrays[name] for name in _ARRAYS}
        layouts = unpack_layouts(arrays, facts) if facts["has_layouts"] else ()
        lengths = {len(layouts) or len(cues), *(len(fields[name]) for name in BY_FRAME)}
        if lengths == {len(cues)}:
            return Cues(names=tuple(facts["names"]), layouts=layouts, **fields)
    layouts = [cues.layouts[i] for i in range(len(cues.layouts))]
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):
        _, facts = read_sealed(folder / f"{SITES}-{number}.safetensors") or ({}, {})
        pairs = zip(layouts, facts["frames"], strict=True)
        layouts = [replace(each, sites={**each.sites, **frame["sites"]}) for each, frame in pairs]
        cues = replace(cues, layouts=layouts)
    arrays, facts = pack_layouts(layouts)
    arrays |= {name: getattr(cues, name) for name in _ARRAYS}
    write_sealed(path, arrays, {**facts, "names": cues.names, "has_layouts": bool(cues.layouts)})
    return cues


def keep_only_sites(folder: Path) -> None:
    """Have the cue sheets of a job written anew, with each effect standing where it was to be."""
    for path in folder.glob("cues-*.safetensors"):
        with writing(path):
            rename_over(path, path.with_name(path.name.replace("cues", SITES)))


def pack_layouts(layouts: Sequence[ShotLayout]) -> tuple[dict[str, np.ndarray], dict[str, Any]]:
    numbers: dict[SceneMap, int] = {}  # the frames of a shot share their maps
    frames = [
        {
            **vars(layout),
            **{name: numbers.setdefault(getattr(layout, name), len(numbers)) for name in _MAPS},
        }
        for layout in layouts
    ]
    arrays = {}
    for scene_map, number in numbers.items():
        arrays[f"values{number}"] = scene_map.values
        arrays[f"first{number}"] = scene_map.first
    return arrays, {"frames": frames}


def unpack_layouts(arrays: Mapping[str, np.ndarray], facts: Mapping[str, Any]) -> list[ShotLayout]:
    """Read what :func:`pack_layouts` returned.

    Raises:
        LookupError, TypeError, ValueError: it is something else.
    """

    @cache
    def scene_map(number: int) -> SceneMap:
        values = np.asarray(arrays[f"values{number}"], np.float32)
        first = np.asarray(arrays[f"first{number}"], int)
        if values.ndim != 2 or not values.size or first.shape != (2,):
            raise ValueError("a map has the wrong shape")
        return SceneMap(values, first)

    def optional(value: float | None) -> float | None:
        return None if value is None else float(value)

    def pair(values: Sequence[float]) -> tuple[float, float]:
        right, forwards = values
        return float(right), float(forwards)

    def point(values: Sequence[float]) -> tuple[float, float, float]:
        row, column, scale = values
        return float(row), float(column), float(scale)

    return [
        ShotLayout(
            **{name: float(frame[name]) for name in _NUMBERS},
            open=scene_map(frame["open"]),
            low=scene_map(frame["low"]),
            walls=scene_map(frame["walls"]),
            waters=scene_map(frame["waters"]),
            pointed=point(frame["pointed"]) if frame["pointed"] else None,
            drift=pair(frame["drift"]),
            travel=pair(frame["travel"]),
            sites={**frame["sites"]},
            road_end=optional(frame.get("road_end")),
        )
        for frame in facts["frames"]
    ]
