"""Run a prepared edit and show its progress."""

from collections.abc import Callable, Generator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console

from soundini.base.generators import finish
from soundini.cli.files import check_curve, write_curve
from soundini.cli.guesses import with_guesses
from soundini.cli.options import print_warning, shown
from soundini.cli.progress import (
    EditProgress,
    PreviewFile,
    counted,
    format_span,
    shown_preparation,
    stop_on_interrupt,
)
from soundini.cli.ways import print_way
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.mattes import has_large_parser, needs_fine
from soundini.editing.request.own_files import keep_other_files
from soundini.editing.request.paths import sidecar_path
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
from soundini.rendering.placement.staging import WORLD

if TYPE_CHECKING:
    from soundini.editing.edit import FileEdit
    from soundini.editing.inputs import Reading
    from soundini.editing.jobs.job import Job
    from soundini.editing.passes import Pass
    from soundini.models.pack import Pack

_LISTED_PASSAGES = 12
SOONER = Message(
    "to edit only a part, use {start} and {end}; for an effect that is drawn at once, {preset}",
    {"start": Option("start"), "end": Option("end"), "preset": Option("preset", "fast")},
)


def print_wait(seconds: float, *, is_all: bool = True) -> None:
    """Print how long sampling will roughly take, and how to get a result sooner.

    Args:
        seconds: the guess, or 0 if there is none.
        is_all: whether the guess covers all that is sampled.
    """
    wait = "it may be long with these models or methods, and the first steps will tell"
    if seconds:
        wait = f"{'roughly' if is_all else 'more than'} {format_span(seconds)} without a GPU"
    print(f"wait        {wait}; {shown(SOONER)}", flush=True)


def is_slow(request: EditRequest) -> bool:
    """Return whether an edit samples frames with real networks."""
    return "paper" in request.ways and request.models != "debug"


def print_mattes(request: EditRequest, *, covers_ground: bool = False) -> None:
    """Print which mattes run, and how to get fine ones if they would be taken."""
    is_missed = needs_fine(request, covers_ground=covers_ground) and not has_large_parser()
    better = "; for truer floors and figures, run: soundini weights fetch recommended" * is_missed
    print(f"mattes      {request.recipe.mattes}{better}", flush=True)


def prepare(
    request: EditRequest,
    console: Console,
    pack: Pack | None = None,
    excerpt: range | None = None,
    *,
    is_rough: bool = False,
    heard: Reading | None = None,
) -> FileEdit:
    """Check the inputs, load the models and the sounds unless they are given, and show the progress."""
    with shown_preparation(console) as show:
        from soundini.editing.files import preparing_edit
        from soundini.editing.inputs import Reading

        reading = replace(heard or Reading(), excerpt=excerpt, is_rough=is_rough)
        return finish(preparing_edit(request, pack, reading=reading), show)


def do_edit(
    request: EditRequest,
    preview_file: Path | None = None,
    *,
    folder: Path | None = None,
    keep: bool = True,
    curve: Path | None = None,
    force: bool = False,
    announce: Callable[[EditRequest], EditRequest],
) -> FileDone:
    """Edit as a job, show the progress and print a summary.

    Args:
        folder: the job's folder; None for a new one among the others.
        curve: file to write the strength of the effect at each frame to. The curve of a second sound is written next to it.
        force: whether to replace files that soundini did not write.
        announce: chooses and prints the ways, once the outputs are found free.
    """
    console = Console(soft_wrap=True)
    preview = PreviewFile(preview_file, request.inputs, force=force)
    curves = _curves(curve, len(request.each))
    for path in curves:
        if path.absolute() in {written.absolute() for written in request.written}:
            raise ConfigError(
                "{file}: is another file of this edit; choose another name", file=path
            )
        check_curve(path, request.inputs, force=force)
    if not force:
        keep_other_files(request.written, request.inputs)
    request = announce(request)
    _set_up_heap(request)
    request, doubts, heard = with_guesses(request)
    from soundini.editing.files import run_edit
    from soundini.editing.overview import Overview
    from soundini.editing.request.part import keep_earlier_layer
    from soundini.editing.source import open_source

    if not force:
        keep_earlier_layer(request, open_source)
    if is_slow(request):
        print_wait(Overview.guess_seconds(request, heard.sounds if heard else ()))
    edit = prepare(request, console, _foretell(request, console, heard), heard=heard)
    with closing(edit):
        times = [float(time) for time in edit.times[:-1]]
        for path, one in zip(curves, edit.passes, strict=False):
            moments = one.track.aligned.moments.tolist()
            write_curve(path, times, one.cues.strength.tolist(), moments)
        job = _new_job(edit, folder) if keep else None
        if job is None:
            return _watch(edit, run_edit(edit), console, preview, doubts)
        with job:
            return _work(job, edit, console, preview, doubts)


