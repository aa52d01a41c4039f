"""Plan the edits that are played. What was read of a video is kept, so that a change of a setting decodes and tracks nothing."""

from __future__ import annotations

import math
import weakref
from dataclasses import replace
from pathlib import Path

import numpy as np

from soundini.boxes import Box
from soundini.cues.sheet import Footage
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.passes import Region, plan_pass
from soundini.editing.sounds import load_sounds
from soundini.generators import finish
from soundini.media.video import Video
from soundini.packs.files import Pack
from soundini.parsing.resize import shrink
from soundini.request.edit import EditRequest
from soundini.web.form import EditForm

_KEPT_FOOTAGE = 4
_KEPT_MASKS = 6
"""Parts of videos whose camera and layouts stay in memory, and edits whose masks stay on disk."""
_OF_REGION = {
    *("video", "start", "end", "masks", "box", "ellipse", "whole_frame", "region", "material")
}
"""Fields of a form on which its masks depend, besides the settings of the region."""


class _Read:
    """An edit as it was read. Its masks are deleted once nothing uses them."""

    def __init__(self, edit: FileEdit, footage: Footage) -> None:
        self.edit = edit
        self.footage = footage
        weakref.finalize(self, edit.close)


class _Masks:
    """The masks of one sound of an edit that was read, at some height and width."""

    def __init__(self, read: _Read, number: int, size: tuple[int, int]) -> None:
        self._read = read
        self._whole = read.edit.passes[number].region
        self._size = size
        self._last = np.empty(0), np.empty(0)

    def __len__(self) -> int:
        return len(self._whole.masks)

    def __getitem__(self, row: int, /) -> np.ndarray:
        mask = self._whole.masks[row]
        if mask is not self._last[0]:  # one mask often serves many frames
            self._last = mask, shrink(mask, self._size[::-1])
        return self._last[1]

    def region(self) -> Region:
        bounds = [box and self._shrunk(box) for box in self._whole.bounds]
        return replace(self._whole, masks=self, bounds=bounds, frame_size=self._size)

    def _shrunk(self, box: Box) -> Box:
        (height, width), (full_height, full_width) = self._size, self._whole.frame_size
        left = box.x * width // full_width
        top = box.y * height // full_height
        right = math.ceil((box.x + box.width) * width / full_width)
        bottom = math.ceil((box.y + box.height) * height / full_height)
        return Box(left, top, right - left, bottom - top)


class KeptEdits:
    """Plans small edits. Only one thread may use it, or the edits that it returns, at a time.

    Args:
        side: most pixels of a side of their frames.
    """

    def __init__(self, side: int) -> None:
        self._side = side
        self._footage: dict[tuple[Path, int, int | None], Footage] = {}
        self._reads: dict[str, _Read] = {}

    def has(self, form: EditForm, request: EditRequest) -> bool:
        """Return whether the masks of an edit are kept."""
        return _key(form, request) in self._reads

    def plan(self, form: EditForm, request: EditRequest, pack: Pack, side: int) -> FileEdit:
        """Plan the edit of a form, with frames of at most ``side`` pixels a side. It need not be closed."""
        key = _key(form, request)
        read = self._reads.pop(key, None) or self._read(request, pack)
        self._reads = dict([*self._reads.items(), (key, read)][-_KEPT_MASKS:])
        edit = read.edit
        info = edit.info
        scale = min(1.0, side / max(info.width, info.height))
        size = max(1, round(scale * info.height)), max(1, round(scale * info.width))
        span = float(edit.began), float(edit.began + edit.times[-1])
        passes = []
        with Video(request.video) as reader:
            for number, alone in enumerate(request.each):
                sounds = load_sounds(alone, reader, span[0], span)
                region = _Masks(read, number, size).region()
                passes.append(plan_pass(pack, alone.recipe, read.footage, region, *sounds))
        return replace(edit, request=request, pack=pack, passes=tuple(passes), side=side, spools=())

    def _read(self, request: EditRequest, pack: Pack) -> _Read:
        for key in list(self._footage)[:-_KEPT_FOOTAGE]:
            del self._footage[key]
        reading = Reading(side=self._side, known=self._footage)
        edit = finish(preparing_edit(request, pack, reading=reading))
        frames = range(edit.frames[0], edit.frames[-1] + 1)
        parts = (known for (path, *_), known in self._footage.items() if path == edit.info.path)
        return _Read(edit, next(known for known in parts if known.frames == frames))


def _key(form: EditForm, request: EditRequest) -> str:
    places = (alone.model_dump_json(include=_OF_REGION) for alone in form.each)
    return " ".join([*places, *(recipe.region.model_dump_json() for recipe in request.recipes)])
