"""Plan the edits that are played. What was read for one is kept, so that a change of a setting decodes and tracks nothing."""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable, Generator, Hashable
from contextlib import closing
from dataclasses import dataclass, fields, replace
from typing import Generic, TypeVar

import numpy as np

from soundini.boxes import Box
from soundini.config.recipe import SoundConfig
from soundini.cues.sheet import Footage
from soundini.drawing.draw import region_size
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.passes import Pass, Region, plan_pass
from soundini.editing.sounds import load_sounds
from soundini.effects.registry import all_effects
from soundini.generators import finish
from soundini.media.photograph import open_again
from soundini.media.video import Video, VideoFrame
from soundini.packs.files import Pack
from soundini.parsing.resize import shrink
from soundini.request.edit import NO_SOUND, EditRequest
from soundini.soundtrack.align import PlacedSound
from soundini.web.footage import FootageKey, StillFootage, key_of
from soundini.web.form import EditForm
from soundini.web.small_frames import SmallFrames, size_within

_KEPT = 4
"""Number of parts of videos, of their masks, of sounds and of plans that are kept."""

_OF_MASKS = {
    "video",
    "start",
    "end",
    "masks",
    "box",
    "ellipse",
    "whole_frame",
    "region",
    "material",
}
"""Fields of a form on which its masks depend, besides the settings of the region."""

Item = TypeVar("Item")


class _Latest(Generic[Item]):
    """The things that were used last."""

    def __init__(self) -> None:
        self._items: dict[Hashable, Item] = {}

    def __contains__(self, key: Hashable) -> bool:
        return key in self._items

    def get(self, key: Hashable, make: Callable[[], Item]) -> Item:
        item = self._items[key] if key in self._items else make()
        others = [(other, kept) for other, kept in self._items.items() if other != key]
        self._items = dict([*others, (key, item)][-_KEPT:])
        return item


class _Read:
    """An edit as it was read. Its masks are deleted once nothing uses them."""

    def __init__(self, edit: FileEdit, footage: Footage) -> None:
        self.edit = edit
        self.footage = footage
        weakref.finalize(self, edit.close)


@dataclass(frozen=True, eq=False, kw_only=True)
class PlayedEdit(FileEdit):
    """An edit whose frames come from small copies. It need not be closed.

    Args:
        read: holds the masks.
    """

    read: _Read
    small_frames: SmallFrames

    def sources(self, planes: str | None = None) -> Generator[VideoFrame, None, None]:
        numbers = self.frames
        assert self.side is not None
        with closing(self.small_frames.read(self.info, numbers, self.side)) as pictures:
            for row, rgb in enumerate(pictures):
                time, end = self.times[row : row + 2]
                yield VideoFrame(numbers[row], self.began + time, end - time, rgb)

    def within(self, side: int) -> PlayedEdit:
        """Return the same edit of frames with at most so many pixels a side."""
        size = size_within(self.info, side)
        return replace(self, passes=tuple(_shrunk(one, size) for one in self.passes), side=side)


