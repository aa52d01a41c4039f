"""Run a planned edit: stream the frames through its passes, each over the result of the one behind it.

A *pass* is all the work for one sound in one :mod:`~soundini.editing.reach`. It has a *stem* for each thing that the sound shows,
such as a meadow and then a sea.
"""

from bisect import bisect_left
from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from itertools import accumulate, count, groupby, islice

import numpy as np

from soundini.base.memory import return_memory
from soundini.editing.depth import by_depth
from soundini.editing.passes import Pass
from soundini.editing.plan import PlannedPassage, plan_of
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.record import PARSER, Plugin, follower_versions, versions
from soundini.editing.warnings import (
    MAX_LISTED,
    UNCHANGED,
    silence_warnings,
    surprises,
    warnings_of,
)
from soundini.errors import Message, first_few
from soundini.events import EditDone, EditEvent, FrameDone, MaskMade, MasksReady
from soundini.media.difference import looks_same
from soundini.media.photograph import open_again
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.models.pack import Pack
from soundini.models.packs import with_prior
from soundini.rendering.compositing.dissolves import mix_shots
from soundini.rendering.compositing.stream import Frame, Stream
from soundini.rendering.drawing.change import loudness_correlation, mean_change_in_mask
from soundini.sampling.windows.steadiness import SeamMeter
from soundini.sampling.windows.store import Progress, WindowStore
from soundini.scene.large_parser import LargeParser
from soundini.scene.masks.objects import SUBJECT
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.objects.followed import FollowedMattes
from soundini.scene.objects.outlined import OutlinedMattes, pending_objects
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.onsets import without_attack


def run_passes(
    passes: Sequence[Pass],
    frames: Iterable[np.ndarray],
    store: WindowStore | None = None,
    numbers: Sequence[int] = (),
) -> Generator[EditEvent]:
    """Edit a stream of frames, ``uint8 [H, W, 3]``. Stop iterating to cancel.

    Args:
        store: saves finished windows, so that the edit can be resumed. It does not affect the result.
        numbers: the frames' numbers in the video, if the passes do not cover all. The others are copied.

    Yields:
        :class:`MasksReady`, then :class:`MaskMade`, :class:`FitStepDone`, :class:`StepDone` and :class:`FrameDone` as they
        come, then :class:`EditDone` with the metrics of the first pass.
    """
    first, stems = min(passes, key=lambda x: x.number), [x for pass_ in passes for x in pass_.stems]
    numbers, frames = numbers or first.cues.frames.tolist(), iter(frames)
    progress = Progress(store, sum(pass_.steps for pass_ in stems))
    seams = None
    if first.sampler and not first.painting and not first.others:
        shown = [each.window for each in first.sampler.plan if not each.is_draft]
        seams = SeamMeter(shown, first.sampler.breaks)
    changes: list[float] = []

    def measure(item: Frame | EditEvent) -> Frame | EditEvent:
        if isinstance(item, Frame):
            source, mask = item.source, item.mask
            if first.others:
                source, mask = item.seen.picture, np.ones_like(mask)
            if seams is not None:
                seams.add(len(changes), source, item.edited, mask)
            changes.append(mean_change_in_mask(source, item.edited, mask))
        return item

    *first_windows, windows = accumulate((pass_.windows for pass_ in stems), initial=0)
    size = first.region.frame_size if first.sampler is None else first.sampler.size
    yield MasksReady(len(numbers), windows, progress.total, size)

    def edited(together: Sequence[Pass]) -> Stream:
        own = [stem for pass_ in together for stem in pass_.stems]
        cues, footage = own[0].cues, own[0].footage
        is_wanted = np.any([pass_.needs_mattes for pass_ in own], 0)
        stream = _with_mattes(own[0], islice(frames, len(cues)), is_wanted)
        layers = by_depth(together)
        measured = [x.owner for x in layers if x.owner in first.stems and not x.is_overlay][-1:]
        for pass_, is_overlay in layers:
            if is_overlay:
                stream = pass_.run_overlay(stream)
            else:
                stream = pass_.run(stream, progress, first_windows[stems.index(pass_)])
                stream = map(measure, stream) if pass_ in measured else stream
        is_shown = np.any([pass_.cues.strength > 0 for pass_ in own], 0)
        return mix_shots(stream, footage, cues.frames.tolist(), is_shown)

    def copied(until: int) -> Iterator[FrameDone]:
        if until > index:
            return_memory()  # measuring a long recording, or editing, leaves much of the heap unused
        return map(FrameDone, range(index, until), frames, strict=False)

    index, is_unchanged = 0, True
    for together in _by_reach(passes):
        start = bisect_left(numbers, together[0].cues.frames[0])
        yield from copied(start)
        index = start
        for item in edited(together):
            if isinstance(item, Frame):
                is_unchanged = is_unchanged and looks_same(item.seen.picture, item.edited)
                yield FrameDone(index, item.edited, item.hidden)
                index += 1
            else:
                yield item
    yield from copied(len(numbers))
    level = first.cues.strength
    if first.scene_sampler:
        level = without_attack(level, first.cues.times)
    yield EditDone(
        len(numbers),
        progress.seconds,
        None,
        progress.losses.get(first_windows[stems.index(first)], {}),
        seams and seams.figures(),
        loudness_correlation(level, changes),
        progress.sampled,
        (UNCHANGED,) if is_unchanged else (),
        tuple(progress.sample_files),
    )


