"""Store the cue sheets of a job, so that a resumed edit goes on as it began."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from soundini.base.sealed import read_sealed, write_sealed
from soundini.cues.layouts import pack_layouts, unpack_layouts
from soundini.cues.sheet import BY_FRAME, Cues

_ARRAYS = ("velocities", *BY_FRAME)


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
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):
        # Releases 0.3.2 to 0.4.0 stored only the layouts.
        layouts = unpack_layouts(
            *(read_sealed(folder / f"places-{number}.safetensors") or ({}, {}))
        )
        if len(layouts) == len(cues):
            cues = replace(cues, layouts=layouts, strikes=cues.onsets)
    arrays, facts = pack_layouts([cues.layouts[i] for i in range(len(cues.layouts))])
    arrays |= {name: getattr(cues, name) for name in _ARRAYS}
    write_sealed(path, arrays, {**facts, "names": cues.names, "has_layouts": bool(cues.layouts)})
    return cues
