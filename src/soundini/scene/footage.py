"""Read the source once: its times, shots and camera. Files, arrays and the web app's player all go through here."""

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import accumulate, chain, count, groupby, islice
from pathlib import Path
from typing import NamedTuple

import numpy as np

from soundini.base.optical_flow import inverse_flow
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.errors import MediaError, Message, Option
from soundini.media.limits import FRAMES, SOUND_SECONDS, VIDEO_SECONDS
from soundini.media.photograph import open_again
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.scene.camera import CameraPath
from soundini.scene.figures import FigureTracker
from soundini.scene.layers import Layers
from soundini.scene.mattes import READ_AHEAD, Mattes, MatteSource, matte_source
from soundini.scene.outlines import FittedOutlines, SteadyOutlines
from soundini.scene.shot import CLEAR, ShotFootage, pack_shots, unpack_shots
from soundini.scene.stage import AS_FILMED, FAINTEST, Stage

SHORT_CLIP = 5.0
"""Seconds up to which a clip is framed and surveyed as a whole, so that a site stays where it is when its sound is moved."""


@dataclass(frozen=True, eq=False)
class Footage:
    """What is known of a part of a video. It holds no frames, only small copies of a few.

    Args:
        frames: their numbers in the video.
        times: second of the video at which each begins, and the end of the last.
        mattes: finds parts and figures in them.
        is_still: whether all show the same picture.
        video: the file, if the store keeps what is found in it.
    """

    frames: range
    times: Sequence[Fraction | float]
    camera: CameraPath
    mattes: MatteSource
    is_still: bool = False
    video: Path | None = None

    def shot_of(self, row: int) -> ShotFootage:
        """Return the shot of a frame that is counted from the first."""
        shots = self.camera.shots
        return shots[bisect_right(shots, row, key=lambda shot: shot.first) - 1]

    def slates(self) -> Iterator[Slate]:
        numbers = iter(self.frames)
        for index, shot in enumerate(self.camera.shots):
            for frame, is_hidden in enumerate(shot.is_hidden.tolist()):
                is_wanted = bool(shot.is_edited[frame])
                yield Slate(next(numbers), index, shot.stage(frame), is_hidden, is_wanted)

    @property
    def is_edited(self) -> np.ndarray:
        return np.concatenate([shot.is_edited for shot in self.camera.shots])

    def only_where(self, is_edited: np.ndarray) -> Footage:
        """Return the footage of an edit of some frames. Only those are followed, and decide how a long clip is framed."""
        if self.is_still or is_edited.all() or not is_edited.any():
            return self
        is_short = self.times[-1] - self.times[0] <= SHORT_CLIP
        own = ((x, is_edited[x.first : x.first + len(x)]) for x in self.camera.shots)
        return self._with([shot.only_where(rows, keeps_copies=is_short) for shot, rows in own])

    def in_pieces(self) -> Footage:
        """Return the footage with a cut wherever an edit begins or ends."""
        return self._with([piece for shot in self.camera.shots for piece in shot.pieces()])

    def _with(self, shots: list[ShotFootage]) -> Footage:
        return replace(self, camera=CameraPath.of(shots, self.camera.pixel_aspect))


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
        times = [Fraction(time) for time in times]
        return Footage(range(*frames), times, camera, mattes, video=self.info.path)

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
        video = self._stored and self._stored.info.path
        self.footage = Footage(numbers, [*times, end], camera, self._mattes, self._is_still, video)
        if self._stored is not None:
            self._stored.save(side, self.footage)

    def pictures(self, side: int | None, rows: range) -> Iterator[np.ndarray]:
        """Decode some of the frames, which are counted from the first."""
        return (frame.rgb for frame in self._decode(side, rows))

    def scenes(self, side: int | None, rows: range) -> Iterator[np.ndarray]:
        """Decode some frames to follow something through them: without their fades and flashes."""
        slates = islice(self.read(side).slates(), rows.start, None)
        return _unspoilt(zip(slates, self.pictures(side, rows), strict=False))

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

    mattes = matte_source(models, info.path)
    clip = StoredClip(info.path, mattes.parser.fingerprint)
    return FootageReader(
        decode,
        mattes,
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
    """A frame of the video before it is looked at. It is hidden if something spoils it, and wanted if its mattes are."""

    number: int
    shot: int = 0
    stage: Stage = AS_FILMED
    is_hidden: bool = False
    is_wanted: bool = True


@dataclass(frozen=True, eq=False)
class Seen:
    """A frame of the source, which no effect has touched, and the mattes of the picture between its bars."""

    picture: np.ndarray
    mattes: Mattes | None = None
    stage: Stage = AS_FILMED

    def layers(self) -> Layers:
        """Enlarge the mattes to the picture between the bars. They are too large to keep with every frame."""
        assert self.mattes is not None
        scene = self.stage.unfaded(self.stage.inside(self.picture))
        return self.mattes.layers(np.multiply(scene, np.float32(1 / 255)))

    def in_frame(self, matte: np.ndarray) -> np.ndarray:
        """Return a matte of any size in the pixels of the frame. It is 0 in the bars."""
        height, width = self.stage.inside(self.picture).shape[:2]
        nothing = np.zeros(self.picture.shape[:2], np.float32)
        return self.stage.framed(shrink(matte, (width, height)), nothing)


def seen_along(
    source: MatteSource, pictures: Iterable[np.ndarray], slates: Iterable[Slate] | None = None
) -> Iterator[Seen]:
    """Give frames their mattes, shot by shot: parse, propagate, fit the outlines, and steady them. A few are read ahead.

    Args:
        slates: by default the pictures are one shot, without bars.
    """
    frames = zip(map(Slate, count()) if slates is None else slates, pictures, strict=False)
    trackers: dict[int, FigureTracker] = {}
    for (shot, is_wanted, _), run in groupby(enumerate(frames), _run_of):
        own = (frame for _, frame in run)
        if is_wanted:
            trackers = {shot: trackers.get(shot) or FigureTracker()}
            yield from _steadied(_through_fades(_parsed(source, own, trackers[shot])))
        else:
            yield from (Seen(picture, None, slate.stage) for slate, picture in own)


def seen_roughly(footage: Footage) -> Iterator[Seen]:
    """Yield for each frame the nearest of the small copies by which its shot is framed, with rough mattes. No frame is read."""
    for shot in footage.camera.shots:
        views, seen = np.array(shot.views), {}
        for frame in range(len(shot)):
            view = int(views[np.abs(views - frame).argmin()])
            if view not in seen:
                mattes = Mattes(footage.mattes.parts(shot.picture(view)))
                seen = {view: Seen(shot.copy(view), mattes, shot.stage(view))}
            yield seen[view]


def _run_of(frame: tuple[int, tuple[Slate, np.ndarray]]) -> tuple[int, bool, int]:
    """Return what successive frames share if their mattes are found together."""
    row, (slate, _) = frame
    return slate.shot, slate.is_wanted, slate.number - row


def _unspoilt(frames: Iterable[tuple[Slate, np.ndarray]]) -> Iterator[np.ndarray]:
    """Yield each frame without its fade. For a hidden one, yield the clear one before it in its shot, or else the one after."""
    for _, shot in groupby(frames, lambda frame: frame[0].shot):
        scene, leading = None, []
        for slate, picture in shot:
            if not slate.is_hidden:
                scene = slate.stage.unfaded(picture)
            if scene is None:
                leading.append(slate.stage.unfaded(picture))
            else:
                yield from [scene] * (len(leading) + 1)
                leading.clear()
        yield from leading


class _Parsed(NamedTuple):
    picture: np.ndarray
    stage: Stage
    mattes: Mattes
    outlines: FittedOutlines

    def lend_scenery(self, faint: _Parsed) -> _Parsed:
        """Return a neighbouring frame with the scenery of this one."""
        mattes = faint.mattes.with_scenery(
            faint.outlines.picture, self.mattes, self.outlines.picture
        )
        outlines = replace(faint.outlines, probabilities=mattes.parts)
        return faint._replace(mattes=mattes, outlines=outlines)


def _parsed(
    source: MatteSource, frames: Iterator[tuple[Slate, np.ndarray]], tracker: FigureTracker
) -> Iterator[_Parsed]:
    waiting: deque[tuple[Slate, np.ndarray]] = deque()
    scenes: deque[np.ndarray] = deque()

    def read() -> Iterator[np.ndarray]:
        for scene in _unspoilt(waiting.append(frame) or frame for frame in chain([first], frames)):
            scenes.append(waiting[-1][0].stage.inside(scene))
            yield scenes[-1]

    first = next(frames)
    for mattes in source.follow(read(), first[0].number, tracker):
        slate, picture = waiting.popleft()
        outlines = FittedOutlines(mattes.parts, scenes.popleft(), mattes.figures or ())
        yield _Parsed(picture, slate.stage, mattes, outlines)


def _through_fades(frames: Iterable[_Parsed]) -> Iterator[_Parsed]:
    """Carry the scenery from the clear end of a fade to its faint frames, whose textures compression has erased."""
    rising: list[_Parsed] = []

    def release() -> list[_Parsed]:
        mended = list(accumulate(reversed(rising), _Parsed.lend_scenery))
        rising.clear()
        return mended[::-1]

    before = None
    for frame in frames:
        is_faint = FAINTEST <= frame.stage.shown < CLEAR
        if is_faint and before and frame.stage.shown < before.stage.shown:
            yield from release()
            yield (before := before.lend_scenery(frame))
        else:
            rising.append(before := frame)
            if not is_faint or len(rising) > READ_AHEAD:
                yield from release()
    yield from release()


def _steadied(frames: Iterator[_Parsed]) -> Iterator[Seen]:
    before = None
    now = next(frames, None)
    while now is not None:
        after = next(frames, None)
        neighbours = []
        if before and now.mattes.flow is not None:
            neighbours.append((before, now.mattes.flow))
        if after and after.mattes.flow is not None:
            neighbours.append((after.outlines, inverse_flow(after.mattes.flow)))
        outlines = SteadyOutlines(now.outlines, neighbours)
        yield Seen(now.picture, replace(now.mattes, outlines=outlines), now.stage)
        before, now = now.outlines, after
