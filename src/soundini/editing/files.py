"""Prepare the edit of a video file, run it, and write the video, the transparent layer and the record.

The *record* is the ``.recipe.json`` beside the output, from which the edit can be repeated.
"""

import re
import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, closing
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.files import delete_own, file_hash
from soundini.base.generators import finish
from soundini.editing.cost import fit_to_memory
from soundini.editing.edit import FileEdit
from soundini.editing.inputs import Reading, Recall, reading_edit
from soundini.editing.models import load_models, suffices, weight_hashes
from soundini.editing.output_sound import WrittenSound, written_sound
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.outputs import check_outputs
from soundini.editing.request.record import Record, hash_inputs
from soundini.errors import Message, on_failure
from soundini.events import EditDone, EditEvent, FileDone, FrameDone, MaskMade
from soundini.media.layer import layer, layer_notes, writing_layer
from soundini.media.video import VideoFrame
from soundini.media.video_info import kept_pixel_format, written_fields
from soundini.media.writer import VideoWriter
from soundini.models.config import SLIM_FILE
from soundini.models.pack import Pack
from soundini.sampling.windows.store import WindowStore

if TYPE_CHECKING:
    from soundini.method.terms import UserTerm


def prepare_edit(
    request: EditRequest,
    pack: Pack | None = None,
    terms: tuple[UserTerm, ...] = (),
    reading: Reading | None = None,
) -> FileEdit:
    """Check every input and plan the edit, before anything is computed or written.

    Args:
        pack: models already loaded, or None to load ``request.models``.
        terms: guidance terms in addition to the recipe's.

    Raises:
        SoundiniError: an input is missing, damaged, or of the wrong kind.
    """
    return finish(preparing_edit(request, pack, reading=reading, terms=terms))


def preparing_edit(
    request: EditRequest,
    pack: Pack | None = None,
    *,
    new_folder: bool = False,
    reading: Reading | None = None,
    terms: tuple[UserTerm, ...] = (),
    recall: Recall | None = None,
) -> Generator[MaskMade, None, FileEdit]:
    """Prepare an edit and yield the progress. Stop iterating to cancel.

    Args:
        new_folder: whether the folder of the output may be missing, because it is created before the edit runs.
    """
    check_outputs(request, new_folder=new_folder)

    def load() -> Pack:
        return pack if pack is not None and suffices(pack, request) else load_models(request)

    began = time.perf_counter()
    edit = yield from reading_edit(request, load, reading, terms, recall)
    edit = replace(edit, reading_seconds=time.perf_counter() - began)
    with on_failure(edit.close):
        passes = tuple(map(fit_to_memory, edit.passes))
    recipes = {pass_.number: pass_.recipe for pass_ in sorted(passes, key=lambda x: x.number)}
    return replace(edit, passes=passes, request=request.with_recipes([*recipes.values()]))


