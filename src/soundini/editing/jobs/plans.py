"""Store the sampling plans of a job, so that its finished windows still fit after an update of soundini."""

from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from pydantic import TypeAdapter

from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.jobs.cues import pack_layouts, unpack_layouts
from soundini.editing.passes import Pass
from soundini.kit.layout import ShotLayout
from soundini.sampling.windows.plan import PlanEntry

_Sites = dict[str, list[ShotLayout]]


def with_stored_plan(one: Pass, folder: Path, number: str) -> Pass:
    """Return a pass with the plan and the sites that a job holds for it. If they are missing or damaged, write its own.

    The sites of a whole shot are added when the edit reaches it, so that its later windows stand where the finished ones do.

    Args:
        number: of its sound, and after a hyphen that of a further stem.
    """
    if one.sampler is None or one.painting is not None:  # a texture fits any window
        return one
    sampler, path = one.sampler, folder / f"plan-{number}.safetensors"
    plan, sites = _read(path, len(one.cues))
    if not plan:  # the cuts of a stored cue sheet may not be those found today
        sampler = sampler.planned(one.recipe, one.region.bounds)
        plan = [*sampler.plan]
        _write(path, plan, sites)

    def add(name: str, layouts: list[ShotLayout]) -> None:
        sites[name] = layouts
        _write(path, plan, sites)

    for effect in one.scene_sampler.placement_effects if one.scene_sampler else ():
        for shot in one.placements.shots:
            name = f"{effect.name} {shot.frames.start} {shot.frames.stop}"
            shot.keep_layouts(effect, sites.get(name), partial(add, name))
    return replace(one, sampler=replace(sampler, stored_plan=plan))


def _read(path: Path, frames: int) -> tuple[list[PlanEntry], _Sites]:
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):
        arrays, facts = read_sealed(path) or ({}, {})
        plan = TypeAdapter(list[PlanEntry]).validate_python(facts["plan"])
        layouts = unpack_layouts(arrays, facts)
        if plan[-1].window.stop == frames:
            return plan, {name: layouts[slice(*facts["sites"][name])] for name in facts["sites"]}
    return [], {}


def _write(path: Path, plan: list[PlanEntry], sites: _Sites) -> None:
    layouts, spans = [], {}
    for name, own in sites.items():
        spans[name] = len(layouts), len(layouts) + len(own)
        layouts += own
    arrays, facts = pack_layouts(layouts)
    facts |= {"sites": spans, "plan": TypeAdapter(list[PlanEntry]).dump_python(plan, mode="json")}
    write_sealed(path, arrays, facts)
