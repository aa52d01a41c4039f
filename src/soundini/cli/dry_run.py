"""``soundini edit --dry-run``: print the plan and the cost of an edit, and write nothing."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress

from rich.console import Console

from soundini.cli.job import describe_sound, prepare
from soundini.cli.options import print_warning
from soundini.compute import pick_device
from soundini.config.presets import setting
from soundini.config.recipe import Recipe
from soundini.config.section import walk_settings
from soundini.editing.cost import estimate
from soundini.editing.edit import FileEdit
from soundini.editing.files import ModelCache
from soundini.editing.preview import Excerpt
from soundini.errors import MaskError, Message, UnheardError
from soundini.request.edit import EditRequest
from soundini.soundtrack.align import UNSEEN


def print_plan(request: EditRequest, *, exact: bool = False) -> None:
    """Print the plan of an edit, with the time of one measured step.

    Args:
        exact: whether to read all of a long video, and not only an excerpt.
    """
    console = Console()
    excerpts = [] if exact else Excerpt.of(request)
    if excerpts:
        with suppress(MaskError, UnheardError):  # the mask may be empty in the excerpt alone
            _print_from_excerpts(request, excerpts, console)
            return
    with closing(prepare(request, console)) as edit:
        with console.status("measuring a step"):
            cost = estimate(edit)
        _print_start(edit, float(edit.times[-1]))
        for alone in edit.each:
            heard = f"{alone.track.sound.duration:.2f} s; {describe_sound(alone)}"
            print(f"sound        {alone.request.sound_path}: {heard}")
            _print_windows(alone, boxes=True)
        _print_end(request, cost.seconds, cost.memory, edit.warnings)


def _print_from_excerpts(
    request: EditRequest, excerpts: Sequence[Excerpt], console: Console
) -> None:
    """Print the plan of a long edit. Windows are counted for all of it, and the rest is taken from its excerpts."""
    models = ModelCache()
    with ExitStack() as stack:
        edits = [
            stack.enter_context(closing(prepare(part.request, console, models.open(part.request))))
            for part in excerpts
        ]
        with console.status("measuring a step"):
            costs = [estimate(edit) for edit in edits]
    wholes = [part.extended(edit) for part, edit in zip(excerpts, edits, strict=True)]
    _print_start(wholes[0], excerpts[0].seconds)
    seconds = 0.0
    for edit, whole, cost in zip(edits, wholes, costs, strict=True):
        audible = f"heard in {int((whole.track.strength >= UNSEEN).sum())} frames"
        heard = f"in {edit.frames[0]} to {edit.frames[-1]}, {describe_sound(edit, with_end=False)}"
        print(f"sound        {edit.request.sound_path}: {audible}; {heard}")
        _print_windows(whole, boxes=False)
        seconds += cost.seconds * _edited_frames(whole) / max(1, _edited_frames(edit))
    warnings = dict.fromkeys(note for edit in edits for note in (*edit.notes, *edit.doubts))
    partly = Message("only a few seconds were read and checked; --exact reads the whole video")
    _print_end(request, seconds, max(cost.memory for cost in costs), [*warnings, partly])


def _edited_frames(edit: FileEdit) -> int:
    return sum(map(len, filter(edit.is_edited, edit.windows)))


def _print_start(edit: FileEdit, seconds: float) -> None:
    print("settings")
    for name, _ in walk_settings(Recipe):
        print(f"  {name} = {setting(edit.recipe, name)}")
    info = edit.info
    frames = edit.frames
    rate = float(info.frame_rate)
    print(f"video        {edit.request.video}: {info.width}x{info.height}, {rate:g} frames/s")
    print(f"frames       {len(frames)} ({frames[0]} to {frames[-1]}, {seconds:.2f} s)")
    device = pick_device(edit.recipe.compute.device)
    hears = f", hears with {edit.pack.sound_encoder}" if edit.pack.sound_encoder else ""
    flow = type(edit.pack.flow).__name__
    print(f"models       {edit.pack.name} on {device}, flow {flow}{hears}")


def _print_windows(edit: FileEdit, *, boxes: bool) -> None:
    """Print the windows that are edited by one sound, and the box of each if asked."""
    busy = [window for window in edit.windows if window.box is not None]
    height, width = edit.windows[0].size
    print(f"windows      {len(edit.windows)}, {len(busy)} of them edited, at {width}x{height}")
    if edit.recipe.window.stride > 1:
        picked = {w.start + i for w in edit.windows for i in w.sampled}
        print(
            f"keyframes    {len(picked)} of {len(edit.frames)} frames; the others use their change"
        )
    for window in busy if boxes else ():
        box = window.box
        assert box is not None
        a = edit.frames[window.start]
        b = edit.frames[window.stop - 1]
        print(f"  frames {a} to {b}: {box.width}x{box.height} pixels at {box.x},{box.y}")
    print(f"evaluations  {edit.window_steps} steps a window, {edit.evaluations} of a frame in all")


def _print_end(
    request: EditRequest, seconds: float, memory: int, warnings: Sequence[Message]
) -> None:
    span = f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
    print(f"time         about {span}")
    print(f"memory       about {memory} MiB")
    for warning in warnings:
        print_warning(warning, 13)
    print(f"output       {request.output} (not written: this is a dry run)")