def run_edit(
    edit: FileEdit, store: WindowStore | None = None, token: str = ""
) -> Generator[EditEvent]:
    """Run a prepared edit and write its output and record.

    Stop iterating to cancel; no partial file remains.

    Args:
        store: saves finished windows, so that the edit can be resumed.
        token: part of the temporary output's name, so that a resumed edit overwrites the file that a killed process left.

    Yields:
        The events of :func:`soundini.editing.edit.run_passes`, then :class:`soundini.events.FileDone`.
    """
    request = edit.request
    began = time.perf_counter()
    end: EditDone | None = None
    waiting: deque[VideoFrame] = deque()
    """Source frames that are not written yet. The writer copies unchanged pixels from their original planes."""
    with ExitStack() as stack:
        stack.callback(edit.close)
        pixels = kept_pixel_format(edit.info, request.recipe.output.pixel_format)
        sources = stack.enter_context(closing(edit.sources(pixels)))
        writer = write_layer = None
        early_warnings = edit.warnings  # some need the masks, which are deleted at the end
        if request.has_film:
            sound = written_sound(edit)
            early_warnings = (*early_warnings, *sound.warnings)
            writer = stack.enter_context(_writer(edit, sound, pixels, token))
        if request.layer is not None:
            first = edit.frames[0]
            start = edit.began
            layer_writer = writing_layer(
                request.layer, edit.info, first=first, start=start, token=token
            )
            write_layer = stack.enter_context(layer_writer)

        def frames() -> Iterator[np.ndarray]:
            for frame in sources:
                waiting.append(frame)
                yield frame.rgb

        for event in stack.enter_context(closing(edit.run(frames(), store))):
            if isinstance(event, FrameDone):
                begins, ends = edit.times[event.index : event.index + 2]
                source = waiting.popleft()
                if writer is not None:
                    writer.write(event.rgb, begins, ends - begins, source)
                if write_layer is not None:
                    write_layer(layer(source.rgb, event.rgb, event.hidden), begins, ends - begins)
            elif isinstance(event, EditDone):
                end = event
            yield event
        assert end is not None
        # Without its record, a new file would count as another program's, and the next try would be refused.
        new = [path for path in request.written if not path.exists()]
        with on_failure(lambda: _take_back(new)):
            stack.close()
            seconds = edit.reading_seconds + time.perf_counter() - began
            record = _record(edit, end, seconds).write(token)
    warnings = (
        *early_warnings,
        *end.warnings,
        *edit.damage_warnings,
        *(writer.warnings if writer is not None else ()),
        *(layer_notes(request.layer, edit.info) if request.layer is not None else ()),
        *_moved_in_layer(edit),
    )
    yield FileDone(request.output, record, seconds, warnings, request.layer)


def _take_back(files: Iterable[Path]) -> None:
    for path in filter(Path.is_file, files):
        delete_own(path, re.escape(path.name))


def _moved_in_layer(edit: FileEdit) -> Iterator[Message]:
    """Warn about each effect that displaces the footage itself, which a transparent layer cannot do."""
    names = {
        effect.name
        for each in edit.passes
        if each.drawing is not None
        for effect in each.cues.effects.values()
        if effect.moves_with(each.drawing.settings[effect.name])
    }
    for name in sorted(names) if edit.request.layer is not None else ():
        yield Message(
            "{file}: {name} moves the picture, which a transparent layer cannot do; the layer holds a copy of "
            "what moved, and fits only over this video",
            {"file": edit.request.layer, "name": name},
        )


def _writer(
    edit: FileEdit, sound: WrittenSound, pixel_format: str | None, token: str
) -> VideoWriter:
    request = edit.request
    recipe = request.recipe
    position = {name: value for name, value in edit.info.about if name == "location"}
    return VideoWriter(
        request.output,
        edit.info,
        pixel_format=pixel_format,
        crf=recipe.output.crf,
        preset=recipe.output.x264_preset,
        audio=sound.mode,
        sound=sound.guides,
        pauses=sound.pauses,
        keeps_codecs=recipe.output.audio == "source",
        tags=position if recipe.output.location else {},
        audio_source=None if edit.info.is_photograph else request.video,
        track=sound.track,
        start=edit.began,
        end=edit.began + edit.times[-1],
        fields=written_fields(edit.info, pixel_format),
        token=token,
    )


def _record(edit: FileEdit, end: EditDone, seconds: float) -> Record:
    request = edit.request
    encoder = {"sound_encoder": edit.pack.sound_encoder} if edit.pack.sound_encoder else {}
    hashes = weight_hashes(edit.pack, *request.recipes)
    prior = {"prior": "slim"} if SLIM_FILE in hashes else {}
    return Record(
        request=request,
        versions=edit.versions,
        inputs=hash_inputs(request),
        models={"name": edit.pack.name, **prior, **encoder, "sha256": hashes},
        plugins=edit.plugins,
        output={"sha256": file_hash(request.output), "frames": end.frames},
        seconds={"total": round(seconds, 2), "sampling": round(end.seconds, 2)},
        sound={
            "heard": {name: round(share, 4) for name, share in edit.track.mean_predicted.items()},
            "heard_as": request.recipe.sound.heard_as or None,
        },
        losses=dict(end.losses),
        sampled=dict(end.sampled),
        seams=None if end.seams is None else {**asdict(end.seams), "ratio": end.seams.ratio},
    )
