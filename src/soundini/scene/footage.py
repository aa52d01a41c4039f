"""Analyse the source video once for its timestamps, shots and camera motion, and compute mattes for its frames as they stream.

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
from soundini.errors import MediaError, Option
from soundini.media.limits import FRAMES, SOUND_SECONDS, VIDEO_SECONDS, check_part_length
from soundini.media.photograph import open_again
from soundini.media.video import VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.scene.camera import CameraPath
from soundini.scene.figures import FigureTracker
from soundini.scene.layers import Layers
from soundini.scene.mattes import READ_AHEAD, Mattes, MatteSource, matte_source
from soundini.scene.outlines import FittedOutlines, SteadyOutlines
from soundini.scene.shot import CLEAR_OPACITY, ShotFootage, pack_shots, unpack_shots
from soundini.scene.stage import AS_FILMED, MIN_VISIBLE_OPACITY, Stage
from soundini.scene.wipes import Edge

_SHORT_CLIP_SECONDS = 5.0
"""A clip up to this length is analysed as a whole, so that a fire stays where it is when its sound is moved in time."""


@dataclass(frozen=True, eq=False)
class Footage:
    """The analysis of a part of a video. It holds no frames, only small copies of a few.

    Args:
        frames: the numbers of the frames in the video.
        times: the second of the video at which each frame begins, and the end of the last.
        mattes: the source of the frames' mattes (sky, ground, people and so on).
        is_still: whether all frames are the same, as for a photograph.
        video: the file, if its analysis is cached in the store.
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

    def edge_at(self, number: int) -> Edge | None:
        """Return :meth:`ShotFootage.edge` for a frame of the video."""
        shot, frame = self.locate(number - self.frames.start)
        return shot.edge(frame)

    def rows_of(self, shot: ShotFootage) -> range:
        """Return the rows of a shot. A still has only one."""
        return range(shot.first, shot.first + (1 if self.is_still else len(shot)))

    def frame_infos(self) -> Iterator[FrameInfo]:
        """Yield the :class:`FrameInfo` of each frame."""
        numbers = iter(self.frames)
        for index, shot in enumerate(self.camera.shots):
            for frame, is_hidden in enumerate(shot.is_hidden.tolist()):
                is_wanted = bool(shot.is_edited[frame])
                yield FrameInfo(
                    next(numbers), index, shot.stage(frame), is_hidden, is_wanted, shot.edge(frame)
                )

    @property
    def is_edited(self) -> np.ndarray:
        return np.concatenate([shot.is_edited for shot in self.camera.shots])

    def only_where(self, is_edited: np.ndarray) -> Footage:
        """Restrict the footage to the edited frames. Only those are tracked and, in a long clip, used to classify its shots."""
        if self.is_still or is_edited.all() or not is_edited.any():
            return self
        is_short = self.times[-1] - self.times[0] <= _SHORT_CLIP_SECONDS
        flags = np.split(is_edited, self.camera.cuts)
        shots = zip(self.camera.shots, flags, strict=True)
        return self.with_shots(
            [shot.only_where(rows, keeps_copies=is_short) for shot, rows in shots]
        )

    def in_pieces(self) -> Footage:
        """Return the footage with a cut wherever an edit begins or ends."""
        return self.with_shots([piece for shot in self.camera.shots for piece in shot.pieces()])

    def with_shots(self, shots: list[ShotFootage]) -> Footage:
        return replace(self, camera=CameraPath.of(shots, self.camera.pixel_aspect))


def frame_midpoints(
    times: Sequence[Fraction | float] | np.ndarray,
) -> tuple[np.ndarray, tuple[float, float]]:
    """Given :attr:`Footage.times`, return the midpoint of each frame, and the start and end of them all, in seconds."""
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
    """Decodes a part of a video any number of times, and analyses it on the first pass.

    Args:
        decode: takes the maximum side in pixels and a range of rows (None for all), and yields at least one frame.
        pixel_aspect: width of a pixel divided by its height.
        is_still: whether all frames show the same image.
        footage: the result of an earlier analysis, if there is one.
        stored: caches the footage for other readers.
        video: the file that is decoded, if there is one.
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
        video: Path | None = None,
    ) -> None:
        self._decode = decode
        self._pixel_aspect = pixel_aspect
        self._is_still = is_still
        self._mattes = mattes
        self._stored = stored
        self.footage = footage
        self.video = video

    @property
    def mattes(self) -> MatteSource:
        return self.footage.mattes if self.footage else self._mattes

    def recall(self, side: int | None) -> Footage | None:
        """Return the footage from memory or from the store, or None if it has not been analysed yet."""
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
        frame_infos = islice(self.read(side).frame_infos(), rows.start, None)
        return _clear_frames(zip(frame_infos, self.pictures(side, rows), strict=False))

    def read(self, side: int | None) -> Footage:
        """Return the footage. Unless it is cached, this decodes all frames."""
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
        check_part_length(info.path, seconds)  # a damaged file's last frame may claim any length

    mattes = matte_source(models, info.path)
    clip = StoredClip(info.path, mattes.parser.fingerprint)
    return FootageReader(
        decode,
        mattes,
        pixel_aspect=float(info.sample_aspect_ratio),
        is_still=info.is_photograph,
        footage=known,
        stored=None if info.is_photograph else _StoredPart(clip, info, (first, stop)),
        video=info.path,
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
        edge: where its own shot shows, in a dissolve or a wipe.
    """

    number: int
    shot: int = 0
    stage: Stage = AS_FILMED
    is_hidden: bool = False
    is_wanted: bool = True
    edge: Edge | None = None


