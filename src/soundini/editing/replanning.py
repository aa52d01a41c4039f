"""Plan an edit again with other sounds and settings, without reading its video or making its masks again.

The web app's live preview does this whenever a setting changes, and downscales the plan to the size of its player.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass, plan_pass, track_of
from soundini.editing.request.edit import EditRequest
from soundini.editing.sounds import LoadedSound, load_sounds
from soundini.media.photograph import open_again
from soundini.models.pack import Pack
from soundini.rendering.drawing.draw import region_size
from soundini.rendering.placement.region import Region


class ReplannableEdit:
    """A prepared edit that can be replanned. Its masks are deleted when they are garbage-collected."""

    def __init__(self, edit: FileEdit) -> None:
        self._edit = edit
        self._sounds: dict[int, tuple[object, LoadedSound]] = {}

    def planned(self, request: EditRequest, pack: Pack) -> FileEdit:
        """Plan a request that has the same frames and masks as this edit. The result need not be closed."""
        passes = []
        for number, (alone, before) in enumerate(
            zip(request.per_sound, self._edit.passes, strict=True)
        ):
            sound = self._load(number, alone)
            track = track_of(pack, alone.recipe, sound.along(before.footage.times))
            planned = plan_pass(
                pack, alone.recipe, before.footage, before.region, track, sound.driver
            )
            passes.append(replace(planned, number=number))
        return replace(self._edit, request=request, pack=pack, passes=tuple(passes), spools=())

    @staticmethod
    def shrunk(passes: Sequence[Pass], size: tuple[int, int]) -> tuple[Pass, ...]:
        """Return the same passes over frames of a smaller height and width."""
        return tuple(_shrunk(pass_, size) for pass_ in passes)

    def _load(self, number: int, request: EditRequest) -> LoadedSound:
        """Load the sounds of a pass, or reuse them if their files and settings have not changed."""
        key = request.sound, request.driven_by, request.recipe.sound
        if number not in self._sounds or self._sounds[number][0] != key:
            edit = self._edit
            span = float(edit.began), float(edit.began + edit.times[-1])
            with open_again(edit.info) as reader:
                self._sounds[number] = key, load_sounds(request, reader, span[0], span)
        return self._sounds[number][1]


def _shrunk(pass_: Pass, size: tuple[int, int]) -> Pass:
    if size == pass_.region.frame_size:
        return pass_
    masks = _ShrunkMasks(pass_.region, size)
    bounds = [box and masks.box_of(box) for box in pass_.region.bounds]
    inside = region_size(bounds, size, pass_.recipe.region)
    return replace(
        pass_,
        region=replace(pass_.region, masks=masks, bounds=bounds, frame_size=size),
        drawing=pass_.drawing and replace(pass_.drawing, frame_size=size, region_size=inside),
        sampler=pass_.sampler and replace(pass_.sampler, frame_size=size),
        others=ReplannableEdit.shrunk(pass_.others, size),
    ).planned(pass_.recipe)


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
            self._last = mask, shrink(mask, (self._size[1], self._size[0]))
        return self._last[1]

    def box_of(self, box: Box) -> Box:
        height, width = self._size
        full_height, full_width = self._region.frame_size
        left = box.x * width // full_width
        top = box.y * height // full_height
        right = math.ceil((box.x + box.width) * width / full_width)
        bottom = math.ceil((box.y + box.height) * height / full_height)
        return Box(left, top, right - left, bottom - top)
