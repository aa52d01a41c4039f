"""Run one edit for ``soundini edit``, ``resume`` and ``demo``: check its files, prepare it, show progress, print a summary.

The edit runs as a *job*, a folder from which it can be resumed.
"""

from collections.abc import Callable, Generator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from soundini.base.generators import finish
from soundini.base.memory import share_one_heap
from soundini.cli.files import check_curve, write_curve
from soundini.cli.guesses import confirm_guesses
from soundini.cli.messages import format_count, format_span, print_line, print_warning, shown
from soundini.cli.progress import (
    CONSOLE,
    EditProgress,
    PreviewFile,
    interruptible,
    preparation_status,
)
from soundini.cli.sounds import print_passages, print_sounds
from soundini.cli.ways import is_slow, print_wait, print_way
from soundini.editing.cost import quick_estimate_seconds
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.job import Job, find_job
from soundini.editing.masks.requested import rough_masks_suffice
from soundini.editing.overview import Overview
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.outputs import claiming_outputs
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.editing.request.part import check_layer_folder
from soundini.editing.request.paths import sidecar_path
from soundini.editing.sounds import LoadedSound
from soundini.editing.source import open_source
from soundini.errors import (
    ConfigError,
    MaskError,
    MediaError,
    Message,
    NotFiniteError,
    Option,
    shell_command,
)
from soundini.events import EditDone, EditEvent, FileDone, StepDone
from soundini.models.pack import Pack
from soundini.scene.objects import following


def prepare(
    request: EditRequest,
    pack: Pack | None = None,
    excerpt: range | None = None,
    *,
    is_rough: bool = False,
    heard: Reading | None = None,
) -> FileEdit:
    """Read the inputs and plan the edit, with a status line.

    Args:
        pack: the models, if they are loaded already.
        excerpt: the frames to read, or None for all.
        is_rough: whether to plan with quick, approximate masks.
        heard: the sounds, if they are loaded already.
    """
    reading = replace(heard or Reading(), excerpt=excerpt, is_rough=is_rough)
    with preparation_status() as show:
        return finish(preparing_edit(request, pack, reading=reading), show)


def do_edit(
    request: EditRequest,
    preview_file: Path | None = None,
    *,
    folder: Path | None = None,
    keeps_job: bool = True,
    curve: Path | None = None,
    force: bool = False,
    announce: Callable[[EditRequest, list[LoadedSound]], EditRequest],
) -> FileDone:
    """Run a new edit. All checks and announcements come before the slow work begins.

    Args:
        folder: the job's folder; None for a new one in the default location.
        curve: the file for the effect's level at each frame. Further sounds get ``curve-2.csv`` and so on.
        force: whether to replace files that soundini did not write.
        announce: chooses and prints how each sound is edited (drawn, painted or sampled), after the outputs are checked. It
            appends any sounds that it loads to the given list, for reuse.
    """
    preview = PreviewFile(preview_file, request.inputs, force=force)
    curves = _check_curves(curve, request, force=force) if curve else []
    if not force:
        refuse_foreign_files(request.written, request.inputs)
    with claiming_outputs(request):
        loaded: list[LoadedSound] = []
        request = announce(request, loaded)
        _limit_heap(request)
        request, printed_warnings, heard = confirm_guesses(request)
        heard = Reading(sounds=loaded) if loaded else heard
        if not force:
            check_layer_folder(request, open_source)
        if is_slow(request):
            print_wait([Overview.guess_seconds(request, heard.sounds if heard else ())])
        with closing(prepare(request, _print_rough_plan(request, heard), heard=heard)) as edit:
            for number, path in enumerate(curves):
                rows = [
                    (x.cues.times - float(edit.began), x.cues.strength, x.track.aligned.moments)
                    for x in edit.passes
                    if x.number == number
                ]
                write_curve(path, *np.hstack(rows).tolist())
            if keeps_job and (job := _create_job(edit, folder)):
                with job:
                    return _run_job(job, edit, preview, printed_warnings)
            return _show_edit(edit, run_edit(edit), preview, printed_warnings)


def resume(
    name: str, output: Path | None, preview_file: Path | None, moved_to: Path | None, *, force: bool
) -> None:
    """Resume a job by its name or folder. A finished job runs again if its output is missing.

    Args:
        moved_to: the folder to which inputs were moved, or None to search for them.
    """
    with Job.open(find_job(name)) as job:
        request = job.record.request
        preview = PreviewFile(preview_file, request.inputs, force=force)
        if output is not None and not force:
            refuse_foreign_files([output, sidecar_path(output)], request.inputs)
        if job.record.state == "done" and request.output.exists():
            print(f"{job.name} is done; its output is {request.output}")
            return
        print_way(request)
        _limit_heap(request)
        with preparation_status() as show:
            edit = finish(job.preparing(output, moved_to=moved_to), show)
        with closing(edit), claiming_outputs(edit.request):
            if not force:
                check_layer_folder(edit.request, open_source)
            _run_job(job, edit, preview, ())


def _check_curves(first: Path, request: EditRequest, *, force: bool) -> list[Path]:
    """Return one checked output path for the curve of each sound."""
    others = (first.with_stem(f"{first.stem}-{n + 2}") for n in range(len(request.also)))
    paths = [first, *others]
    for path in paths:
        if path.absolute() in {written.absolute() for written in request.written}:
            raise ConfigError(
                "{file}: is another file of this edit; choose another name", file=path
            )
        check_curve(path, request.inputs, force=force)
    return paths


