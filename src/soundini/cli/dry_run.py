"""``soundini edit --dry-run``: print the plan and the cost of an edit, and write no output."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING

import numpy as np
from rich.console import Console

from soundini.cli.job import SOONER, describe_sound, prepare, print_passages
from soundini.cli.options import print_warning, shown
from soundini.cli.progress import format_span
from soundini.config.presets import setting
from soundini.config.recipe import Recipe
from soundini.config.section import walk_settings
from soundini.editing.cost import estimate
from soundini.editing.edit import FileEdit
from soundini.editing.models import ModelCache
from soundini.editing.overview import Overview
from soundini.editing.passes import Pass
from soundini.editing.request.edit import EditRequest
from soundini.errors import MaskError, Message, UnheardError
from soundini.models.packs import with_prior
from soundini.sampling.windows.plan import PlanEntry

if TYPE_CHECKING:
    from soundini.sampling.windows.sampler import Sampler

WIDTH = 13
"""Columns before the values."""
_ROUGH = Message(
    "the mattes were rough, so the edit may take another place and other crops; --exact makes its own"
)


def print_plan(request: EditRequest, *, exact: bool = False) -> None:
    """Print the plan of an edit, with the time of one measured step.

    Args:
        exact: whether to read all of a long video and not only an excerpt, and to make the masks by which the edit is planned.
    """
    console = Console()
    overview = Overview.of(request)
    if not exact:
        with suppress(MaskError, UnheardError):  # the mask may be empty in the rough look alone
            if excerpts := overview.for_dry_run():
                return _print_from_excerpts(overview, excerpts, console)
            return _print_whole(request, console, is_rough=True)
    return _print_whole(request, console, is_rough=False)


def _print_whole(request: EditRequest, console: Console, *, is_rough: bool) -> None:
    with closing(prepare(request, console, is_rough=is_rough)) as edit:
        with console.status("measuring a step"):
            cost = estimate(edit)
        _print_start(edit, edit.frames, float(edit.times[-1]))
        for number, (one, alone) in enumerate(zip(edit.passes, request.each, strict=True)):
            sound = one.track.sound
            heard = "" if sound is None else f"{alone.sound_path}: {sound.duration:.2f} s; "
            print(f"sound        {heard}{describe_sound(one)}")
            if one.follows_plan:
                print_passages(edit.plan_lines(number))
            for stem in one.stems:
                if one.others:
                    print(f"picture      {stem.label}")
                _print_pass(stem, boxes=True)
        edited = np.count_nonzero(edit.passes[0].footage.is_edited)
        mattes = edited * cost.matte_seconds * (is_rough or bool(edit.unfollowed))
        warnings = [*edit.warnings, *[_ROUGH] * bool(mattes and is_rough)]
        _print_end(request, edit.reading_seconds + mattes + cost.seconds, cost.memory, warnings)


def _print_from_excerpts(
    overview: Overview,
    excerpts: Sequence[tuple[range, np.ndarray]],
    console: Console,
) -> None:
    """Print the plan of a long edit. Windows are counted for all of it, and the rest is taken from its excerpts."""
    models = ModelCache()
    with ExitStack() as stack:
        edits = [
            stack.enter_context(
                closing(prepare(alone, console, models.open(alone), frames, is_rough=True))
            )
            for alone, (frames, _) in zip(overview.request.each, excerpts, strict=True)
        ]
        with console.status("measuring a step"):
            costs = [estimate(edit) for edit in edits]
    _print_start(edits[0], overview.frames, float(overview.edges[-1] - overview.edges[0]))
    seconds = 0.0
    for edit, (frames, strength), cost in zip(edits, excerpts, costs, strict=True):
        (one,) = edit.passes
        whole = overview.extended(one, strength)
        audible = f"heard in {np.count_nonzero(whole.cues.strength)} frames"
        heard = f"in {frames[0]} to {frames[-1]}, {describe_sound(one, with_end=False)}"
        print(f"sound        {edit.request.sound_path}: {audible}; {heard}")
        if one.follows_plan:
            print_passages(edit.plan_lines(0))
        _print_pass(whole, boxes=False)
        seconds += cost.seconds * whole.edited_frames / max(1, one.edited_frames)
        seconds += edit.reading_seconds + whole.edited_frames * cost.matte_seconds
    warnings = dict.fromkeys(note for edit in edits for note in (*edit.notes, *edit.surprises))
    partly = Message("only a few seconds were read and checked; --exact reads the whole video")
    rough = [_ROUGH] * any(cost.matte_seconds for cost in costs)
    memory = max(cost.memory for cost in costs)
    _print_end(overview.request, seconds, memory, [*warnings, *rough, partly])


def _print_start(edit: FileEdit, frames: Sequence[int], seconds: float) -> None:
    print("settings")
    for name, _ in walk_settings(Recipe):
        print(f"  {name} = {setting(edit.request.recipe, name)}")
    info = edit.info
    rate = float(info.frame_rate)
    print(f"video        {edit.request.video}: {info.width}x{info.height}, {rate:g} frames/s")
    print(f"frames       {len(frames)} ({frames[0]} to {frames[-1]}, {seconds:.2f} s)")
    use = "on cpu, without sampling"
    if edit.pack.has_prior:
        pack = with_prior(edit.pack)
        hears = f", hears with {pack.sound_encoder}" if pack.sound_encoder else ""
        use = f"on {pack.device}, flow {type(pack.flow).__name__}{hears}"
    print(f"models       {edit.pack.name} {use}")


def _print_pass(one: Pass, *, boxes: bool) -> None:
    """Print what is drawn and sampled by one sound, and the box of each window if asked."""
    if one.drawing is not None:
        height, width = one.drawing.size
        names = ", ".join(one.drawing.settings) or "nothing"
        print(f"drawn        {names} in {one.edited_frames} frames, at {width}x{height}")
    if one.painting is not None:
        how = "by the shader" if one.painting.is_shaded else "as tiles"
        print(f"painted      {one.label} in {one.edited_frames} frames, {how}")
    if (sampler := one.sampler) is None:
        return
    frames = one.cues.frames
    plan = sampler.plan
    busy = [each for each in plan if each.window.box is not None]
    height, width = sampler.size
    print(f"windows      {len(plan)}, {len(busy)} of them edited, at {width}x{height}")
    if sampler.stride > 1:
        count, drafts = len({row for x in plan for row in x.rows}), sum(x.is_draft for x in plan)
        counted = f"{count} of {len(frames)} frames"
        draft = " or a ".join(dict.fromkeys(x.kind for x in plan if x.is_draft))
        counted = f"{count + drafts}: {drafts} on a {draft}, and {counted}" if drafts else counted
        print(f"sampled      {counted}; the others are interpolated")
    for each in busy if boxes else ():
        first, last = frames[each.window.start], frames[each.window.stop - 1]
        print(f"  frames {first} to {last}: {'; '.join(_describe_entry(sampler, each))}")
    steps = max(map(sampler.steps_of, plan), default=0)
    passes = sampler.evaluations
    print(f"evaluations  {steps} steps, {passes} passes of the network in all")


def _describe_entry(sampler: Sampler, entry: PlanEntry) -> Iterator[str]:
    if (box := entry.window.box) and not (entry.is_layer or entry.is_draft):
        yield f"{box.width}x{box.height} pixels at {box.x},{box.y}"
    if not entry.rows:
        yield "nothing is sampled"
    else:
        level = min(entry.noise_level, sampler.recipe_of(entry).sampling.start)
        start = "noise" if level >= 1 else f"noise level {level}"
        at = ", ".join(map(str, sampler.cues.frames[entry.rows]))
        yield f"{entry.kind} at {at} from {start}, {sampler.steps_of(entry)} steps"
        shape = " in the shape of its site" * (entry.kind in ("fire", "explosion", "burning"))
        yield "{1}x{0} pixels are sampled{2}".format(*sampler.size_of(entry), shape)


def _print_end(
    request: EditRequest, seconds: float, memory: int, warnings: Sequence[Message]
) -> None:
    print(f"time         about {format_span(seconds)}")
    if "paper" in request.ways:
        print(f"{'':{WIDTH}}{shown(SOONER)}")
    print(f"memory       about {memory} MiB")
    for warning in warnings:
        print_warning(warning, WIDTH)
    print(f"output       {request.output} (not written: this is a dry run)")
