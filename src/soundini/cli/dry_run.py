"""``soundini edit --dry-run``: print the plan and the cost of an edit, and write no output.

A *pass* is the part of an edit that follows one sound. It has one *stem* for each thing that the sound shows in turn, such as a
sea and then a fire. A *window* is a group of frames that are sampled together.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from typing import TYPE_CHECKING

import numpy as np

from soundini.cli.job import prepare
from soundini.cli.messages import format_span, print_line
from soundini.cli.progress import CONSOLE
from soundini.cli.sounds import describe_sound, print_passages
from soundini.cli.ways import QUICKER_CHOICES
from soundini.config.presets import setting
from soundini.config.recipe import Recipe
from soundini.config.section import setting_names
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

LABEL_WIDTH = 13
_print_line = partial(print_line, width=LABEL_WIDTH)
_ROUGH_MATTES = Message(
    "the mattes were rough, so the edit may take another place and other crops; --exact makes its own"
)


def print_plan(request: EditRequest, *, exact: bool = False) -> None:
    """Print the plan of an edit, and its time as extrapolated from one measured step.

    Args:
        exact: whether to read a long video in full instead of an excerpt, and to compute exact masks instead of rough ones.
    """
    if not exact:
        with suppress(MaskError, UnheardError):  # the exact plan may still succeed
            overview = Overview.of(request, is_whole=False)
            if excerpts := overview.for_dry_run():
                return _print_from_excerpts(overview, excerpts)
            return _print_from_full_video(request, is_rough=True)
    return _print_from_full_video(request, is_rough=False)


def _print_from_full_video(request: EditRequest, *, is_rough: bool) -> None:
    with closing(prepare(request, is_rough=is_rough)) as edit:
        with CONSOLE.status("measuring a step"):
            cost = estimate(edit)
        _print_inputs(edit, edit.frames, float(edit.times[-1]))
        for number, (sound_pass, single) in enumerate(edit.sounds):
            sound = sound_pass.track.sound
            name = "" if sound is None else f"{single.sound_path}: {sound.duration:.2f} s; "
            _print_line("sound", f"{name}{describe_sound(sound_pass)}")
            if sound_pass.follows_plan:
                print_passages(edit.plan_lines(number))
            for stem in sound_pass.stems:
                if sound_pass.others:
                    _print_line("picture", stem.label)
                _print_stem(stem, with_windows=True)
        seconds, warnings = edit.reading_seconds + cost.seconds, [*edit.warnings]
        if is_rough or edit.unfollowed:  # the exact mattes are still to be made
            edited = sum(int(each[0].footage.is_edited.sum()) for each in edit.reaches)
            matte_seconds = edited * cost.matte_seconds
            seconds += matte_seconds
            warnings += [_ROUGH_MATTES] if is_rough and matte_seconds else []
        _print_cost(request, seconds, cost.memory, warnings)


def _print_from_excerpts(overview: Overview, excerpts: Sequence[tuple[range, np.ndarray]]) -> None:
    """Print the plan of a long edit. Windows are counted over the full length, and the costs are extrapolated.

    Args:
        excerpts: for each sound, the frames to read, and the sound's level in every frame of the edit.
    """
    models = ModelCache()
    with ExitStack() as stack:
        edits = [
            stack.enter_context(closing(prepare(x, models.open(x), frames, is_rough=True)))
            for x, (frames, _) in zip(overview.request.per_sound, excerpts, strict=True)
        ]
        with CONSOLE.status("measuring a step"):
            costs = [estimate(edit) for edit in edits]
    part = Overview.of(overview.request)
    _print_inputs(edits[0], part.frames, float(part.edges[-1] - part.edges[0]))
    seconds = 0.0
    for edit, (frames, level), cost in zip(edits, excerpts, costs, strict=True):
        (excerpt,) = edit.passes
        full_pass = overview.extended(excerpt, level)
        audible = f"heard in {np.count_nonzero(full_pass.cues.strength)} frames"
        heard = f"in {frames[0]} to {frames[-1]}, {describe_sound(excerpt, with_end=False)}"
        _print_line("sound", f"{edit.request.sound_path}: {audible}; {heard}")
        if excerpt.follows_plan:
            print_passages(edit.plan_lines(0))
        _print_stem(full_pass, with_windows=False)
        seconds += cost.seconds * full_pass.edited_frames / max(1, excerpt.edited_frames)
        seconds += edit.reading_seconds + full_pass.edited_frames * cost.matte_seconds
    warnings = [*dict.fromkeys(note for edit in edits for note in (*edit.notes, *edit.surprises))]
    if any(cost.matte_seconds for cost in costs):
        warnings.append(_ROUGH_MATTES)
    partly = Message("only a few seconds were read and checked; --exact reads the whole video")
    _print_cost(overview.request, seconds, max(cost.memory for cost in costs), [*warnings, partly])


def _print_inputs(edit: FileEdit, frames: Sequence[int], seconds: float) -> None:
    print("settings")
    for name in setting_names(Recipe):
        print(f"  {name} = {setting(edit.request.recipe, name)}")
    size, rate = f"{edit.info.width}x{edit.info.height}", float(edit.info.frame_rate)
    _print_line("video", f"{edit.request.video}: {size}, {rate:g} frames/s")
    _print_line("frames", f"{len(frames)} ({frames[0]} to {frames[-1]}, {seconds:.2f} s)")
    use = "on cpu, without sampling"
    if edit.pack.has_prior:
        pack = with_prior(edit.pack)
        hears = f", hears with {pack.sound_encoder}" if pack.sound_encoder else ""
        use = f"on {pack.device}, flow {type(pack.flow).__name__}{hears}"
    _print_line("models", f"{edit.pack.name} {use}")


def _print_stem(stem: Pass, *, with_windows: bool) -> None:
    """Print what is drawn, painted and sampled for one stem, and optionally a line for each window."""
    if stem.drawing is not None:
        height, width = stem.drawing.size
        names = ", ".join(stem.drawing.settings) or "nothing"
        _print_line("drawn", f"{names} in {stem.edited_frames} frames, at {width}x{height}")
    if stem.painting is not None:
        how = "by the shader" if stem.painting.is_shaded else "as tiles"
        _print_line("painted", f"{stem.label} in {stem.edited_frames} frames, {how}")
    if (sampler := stem.sampler) is None:
        return
    frames, plan = stem.cues.frames, sampler.plan
    edited = [entry for entry in plan if entry.window.box is not None]
    height, width = sampler.size
    _print_line("windows", f"{len(plan)}, {len(edited)} of them edited, at {width}x{height}")
    if sampler.stride > 1:
        keyframes = len({row for entry in plan for row in entry.rows})
        count = f"{keyframes} of {len(frames)} frames"
        if drafts := [entry.kind for entry in plan if entry.is_draft]:
            kinds = " or a ".join(dict.fromkeys(drafts))
            count = f"{keyframes + len(drafts)}: {len(drafts)} on a {kinds}, and {count}"
        _print_line("sampled", f"{count}; the others are interpolated")
    for entry in edited if with_windows else ():
        first, last = frames[entry.window.start], frames[entry.window.stop - 1]
        print(f"  frames {first} to {last}: {'; '.join(_describe_window(sampler, entry))}")
    steps = max(map(sampler.steps_of, plan), default=0)
    _print_line("evaluations", f"{steps} steps, {sampler.evaluations} passes of the network in all")


def _describe_window(sampler: Sampler, entry: PlanEntry) -> Iterator[str]:
    if (box := entry.window.box) and not (entry.is_layer or entry.is_draft):
        yield f"{box.width}x{box.height} pixels at {box.x},{box.y}"
    if not entry.rows:
        yield "nothing is sampled"
        return
    level = min(entry.noise_level, sampler.recipe_of(entry).sampling.start)
    start = "noise" if level >= 1 else f"noise level {level}"
    keyframes = ", ".join(map(str, sampler.cues.frames[entry.rows]))
    yield f"{entry.kind} at {keyframes} from {start}, {sampler.steps_of(entry)} steps"
    height, width = sampler.size_of(entry)
    shape = " in the shape of its site" if entry.kind in ("fire", "explosion", "burning") else ""
    yield f"{width}x{height} pixels are sampled{shape}"


def _print_cost(
    request: EditRequest, seconds: float, memory_mib: int, warnings: Sequence[Message]
) -> None:
    _print_line("time", f"about {format_span(seconds)}")
    if "paper" in request.ways:
        _print_line("", QUICKER_CHOICES)
    _print_line("memory", f"about {memory_mib} MiB")
    for warning in warnings:
        _print_line("warning", warning)
    _print_line("output", f"{request.output} (not written: this is a dry run)")