class KeptEdits:
    """Plans small edits. Only one thread may use it, or the edits that it returns, at a time.

    Args:
        side: most pixels of a side of their frames.
    """

    def __init__(self, side: int) -> None:
        self.small_frames = SmallFrames()
        self._side = side
        self._footage: dict[FootageKey, Footage] = {}
        self._reads = _Latest[_Read]()
        self._sounds = _Latest[tuple[PlacedSound, PlacedSound | None]]()
        self._plans = _Latest[PlayedEdit]()

    def has_footage(self, key: FootageKey) -> bool:
        return key in self._footage

    def add_footage(self, key: FootageKey, footage: Footage) -> None:
        self._footage = dict([*self._footage.items(), (key, footage)][-_KEPT:])

    def has_masks(self, form: EditForm, request: EditRequest) -> bool:
        return _key_of_masks(form, request, is_draft=False) in self._reads

    def plan(
        self, form: EditForm, request: EditRequest, pack: Pack, *, is_draft: bool
    ) -> PlayedEdit:
        """Plan the edit of a form.

        Args:
            is_draft: whether to decode one frame only, see :class:`~soundini.web.footage.StillFootage`. The masks must not depend
                on the frames.
        """

        def planned() -> PlayedEdit:
            masks = _key_of_masks(form, request, is_draft=is_draft)
            plain = request if form.is_described else _without_sounds(request)
            read = self._reads.get(masks, lambda: self._read(plain, pack, is_draft=is_draft))
            return self._planned(request, pack, read)

        settings = form.model_dump_json(exclude={"at", "scope", "layer"})
        return self._plans.get((settings, is_draft), planned)

    def _read(self, request: EditRequest, pack: Pack, *, is_draft: bool) -> _Read:
        known = dict(self._footage)
        if is_draft:
            with Video(request.video) as reader:
                key = key_of(reader, request.start, request.end)
                known = {key: StillFootage.of(reader, key)}
        edit = finish(preparing_edit(request, pack, reading=Reading(side=self._side, known=known)))
        part = edit.info.path, range(edit.frames[0], edit.frames[-1] + 1)
        key = next(key for key, footage in known.items() if (key[0], footage.frames) == part)
        if not is_draft:
            self.add_footage(key, known[key])
        return _Read(edit, known[key])

    def _planned(self, request: EditRequest, pack: Pack, read: _Read) -> PlayedEdit:
        edit = read.edit
        passes = []
        for alone, before in zip(request.each, edit.passes, strict=True):
            sounds = self._sounds_of(alone, edit)
            one = plan_pass(pack, alone.recipe, read.footage, before.region, *sounds)
            if one.drawing is not None and before.drawing is not None:
                one = replace(one, drawing=replace(one.drawing, is_still=before.drawing.is_still))
            passes.append(one)
        same = {field.name: getattr(edit, field.name) for field in fields(edit)}
        played = PlayedEdit(**same, read=read, small_frames=self.small_frames)
        return replace(played, request=request, pack=pack, passes=tuple(passes), spools=())

    def _sounds_of(
        self, request: EditRequest, edit: FileEdit
    ) -> tuple[PlacedSound, PlacedSound | None]:
        span = float(edit.began), float(edit.began + edit.times[-1])

        def load() -> tuple[PlacedSound, PlacedSound | None]:
            with open_again(edit.info) as reader:
                return load_sounds(request, reader, span[0], span)

        config = request.recipe.sound.model_dump_json()
        return self._sounds.get((request.video, request.sound, config, span), load)


def _key_of_masks(form: EditForm, request: EditRequest, *, is_draft: bool) -> Hashable:
    places = [alone.model_dump_json(include=_OF_MASKS) for alone in form.each]
    regions = [recipe.region.model_dump_json() for recipe in request.recipes]
    return *places, *regions, request.end, is_draft


def _without_sounds(request: EditRequest) -> EditRequest:
    """Return a request with the same masks that is quick to plan."""
    silent = {"sound": NO_SOUND}
    also = tuple(more.model_copy(update=silent) for more in request.also)
    recipes = [
        recipe.model_copy(update={"sound": SoundConfig()}).replace(
            effect__name=next(iter(all_effects())), effect__settings={}
        )
        for recipe in request.recipes
    ]
    return request.model_copy(update={**silent, "also": also}).with_recipes(recipes)


def _shrunk(one: Pass, size: tuple[int, int]) -> Pass:
    """Return the same pass over smaller frames."""
    if size == one.region.frame_size:
        return one
    masks = _ShrunkMasks(one.region, size)
    bounds = [box and masks.box_of(box) for box in one.region.bounds]
    inside = region_size(bounds, size, one.recipe.region)
    return replace(
        one,
        region=replace(one.region, masks=masks, bounds=bounds, frame_size=size),
        drawing=one.drawing and replace(one.drawing, frame_size=size, region_size=inside),
        sampler=one.sampler and replace(one.sampler, frame_size=size),
    ).planned(one.recipe)


class _ShrunkMasks:
    """The masks of a region at a smaller height and width."""

    def __init__(self, region: Region, size: tuple[int, int]) -> None:
        self._region = region
        self._size = size
        self._last = np.empty(0), np.empty(0)

    def __len__(self) -> int:
        return len(self._region.masks)

    def __getitem__(self, row: int, /) -> np.ndarray:
        mask = self._region.masks[row]
        if mask is not self._last[0]:  # one mask often serves many frames
            self._last = mask, shrink(mask, self._size[::-1])
        return self._last[1]

    def box_of(self, box: Box) -> Box:
        height, width = self._size
        full_height, full_width = self._region.frame_size
        left = box.x * width // full_width
        top = box.y * height // full_height
        right = math.ceil((box.x + box.width) * width / full_width)
        bottom = math.ceil((box.y + box.height) * height / full_height)
        return Box(left, top, right - left, bottom - top)
