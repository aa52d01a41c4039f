"""Store how a job divides its frames into sampling windows (its *plan*), so that they stay the same after an update."""

from dataclasses import replace
from functools import partial
from pathlib import Path

from pydantic import TypeAdapter

from soundini.base.sealed import write_sealed
from soundini.editing.jobs.cues import pack_layouts, unpack_layouts
from soundini.editing.jobs.stored import Arrays, Facts, read_if_intact
from soundini.editing.passes import Pass
from soundini.kit.layout import ShotLayout
from soundini.sampling.windows.plan import PlanEntry

_PLAN = TypeAdapter(list[PlanEntry])
type _Sites = dict[str, list[ShotLayout]]
"""The position of an effect in each frame of a shot. The key names the effect and the shot."""


def with_stored_plan(sound_pass: Pass, path: Path) -> Pass:
    """Restore a pass's plan and effect positions from a file. If the file is missing or damaged, store the current plan.

    The positions in a shot are added to the file when the edit reaches that shot, so that its later windows agree with the
    finished ones.
    """
    sampler = sound_pass.sampler
    if sampler is None or sound_pass.painting is not None:  # textures need no fixed plan
        return sound_pass
    plan, sites = read_if_intact(path, _unpack) or ([], {})
    if not plan or plan[-1].window.stop != len(sound_pass.cues):
        # The cuts of a stored cue sheet may differ from the cuts that this run has detected.
        sampler = sampler.planned(sound_pass.recipe, sound_pass.region.bounds)
        plan, sites = [*sampler.plan], {}
        _write(path, plan, sites)

    def add_sites(name: str, layouts: list[ShotLayout]) -> None:
        sites[name] = layouts
        _write(path, plan, sites)

    for effect in sound_pass.scene_sampler.placement_effects if sound_pass.scene_sampler else ():
        for shot in sound_pass.placements.shots:
            name = f"{effect.name} {shot.frames.start} {shot.frames.stop}"
            shot.keep_layouts(effect, sites.get(name), partial(add_sites, name))
    return replace(sound_pass, sampler=replace(sampler, stored_plan=plan))


def _unpack(arrays: Arrays, facts: Facts) -> tuple[list[PlanEntry], _Sites]:
    layouts = unpack_layouts(arrays, facts)
    sites = {name: layouts[slice(*facts["sites"][name])] for name in facts["sites"]}
    return _PLAN.validate_python(facts["plan"]), sites


def _write(path: Path, plan: list[PlanEntry], sites: _Sites) -> None:
    layouts, spans = [], {}
    for name, shot_layouts in sites.items():
        spans[name] = len(layouts), len(layouts) + len(shot_layouts)
        layouts += shot_layouts
    arrays, facts = pack_layouts(layouts)
    facts |= {"sites": spans, "plan": _PLAN.dump_python(plan, mode="json")}
    write_sealed(path, arrays, facts)
