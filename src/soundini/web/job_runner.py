"""Run a job of the server: the edit, and the source clip to compare it with."""

import io
import time
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import numpy as np
from PIL import Image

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
from soundini.media.color import COMMON
from soundini.media.video import Video
from soundini.media.video_info import kept_format
from soundini.media.writer import VideoWriter
from soundini.web.edit_requests import preview_frames
from soundini.web.form import EditForm
from soundini.web.jobs import SOURCE, WORK
from soundini.web.live_job import FramePlayable, JobStep, WindowShown
from soundini.web.materials import MATERIAL, MaterialKeeper, Materials, with_materials
from soundini.web.recut import preparing_recut, under_bars

_PREVIEW_SIDE = 480
_PREVIEW_STEP = 6
"""A job that only draws shows every so many frames, with a longer side of so many pixels."""
_SHOWN_SIDE = 800
_PREVIEW_SHARE = 0.08
"""Most of the time that compositing previews may take."""
_JPEG_QUALITY = 82
_WHOLE = 0.0, 0.0, 1.0, 1.0


def run_job(
    request: EditRequest,
    form: EditForm,
    folder: Path,
    models: ModelCache,
    materials: Materials,
    film: tuple[Path, int] | None = None,
) -> Generator[JobStep]:
    """Run or resume an edit. Stop iterating to stop it.

    A preview takes seconds and starts again from its beginning. An edit of the whole part resumes where it stopped, and gives
    the same bytes.

    Args:
        folder: the job's folder.
        film: the file that ``form.film`` names, and the number in the video of its first frame.

    Yields:
        The events of :func:`soundini.editing.files.run_edit`, and the position of each window before its events. Before the
        last event, the source clip is written, and a copy that browsers can play, see :func:`write_view`.
    """
    if film is not None:
        edit = yield from preparing_recut(request, *film, models)
        yield from _with_source(edit, run_edit(edit), folder)
        return
    if form.scope != "all":
        edit = yield from preparing_preview(request, form, models)
        edit = with_materials(edit, materials)
        keeper = (
            None if form.description is None or form.generate else MaterialKeeper(folder / MATERIAL)
        )
        if keeper is not None and edit.passes[0].replaces_material:
            keeper.keep(np.empty(0, np.float32))
        yield from _with_source(edit, run_edit(edit, keeper), folder)
        return
    with suppress(ConfigError):  # a new edit has no record yet
        started = read_record(folder / WORK).request
        request = request.with_recipes(started.recipes).model_copy(update={"prior": started.prior})
    job, edit = yield from Job.beginning(request, folder / WORK, models.open(request))
    with job, closing(edit):
        edit = with_materials(edit, materials)
        edit = job.as_stored(edit) if edit.steps else edit  # steps are numbered by the stored plan
        yield from _with_source(edit, job.run(edit), folder)


def preparing_preview(
    request: EditRequest, form: EditForm, models: ModelCache, side: int | None = None
) -> Generator[MaskMade, None, FileEdit]:
    overview = Overview.of(request)
    shown = preview_frames(form, overview.frames)
    reading = Reading(overview.around(shown), side)
    try:
        edit = yield from preparing_edit(request, models.open(request), reading=reading)
    except UnheardError:
        raise _unheard() from None
    first = edit.frames[0]
    few = edit.cut(range(shown.start - first, shown.stop - first))
    if any(one.edited_frames for one in few.passes):
        return few
    few.close()
    if not any(one.cues.strength.any() for one in few.passes):
        raise _unheard()
    raise MaskError("the mask covers nothing here; look at another frame, or move the mask")


def _with_source(edit: FileEdit, work: Generator[JobStep], folder: Path) -> Generator[JobStep]:
    """Add the position of each preview to the events of an edit, and write its source before the last."""
    with closing(work):
        for event in _with_previews(edit, work):
            if isinstance(event, FileDone):
                write_source(edit, folder / SOURCE)
                write_view(edit.request.output)
            yield event


def _with_previews(edit: FileEdit, events: Iterator[JobStep]) -> Iterator[JobStep]:
    """Composite previews as often as that costs little, or else say in which box they lie.

    The finished frames that were sampled under the bars are handed on too.
    """
    frames, picture, due, window = edit.frames, None, 0.0, None
    is_playable = (under_bars(edit) > 0) & any(one.recipe.samples_frames for one in edit.passes)
    for event in events:
        if isinstance(event, StepDone) and event.in_scene:
            if picture is None or time.monotonic() >= due:
                began = time.monotonic()
                frame, picture = event.in_scene()
                picture = fit_within(picture, _SHOWN_SIDE)
                due = began + (time.monotonic() - began) / _PREVIEW_SHARE
                yield WindowShown(frame, _WHOLE)
            event = replace(event, preview=picture)
        elif isinstance(event, StepDone) and event.window != window:
            picture, window = None, event.window
            yield _position_of(edit, window)
        elif isinstance(event, FrameDone) and not edit.steps:
            yield from _as_step(event, frames)
        elif isinstance(event, FrameDone) and is_playable[event.index]:
            yield FramePlayable(frames[event.index], as_jpeg(fit_within(event.rgb, _SHOWN_SIDE)))
        yield event


def _as_step(event: FrameDone, frames: Sequence[int]) -> Iterator[JobStep]:
    """Report the frames of an edit that only draws as its steps."""
    done = event.index + 1
    if event.index % _PREVIEW_STEP == 0 or done == len(frames):
        yield WindowShown(frames[event.index], _WHOLE)
        yield StepDone(0, done, len(frames), {}, fit_within(event.rgb, _PREVIEW_SIDE))


def _position_of(edit: FileEdit, number: int) -> WindowShown:
    """Return which frame a window's previews show, and their position in it."""
    sampler, index = [(one.sampler, i) for one in edit.stems for i in range(one.windows)][number]
    assert sampler is not None
    window, rows = sampler.plan[index].window, sampler.plan[index].rows
    assert window.box is not None
    info = edit.info
    box = window.box
    place = (
        box.x / info.width,
        box.y / info.height,
        box.width / info.width,
        box.height / info.height,
    )
    return WindowShown(edit.frames[rows[len(rows) // 2]], place)


def as_jpeg(frame: np.ndarray) -> bytes:
    data = io.BytesIO()
    Image.fromarray(frame).save(data, "JPEG", quality=_JPEG_QUALITY)
    return data.getvalue()


def write_source(edit: FileEdit, path: Path) -> None:
    """Write the edited part of the source as an MP4, frame for frame like the result."""
    # Copying the samples is quicker than converting them.
    pixels = kept_format(edit.info, COMMON)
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
    """Return the error for a preview of a moment at which the sound is silent."""
    return UnheardError(
        "nothing is heard at this moment, so nothing changes here; look at another frame, or let a "
        "short sound repeat"
    )


def view_of(film: Path) -> Path:
    """Return the copy of a film that browsers can play, or the film if it has none."""
    copy = _view_path(film)
    return copy if copy.is_file() else film


def write_view(film: Path) -> None:
    """Write a copy of a film that every browser can play, with its times and sound, unless the film is one already."""
    with Video(film) as reader:
        info = reader.info
        if info.pixel_format == COMMON:
            return
        audio = "source" if info.has_audio else "none"
        with VideoWriter(
            _view_path(film), info, preset="veryfast", audio=audio, audio_source=film
        ) as writer:
            for frame in reader.frames():
                writer.write(frame.rgb, frame.time, frame.duration)


def _view_path(film: Path) -> Path:
    return film.with_suffix(f".view{film.suffix}")
