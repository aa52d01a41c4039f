"""Read the source once for its times, shots and camera, and give its frames their mattes as they pass.

Files, arrays and the web app's player all go through here. The *footage* is the analysis of a part of a video. A *row* is the
index of a frame within that part. The *store* is the cache on disk.
"""

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import accumulate, chain, count, groupby, islice, pairwise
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
from soundini.scene.shot import CLEAR_OPACITY, ShotFootage, pack_shots, unpack_shots
from soundini.scene.stage import AS_FILMED, FAINTEST, Stage

_SHORT_CLIP_SECONDS = 5.0
"""A clip up to this length is analysed as a whole, so that a fire stays where it is when its sound is moved in time."""


@dataclass(frozen=True, eq=False)
class Footage:
    """The analysis of a part of a video. It holds no frames, only small copies of a few.

    Args:
        frames: the numbers of the frames in the video.
        times: the second of the video at which each frame begins, and the end of the last.
        mattes: finds the parts and figures in the frames.
        is_still: whether all frames are the same, as for a photograph.
        video: the file, if the store keeps what is found in it.
    """

    frames: range
    times: Sequence[Fraction | float]
    camera: CameraPath
    mattes: MatteSource
    is_still: bool = False
    video: Path | None = None

    def shot_of(self, row: int) -> ShotFootage:
        shots = self.camera.shots
        return shots[bisect_right(shots, row, key=lambda shot: shot.first) - 1]

    def locate(self, row: int) -> tuple[ShotFootage, int]:
        """Return the shot of a row, and the frame's number in that shot. A still has only frame 0."""
        shot = self.shot_of(row)
        return shot, 0 if self.is_still else row - shot.first

    def rows_of(self, shot: ShotFootage) -> range:
        """Return the rows of a shot. A still has only one."""
        return range(shot.first, shot.first + (1 if self.is_still else len(shot)))

    def slates(self) -> Iterator[FrameInfo]:
        numbers = iter(self.frames)
        for index, shot in enumerate(self.camera.shots):
            for frame, is_hidden in enumerate(shot.is_hidden.tolist()):
                is_wanted = bool(shot.is_edited[frame])
                yield FrameInfo(next(numbers), index, shot.stage(frame), is_hidden, is_wanted)

    @property
    def is_edited(self) -> np.ndarray:
        return np.concatenate([shot.is_edited for shot in self.camera.shots])

    def only_where(self, is_edited: np.ndarray) -> Footage:
        """Return the footage for an edit of some frames. Only these are followed, and decide how a long clip is framed."""
        if self.is_still or is_edited.all() or not is_edited.any():
            return self
        is_short = self.times[-1] - self.times[0] <= _SHORT_CLIP_SECONDS
        flags = np.split(is_edited, self.camera.cuts)
        shots = zip(self.camera.shots, flags, strict=True)
        return self._with([shot.only_where(rows, keeps_copies=is_short) for shot, rows in shots])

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
    """Keeps the footage of a part of a file in the store. The result depends on the size at which the frames were read."""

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
    """Decodes a part of a video as often as it is asked to, and analyses it the first time.

    Args:
        decode: given the largest side in pixels and some rows, or None for all, yields at least one frame.
        pixel_aspect: width of a pixel divided by its height.
        is_still: whether all frames show the same image.
        footage: what an earlier reading found.
        stored: keeps the footage for other readers.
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
        """Return the footage if it is known or stored, and otherwise None."""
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
        return (frame.rgb for frame in self._decode(side, rows))

    def scenes(self, side: int | None, rows: range) -> Iterator[np.ndarray]:
        """Decode some frames for tracking, with their fades undone and their flashes replaced."""
        slates = islice(self.read(side).slates(), rows.start, None)
        return _clear_frames(zip(slates, self.pictures(side, rows), strict=False))

    def read(self, side: int | None) -> Footage:
        """Return the footage. Unless it is known or stored, this decodes all frames."""
        if self.recall(side) is None:
            deque(self.frames(side), 0)
        assert self.footage is not None
        return self.footage


def footage_reader(
    info: VideoInfo, first: int, stop: int | None, models: str, known: Footage | None = None
) -> FootageReader:
    """Return the reader of a part of a file, which parses with the given pack of models and uses the store."""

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
class FrameInfo:
    """What is known of a frame before its pixels are analysed.

    Args:
        is_hidden: whether a flash or a dissolve hides the scene.
        is_wanted: whether its mattes are needed.
    """

    number: int
    shot: int = 0
    stage: Stage = AS_FILMED
    is_hidden: bool = False
    is_wanted: bool = True


@dataclass(frozen=True, eq=False)
class Seen:
    """An unedited frame, and the mattes of the image between its bars."""

    picture: np.ndarray
    mattes: Mattes | None = None
    stage: Stage = AS_FILMED

    def layers(self) -> Layers:
        """Enlarge the mattes to the image between the bars. They are too large to keep with every frame."""
        assert self.mattes is not None
        scene = self.stage.unfaded(self.stage.inside(self.picture))
        return self.mattes.layers(np.multiply(scene, np.float32(1 / 255)))

    def in_frame(self, matte: np.ndarray) -> np.ndarray:
        """Return a matte of any size in the pixels of the frame. It is 0 in the bars."""
        height, width = self.stage.inside(self.picture).shape[:2]
        nothing = np.zeros(self.picture.shape[:2], np.float32)
        return self.stage.framed(shrink(matte, (width, height)), nothing)


def seen_along(
    source: MatteSource, images: Iterable[np.ndarray], slates: Iterable[FrameInfo] | None = None
) -> Iterator[Seen]:
    """Give frames their mattes, shot by shot: parse, propagate, fit the outlines, and steady them. A few are read ahead.

    Args:
        slates: by default the frames are one shot, without bars.
    """
    frames = zip(map(FrameInfo, count()) if slates is None else slates, images, strict=False)
    trackers: dict[int, FigureTracker] = {}
    for (shot, is_wanted, _), numbered in groupby(enumerate(frames), _run_key):
        run = (frame for _, frame in numbered)
        if is_wanted:
            trackers = {shot: trackers.get(shot) or FigureTracker()}
            yield from _steady_outlines(_mend_fades(_parse_run(source, run, trackers[shot])))
        else:
            yield from (Seen(image, None, slate.stage) for slate, image in run)


def seen_roughly(footage: Footage) -> Iterator[Seen]:
    """Yield for each frame the nearest small copy of its shot, with rough mattes. No frame is decoded."""
    for shot in footage.camera.shots:
        views, seen = np.array(shot.views), {}
        for frame in range(len(shot)):
            view = int(views[np.abs(views - frame).argmin()])
            if view not in seen:
                mattes = Mattes(footage.mattes.parts(shot.picture(view)))
                seen = {view: Seen(shot.copy(view), mattes, shot.stage(view))}
            yield seen[view]


def _run_key(frame: tuple[int, tuple[FrameInfo, np.ndarray]]) -> tuple[int, bool, int]:
    """Return a key that is the same for consecutive frames whose mattes are found together."""
    row, (slate, _) = frame
    return slate.shot, slate.is_wanted, slate.number - row


def _clear_frames(frames: Iterable[tuple[FrameInfo, np.ndarray]]) -> Iterator[np.ndarray]:
    """Yield each frame without its fade. A hidden frame is replaced by the last clear one of its shot, or the next."""
    for _, shot in groupby(frames, lambda frame: frame[0].shot):
        scene, leading = None, []
        for slate, image in shot:
            if not slate.is_hidden:
                scene = slate.stage.unfaded(image)
            if scene is None:
                leading.append(slate.stage.unfaded(image))
            else:
                yield from [scene] * (len(leading) + 1)
                leading.clear()
        yield from leading


class _ParsedFrame(NamedTuple):
    picture: np.ndarray
    stage: Stage
    mattes: Mattes
    outlines: FittedOutlines

    def lend_scenery(self, faint: _ParsedFrame) -> _ParsedFrame:
        """Return a faint neighbouring frame with the scenery of this frame."""
        images = faint.outlines.picture, self.outlines.picture
        mattes = faint.mattes.with_scenery_of(self.mattes, *images)
        outlines = replace(faint.outlines, probabilities=mattes.parts)
        return faint._replace(mattes=mattes, outlines=outlines)


def _parse_run(
    source: MatteSource, frames: Iterator[tuple[FrameInfo, np.ndarray]], tracker: FigureTracker
) -> Iterator[_ParsedFrame]:
    """Parse consecutive frames of one shot. The source reads ahead, so the frames wait in queues for their mattes."""
    waiting: deque[tuple[FrameInfo, np.ndarray]] = deque()
    scenes: deque[np.ndarray] = deque()

    def read() -> Iterator[np.ndarray]:
        noted = (waiting.append(frame) or frame for frame in chain([first], frames))
        for scene in _clear_frames(noted):
            scenes.append(waiting[-1][0].stage.inside(scene))
            yield scenes[-1]

    first = next(frames)
    for mattes in source.follow(read(), first[0].number, tracker):
        slate, image = waiting.popleft()
        outlines = FittedOutlines(mattes.parts, scenes.popleft(), mattes.figures or ())
        yield _ParsedFrame(image, slate.stage, mattes, outlines)


def _mend_fades(frames: Iterable[_ParsedFrame]) -> Iterator[_ParsedFrame]:
    """Carry the scenery from the clear end of a fade to its faint frames, whose textures compression has erased."""
    rising: list[_ParsedFrame] = []

    def release() -> list[_ParsedFrame]:
        mended = list(accumulate(reversed(rising), _ParsedFrame.lend_scenery))
        rising.clear()
        return mended[::-1]

    before = None
    for frame in frames:
        is_faint = FAINTEST <= frame.stage.shown < CLEAR_OPACITY
        if is_faint and before and frame.stage.shown < before.stage.shown:
            yield from release()
            yield (before := before.lend_scenery(frame))
        else:
            rising.append(before := frame)
            if not is_faint or len(rising) > READ_AHEAD:
                yield from release()
    yield from release()


def _steady_outlines(frames: Iterable[_ParsedFrame]) -> Iterator[Seen]:
    previous = None
    for frame, following in pairwise(chain(frames, [None])):
        assert frame is not None
        neighbours = []
        if previous and frame.mattes.flow is not None:
            neighbours.append((previous, frame.mattes.flow))
        if following and following.mattes.flow is not None:
            neighbours.append((following.outlines, inverse_flow(following.mattes.flow)))
        outlines = SteadyOutlines(frame.outlines, neighbours)
        yield Seen(frame.picture, replace(frame.mattes, outlines=outlines), frame.stage)
        previous = frame.outlines
