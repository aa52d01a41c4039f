"""Plan the edits that are played. What was read for one is kept, so that a change of a setting decodes and tracks nothing."""

from __future__ import annotations

from collections.abc import Callable, Generator, Hashable
from contextlib import closing
from dataclasses import dataclass, fields, replace
from typing import Generic, TypeVar

from soundini.base.generators import finish
from soundini.base.resize import size_within
from soundini.config.recipe import SoundConfig
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.replanning import ReadEdit
from soundini.editing.source import open_source
from soundini.effects.registry import all_effects
from soundini.media.video import VideoFrame
from soundini.models.pack import Pack
from soundini.request.edit import NO_SOUND, EditRequest
from soundini.request.part import FootageKey, key_of
from soundini.scene.footage import Footage
from soundini.scene.mattes import matte_source
from soundini.web.footage import still_footage
from soundini.web.form import EditForm
from soundini.web.small_frames import SmallFrames

_KEPT = 4
"""Number of parts of videos, of their masks and of plans that are kept."""

_OF_MASKS = {
    "video",
    "start",
    "end",
    "masks",
    "box",
    "ellipse",
    "whole_frame",
    "region",
    "object",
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


@dataclass(frozen=True, eq=False, kw_only=True)
class PlayedEdit(FileEdit):
    """An edit whose frames come from small copies. It need not be closed.

    Args:
        read: holds the masks.
    """

    read: ReadEdit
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
        size = size_within((self.info.height, self.info.width), side)
        return replace(self, passes=ReadEdit.shrunk(self.passes, size), side=side)


class KeptEdits:
    """Plans small edits. Only one thread may use it, or the edits that it returns, at a time.

    Args:
        side: most pixels of a side of their frames.
    """

    def __init__(self, side: int) -> None:
        self.small_frames = SmallFrames()
        self._side = side
        self._footage: dict[FootageKey, Footage] = {}
        self._reads = _Latest[ReadEdit]()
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
            is_draft: whether to decode one frame only, see :func:`still_footage`. The masks must not depend
                on the frames.
        """

        def planned() -> PlayedEdit:
            masks = _key_of_masks(form, request, is_draft=is_draft)
            plain = request if form.is_described else _without_sounds(request)
            read = self._reads.get(masks, lambda: self._read(plain, pack, is_draft=is_draft))
            edit = read.planned(request, pack)
            same = {field.name: getattr(edit, field.name) for field in fields(edit)}
            return PlayedEdit(**same, read=read, small_frames=self.small_frames)

        settings = form.model_dump_json(exclude={"at", "scope", "layer"})
        return self._plans.get((settings, is_draft), planned)

    def _read(self, request: EditRequest, pack: Pack, *, is_draft: bool) -> ReadEdit:
        known: dict[FootageKey, Footage] = dict(self._footage)
        with open_source(request) as reader:
            key = key_of(reader, request.start, request.end)
            if is_draft:
                known = {key: still_footage(reader, key, matte_source(request.models))}
        edit = finish(preparing_edit(request, pack, reading=Reading(side=self._side, known=known)))
        if not is_draft:
            self.add_footage(key, edit.passes[0].footage)
        return ReadEdit(edit)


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
