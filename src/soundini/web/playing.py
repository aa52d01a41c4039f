"""Draw an edit while it is played: small frames, in order, from any frame on."""

from __future__ import annotations

import hashlib
import io
import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.editing.edit import FileEdit
from soundini.editing.files import ModelCache, preparing_edit
from soundini.errors import SoundiniError
from soundini.events import FrameDone
from soundini.files import write_whole
from soundini.generators import finish
from soundini.request.edit import EditRequest
from soundini.web.form import EditForm
from soundini.web.job_runner import cut_edit
from soundini.web.limits import MIB
from soundini.web.small_copies import on_small_copy, with_original_places
from soundini.web.uploads import folder_bytes

MAX_SIDE = 960
"""Maximum length of a side of a frame, in pixels."""
_DETAIL = 640
"""Pixels of a region that effects are drawn with. Fewer take less time."""
_FRAMES_AT_ONCE = 6
"""Frames that are drawn together. The first ones appear when all of them are done."""
_MAX_KEPT_BYTES = 256 * MIB
"""Size of all drawn frames of a visitor that are kept on disk."""
_JPEG_QUALITY = 82
_NUMBERS = "frames"
"""File that lists the numbers of an edit's frames."""


def play_request(request: EditRequest) -> EditRequest:
    """Return the same edit with settings that only draw, and give the first frames soon."""
    also = [
        effect.model_copy(update={"recipe": _play_recipe(effect.recipe)}) for effect in request.also
    ]
    return request.model_copy(update={"recipe": _play_recipe(request.recipe), "also": tuple(also)})


def _play_recipe(recipe: Recipe) -> Recipe:
    changes = {
        "method": "drawn",
        "effect.exposures": 1,
        "region.detail": min(_DETAIL, recipe.region.detail),
        "window.frames": _FRAMES_AT_ONCE,
        "window.overlap": 0,
    }
    return with_values(recipe, changes)


def play_name(form: EditForm) -> str:
    """Return the name of a form's drawn frames. It changes with every setting that changes them."""
    settings = form.model_dump_json(exclude={"scope", "at", "layer", "method"})
    return hashlib.sha256(settings.encode()).hexdigest()[:32]


@dataclass(frozen=True)
class _NumberedEdit:
    """An edit, and the number in the visitor's video of each of its frames."""

    edit: FileEdit
    numbers: list[int]


class FramePlayer:
    """Draws the frames of the edits that visitors play.

    Frames are kept in a folder for each edit, so that they are drawn once. Several edits can be played at a time: their frames
    are drawn in turn.
    """

    def __init__(self) -> None:
        self._working = threading.Lock()
        self._models = ModelCache()

    def play(
        self,
        folder: Path,
        make_request: Callable[[], EditRequest],
        first: int,
        make_still: Callable[[], tuple[EditRequest, tuple[int, int]]] | None = None,
    ) -> Iterator[tuple[int, bytes]]:
        """Yield each frame of an edit, as its number in the video and a JPEG; stop iterating to cancel.

        Args:
            folder: for the frames of this edit.
            make_request: returns the request of the edit. It is only called if a frame is missing.
            first: number in the video of the frame to start with. After the last frame of the part, its first ones follow.
            make_still: returns the request of a preview of the first frame, and which of its frames that is. Where a mask must be
                followed through the whole part first, this frame is yielded before, and again in its turn.
        """
        listed = folder / _NUMBERS
        edit: _NumberedEdit | None = None
        try:
            if not listed.is_file():
                if make_still is not None:
                    yield from self._still(make_still, first, folder)
                edit = self._prepare(make_request, folder)
                write_whole(listed, " ".join(map(str, edit.numbers)))
            numbers = [int(number) for number in listed.read_text().split()]
            start = numbers.index(first) if first in numbers else 0
            for part in (range(start, len(numbers)), range(start)):
                for place in part:
                    path = folder / f"{numbers[place]}.jpg"
                    if not path.is_file():
                        edit = edit or self._prepare(make_request, folder)
                        yield from self._draw(edit, range(place, part.stop), folder)
                        break
                    yield numbers[place], path.read_bytes()
        finally:
            if edit is not None:
                edit.edit.close()

    def _still(
        self,
        make_still: Callable[[], tuple[EditRequest, tuple[int, int]]],
        number: int,
        folder: Path,
    ) -> Iterator[tuple[int, bytes]]:
        pictures: list[bytes] = []
        with self._working, suppress(SoundiniError):  # the whole edit reports what is wrong
            whole, shown = make_still()
            request, _ = on_small_copy(whole, folder.parent.parent / "small")
            edit = cut_edit(finish(preparing_edit(request, self._models.open(request))), *shown)
            with closing(edit), closing(edit.sources()) as sources:
                events = edit.run(frame.rgb for frame in sources)
                pictures = [_jpeg(event.rgb) for event in events if isinstance(event, FrameDone)]
        yield from ((number, picture) for picture in pictures)

    def _prepare(self, make_request: Callable[[], EditRequest], folder: Path) -> _NumberedEdit:
        with self._working:
            original = make_request()
            request, first = on_small_copy(original, folder.parent.parent / "small")
            edit = finish(preparing_edit(request, self._models.open(request)))
            if request is not original:
                edit = with_original_places(edit, original, first)
            return _NumberedEdit(edit, [first + frame for frame in edit.frames])

    def _draw(
        self, numbered: _NumberedEdit, part: range, folder: Path
    ) -> Iterator[tuple[int, bytes]]:
        drawn = numbered.edit.cut(part)
        try:
            with (
                closing(drawn.sources()) as sources,
                closing(drawn.run(frame.rgb for frame in sources)) as events,
            ):
                while True:
                    with self._working:  # not while a visitor receives a frame, which may take long
                        event = next(events, None)
                    if event is None:
                        return
                    if isinstance(event, FrameDone):
                        number = numbered.numbers[part[event.index]]
                        picture = _jpeg(event.rgb)
                        _keep(picture, folder / f"{number}.jpg")
                        yield number, picture
        finally:
            drawn.close()


def _keep(picture: bytes, path: Path) -> None:
    """Write a drawn frame in one step.

    It is not flushed to disk, which would take as long as a quarter of the drawing. A frame that is lost is drawn again.
    """
    partial = path.with_suffix(f".{threading.get_ident()}")
    with suppress(OSError):
        partial.write_bytes(picture)
        partial.replace(path)


def _jpeg(frame: np.ndarray) -> bytes:
    height, width = frame.shape[:2]
    scale = min(1.0, MAX_SIDE / max(height, width))
    if scale < 1:
        size = round(width * scale), round(height * scale)
        frame = cv2.resize(frame, size, interpolation=cv2.INTER_AREA)
    data = io.BytesIO()
    Image.fromarray(frame).save(data, "JPEG", quality=_JPEG_QUALITY)
    return data.getvalue()


def drop_old(folder: Path) -> None:
    """Delete the frames that were played longest ago, if those of a visitor take too much space."""
    newest, *others = sorted(folder.glob("*"), key=lambda path: -path.stat().st_mtime)
    size = folder_bytes(newest)
    for path in others:
        size += folder_bytes(path)
        if size > _MAX_KEPT_BYTES:
            shutil.rmtree(path, ignore_errors=True)
