"""Choose the short parts of a long video that a preview or a dry run needs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import islice, pairwise

import numpy as np
import torch

from soundini.editing.edit import FileEdit
from soundini.editing.inputs import load_sounds
from soundini.editing.methods import METHODS, is_painted, preview_recipe
from soundini.editing.plan import plan_windows
from soundini.editing.window import stride_of
from soundini.media.video import Video
from soundini.request.edit import SELF, EditRequest
from soundini.request.part import is_quick_to_read, part_bounds
from soundini.soundtrack.align import align_strength

LEAD = 3.0
"""Seconds that are read before a frame, for what moves on or dies away."""
TAIL = 0.5
"""Seconds that are read after it."""
EXCERPT_FRAMES = 97
"""Fewest frames that a dry run reads of a long part."""


def preview_requests(request: EditRequest, count: int, *, exact: bool = False) -> list[EditRequest]:
    """Return requests for short parts of an edit, around its loudest moments.

    The edit is divided into ``count`` equal stretches, and each gives one part.

    A short edit, and one whose masks are tracked from frame to frame, is returned whole. The sound stays where it is in the
    video. Effects are only drawn, if the models can draw them.

    Args:
        exact: whether to return a long edit whole too.
    """
    recipe = preview_recipe(request.models, request.recipe)
    request = request.model_copy(update={"recipe": recipe})
    with Video(request.video) as reader:
        first, stop = part_bounds(reader, request.start, request.end)
        times = [float(time) for time in islice(reader.times(), first, stop)]
        if exact or _is_read_whole(request, reader, times, count):
            return [request]
        times.append(2 * times[-1] - times[-2])
        levels, offsets = zip(
            *(_strength(alone, reader, first, stop, times) for alone in request.each), strict=True
        )
    began = times[0]
    strength = np.max(levels, 0)
    parts = []
    for stretch in np.array_split(np.arange(len(strength)), count):
        loudest = int(stretch[strength[stretch].argmax()])
        moment = times[loudest]
        start = int(np.searchsorted(times, moment - LEAD))
        end = min(int(np.searchsorted(times, moment + TAIL)) + 1, len(strength))
        parts.append(_part(request, first + start, first + end, times[start] - began, offsets))
    return parts


@dataclass(frozen=True, eq=False)
class Excerpt:
    """The frames around the loudest moment of a long edit by one sound, from which its cost is estimated.

    Args:
        request: the edit of these frames alone.
        frames: numbers of all frames of the long edit.
        seconds: its length.
        strength: of the sound at each of its frames.
    """

    request: EditRequest
    frames: range
    seconds: float
    strength: np.ndarray

    @classmethod
    def of(cls, request: EditRequest) -> list[Excerpt]:
        """Return an excerpt for each sound, or none if the edit is short enough to be read whole."""
        with Video(request.video) as reader:
            first, stop = part_bounds(reader, request.start, request.end)
            times = [float(time) for time in islice(reader.times(), first, stop)]
            count = len(times)
            windows = (recipe.window for recipe in request.recipes)
            length = max(EXCERPT_FRAMES, *(w.frames * w.stride + 1 for w in windows))
            if count < 2 * length or is_quick_to_read(count, reader.info.width, reader.info.height):
                return []
            times.append(2 * times[-1] - times[-2])
            excerpts = []
            for alone in request.each:
                strength, offset = _strength(alone, reader, first, stop, times)
                start = int(np.clip(strength.argmax() - length // 2, 0, count - length))
                later = times[start] - times[0]
                part = _part(alone, first + start, first + start + length, later, [offset])
                frames = range(first, first + count)
                excerpts.append(cls(part, frames, times[-1] - times[0], strength))
        return excerpts

    def extended(self, edit: FileEdit) -> FileEdit:
        """Give the prepared excerpt the windows of the long edit, as if its largest mask and its sound held throughout.

        The result can only count windows and evaluations. It cannot run.
        """
        recipe = METHODS[edit.recipe.method].settings(edit.recipe)
        box = max(filter(None, edit.masks.bounds), key=lambda box: box.width * box.height)
        size = edit.info.height, edit.info.width
        bounds = [box] * len(self.frames)
        cuts = () if is_painted(edit.pack, recipe) else None
        stride = stride_of(edit.pack)
        windows = plan_windows(bounds, size, recipe.region, recipe.window, stride, cuts)
        strength = recipe.effect.amount * torch.from_numpy(self.strength)
        embeds = edit.track.embeds[:1].expand(len(strength), -1)
        track = replace(edit.track, strength=strength.clamp(0, 1), embeds=embeds)
        return replace(edit, frames=self.frames, windows=windows, track=track, cuts=())


def _strength(
    request: EditRequest, reader: Video, first: int, stop: int | None, times: Sequence[float]
) -> tuple[np.ndarray, float]:
    """Return the strength of one sound at each frame of a part, and the sound's offset in seconds.

    Args:
        times: start of each frame, and the end of the last.
    """
    sound, driver = load_sounds(request, reader, first, stop)
    heard = driver or sound
    middles = [(a + b) / 2 - times[0] for a, b in pairwise(times)]
    seconds = times[-1] - times[0]
    _, levels = align_strength(heard.sound, middles, seconds, heard.config, heard.began)
    return levels, sound.config.offset


def _is_read_whole(request: EditRequest, reader: Video, times: list[float], count: int) -> bool:
    if any(alone.recipe.region.track for alone in request.each):
        return True
    if len(times) < 2 or times[-1] - times[0] < 2 * count * (LEAD + TAIL):
        return True
    # Without a region, the places of effects depend on their whole shot.
    needs_shot = not all(alone.mask.has_region for alone in request.each)
    return needs_shot and is_quick_to_read(len(times), reader.info.width, reader.info.height)


def _part(
    request: EditRequest, start: int, end: int, later: float, offsets: Sequence[float]
) -> EditRequest:
    """Return the request of some frames, in which every sound stays where it is in the video.

    Args:
        later: seconds by which the part starts later.
        offsets: of each sound, from the start of the whole part.
    """
    changes = []
    for alone, offset in zip(request.each, offsets, strict=True):
        sound = alone.recipe.sound
        if alone.sound != SELF:  # the video's own stays with its pictures by itself
            place = {"at": "", "loudest_at": "", "offset": offset - later}
            sound = sound.model_copy(update=place)
        changes.append({"recipe": alone.recipe.model_copy(update={"sound": sound})})
    first, *others = changes
    also = tuple(
        effect.model_copy(update=change)
        for effect, change in zip(request.also, others, strict=True)
    )
    return request.model_copy(update={**first, "also": also, "start": str(start), "end": str(end)})