def _foretell(request: EditRequest, console: Console, heard: Reading | None) -> Pack | None:
    """Print a rough plan and the wait, if the real plan has to wait for masks. Return the models, if they were loaded."""
    from soundini.editing.cost import rough_seconds
    from soundini.scene.objects.following import load_network

    if any(map(_waits_for_masks, request.each)) and load_network():
        with (
            suppress(MaskError),
            closing(prepare(request, console, is_rough=True, heard=heard)) as edit,
        ):
            for number in (n for n, one in enumerate(edit.passes) if one.follows_plan):
                print_passages(edit.plan_lines(number))
            seconds = rough_seconds(edit, is_rough=True)
            print(f"its masks are made first; all takes about {format_span(seconds)}", flush=True)
            return edit.pack
    return None


def _waits_for_masks(alone: EditRequest) -> bool:
    from soundini.editing.masks.requested import can_sketch

    mask, recipe = alone.mask, alone.recipe
    is_parsed = mask.region and not can_sketch(mask, recipe.region)
    is_corrected = any(each.region for each in mask.corrections)
    return recipe.samples_frames and bool(mask.follows_objects or is_parsed or is_corrected)


def _set_up_heap(request: EditRequest) -> None:
    """Lower the peak memory of the pipeline, in which sampling and the threads of compositing take turns."""
    from soundini.base.memory import share_one_heap

    if any(recipe.samples_frames for recipe in request.recipes):
        share_one_heap()


def _curves(first: Path | None, count: int) -> list[Path]:
    """Name a file for the curve of each sound: ``used.csv``, ``used-2.csv`` and so on."""
    if first is None:
        return []
    return [first, *(first.with_stem(f"{first.stem}-{n}") for n in range(2, count + 1))]


def resume(
    name: str,
    output: Path | None = None,
    preview_file: Path | None = None,
    *,
    force: bool = False,
    moved_to: Path | None = None,
) -> None:
    """Resume a job by its name or folder. If it is done and its output is missing, it runs again.

    Args:
        moved_to: the folder to which inputs were moved, or None to search for them.
    """
    console = Console(soft_wrap=True)
    with console.status("reading the job and its inputs"):
        from soundini.editing.jobs.job import Job, find_job
        from soundini.editing.request.part import keep_earlier_layer
        from soundini.editing.source import open_source

        job = Job.open(find_job(name))
    with job:
        preview = PreviewFile(preview_file, job.record.request.inputs, force=force)
        if output is not None and not force:
            keep_other_files([output, sidecar_path(output)], job.record.request.inputs)
        made = job.record.request.output
        if job.record.state == "done" and made.exists():
            print(f"{job.name} is done; its output is {made}")
            return
        print_way(job.record.request)
        _set_up_heap(job.record.request)
        with shown_preparation(console) as show:
            edit = finish(job.preparing(output, moved_to=moved_to), show)
        with closing(edit):
            if not force:
                keep_earlier_layer(edit.request, open_source)
            _work(job, edit, console, preview)


def _new_job(edit: FileEdit, folder: Path | None) -> Job | None:
    """Make the job of an edit. If the usual folder cannot be written, print a warning and return None."""
    from soundini.editing.jobs.job import Job

    try:
        return Job.create(edit, folder)
    except MediaError as error:
        if folder is not None:
            raise
        print_warning(f"{error}; this edit cannot be resumed")
        return None


