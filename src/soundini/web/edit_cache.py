"""Plan the edits of the live preview, and cache each stage, so that changing a setting decodes and tracks nothing again.

The stages are the ``Footage`` (the scene analysis of a range of frames), the masks, and the planned edit. ``frame_player.py``
draws from the result.
"""

import math
from collections.abc import Generator, Hashable, Sequence
from contextlib import closing
from dataclasses import dataclass, fields, replace
from functools import partial

from soundini.base.generators import finish
from soundini.base.resize import size_within
from soundini.config.sound import SoundConfig
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.masks.requested import edge_settings
from soundini.editing.replanning import ReplannableEdit
from soundini.editing.request.edit import NO_SOUND, EditRequest, MaskRequest
from soundini.editing.request.part import FootageKey, key_of
from soundini.editing.source import open_source
from soundini.effects.registry import all_effects
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.models.pack import Pack
from soundini.scene.footage import Footage
from soundini.scene.mattes import matte_source
from soundini.web.browser_copies import PREVIEW_SIDE
from soundini.web.form import EditForm, update_sounds
from soundini.web.lru_cache import LruCache
from soundini.web.objects import Trace
from soundini.web.preview_footage import cut_footage, still_footage
from soundini.web.small_frames import SmallFrames

_CACHE_SIZE = 4
_MASK_FIELDS = {
    *("video", "start", "end", "masks", "box", "ellipse", "whole_frame", "region"),
    *("material", "description", "add", "keep"),
}
"""Fields of a form on which its masks depend, besides the settings of the region and its objects."""


@dataclass(frozen=True, eq=False, kw_only=True)
class PreviewEdit(FileEdit):
    """An edit whose source frames come from a cache of downscaled frames. It need not be closed.

    Args:
        masks_owner: keeps the mask files alive. They are deleted when this object is garbage-collected.
        is_approximate: whether a source frame may be replaced by a neighbour that is quicker to decode.
    """

    masks_owner: ReplannableEdit
    small_frames: SmallFrames
    is_approximate: bool = False

    def sources(self, planes: str | None = None) -> Generator[VideoFrame]:
        numbers = self.frames
        assert self.side is not None
        times = (
            [float(self.began + time) for time in self.times[:-1]] if self.is_approximate else ()
        )
        with closing(self.small_frames.read(self.info, numbers, self.side, times)) as frames:
            for row, rgb in enumerate(frames):
                time, end = self.times[row : row + 2]
                yield VideoFrame(numbers[row], self.began + time, end - time, rgb)

    def scaled_to(self, side: int, *, is_approximate: bool) -> PreviewEdit:
        """Return the same edit, downscaled so that the longer side has at most ``side`` pixels."""
        passes = ReplannableEdit.shrunk(
            self.passes, size_within((self.info.height, self.info.width), side)
        )
        return replace(self, passes=passes, side=side, is_approximate=is_approximate)


