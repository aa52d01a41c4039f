"""Read the source once: its times, shots and camera. Files, arrays and the web app's player all go through here."""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import groupby, islice
from pathlib import Path

import numpy as np

from soundini.errors import MediaError, Message, Option
from soundini.media.limits import FRAMES, SOUND_SECONDS, VIDEO_SECONDS
from soundini.media.photograph import open_again
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.scene.camera import CameraPath
from soundini.scene.figures import FigureTracker
from soundini.scene.mattes import Mattes, MatteSource, matte_source
from soundini.scene.parser import weights_file
from soundini.scene.shot import ShotFootage, pack_shots, unpack_shots
from soundini.scene.stage import Stage
from soundini.scene.store import StoredClip


@dataclass(frozen=True, eq=False)
class Footage:
    """What is known of a part of a video. It holds no frames, only small copies of a few.

    Args:
        frames: their numbers in the video.
        times: second of the video at which each begins, and the end of the last.
        mattes: finds parts and figures in them.
        is_still: whether all show the same picture.
    """

    frames: range
    times: Sequence[Fraction | float]
    camera: CameraPath
    mattes: MatteSource
    is_still: bool = False

    def shot_of(self, row: int) -> ShotFootage:
        """Return the shot of a frame that is counted from the first."""
        shots = self.camera.shots
        return shots[bisect_right(shots, row, key=lambda shot: shot.first) - 1]


def moments_of(
    times: Sequence[Fraction | float] | np.ndarray,
) -> tuple[np.ndarray, tuple[float, float]]:
    """Return the second in the middle of each frame, and the seconds at which they begin and end, from :attr:`Footage.times`."""
    edges = np.array(times, float)
    return (edges[:-1] + edges[1:]) / 2, (float(edges[0]), float(edges[-1]))


@dataclass(frozen=True)
class _StoredPart:
    """The footage of a part of a file in the store, for each size at which it was read: the camera depends on that."""

    clip: StoredClip
    info: VideoInfo
    bounds: tuple[int, int | None]

    def load(self, side: int | None, mattes: MatteSource) -> Footage | None:
        if (found := self.clip.load(self._key(side))) is None:
            return None
        arrays, (frames, times, shots) = found
        camera = CameraPath.of(unpack_shots(arrays, shots), float(self.info.sample_aspect_ratio))
        return Footage(range(*frames), [Fraction(time) for time in times], camera, mattes)

    def save(self, side: int | None, footage: Footage) -> None:
        arrays, shots = pack_shots(footage.camera.shots)
        frames = footage.frames.start, footage.frames.stop
        self.clip.save(self._key(side), arrays, (frames, list(map(str, footage.times)), shots))

    def _key(self, side: int | None) -> object:
        full = max(self.info.width, self.info.height)
        limits = FRAMES.value, VIDEO_SECONDS.value, SOUND_SECONDS.value  # decoding checks them
        return replace(self.info, path=Path()), self.bounds, min(side or full, full), limits


class FootageReader:
    """Decodes a part as often as it is asked to, and measures it the first time.

    Args:
        decode: yields the frames, at least one, with at most so many pixels a side. Given rows, it yields only those.
        pixel_aspect: width of a pixel divided by its height.
        is_still: whether all frames show the same picture.
        footage: what an earlier reading found.
        stored: keeps that for other readers.
    """

    def __init__(
        self,
        decode: Callable[[int | None, range | None], Iterable[VideoFrame]],
        mattes: MatteSource,
        *,
        pixel_aspect: float = 1.0,
        is_still: bool = False,
        footage: Footage | None = None,
        stored: _StoredPart | None = None,
    ) -> None:
        self._decode = decode
        self._pixel_aspect = pixel_aspect
        self._is_still = is_still
        self._mattes = mattes
        self._stored = stored
        self.footage = footage

    @property
    def mattes(self) -> MatteSource:
        return self.footage.mattes if self.footage else self._mattes

    def recall(self, side: int | None) -> Footage | None:
        """Return what :meth:`read` would, or None if that has to decode."""
        if self.footage is None and self._stored is not None:
            self.footage = self._stored.load(side, self._mattes)
        return self.footage

    def frames(self, side: int | None) -> Iterator[VideoFrame]:
        if self.recall(side) is not None:
            yield from self._decode(side, None)
            return
        camera = CameraPath(self._pixel_aspect)
        times: list[Fraction] = []
        stop, end = 0, Fraction(0)
        for frame in self._decode(side, None):
            if times and self._is_still:
                camera.repeat()
            else:
                camera.add(frame.rgb)
            times.append(frame.time)
            stop, end = frame.index + 1, frame.time + frame.duration
            yield frame
        numbers = range(stop - len(times), stop)
        self.footage = Footage(numbers, [*times, end], camera, self._mattes, self._is_still)
        if self._stored is not None:
            self._stored.save(side, self.footage)

    def pictures(self, side: int | None, rows: range) -> Iterator[np.ndarray]:
        """Decode some of the frames, which are counted from the first."""
        return (frame.rgb for frame in self._decode(side, rows))

    def read(self, side: int | None) -> Footage:
        """Return the footage, and decode it first unless that was done."""
        if self.recall(side) is None:
            deque(self.frames(side), 0)
        assert self.footage is not None
        return self.footage


