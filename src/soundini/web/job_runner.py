"""Run one job of the server, and add the previews that the page shows to its events.

A job edits its whole range of frames, or an *excerpt* of one or eight frames, or recuts the result of an earlier job. It also
writes the same frames of the source, so that the page can compare both.
"""

import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from soundini.base.resize import fit_within
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.job import Job
from soundini.editing.jobs.record import read_record
from soundini.editing.models import ModelCache
from soundini.editing.overview import Overview
from soundini.editing.request.edit import SELF, EditRequest
from soundini.errors import ConfigError, MaskError, UnheardError
from soundini.events import FileDone, FrameDone, MaskMade, StepDone
from soundini.media.color import COMMON_PIXEL_FORMAT
from soundini.media.video_info import kept_pixel_format
from soundini.media.writer import VideoWriter
from soundini.web.browser_copies import PREVIEW_SIDE, as_jpeg, write_playable_result
from soundini.web.edit_requests import frames_in_scope
from soundini.web.form import EditForm
from soundini.web.jobs import SOURCE, WORK
from soundini.web.live_job import FinishedFrame, JobEvent, PreviewPosition
from soundini.web.materials import MATERIAL, Materials, MaterialStore, with_materials
from soundini.web.recut import preparing_recut, sound_presence

_DRAWN_PREVIEW_SIDE = 480
_DRAWN_PREVIEW_STEP = 6
"""Frames between two previews of a job that only draws effects."""
_MAX_PREVIEW_TIME_SHARE = 0.08
"""Maximum fraction of a job's time that is spent on compositing previews of its samples."""
_WHOLE_FRAME = 0.0, 0.0, 1.0, 1.0


def run_job(
    request: EditRequest,
    form: EditForm,
    folder: Path,
    models: ModelCache,
    materials: Materials,
    film: tuple[Path, int] | None = None,
) -> Generator[JobEvent]:
    """Run or resume an edit. Stop iterating to stop it.

    An excerpt takes only seconds, so it restarts from its beginning. A full edit resumes where it stopped, and gives the same
    bytes as an uninterrupted run.

    Args:
        folder: the job's folder.
        film: the finished video that ``form.film`` names, and the source frame at which it begins.

    Yields:
        The events of :func:`soundini.editing.files.run_edit`, and the position of each window before its events. The source
        clip is written before the last event.
    """
    if film is not None:
        edit = yield from preparing_recut(request, *film, models)
        yield from _with_source(edit, run_edit(edit), folder)
        return
    if form.scope != "all":
        edit = yield from preparing_excerpt(request, form, models)
        edit = with_materials(edit, materials)
        samples_material = form.description is not None and not form.generate
        store = MaterialStore(folder / MATERIAL) if samples_material else None
        if store is not None and edit.passes[0].replaces_material:
            store.write(np.empty(0, np.float32))
        yield from _with_source(edit, run_edit(edit, store), folder)
        return
    with suppress(ConfigError):  # a new edit has no record yet
        started = read_record(folder / WORK).request
        request = request.with_recipes(started.recipes).model_copy(update={"prior": started.prior})
    job, edit = yield from Job.beginning(request, folder / WORK, models.open(request))
    with job, closing(edit):
        edit = with_materials(edit, materials)
        edit = job.as_stored(edit) if edit.steps else edit  # steps are numbered by the stored plan
        yield from _with_source(edit, job.run(edit), folder)


def preparing_excerpt(
    request: EditRequest, form: EditForm, models: ModelCache, side: int | None = None
) -> Generator[MaskMade, None, FileEdit]:
    """Prepare the edit of the few frames in a form's scope. Raise an error if nothing would change in them."""
    overview = Overview.of(request)
    shown = frames_in_scope(form, overview.frames)
    reading = Reading(overview.around(shown), side)
    try:
        edit = yield from preparing_edit(request, models.open(request), reading=reading)
    except UnheardError:
        raise _unheard() from None
    first = edit.frames[0]
    excerpt = edit.cut(range(shown.start - first, shown.stop - first))
    if any(x.edited_frames for x in excerpt.passes):
        return excerpt
    excerpt.close()
    if not any(x.cues.strength.any() for x in excerpt.passes):
        raise _unheard()
    raise MaskError("the mask covers nothing here; look at another frame, or move the mask")