def _limit_heap(request: EditRequest) -> None:
    """Lower the peak memory of the paper's method, by letting sampling and the compositing threads share one heap."""
    if any(recipe.samples_frames for recipe in request.recipes):
        share_one_heap()


def _print_rough_plan(request: EditRequest, heard: Reading | None) -> Pack | None:
    """Print a provisional plan and time if the exact plan must wait for SAM's masks. Return the models if they were loaded."""
    if any(map(_needs_masks_first, request.per_sound)) and following.load_network():
        with suppress(MaskError), closing(prepare(request, is_rough=True, heard=heard)) as edit:
            for number, sound_pass in enumerate(edit.passes):
                if sound_pass.follows_plan:
                    print_passages(edit.plan_lines(number))
            seconds = quick_estimate_seconds(edit, is_rough=True)
            print(f"its masks are made first; all takes about {format_span(seconds)}", flush=True)
            return edit.pack
    return None


def _needs_masks_first(request: EditRequest) -> bool:
    """Return whether the sampling for one sound can only be planned with exact masks."""
    mask, recipe = request.mask, request.recipe
    is_parsed = mask.region and not rough_masks_suffice(mask, recipe.region)
    is_corrected = any(correction.region for correction in mask.corrections)
    return recipe.samples_frames and bool(mask.follows_objects or is_parsed or is_corrected)


def _create_job(edit: FileEdit, folder: Path | None) -> Job | None:
    """Create the job of an edit. If the default folder cannot be written, print a warning and return None."""
    try:
        return Job.create(edit, folder)
    except MediaError as error:
        if folder is not None:
            raise
        print_warning(f"{error}; this edit cannot be resumed")
        return None


def _run_job(
    job: Job, edit: FileEdit, preview: PreviewFile, printed_warnings: Sequence[Message]
) -> FileDone:
    try:
        return _show_edit(edit, job.run(edit), preview, printed_warnings)
    except BaseException as error:
        if not isinstance(error, NotFiniteError):  # resuming would give NaN again
            error.add_note(f"go on with: soundini resume {shell_command(job.name)}")
        raise


def _show_edit(
    edit: FileEdit,
    work: Generator[EditEvent],
    preview: PreviewFile,
    printed_warnings: Sequence[Message],
) -> FileDone:
    """Print the plan, run the edit with a progress bar, and print the summary."""
    print_line("mattes", edit.request.recipe.mattes)
    print_sounds(edit, printed_warnings)
    printed_warnings = edit.warnings
    # The samples may be cached from an earlier edit. Print a time only once a first step shows that they are not.
    may_be_cached = edit.steps and edit.request.recipe.samples_frames and not edit.unfollowed
    expected_seconds = 0.0 if may_be_cached else _print_time(edit)
    end = event = None
    with EditProgress(expected_seconds) as progress, closing(interruptible(work)) as events:
        for event in events:
            if isinstance(event, StepDone) and may_be_cached:
                may_be_cached = False
                _print_time(edit)
            progress.show(event)
            preview.show(event)
            if isinstance(event, EditDone):
                end = event
            elif isinstance(event, FileDone):
                break  # it is too late for Ctrl-C
    assert end is not None
    assert isinstance(event, FileDone)
    _print_summary(event, end, is_sampled=edit.steps > 0)
    for warning in event.warnings:
        if warning not in printed_warnings:
            print_warning(warning)
    return event


def _print_time(edit: FileEdit) -> float:
    """Print and return the estimated seconds of the edit. Return 0 if they cannot be estimated quickly."""
    with CONSOLE.status("measuring a step"):
        seconds = quick_estimate_seconds(edit)
    if seconds:
        way = "painted" if any(sound_pass.painting for sound_pass in edit.passes) else "drawn"
        way = f"sampled by {edit.pack.name}" if edit.steps else way
        print(f"it is {way}, in about {format_span(seconds)}", flush=True)
    if any(sound_pass.replaces_material for sound_pass in edit.passes):
        hint = Message(
            "paper-cpu draws fires, explosions and storms; the paper's method samples them, with {option}",
            {"option": Option("models", "paper-small")},
        )
        print(shown(hint))
    return seconds


def _print_summary(done: FileDone, end: EditDone, *, is_sampled: bool) -> None:
    print()
    print_line("output", f"{done.path} ({format_count(end.frames, 'frame')})")
    if done.layer not in (None, done.path):
        print_line("layer", str(done.layer))
    print_line("recipe", str(done.recipe))
    was_resumed = end.seconds > done.seconds
    share = "of sampling, including earlier runs" if was_resumed else "of them sampling"
    sampling = f" ({end.seconds:.1f} {share})" if is_sampled else ""
    print_line("seconds", f"{done.seconds:.1f}{sampling}")
    if (seams := end.seams) is not None:
        levels = f"border {seams.border:.2f}, elsewhere {seams.elsewhere:.2f}"
        print_line("seams", f"{levels}, ratio {seams.ratio:.2f}")
    for canvas, losses in end.sampled.items():
        where = "in the frame" if canvas == "frame" else f"on a {canvas}, apart from the video"
        print_line("sampled", f"{where}; losses that acted: {', '.join(losses) or 'none'}")
    if end.losses:
        print_line("losses", ", ".join(f"{name} {x:.3g}" for name, x in end.losses.items()))
