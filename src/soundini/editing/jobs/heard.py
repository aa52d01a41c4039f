"""Store how a job classified its sounds and what it chose to show, so that it resumes consistently after an update of soundini.

A *pass* is all the work for one sound. It has a *stem* for each thing that the sound shows in turn, such as a sea and then a
fire. A *look* describes such a thing, and a *staging* says how it is fitted into a shot.
"""

from dataclasses import fields, replace
from functools import partial
from pathlib import Path

import numpy as np
from pydantic import TypeAdapter

from soundini.base.sealed import write_sealed
from soundini.editing.jobs.stored import Arrays, Facts, read_if_intact
from soundini.editing.passes import Pass
from soundini.rendering.placement.staging import Staging
from soundini.sound.hearing.looks import LOOKS, Flowing
from soundini.sound.hearing.table import Look, SoundClass
from soundini.sound.track.decided import Decided
from soundini.sound.track.dynamics import Dynamics
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.push import Push
from soundini.sound.track.stems import Stem

_CLASS_FIELDS = ("predicted_effects", "predicted_classes", "chosen_effects", "chosen_classes")
_CURVE_FIELDS = tuple(
    x.name for x in fields(Dynamics) if x.name not in ("look", "flowing", "push", "curve")
)
_TABLE = TypeAdapter(dict[str, SoundClass])
_LOOKS = TypeAdapter(list[SoundClass | Look])
_STAGINGS = TypeAdapter(list[list[Staging]])
_FLOWING = TypeAdapter(list[Flowing])


def read_decided(folder: Path, number: int, frames: int) -> Decided | None:
    """Load the stored classes and regions of a job's sound ``number``, or return None if the file is missing or damaged."""
    return read_if_intact(_file_of(folder, number), partial(_unpack_decided, frames=frames))


def with_stored_hearing(sound_pass: Pass, folder: Path, number: int) -> Pass:
    """Restore a pass's guidance targets and motion curves from its job. If none are stored yet, store the current ones."""

    def restore(arrays: Arrays, facts: Facts) -> Pass | None:
        if not _unpack_decided(arrays, facts, len(sound_pass.cues)):
            return None
        pairs = zip(sound_pass.stems, _split_stems(arrays, facts), strict=True)
        first, *others = (_restore_sampler(stem, *stored) for stem, stored in pairs)
        return replace(first, others=tuple(others))

    if (restored := read_if_intact(_file_of(folder, number), restore)) is not None:
        return restored
    arrays, facts = _pack_track(sound_pass.track)
    facts["stems"] = []
    for n, stem in enumerate(sound_pass.stems):
        stem_arrays, stem_facts = _pack_sampler(stem)
        arrays |= {f"{n}/{name}": array for name, array in stem_arrays.items()}
        facts["stems"].append(stem_facts | {"regions": stem.region.suited})
    write_sealed(_file_of(folder, number), arrays, facts)
    return sound_pass


def _file_of(folder: Path, number: int) -> Path:
    return folder / f"heard-{number}.safetensors"


def _split_stems(arrays: Arrays, facts: Facts) -> list[tuple[Arrays, Facts]]:
    return [
        ({name.removeprefix(f"{n}/"): array for name, array in arrays.items()}, stem_facts)
        for n, stem_facts in enumerate(facts["stems"])
    ]


def _pack_track(track: SoundTrack) -> tuple[Arrays, Facts]:
    arrays: Arrays = {}
    facts: Facts = {
        "named": track.named,
        "is_labelled": track.is_labelled,
        "table": _TABLE.dump_python(dict(track.table), mode="json", by_alias=True),
    }
    for name in _CLASS_FIELDS:  # consecutive frames with equal shares are stored as one row
        classes: Classes = getattr(track, name)
        is_new = np.append(True, np.diff(classes.shares, axis=0).any(1))
        arrays |= {name: classes.shares[is_new], f"{name}.rows": is_new.cumsum() - 1}
        facts[name] = classes.names
    return arrays, facts


def _unpack_decided(arrays: Arrays, facts: Facts, frames: int) -> Decided | None:
    classes = {n: Classes(tuple(facts[n]), arrays[n][arrays[f"{n}.rows"]]) for n in _CLASS_FIELDS}
    if any(each.shares.shape != (frames, len(each.names)) for each in classes.values()):
        return None
    return Decided(
        **classes,
        named=tuple(facts["named"]),
        is_labelled=facts["is_labelled"],
        table=_TABLE.validate_python(facts["table"]),
        regions=tuple(facts["stems"][0]["regions"]),
        stems=[
            (Stem(*(stem_arrays[x.name] for x in fields(Stem))), tuple(stem_facts["regions"]))
            for stem_arrays, stem_facts in _split_stems(arrays, facts)
            if "spread" in stem_arrays
        ],
    )


def _pack_sampler(stem: Pass) -> tuple[Arrays, Facts]:
    arrays = {"embeds": stem.sampler.embeds.float().numpy(force=True)} if stem.sampler else {}
    if not (sampler := stem.scene_sampler):
        return arrays, {}
    dynamics = sampler.dynamics
    looks = list(dict.fromkeys(dynamics.look))
    arrays |= {name: getattr(dynamics, name) for name in _CURVE_FIELDS}
    arrays |= {"look": np.array([*map(looks.index, dynamics.look)]), "overlaid": sampler.overlaid}
    arrays |= vars(sampler.stem) if sampler.stem else {}
    arrays |= vars(dynamics.push) if dynamics.push else {}
    stagings = [[*map(shot.staging, _with_flames(looks))] for shot in stem.placements.shots]
    return arrays, {
        "looks": _LOOKS.dump_python(looks, mode="json", by_alias=True),
        "flowing": _FLOWING.dump_python([*dynamics.flowing], mode="json"),
        "kinds": [*sampler.entry_kinds],
        "stagings": _STAGINGS.dump_python(stagings, mode="json"),
    }


def _restore_sampler(stem: Pass, arrays: Arrays, facts: Facts) -> Pass:
    if stem.sampler is None:
        return stem
    embeds = stem.sampler.embeds.new_tensor(arrays["embeds"])
    if stem.scene_sampler is None:
        return replace(stem, sampler=replace(stem.sampler, embeds=embeds))
    looks = _LOOKS.validate_python(facts["looks"])
    stagings = _STAGINGS.validate_python(facts["stagings"])
    if len(stagings) == len(stem.placements.shots):  # an update may find other cuts
        for shot, shot_stagings in zip(stem.placements.shots, stagings, strict=True):
            shot.stagings.update(zip(_with_flames(looks), shot_stagings, strict=True))
    dynamics = replace(
        stem.scene_sampler.dynamics,
        **{name: arrays[name] for name in _CURVE_FIELDS},
        look=np.fromiter(looks, object)[arrays["look"]],
        flowing=np.fromiter(_FLOWING.validate_python(facts["flowing"]), object),
        push=Push(*(arrays[x.name] for x in fields(Push))) if "force" in arrays else None,
    )
    stored = {"dynamics": dynamics, "entry_kinds": facts["kinds"], "overlaid": arrays["overlaid"]}
    return replace(stem, sampler=replace(stem.scene_sampler, embeds=embeds, **stored))


def _with_flames(looks: list[Look]) -> list[Look]:
    """Append the generic look ``flames``, under which the sampler looks up the staging of fires."""
    return [*looks, LOOKS["flames"]]
