"""Find the *reach* of an edit: the frames of a long part that its sounds can change, with a margin.

Only these frames and the sound under them are analysed, and the others are copied. So time and memory follow the edit, and not
the length of the file.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import islice

from soundini.config.pointing import parse_during, parse_place
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.part import key_of
from soundini.editing.sounds import heard_spans
from soundini.effects.registry import all_effects
from soundini.errors import MediaError
from soundini.media.limits import check_part_length
from soundini.media.video import Video
from soundini.scene.footage import no_frame
from soundini.sound.track.timeline import Span

SHORT_SECONDS = 40
"""A part up to this length is analysed whole, as the web app's player does it."""
MARGIN_SECONDS = 4
"""Seconds before and after the sounds that are analysed too. An edit fades out within them."""


@dataclass(frozen=True, eq=False)
class Reach:
    """The frames of a part, and those of them that are analysed.

    Args:
        began: the second of the video at which ``part`` begins.
        times: the start of each of its frames in seconds from there, and the end of the last.
    """

    part: range
    began: Fraction
    times: tuple[Fraction, ...]
    frames: range

    @classmethod
    def whole(cls, request: EditRequest, reader: Video) -> Reach:
        """List all frames of a request's part. They are decoded only if their packets have no times."""
        _, first, stop = key_of(reader, request.start, request.end)
        began, times = None, []
        try:
            for time in islice(reader.times(), first, None if stop is None else stop + 1):
                began = time if began is None else began
                times.append(time - began)
        except MediaError:  # the frame after the part is only read for its time, and may be damaged
            if stop is None or len(times) < stop - first:
                raise
        if began is None:
            raise no_frame(request.video, request.start)
        if stop is None or len(times) <= stop - first:  # to the end of the last frame
            stated = (reader.info.duration or 0) if stop is None else 0
            times.append(max(times[-1] + 1 / reader.info.frame_rate, stated - began))
        part = range(first, first + len(times) - 1)
        return cls(part, began, tuple(times), part)

    @classmethod
    def of(cls, request: EditRequest, reader: Video, *, is_whole: bool = False) -> Reach:
        """Find the frames that an edit analyses.

        Raises:
            MediaError: the edit is too long. Only ``sound.during`` makes it shorter than its part.
        """
        whole = reach = cls.whole(request, reader)
        begin, end = whole.span
        if end - begin > SHORT_SECONDS and not (is_whole or reader.info.is_photograph):
            spans = [x for single in request.per_sound for x in whole._needed(single, reader)]
            # The warning of a time outside the part names the ends of the analysed frames.
            if all(first < end and last >= begin for first, last in spans):
                first = bisect_right(whole.times, min(spans)[0] - begin - MARGIN_SECONDS) - 1
                stop = bisect_left(whole.times, max(x for _, x in spans) - begin + MARGIN_SECONDS)
                reach = replace(whole, frames=whole.part[max(0, first) : stop])
        edited = reach if all(recipe.sound.during for recipe in request.recipes) else whole
        check_part_length(request.video, float(edited._own_times[-2] - edited._own_times[0]))
        return reach

    @property
    def edges(self) -> list[Fraction]:
        """The second of the video at which each of ``frames`` begins, and the end of the last."""
        return [self.began + time for time in self._own_times]

    @property
    def _own_times(self) -> Sequence[Fraction]:
        first = self.frames.start - self.part.start
        return self.times[first : first + len(self.frames) + 1]

    @property
    def span(self) -> Span:
        """The seconds at which ``frames`` begin and end."""
        times = self._own_times
        return float(self.began + times[0]), float(self.began + times[-1])

    def _needed(self, single: EditRequest, reader: Video) -> Iterator[Span]:
        """Yield the times in which one sound may show, and those to which its masks and its place refer."""
        recipe, mask, begin = single.recipe, single.mask, float(self.began)
        if spans := parse_during(recipe.sound.during):
            yield from spans
        else:
            lingers = max(effect.lingers for effect in all_effects().values())
            for first, last in heard_spans(single, reader, begin):
                yield first - recipe.sound.transition, last + recipe.sound.transition + lingers
        if recipe.region.track:
            yield begin, math.inf
        if mask.marked_at(0) != mask:  # a mark without a time is in the first frame
            yield begin, begin
        for point in parse_place(recipe.effect.place):
            row = 0 if point.moment is None else point.frame_in(self.part, self.edges)
            time = float(self.began + self.times[row]) if row >= 0 else -math.inf
            yield time, time
