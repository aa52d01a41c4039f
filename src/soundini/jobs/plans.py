"""Store the sampling plans of a job, so that its finished windows still fit when a later release plans otherwise."""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pydantic import TypeAdapter

from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.passes import Pass
from soundini.jobs.cues import pack_layouts, unpack_layouts
from soundini.paper.sampling.plan import Keyframe
from soundini.paper.sampling.stages import SHAPE_NOISE

_RESHAPED_FLAMES = ("0.13.", "0.14.", "0.15.")
"""Releases that sampled flames in the frame, and stored no plan."""


def with_stored_plan(one: Pass, folder: Path, number: int, release: str) -> Pass:
    """Return a pass with the plan and the sites that a job holds for it. If they are missing or damaged, write its own.

    Sites are stored for the whole of each shot, so that the windows still to come stand where the finished ones do.

    Args:
        release: the version of soundini that began the job.
    """
    if one.sampler is None or one.painting is not None:  # a texture fits any window
        return one
    path, entries = folder / f"plan-{number}.safetensors", TypeAdapter(list[Keyframe])
    placed = {
        f"{effect.name} {shot.frames.start} {shot.frames.stop}": (effect, shot)
        for effect in one.sampler.imitated
        for shot in one.placements.shots
        if not shot.is_given and one.cues.strength[shot.shot.first :][: len(shot.frames)].any()
    }
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):
        arrays, facts = read_sealed(path) or ({}, {})
        plan, layouts = entries.validate_python(facts["plan"]), unpack_layouts(arrays, facts)
        if plan[-1].window.stop == len(one.cues):
            for name in placed.keys() & facts["sites"]:
                effect, shot = placed[name]
                shot.restore_layouts(effect, layouts[slice(*facts["sites"][name])])
            return replace(one, sampler=replace(one.sampler, stored_plan=plan))
    # A job of an earlier release has only a cue sheet, whose cuts may not be those found today.
    sampler = one.sampler.planned(one.recipe, one.region.bounds)
    if release.startswith(_RESHAPED_FLAMES):
        sampler = replace(sampler, stored_plan=[*map(_with_earlier_flames, sampler.plan)])
    layouts, sites = [], {}
    for name, (effect, shot) in placed.items():
        sites[name] = len(layouts), len(layouts) + len(shot.frames)
        layouts += shot.lay_out([effect])
    arrays, facts = pack_layouts(layouts)
    facts |= {"sites": sites, "plan": entries.dump_python(list(sampler.plan), mode="json")}
    write_sealed(path, arrays, facts)
    return replace(one, sampler=sampler)


def _with_earlier_flames(keyframe: Keyframe) -> Keyframe:
    """Restore the noise and the guidance of those releases, so that a fire keeps its look when its job resumes."""
    if keyframe.kind != "fire":
        return keyframe
    added = ("guidance__strength", "sampling__see")
    settings = {name: value for name, value in keyframe.settings.items() if name not in added}
    return replace(keyframe, noise_level=SHAPE_NOISE, settings=settings)