@dataclass(frozen=True, eq=False)
class Seen:
    """An unedited frame together with its mattes. The mattes cover only the image between the letterbox bars."""

    picture: np.ndarray
    mattes: Mattes | None = None
    stage: Stage = AS_FILMED

    def layers(self) -> Layers:
        """Enlarge the mattes to the image between the bars. They are too large to keep with every frame."""
        assert self.mattes is not None
        scene = self.stage.unfaded(self.stage.inside(self.picture))
        return self.mattes.layers(np.multiply(scene, np.float32(1 / 255)))

    def in_frame(self, matte: np.ndarray) -> np.ndarray:
        """Resize a matte of any size to the frame, with 0 in the bars."""
        height, width = self.stage.inside(self.picture).shape[:2]
        nothing = np.zeros(self.picture.shape[:2], np.float32)
        return self.stage.framed(shrink(matte, (width, height)), nothing)


def attach_mattes(
    source: MatteSource,
    images: Iterable[np.ndarray],
    frame_infos: Iterable[FrameInfo] | None = None,
) -> Iterator[Seen]:
    """Pair each frame with its mattes, shot by shot: parse, propagate, fit and smooth the outlines. A few frames are read ahead.

    Args:
        frame_infos: the :class:`FrameInfo` of each frame. By default the frames form one shot, without bars.
    """
    frames = zip(
        map(FrameInfo, count()) if frame_infos is None else frame_infos, images, strict=False
    )
    trackers: dict[int, FigureTracker] = {}
    for (shot, is_wanted, _), numbered in groupby(enumerate(frames), _run_key):
        run = (frame for _, frame in numbered)
        if is_wanted:
            trackers = {shot: trackers.get(shot) or FigureTracker()}
            yield from _steady_outlines(_repair_fades(_parse_run(source, run, trackers[shot])))
        else:
            yield from (Seen(image, None, frame_info.stage) for frame_info, image in run)


def coarse_stand_ins(footage: Footage) -> Iterator[Seen]:
    """Yield a cheap stand-in for each frame: the nearest small copy of its shot, with coarse mattes. No frame is decoded."""
    for shot in footage.camera.shots:
        views, cached = np.array(shot.views), {}
        for frame in range(len(shot)):
            view = int(views[np.abs(views - frame).argmin()])
            if view not in cached:
                mattes = Mattes(footage.mattes.parts(shot.picture(view)))
                cached = {view: Seen(shot.copy(view), mattes, shot.stage(view))}
            yield cached[view]


def _run_key(frame: tuple[int, tuple[FrameInfo, np.ndarray]]) -> tuple[int, bool, int]:
    """Return a key that is the same for consecutive frames whose mattes are found together."""
    row, (frame_info, _) = frame
    return frame_info.shot, frame_info.is_wanted, frame_info.number - row


def _clear_frames(frames: Iterable[tuple[FrameInfo, np.ndarray]]) -> Iterator[np.ndarray]:
    """Yield each frame without its fade. What is hidden comes from the frame before in its shot, or else from the next."""

    def cleared(scene: np.ndarray, frame: tuple[FrameInfo, np.ndarray]) -> np.ndarray:
        frame_info, image = frame
        if not frame_info.is_hidden:
            return frame_info.stage.unfaded(image)
        if frame_info.edge is None:
            return scene
        return np.where(frame_info.edge.weights(image.shape)[..., None] < 1, scene, image)

    for _, shot in groupby(frames, lambda frame: frame[0].shot):
        scene, leading = None, []
        for frame in shot:
            if scene is None and frame[0].is_hidden:
                leading.append(frame)
                continue
            scene = cleared(frame[1] if scene is None else scene, frame)
            yield from [*accumulate(leading[::-1], cleared, initial=scene)][::-1]
            leading.clear()
        yield from (frame_info.stage.unfaded(image) for frame_info, image in leading)


class _ParsedFrame(NamedTuple):
    picture: np.ndarray
    stage: Stage
    mattes: Mattes
    outlines: FittedOutlines

    def copy_background_to(self, faint: _ParsedFrame) -> _ParsedFrame:
        """Return a faded neighbouring frame with this frame's background mattes, which are all but the figures."""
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
        frame_info, image = waiting.popleft()
        outlines = FittedOutlines(mattes.parts, scenes.popleft(), mattes.figures or ())
        yield _ParsedFrame(image, frame_info.stage, mattes, outlines)


def _repair_fades(frames: Iterable[_ParsedFrame]) -> Iterator[_ParsedFrame]:
    """Propagate background mattes from the clear end of a fade to its faint frames, whose texture is lost to compression."""
    rising: list[_ParsedFrame] = []

    def release() -> list[_ParsedFrame]:
        mended = list(accumulate(reversed(rising), _ParsedFrame.copy_background_to))
        rising.clear()
        return mended[::-1]

    before = None
    for frame in frames:
        is_faint = MIN_VISIBLE_OPACITY <= frame.stage.shown < CLEAR_OPACITY
        if is_faint and before and frame.stage.shown < before.stage.shown:
            yield from release()
            yield (before := before.copy_background_to(frame))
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