def _by_reach(passes: Sequence[Pass]) -> list[list[Pass]]:
    return [[*together] for _, together in groupby(passes, lambda pass_: pass_.footage.frames)]


def _with_mattes(first: Pass, frames: Iterable[np.ndarray], is_wanted: np.ndarray) -> Stream:
    """Yield the frames with their mattes. Tracking is slow, so each tracked frame also yields a progress event."""
    is_slow = first.steps and isinstance(first.footage.mattes, FollowedMattes | OutlinedMattes)
    done = count(1)
    for analysed in first.seen(frames, is_wanted):
        if is_slow and analysed.mattes:
            yield MaskMade(next(done), int(is_wanted.sum()), is_following=True)
        yield Frame(analysed.picture, np.empty(0), analysed.picture, analysed)


@dataclass(frozen=True, eq=False, kw_only=True)
class FileEdit:
    """A checked and planned edit of a part of a video file. Nothing is computed or written yet.

    Args:
        passes: reach by reach, one for each sound that is heard there.
        frames: the number of each frame in the video. Those that no pass covers are copied.
        times: start of each frame in seconds from the first frame, followed by the end of the last frame.
        began: time of the first frame in the video.
        spools: the temporary files that hold the masks until :meth:`close`.
        side: maximum side length in pixels if the frames are downscaled for editing, or None.
        notes: assumptions about the inputs, one line each.
        reading_seconds: wall time of reading the inputs, including object tracking.
        concealed: the seconds of the damaged frames that :meth:`sources` has met.
    """

    request: EditRequest
    pack: Pack
    info: VideoInfo
    passes: tuple[Pass, ...]
    frames: Sequence[int]
    times: tuple[Fraction, ...]
    began: Fraction
    spools: tuple[MaskSpool, ...]
    side: int | None = None
    notes: tuple[Message, ...] = ()
    reading_seconds: float = 0.0
    concealed: set[Fraction] = field(default_factory=set)

    @property
    def reaches(self) -> list[list[Pass]]:
        """The passes, grouped by the frames that they edit."""
        return _by_reach(self.passes)

    @property
    def analysed(self) -> int:
        """The number of frames that the passes cover."""
        return sum(len(together[0].cues) for together in self.reaches)

    @property
    def sounds(self) -> list[tuple[Pass, EditRequest]]:
        """Each pass with the request of its sound."""
        singles = self.request.per_sound
        return [(pass_, singles[pass_.number]) for pass_ in self.passes]

    @property
    def track(self) -> SoundTrack:
        """The analysis of the first sound, where it is first heard."""
        return min(self.passes, key=lambda pass_: pass_.number).track

    @property
    def stems(self) -> list[Pass]:
        """The stems of all passes, in the order in which their windows are numbered."""
        return [stem for pass_ in self.passes for stem in pass_.stems]

    @property
    def steps(self) -> int:
        return sum(pass_.steps for pass_ in self.stems)

    @property
    def covers_ground(self) -> bool:
        return any(pass_.covers_ground for pass_ in self.passes)

    @property
    def plugins(self) -> dict[str, Plugin]:
        effects = (effect for pass_ in self.passes for effect in pass_.cues.effects.values())
        return {e.name: Plugin(package=e.package, version=e.version) for e in effects if e.package}

    @property
    def followed(self) -> int:
        """The number of sounds for which objects, people or the ground are tracked."""
        return len(
            {
                pass_.number
                for pass_, single in self.sounds
                if single.mask.follows_objects
                or pass_.region.chosen == SUBJECT
                or pass_.recipe.effect.figures == "followed"
                or isinstance(pass_.footage.mattes, OutlinedMattes)
            }
        )

    @property
    def unfollowed(self) -> int:
        """The number of frames in which people or the ground still have to be tracked, counted once per object."""
        pending = [x for each in self.reaches for x in pending_objects(each[0].footage.mattes)]
        # Only the first object is looked up in the cache: checking the others would decode all their frames.
        return 0 if not pending or pending[0].is_stored else sum(each.frames for each in pending)

    @property
    def versions(self) -> dict[str, str]:
        """The versions of the libraries and networks that influence the output, and the device that samples."""
        parser = self.passes[0].footage.mattes.parser
        parser = LargeParser(parser) if self.request.recipe.mattes == "fine" else parser
        found = (
            versions()
            | {PARSER: parser.fingerprint}
            | (follower_versions() if self.followed else {})
        )
        if self.steps:
            from soundini.models.arithmetic import pick_dtype

            device = with_prior(self.pack).device
            dtype = pick_dtype(self.request.recipe.compute.dtype, device) or "float32"
            found |= {"device": device.type, "dtype": str(dtype).removeprefix("torch.")}
        return found

    @property
    def surprises(self) -> tuple[Message, ...]:
        """The warnings that the edit may show something other than was asked for."""
        return tuple(x for pass_ in self.passes for x in surprises(pass_, self.request))

    def plan(self, number: int) -> list[PlannedPassage]:
        """Describe what the paper's method will show in each passage of one pass."""
        return plan_of(self.passes[number])

    def plan_lines(self, number: int) -> list[str]:
        return [f"{f'{x.begin:.1f} to {x.end:.1f} s':>16}  {x}" for x in self.plan(number)]

    def warnings_of(self, number: int) -> list[Message]:
        """Return the warnings of one pass."""
        pass_ = self.passes[number]
        return [*surprises(pass_, self.request), *silence_warnings(pass_, self.passes)]

    @property
    def warnings(self) -> tuple[Message, ...]:
        return warnings_of(self.passes, self.request, self.notes)

    @property
    def damage_warnings(self) -> tuple[Message, ...]:
        """A warning of the damage in the frames that were read so far, if they have any."""
        seconds = dict.fromkeys(f"{float(time):.1f}" for time in sorted(self.concealed))
        damaged = Message(
            "{file}: is damaged at {times} s, which may show; if you have a better copy, use that",
            {"file": self.info.path, "times": first_few(seconds, MAX_LISTED)},
        )
        return (damaged,) if seconds else ()

    def sources(self, planes: str | None = None) -> Generator[VideoFrame]:
        """Read the frames of the video, with their original planes in the pixel format ``planes``."""
        numbers = self.frames
        with open_again(self.info, planes=planes, side=self.side) as reader:
            reader.concealed = self.concealed
            frames = reader.frames(numbers[0], numbers[-1] + 1)
            yield from (x for x in frames if numbers[bisect_left(numbers, x.index)] == x.index)

    def run(
        self, frames: Iterable[np.ndarray], store: WindowStore | None = None
    ) -> Generator[EditEvent]:
        """Edit the frames of :meth:`sources`, see :func:`run_passes`."""
        return run_passes(self.passes, frames, store, self.frames)

    def cut(self, chosen: Sequence[int], *, neighbours: bool = True) -> FileEdit:
        """Return the edit of a few of the frames, see :meth:`Pass.select`. Both share their masks: closing one closes both."""
        picked = list(chosen)
        began = self.times[picked[0]]
        edges = [*(self.times[i] for i in picked), self.times[picked[-1] + 1]]
        frames = [self.frames[i] for i in picked]
        rows = (np.flatnonzero(np.isin(x.cues.frames, frames)).tolist() for x in self.passes)
        pairs = zip(self.passes, rows, strict=True)
        return replace(
            self,
            passes=tuple(pass_.select(own, neighbours=neighbours) for pass_, own in pairs if own),
            frames=frames,
            times=tuple(time - began for time in edges),
            began=self.began + began,
        )

    def close(self) -> None:
        """Delete the masks on disk."""
        for spool in self.spools:
            spool.close()
