"""Plan the edits that are played. What was read for one is kept, so that a change of a setting decodes and tracks nothing."""

import math
from collections.abc import Generator, Hashable, Sequence
from contextlib import closing
from dataclasses import dataclass, fields, replace

from soundini.base.generators import finish
from soundini.base.resize import size_within
from soundini.config.sound import SoundConfig
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.masks.requested import edge_settings
from soundini.editing.replanning import ReadEdit
from soundini.editing.request.edit import NO_SOUND, EditRequest, MaskRequest
from soundini.editing.request.part import FootageKey, key_of
from soundini.editing.source import open_source
from soundini.effects.registry import all_effects
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.models.pack import Pack
from soundini.scene.footage import Footage
from soundini.scene.mattes import matte_source
from soundini.web.footage import cut_footage, still_footage
from soundini.web.form import EditForm
from soundini.web.latest import Latest
from soundini.web.objects import Trace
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
    "material",
    "description",
    "add",
    "keep",
}
"""Fields of a form on which its masks depend, besides the settings of the region. Objects have their traces."""


@dataclass(frozen=True, eq=False, kw_only=True)
class PlayedEdit(FileEdit):
    """An edit whose frames come from small copies. It need not be closed.

    Args:
        read: holds the masks that are on disk.
        is_rough: whether a frame may be replaced by one next to it.
    """

    read: ReadEdit
    small_frames: SmallFrames
    is_rough: bool = False

    def sources(self, planes: str | None = None) -> Generator[VideoFrame]:
        numbers = self.frames
        assert self.side is not None
        times = [float(self.began + time) for time in self.times[:-1]] if self.is_rough else ()
        with closing(self.small_frames.read(self.info, numbers, self.side, times)) as pictures:
            for row, rgb in enumerate(pictures):
                time, end = self.times[row : row + 2]
                yield VideoFrame(numbers[row], self.began + time, end - time, rgb)

    def within(self, side: int, *, is_rough: bool) -> PlayedEdit:
        """Return the same edit of frames with at most so many pixels a side."""
        size = size_within((self.info.height, self.info.width), side)
        return replace(
            self, passes=ReadEdit.shrunk(self.passes, size), side=side, is_rough=is_rough
        )


class KeptEdits:
    """Plans small edits. Only one thread may use it, or the edits that it returns, at a time.

    Args:
        side: most pixels of a side of their frames.
        mattes: ``quick`` or ``fine``, whatever they ask for.
    """

    def __init__(self, side: int, mattes: str = "quick") -> None:
        self._settings = {"mattes": mattes, "effect__figures": "parsed"}
        self.small_frames = SmallFrames()
        self._side = side
        self._footage: dict[FootageKey, Footage] = {}
        self._cuts = Latest[Footage](_KEPT)
        self._reads = Latest[tuple[FileEdit, ReadEdit]](_KEPT)
        self._plans = Latest[PlayedEdit](_KEPT)

    def has_footage(self, key: FootageKey) -> bool:
        """Return whether a part was read, alone or within a longer one. Any thread may ask."""
        return self._around(key) is not None

    def _around(self, key: FootageKey) -> FootageKey | None:
        path, first, stop = key
        around = (
            known
            for known in self._footage
            if known[0] == path
            and known[1] <= first
            and (stop or math.inf) <= (known[2] or math.inf)
        )
        return key if key in self._footage else next(around, None)

    def footage(self, info: VideoInfo, key: FootageKey) -> Footage | None:
        if (around := self._around(key)) is None:
            return None
        whole = self._footage[around]
        frames = range(key[1], min(key[2] or whole.frames.stop, whole.frames.stop))
        if around == key or not frames:
            return whole if frames else None
        return self._cuts.get(key, lambda: cut_footage(whole, frames, info, self.small_frames))

    def add_footage(self, key: FootageKey, footage: Footage) -> None:
        self._footage = dict([*self._footage.items(), (key, footage)][-_KEPT:])

    def has_masks(self, form: EditForm, request: EditRequest) -> bool:
        return self._reads.peek(_key_of_masks(form, request, is_draft=False)) is not None

    def plan(
        self,
        form: EditForm,
        request: EditRequest,
        pack: Pack,
        traces: Sequence[Trace | None],
        *,
        is_draft: bool,
    ) -> PlayedEdit:
        """Plan the edit of a form.

        Args:
            traces: what is known of the object of each sound that has one.
            is_draft: whether to decode one frame only, see :func:`still_footage`. The masks must not depend
                on the frames.
        """

        def planned() -> PlayedEdit:
            masks = _key_of_masks(form, request, is_draft=is_draft)
            plain = request if form.is_described else _without_sounds(request)
            plain = _without_objects(plain, form.traced)
            first, read = self._reads.get(masks, lambda: self._read(plain, pack, is_draft=is_draft))
            traced = _with_objects(first, request, traces) if any(traces) else read
            edit = traced.planned(request, pack)
            same = {field.name: getattr(edit, field.name) for field in fields(edit)}
            return PlayedEdit(**same, read=read, small_frames=self.small_frames)

        settings = form.model_dump_json(exclude={"at", "scope", "layer"})
        known = [trace and trace.name for trace in traces]
        return self._plans.get((settings, is_draft, *known), planned)

    def _read(
        self, request: EditRequest, pack: Pack, *, is_draft: bool
    ) -> tuple[FileEdit, ReadEdit]:
        with open_source(request) as reader:
            key = key_of(reader, request.start, request.end)
            footage = self.footage(reader.info, key)
            if is_draft:
                footage = still_footage(reader, key, matte_source(request.models))
        request = request.with_recipes([each.replace(**self._settings) for each in request.recipes])
        reading = Reading(side=self._side, known={key: footage} if footage else {}, is_whole=True)
        edit = finish(preparing_edit(request, pack, reading=reading))
        if footage is None:
            self.add_footage(key, edit.passes[0].footage)
        return edit, ReadEdit(edit)


def _without_objects(request: EditRequest, traced: Sequence[bool]) -> EditRequest:
    first, *others = ({"mask": MaskRequest(whole_frame=True)} if each else {} for each in traced)
    also = (more.model_copy(update=own) for more, own in zip(request.also, others, strict=True))
    return request.model_copy(update={**first, "also": tuple(also)})


def _with_objects(edit: FileEdit, request: EditRequest, traces: Sequence[Trace | None]) -> ReadEdit:
    passes = list(edit.passes)
    for number, (alone, trace) in enumerate(zip(request.each, traces, strict=True)):
        if trace is not None:
            edge = edge_settings(alone.mask, alone.recipe.region)
            one = passes[number]
            masks, boxes = trace.masks(one.footage.frames, edge)
            region = replace(one.region, masks=masks, bounds=boxes, is_object=not edge.invert)
            passes[number] = replace(one, region=region)
    return ReadEdit(replace(edit, passes=tuple(passes), spools=()))


def _key_of_masks(form: EditForm, request: EditRequest, *, is_draft: bool) -> Hashable:
    places = [alone.model_dump_json(include=_OF_MASKS) for alone in form.each]
    regions = [recipe.region.model_dump_json() for recipe in request.recipes]
    objects = [
        is_traced or one.object for one, is_traced in zip(form.each, form.traced, strict=True)
    ]
    heard = [(one.sound, one.heard_as) for one in form.each if one.generate]
    return *places, *regions, *objects, *heard, request.end, is_draft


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