def _work(
    job: Job, edit: FileEdit, console: Console, preview: PreviewFile, doubts: Sequence[Message] = ()
) -> FileDone:
    try:
        return _watch(edit, job.run(edit), console, preview, doubts)
    except NotFiniteError:
        raise
    except BaseException as error:
        error.add_note(f"go on with: soundini resume {shell_command(job.name)}")
        raise


def _watch(
    edit: FileEdit,
    work: Generator[EditEvent],
    console: Console,
    preview: PreviewFile,
    doubts: Sequence[Message],
) -> FileDone:

    print_mattes(edit.request, covers_ground=edit.covers_ground)
    print_sounds(edit, doubts)
    told = edit.warnings
    # If the clip was edited before, only a first step shows that the store has no samples for it.
    is_timed = not (edit.steps and edit.request.recipe.samples_frames) or edit.unfollowed
    promised = _print_time(edit, console) if is_timed else 0.0
    end: EditDone | None = None
    done: FileDone | None = None
    with (
        stop_on_interrupt() as stop,
        EditProgress(console, promised) as progress,
        closing(work) as events,
    ):
        for event in events:
            if isinstance(event, StepDone) and not is_timed:
                is_timed = True
                _print_time(edit, console)
            progress.show(event)
            preview.show(event)
            if isinstance(event, EditDone):
                end = event
            elif isinstance(event, FileDone):
                done = event
                break
            stop.check()
    assert end is not None
    assert done is not None
    warnings = [warning for warning in done.warnings if warning not in told]
    _summarise(done, end, warnings, sampled=edit.steps > 0)
    return done


def print_sounds(edit: FileEdit, told: Sequence[Message] = ()) -> None:
    """Print the detected sounds and the warnings that were not told, before the work starts. Several sounds are named."""
    requests = edit.request.each
    for number, (one, request) in enumerate(zip(edit.passes, requests, strict=True)):
        is_named = len(edit.passes) > 1 and request.sound
        name = f"{request.sound_path}: " if is_named else ""
        print(f"{name}{describe_sound(one)}", flush=True)
        if one.follows_plan:
            print_passages(edit.plan_lines(number))
        elif request.recipe.sound.passages == "all":
            rest = (
                p
                for p, other in zip(edit.passes, requests, strict=True)
                if other.completes(request)
            )
            _print_timeline(one, next(rest, None))
        for warning in edit.warnings_of(number):
            if warning not in told:
                print_warning(f"{name}{shown(warning)}")
    for note in edit.notes:
        if note not in told:
            print_warning(note)


def print_passages(plan: Sequence[str]) -> None:
    for each in plan[:_LISTED_PASSAGES]:
        print(f"  {each}", flush=True)
    _print_unlisted(len(plan))


def _print_unlisted(passages: int) -> None:
    if passages > _LISTED_PASSAGES:
        print(f"  and {passages - _LISTED_PASSAGES} more; soundini hear lists all")


def _print_timeline(one: Pass, rest: Pass | None) -> None:
    """Print what becomes of each passage of a sound, if it has several. Another pass may take those that are not drawn."""
    from soundini.sound.hearing.listener import NO_EFFECT
    from soundini.sound.track.hearing import is_drawn
    from soundini.sound.track.passages import short_name
    from soundini.sound.track.showing import as_shown

    found = as_shown(one.track, one.driver)
    for each, (begin, end) in found[:_LISTED_PASSAGES] if len(found) > 1 else ():
        name, method = short_name(each.name), _way_of(one)
        if each.effect == NO_EFFECT:
            name, method = "speech or silence", "unchanged"
        elif rest and each.is_sampled:
            method = _way_of(rest)
        elif not each.weight or (one.drawing and not is_drawn(each.effect)):
            method = "unchanged"
        elif each.effect in one.unsampled and each.effect != "rain":  # its puddles are sampled
            method = "drawn"
        span = f"{begin:.1f} to {end:.1f} s"
        print(f"  {span:>16}  {name + '?' * (not each.is_clear):<18} {method}")
    _print_unlisted(len(found))