def footage_reader(
    info: VideoInfo, first: int, stop: int | None, models: str, known: Footage | None = None
) -> FootageReader:
    """Return the reader of a part of a file, with the mattes of some models. What it finds is kept in the store."""

    def decode(side: int | None, rows: range | None) -> Iterator[VideoFrame]:
        part = (first, stop) if rows is None else (first + rows.start, first + rows.stop)
        began, seconds = None, 0.0
        with open_again(info, side=side) as reader:
            for frame in reader.frames(*part):
                began = frame.time if began is None else began
                seconds = float(frame.time + frame.duration - began)
                yield frame
        if began is None:
            raise no_frame(info.path, first)
        if seconds > SOUND_SECONDS.value:
            what = Message("the part to edit lasts {seconds:.0f} s", {"seconds": seconds})
            raise SOUND_SECONDS.exceeded(info.path, what)  # a damaged file may claim that

    clip = StoredClip(info.path, weights_file(models))
    return FootageReader(
        decode,
        matte_source(models, clip),
        pixel_aspect=float(info.sample_aspect_ratio),
        is_still=info.is_photograph,
        footage=known,
        stored=None if info.is_photograph else _StoredPart(clip, info, (first, stop)),
    )


def no_frame(video: Path, start: object) -> MediaError:
    return MediaError(
        "{file} has no frame at {start}; choose an earlier {option}",
        file=video,
        start=start,
        option=Option("start"),
    )


@dataclass(frozen=True)
class Slate:
    """A frame of the video before it is looked at. It is hidden if a flash spoils it, and wanted if its mattes are."""

    number: int
    shot: int
    stage: Stage
    is_hidden: bool
    is_wanted: bool


@dataclass(frozen=True, eq=False)
class Seen:
    """A frame of the source, which no effect has touched, and the mattes of the picture between its bars."""

    picture: np.ndarray
    mattes: Mattes | None = None


def seen_along(
    footage: Footage, pictures: Iterable[np.ndarray], slates: Sequence[Slate]
) -> Iterator[Seen]:
    """Find the mattes of some frames of the footage, once for all that is done to them. A few frames are read ahead."""
    stream = iter(pictures)
    trackers: dict[int, FigureTracker] = {}
    runs = groupby(enumerate(slates), lambda t: (t[1].shot, t[1].is_wanted, t[1].number - t[0]))
    for (shot, is_wanted, _), run in runs:
        own = [slate for _, slate in run]
        frames = islice(stream, len(own))
        if not is_wanted:
            yield from map(Seen, frames)
            continue
        trackers = {shot: trackers.get(shot) or FigureTracker()}
        waiting: deque[np.ndarray] = deque()
        shown = _shown(frames, own, waiting)
        for mattes in footage.mattes.follow(shown, own[0].number, trackers[shot]):
            yield Seen(waiting.popleft(), mattes)


def _shown(
    frames: Iterable[np.ndarray], slates: Sequence[Slate], waiting: deque[np.ndarray]
) -> Iterator[np.ndarray]:
    """Yield the scene in each frame, without bars and fades. Behind a flash, things are where they were."""
    scene = None
    for frame, slate in zip(frames, slates, strict=False):
        waiting.append(frame)
        if scene is None or not slate.is_hidden:
            scene = slate.stage.unfaded(slate.stage.inside(frame))
        yield scene
