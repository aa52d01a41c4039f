"""Choose the short parts of a long video that a preview needs."""

from __future__ import annotations

from itertools import islice, pairwise

import numpy as np

from soundini.editing.inputs import load_sounds
from soundini.editing.methods import preview_recipe
from soundini.media.video import Video
from soundini.request.edit import SELF, EditRequest
from soundini.request.part import is_quick_to_read, part_bounds
from soundini.soundtrack.align import align_strength

LEAD = 3.0
"""Seconds that are read before a frame, for what moves on or dies away."""
TAIL = 0.5
"""Seconds that are read after it."""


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
        began = times[0]
        middles = [(a + b) / 2 - began for a, b in pairwise(times)]
        strength = np.zeros(len(middles), np.float32)
        offsets = []
        for alone in request.each:
            sound, driver = load_sounds(alone, reader, first, stop)
            heard = driver or sound
            seconds = times[-1] - began
            _, levels = align_strength(heard.sound, middles, seconds, heard.config, heard.began)
            strength = np.maximum(strength, levels)
            offsets.append(sound.config.offset)
    parts = []
    for stretch in np.array_split(np.arange(len(middles)), count):
        loudest = int(stretch[strength[stretch].argmax()])
        moment = times[loudest]
        start = int(np.searchsorted(times, moment - LEAD))
        end = min(int(np.searchsorted(times, moment + TAIL)) + 1, len(middles))
        parts.append(_part(request, first + start, first + end, times[start] - began, offsets))
    return parts


def _is_read_whole(request: EditRequest, reader: Video, times: list[float], count: int) -> bool:
    if any(alone.recipe.region.track for alone in request.each):
        return True
    if len(times) < 2 or times[-1] - times[0] < 2 * count * (LEAD + TAIL):
        return True
    # Without a region, the places of effects depend on their whole shot.
    needs_shot = not all(alone.mask.has_region for alone in request.each)
    return needs_shot and is_quick_to_read(len(times), reader.info.width, reader.info.height)


def _part(
    request: EditRequest, start: int, end: int, later: float, offsets: list[float]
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
