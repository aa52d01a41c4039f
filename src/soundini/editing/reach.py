"""Find the *reaches* of an edit: the runs of frames of a long part that its sounds can change, each with a margin.

Only these frames and the sound under them are analysed, and the others are copied. So memory follows the edit, and not the length
of the file. A sound gets a pass in each reach in which it is heard.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import islice

from soundini.config.pointing import parse_during, parse_place
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.part import key_of
from soundini.editing.sounds import LoadedSound, heard_spans, load_sounds
from soundini.effects.registry import all_effects
from soundini.errors import MediaError
from soundini.media.limits import check_part_length
from soundini.media.video import Video
from soundini.scene.footage import no_frame
from soundini.sound.track.timeline import Span

SHORT_SECONDS = 40
"""A part up to this length is analysed whole, as the web app's player does it. So is a gap between two sounds."""
MARGIN_SECONDS = 4
"""Seconds before and after the sounds that are analysed too. An edit fades out within them."""


@dataclass(frozen=True, eq=False)
class Reach:
    """The frames of a part, and a run of them that is analysed.

    Args:
        began: the second of the video at which ``part`` begins.
        times: the start of each of its frames in seconds from there, and the end of the last.
        sounds: the numbers of the sounds that are heard in ``frames``.
    """

    part: range
    began: Fraction
    times: tuple[Fraction, ...]
    frames: range
    sounds: frozenset[int]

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
        return cls(part, began, tuple(times), part, frozenset(range(len(request.recipes))))

    @classmethod
    def of(cls, request: EditRequest, reader: Video, *, is_whole: bool = False) -> list[Reach]:
        """Find the reaches of an edit, in order.

        Raises:
            MediaError: the edit is too long. Only ``sound.during`` makes it shorter than its part.
        """
        whole = cls.whole(request, reader)
        reaches, (begin, end) = [whole], whole.span
        if end - begin > SHORT_SECONDS and not (is_whole or reader.info.is_photograph):
            singles = enumerate(request.per_sound)
            spans = sorted((*x, n) for n, single in singles for x in whole._needed(single, reader))
            # The warning of a time outside the part is made from the analysed frames.
            if all(first < end and last >= begin for first, last, _ in spans):
                reaches = []
                for first, last, number in spans:
                    start = bisect_right(whole.times, first - begin - MARGIN_SECONDS) - 1
                    stop = bisect_left(whole.times, last - begin + MARGIN_SECONDS)
                    frames = whole.part[max(0, start) : stop]
                    reaches.append(replace(whole, frames=frames, sounds=frozenset([number])))
                    if len(reaches) > 1 and first < reaches[-2].span[1] + SHORT_SECONDS:
                        reaches[-2:] = [joined(reaches[-2:])]
        edited = reaches if all(recipe.sound.during for recipe in request.recipes) else [whole]
        check_part_length(
            request.video, float(sum(x._own_times[-2] - x._own_times[0] for x in edited))
        )
        return reaches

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

    def _needed(self, single: EditRequest, reader: Video) -> list[Span]:
        """Return the times in which one sound may show. The camera must be followed to them from the moment of its place."""
        recipe, config = single.recipe, single.recipe.sound
        lingers = max(effect.lingers for effect in all_effects().values())
        spans = parse_during(config.during) or [
            (first - config.transition, last + config.transition + lingers)
            for first, last in heard_spans(single, reader, float(self.began))
        ]
        points = parse_place(recipe.effect.place)
        rows = (0 if x.moment is None else x.frame_in(self.part, self.edges) for x in points)
        times = [float(self.began + self.times[row]) if row >= 0 else -math.inf for row in rows]
        return [(min(*times, *min(spans)), max(*times, *map(max, spans)))] if times else [*spans]


def joined(reaches: Sequence[Reach]) -> Reach:
    """Merge reaches, which are in order, into one that also covers the gaps between them."""
    frames = range(reaches[0].frames.start, max(x.frames.stop for x in reaches))
    return replace(
        reaches[0], frames=frames, sounds=frozenset().union(*(x.sounds for x in reaches))
    )


def load_reaches(
    request: EditRequest, reader: Video, reaches: Sequence[Reach]
) -> list[LoadedSound]:
    """Load the sounds of each reach. If one of them is silent there, which a pass cannot be, the reaches are joined."""
    loaded = []
    for reach in reaches:
        for number in sorted(reach.sounds):
            sound = load_sounds(request.per_sound[number], reader, float(reach.began), reach.span)
            placed = filter(None, (sound.placed, sound.driver))
            if len(reaches) > 1 and any(x.along([], reach.span).is_silent for x in placed):
                return load_reaches(request, reader, [joined(reaches)])
            loaded.append(replace(sound, number=number, frames=reach.frames))
    return loaded
