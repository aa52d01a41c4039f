"""Store what a job heard and chose to show, so that its finished samples still fit after an update of soundini."""

from contextlib import suppress
from dataclasses import fields, replace
from pathlib import Path
from typing import Any

import numpy as np
from pydantic import TypeAdapter

from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.passes import Pass
from soundini.rendering.placement.staging import Staging
from soundini.sound.hearing.looks import LOOKS, Flowing
from soundini.sound.hearing.table import Look, SoundClass
from soundini.sound.track.decided import Decided
from soundini.sound.track.dynamics import Dynamics
from soundini.sound.track.hearing import Classes
from soundini.sound.track.push import Push
from soundini.sound.track.stems import Stem

_CLASSES = ("predicted_effects", "predicted_classes", "chosen_effects", "chosen_classes")
_CURVES = tuple(
    x.name for x in fields(Dynamics) if x.name not in ("look", "flowing", "push", "curve")
)
_TABLE, _LOOKS = TypeAdapter(dict[str, SoundClass]), TypeAdapter(list[SoundClass | Look])
_STAGINGS = TypeAdapter(list[list[Staging]])
_FLOWING = TypeAdapter(list[Flowing])
_DAMAGED = (FileNotFoundError, NotADirectoryError, LookupError, TypeError, ValueError)

_Stored = tuple[dict[str, np.ndarray], dict[str, Any]]


def read_decided(folder: Path, number: int, frames: int) -> Decided | None:
    """Return what a job holds about the sound of one of its passes, or None if that is missing or damaged."""
    with suppress(*_DAMAGED):
        return _decided(*read_sealed(_file(folder, number)) or ({}, {}), frames)
    return None


def with_stored_hearing(one: Pass, folder: Path, number: int) -> Pass:
    """Return a pass whose samplers have the targets and the dynamics with which its job began. A new job stores all it heard."""
    with suppress(*_DAMAGED):
        arrays, facts = read_sealed(_file(folder, number)) or ({}, {})
        if _decided(arrays, facts, len(one.cues)):
            pairs = zip(one.stems, _by_stem(arrays, facts), strict=True)
            first, *others = (_restored(each, *stored) for each, stored in pairs)
            return replace(first, others=tuple(others))
    (arrays, facts), stems = _of_track(one), []
    for n, each in enumerate(one.stems):
        own, about = _of_sampler(each)
        arrays |= {f"{n}/{name}": array for name, array in own.items()}
        stems.append(about | {"regions": each.region.suited})
    write_sealed(_file(folder, number), arrays, facts | {"stems": stems})
    return one


def _decided(arrays: dict[str, np.ndarray], facts: dict[str, Any], frames: int) -> Decided | None:
    classes = {n: Classes(tuple(facts[n]), arrays[n][arrays[f"{n}.rows"]]) for n in _CLASSES}
    if any(each.shares.shape != (frames, len(each.names)) for each in classes.values()):
        return None
    return Decided(
        **classes,
        named=tuple(facts["named"]),
        is_labelled=facts["is_labelled"],
        table=_TABLE.validate_python(facts["table"]),
        regions=tuple(facts["stems"][0]["regions"]),
        stems=[
            (Stem(*(own[each.name] for each in fields(Stem))), tuple(about["regions"]))
            for own, about in _by_stem(arrays, facts)
            if "spread" in own
        ],
    )


def _by_stem(arrays: dict[str, np.ndarray], facts: dict[str, Any]) -> list[_Stored]:
    return [
        ({name.removeprefix(f"{n}/"): array for name, array in arrays.items()}, about)
        for n, about in enumerate(facts["stems"])
    ]


def _file(folder: Path, number: int) -> Path:
    return folder / f"heard-{number}.safetensors"


def _of_track(one: Pass) -> _Stored:
    track, arrays = one.track, {}
    facts = {
        "named": track.named,
        "is_labelled": track.is_labelled,
        "table": _TABLE.dump_python(dict(track.table), mode="json", by_alias=True),
    }
    for name in _CLASSES:  # the frames of a passage share one row
        classes: Classes = getattr(track, name)
        is_new = np.append(True, np.diff(classes.shares, axis=0).any(1))
        arrays |= {name: classes.shares[is_new], f"{name}.rows": is_new.cumsum() - 1}
        facts[name] = classes.names
    return arrays, facts


def _of_sampler(one: Pass) -> _Stored:
    arrays = {"embeds": one.sampler.embeds.float().numpy(force=True)} if one.sampler else {}
    if not (sampler := one.scene_sampler):
        return arrays, {}
    dynamics = sampler.dynamics
    numbers = {look: number for number, look in enumerate(dict.fromkeys(dynamics.look))}
    arrays |= {name: getattr(dynamics, name) for name in _CURVES}
    arrays |= {"look": np.array([*map(numbers.get, dynamics.look)]), "overlaid": sampler.overlaid}
    arrays |= vars(sampler.stem) if sampler.stem else {}
    arrays |= vars(dynamics.push) if dynamics.push else {}
    stagings = [[*map(shot.staging, _staged([*numbers]))] for shot in one.placements.shots]
    return arrays, {
        "looks": _LOOKS.dump_python([*numbers], mode="json", by_alias=True),
        "flowing": _FLOWING.dump_python([*dynamics.flowing], mode="json"),
        "kinds": [*sampler.entry_kinds],
        "stagings": _STAGINGS.dump_python(stagings, mode="json"),
    }


def _restored(one: Pass, arrays: dict[str, np.ndarray], facts: dict[str, Any]) -> Pass:
    if one.sampler is None:
        return one
    embeds = one.sampler.embeds.new_tensor(arrays["embeds"])
    if one.scene_sampler is None:
        return replace(one, sampler=replace(one.sampler, embeds=embeds))
    looks = _LOOKS.validate_python(facts["looks"])
    _restore_stagings(one, _staged(looks), _STAGINGS.validate_python(facts["stagings"]))
    dynamics = replace(
        one.scene_sampler.dynamics,
        **{name: arrays[name] for name in _CURVES},
        look=np.fromiter(looks, object)[arrays["look"]],
        flowing=np.fromiter(_FLOWING.validate_python(facts["flowing"]), object),
        push=Push(*(arrays[each.name] for each in fields(Push))) if "force" in arrays else None,
    )
    shown = {"dynamics": dynamics, "entry_kinds": facts["kinds"], "overlaid": arrays["overlaid"]}
    return replace(one, sampler=replace(one.scene_sampler, embeds=embeds, **shown))


def _staged(looks: list[Look]) -> list[Look]:
    """Add the look that stands for all flames of a take."""
    return [*looks, LOOKS["flames"]]


def _restore_stagings(one: Pass, looks: list[Look], stored: list[list[Staging]]) -> None:
    """Give each shot the stagings that its samples fit."""
    shots = one.placements.shots
    if len(stored) == len(shots):  # an update may find other cuts
        for shot, own in zip(shots, stored, strict=True):
            shot.stagings.update(zip(looks, own, strict=True))