class EditCache:
    """Plans previews with ``quick`` or ``fine`` mattes. Neither the cache nor the edits that it returns are thread-safe."""

    def __init__(self, mattes: str) -> None:
        self._forced_settings = {"mattes": mattes, "effect__figures": "parsed"}
        self.small_frames = SmallFrames()
        self._footage: dict[FootageKey, Footage] = {}
        self._cut_footage = LruCache[Footage](_CACHE_SIZE)
        self._masks = LruCache[tuple[FileEdit, ReplannableEdit]](_CACHE_SIZE)
        self._plans = LruCache[PreviewEdit](_CACHE_SIZE)

    def covering_key(self, key: FootageKey) -> FootageKey | None:
        """Return the key of cached footage that covers the frame range of ``key``, or None. This method is thread-safe."""
        path, first, stop = key
        covering = (
            other
            for other in self._footage
            if other[0] == path
            and other[1] <= first
            and (stop or math.inf) <= (other[2] or math.inf)
        )
        return key if key in self._footage else next(covering, None)

    def footage(self, info: VideoInfo, key: FootageKey) -> Footage | None:
        """Return cached footage, cut out of a longer cached range if necessary, or None."""
        if (covering := self.covering_key(key)) is None:
            return None
        longer = self._footage[covering]
        frames = range(key[1], min(key[2] or longer.frames.stop, longer.frames.stop))
        if covering == key or not frames:
            return longer if frames else None
        cut = partial(cut_footage, longer, frames, info, self.small_frames)
        return self._cut_footage.get_or_make(key, cut)

    def add_footage(self, key: FootageKey, footage: Footage) -> None:
        self._footage = dict([*self._footage.items(), (key, footage)][-_CACHE_SIZE:])

    def has_masks(self, form: EditForm, request: EditRequest) -> bool:
        return _masks_key(form, request, is_draft=False) in self._masks.items

    def plan(
        self,
        form: EditForm,
        request: EditRequest,
        pack: Pack,
        traces: Sequence[Trace | None],
        *,
        is_draft: bool,
    ) -> PreviewEdit:
        """Plan the preview of a form.

        Args:
            traces: the tracked object of each sound, or None.
            is_draft: whether to decode one frame only, see :func:`still_footage`. The masks must not depend on the frames.
        """

        def make_plan() -> PreviewEdit:
            for_masks = request if form.is_described else _without_sounds(request)
            whole_frame = {"mask": MaskRequest(whole_frame=True)}  # replaced by the traces
            for_masks = update_sounds(for_masks, [whole_frame if x else {} for x in form.traced])
            prepared, masks = self._masks.get_or_make(
                _masks_key(form, request, is_draft=is_draft),
                lambda: self._make_masks(for_masks, pack, is_draft=is_draft),
            )
            regions = _with_traces(prepared, request, traces) if any(traces) else masks
            edit = regions.planned(request, pack)
            values = {field.name: getattr(edit, field.name) for field in fields(edit)}
            return PreviewEdit(**values, masks_owner=masks, small_frames=self.small_frames)

        settings = form.model_dump_json(exclude={"at", "scope", "layer"})
        versions = [trace and trace.version for trace in traces]
        return self._plans.get_or_make((settings, is_draft, *versions), make_plan)

    def _make_masks(
        self, request: EditRequest, pack: Pack, *, is_draft: bool
    ) -> tuple[FileEdit, ReplannableEdit]:
        with open_source(request) as reader:
            key = key_of(reader, request.start, request.end)
            footage = self.footage(reader.info, key)
            if is_draft:
                footage = still_footage(reader, key, matte_source(request.models))
        request = request.with_recipes(
            [x.replace(**self._forced_settings) for x in request.recipes]
        )
        reading = Reading(side=PREVIEW_SIDE, known={key: footage} if footage else {}, is_whole=True)
        edit = finish(preparing_edit(request, pack, reading=reading))
        if footage is None:
            self.add_footage(key, edit.passes[0].footage)
        return edit, ReplannableEdit(edit)


def _with_traces(
    edit: FileEdit, request: EditRequest, traces: Sequence[Trace | None]
) -> ReplannableEdit:
    """Replace the region of each sound that has a tracked object by the mattes of that object."""
    passes = []
    for sound_pass, single, trace in zip(edit.passes, request.per_sound, traces, strict=True):
        if trace is not None:
            edge = edge_settings(single.mask, single.recipe.region)
            masks, boxes = trace.masks(sound_pass.footage.frames, edge)
            region = replace(
                sound_pass.region, masks=masks, bounds=boxes, is_object=not edge.invert
            )
            sound_pass = replace(sound_pass, region=region)
        passes.append(sound_pass)
    return ReplannableEdit(replace(edit, passes=tuple(passes), spools=()))


def _masks_key(form: EditForm, request: EditRequest, *, is_draft: bool) -> Hashable:
    masks = [single.model_dump_json(include=_MASK_FIELDS) for single in form.per_sound]
    regions = [recipe.region.model_dump_json() for recipe in request.recipes]
    objects = [
        is_traced or x.object for x, is_traced in zip(form.per_sound, form.traced, strict=True)
    ]
    sounds = [(single.sound, single.heard_as) for single in form.per_sound if single.generate]
    return *masks, *regions, *objects, *sounds, request.end, is_draft


def _without_sounds(request: EditRequest) -> EditRequest:
    """Return a request with the same masks that is quick to plan, because it has no sound to analyse."""
    any_effect = {"effect__name": next(iter(all_effects())), "effect__settings": {}}
    recipes = [
        recipe.model_copy(update={"sound": SoundConfig()}).replace(**any_effect)
        for recipe in request.recipes
    ]
    return update_sounds(request, [{"sound": NO_SOUND}] * len(recipes)).with_recipes(recipes)