def _with_source(edit: FileEdit, work: Generator[JobEvent], folder: Path) -> Generator[JobEvent]:
    """Add previews to the events of an edit, and write the source clip before the last event."""
    with closing(work):
        for event in _with_previews(edit, work):
            if isinstance(event, FileDone):
                _write_source(edit, folder / SOURCE)
                write_playable_result(edit.request.output)
            yield event


def _with_previews(edit: FileEdit, events: Iterator[JobEvent]) -> Iterator[JobEvent]:
    """Composite the samples into their frame as often as the time budget allows, or else report the box that they cover.

    Finished frames that were sampled are passed on too, so that the page can play them before the job ends.
    """
    frames, composite, next_due, window = edit.frames, None, 0.0, None
    is_playable = (sound_presence(edit) > 0) & any(x.recipe.samples_frames for x in edit.passes)
    for event in events:
        if isinstance(event, StepDone) and event.in_scene:
            if composite is None or time.monotonic() >= next_due:
                began = time.monotonic()
                frame, composite = event.in_scene()
                composite = fit_within(composite, PREVIEW_SIDE)
                next_due = began + (time.monotonic() - began) / _MAX_PREVIEW_TIME_SHARE
                yield PreviewPosition(frame, _WHOLE_FRAME)
            event = replace(event, preview=composite)
        elif isinstance(event, StepDone) and event.window != window:
            composite, window = None, event.window
            yield _position_of(edit, window)
        elif isinstance(event, FrameDone) and not edit.steps:
            yield from _as_step(event, frames)
        elif isinstance(event, FrameDone) and is_playable[event.index]:
            yield FinishedFrame(frames[event.index], as_jpeg(fit_within(event.rgb, PREVIEW_SIDE)))
        yield event


def _as_step(event: FrameDone, frames: Sequence[int]) -> Iterator[JobEvent]:
    """Report the progress of an edit without sampling as steps, one per frame."""
    done = event.index + 1
    if event.index % _DRAWN_PREVIEW_STEP == 0 or done == len(frames):
        yield PreviewPosition(frames[event.index], _WHOLE_FRAME)
        yield StepDone(0, done, len(frames), {}, fit_within(event.rgb, _DRAWN_PREVIEW_SIDE))


def _position_of(edit: FileEdit, number: int) -> PreviewPosition:
    """Return which frame a window's previews show, and their position in it."""
    stem, index = [(x, i) for x in edit.stems for i in range(x.windows)][number]
    sampler = stem.sampler
    assert sampler is not None
    box, rows = sampler.plan[index].window.box, sampler.plan[index].rows
    assert box is not None
    width, height = edit.info.width, edit.info.height
    shares = box.x / width, box.y / height, box.width / width, box.height / height
    return PreviewPosition(int(stem.cues.frames[rows[len(rows) // 2]]), shares)


def _write_source(edit: FileEdit, path: Path) -> None:
    """Write the edited part of the source as an MP4, frame for frame like the result."""
    # Keeping the source's pixel format saves a conversion.
    pixels = kept_pixel_format(edit.info, COMMON_PIXEL_FORMAT)
    with VideoWriter(
        path,
        edit.info,
        pixel_format=pixels,
        preset="veryfast",
        audio="source" if edit.info.has_audio else "none",
        audio_source=edit.request.video,
        track=edit.request.recipe.sound.track if edit.request.sound == SELF else 0,
        start=edit.began,
        end=edit.began + edit.times[-1],
    ) as writer:
        for index, frame in enumerate(edit.sources(pixels)):
            time, next_time = edit.times[index : index + 2]
            writer.write(frame.rgb, time, next_time - time, frame)


def _unheard() -> UnheardError:
    """Return the error for an excerpt at which the sound is silent."""
    return UnheardError(
        "nothing is heard at this moment, so nothing changes here; look at another frame, or let a "
        "short sound repeat"
    )