def _way_of(one: Pass) -> str:
    return "material" if one.is_ready_material else one.method


def _print_time(edit: FileEdit, console: Console) -> float:
    """Print and return the seconds that the edit takes, where that can be told in a moment."""
    from soundini.editing.cost import rough_seconds

    with console.status("measuring a step"):
        seconds = rough_seconds(edit)
    if seconds:
        way = "painted" if any(one.painting for one in edit.passes) else "drawn"
        way = f"sampled by {edit.pack.name}" if edit.steps else way
        print(f"it is {way}, in about {format_span(seconds)}", flush=True)
    if any(one.replaces_material for one in edit.passes):
        hint = Message(
            "paper-cpu draws fires, explosions and storms; the paper's method samples them, with {option}",
            {"option": Option("models", "paper-small")},
        )
        print(shown(hint))
    return seconds


def describe_sound(one: Pass, *, with_end: bool = True) -> str:
    """Describe the detected sound, what the user says it is, and when it ends if that is early."""
    from soundini.sound.track.passages import format_shares, short_name

    track = one.track
    until = one.heard_until if with_end else None
    ends = f", and ends after {until:.1f} s" if until is not None else ""
    if one.recipe.effect.name:
        is_silent = track.sound is None and not one.is_driven
        follows = "there is no sound" if is_silent else f"the sound is ready{ends}"
        return f"{follows}; the effect is {track.chosen_effects.names[0]}, as you say"
    if track.named:
        ends = f" (its name says {' and '.join(map(short_name, track.named))}){ends}"
    if label := one.recipe.sound.heard_as:
        ends += f"; it is edited as {label}, as you say"
    if track.described:
        ends += f"; the text describes {track.described}, so that is drawn"
    if not one.follows_plan:
        ends += _describe_picture(one)
    if track.sound is None and not one.is_driven:
        return f"there is no sound{ends}"
    best = format_shares(track.summary)
    return f"the sound is heard as {best}{ends}" if best else f"the sound is ready{ends}"


def _describe_picture(one: Pass) -> str:
    words = ""
    if one.is_ready_material:
        words = f'; it shows the ready material "{one.label}"'
    elif label := one.label:
        row = one.track.table.get(label)
        words = f'; it shows "{row.phrases[0]}"' if row else f"; the kind of material is {label}"
    stands = one.has_place and not one.has_region and any(each.spreads for each in one.effects)
    if (region := one.region.chosen) == WORLD:
        words += "; all but the subject becomes its world"
    elif region and not stands:
        other = Message("choose another with {option}", {"option": Option("region")})
        words += f"; the region that suits it is {region} ({shown(other)})"
    return words


def _summarise(
    done: FileDone, end: EditDone, warnings: Sequence[Message], *, sampled: bool
) -> None:
    print(f"\noutput      {done.path} ({counted(end.frames, 'frame')})")
    if done.layer not in (None, done.path):
        print(f"layer       {done.layer}")
    print(f"recipe      {done.recipe}")
    resumed = end.seconds > done.seconds
    share = "of sampling, including earlier runs" if resumed else "of them sampling"
    sampling = f" ({end.seconds:.1f} {share})" if sampled else ""
    print(f"seconds     {done.seconds:.1f}{sampling}")
    if end.seams is not None:
        s = end.seams
        print(
            f"seams       border {s.border:.2f}, elsewhere {s.elsewhere:.2f}, ratio {s.ratio:.2f}"
        )
    for place, acted in end.sampled.items():
        where = "in the frame" if place == "frame" else f"on a {place}, apart from the video"
        print(f"sampled     {where}; losses that acted: {', '.join(acted) or 'none'}")
    if end.losses:
        losses = ", ".join(f"{name} {value:.3g}" for name, value in end.losses.items())
        print(f"losses      {losses}")
    for warning in warnings:
        print_warning(warning)
