"""Describe the frames that masks are made for, and read them on demand. ``editing/masks`` makes an edit's masks from this."""

from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, repeat

import numpy as np

from soundini.base.resize import shrink
from soundini.config.pointing import Point
from soundini.config.recipe import Recipe
from soundini.errors import MaskError
from soundini.events import MaskMade
from soundini.media.video import Video
from soundini.scene.footage import Footage, FootageReader, footage_reader
from soundini.scene.objects.outlined import outline_ground
from soundini.scene.shot import ShotFootage
from soundini.scene.tracking import FLOW_SIDE

_REPORTED_FRAMES = 50
"""Interval in frames between progress events while the video is being analysed."""
_BLOCK_FRAMES, _OVERLAP_FRAMES = 1000, 100
"""The way to a mark is analysed in blocks, each with enough frames on both sides to find a dissolve at its end."""


class NothingFoundError(MaskError):
    """The object or the part of the scene that a mask names does not appear in the frames."""


@dataclass(frozen=True, kw_only=True)
class ClipToMask:
    """A part of a file, or an array of frames.

    Args:
        models: the model pack whose scene parser is used.
        given_size: height and width in which the user's shapes, points and mask files are given.
        frame_size: height and width of the masks.
        side: maximum side in pixels of the frames that are edited.
        video: the file, to whose frames mask files are matched.
        first: number of the first frame.
        stop: one past the last, or None for the end of the video.
        whole: ``first`` and ``stop`` of the edited part, if the frames are an excerpt of it.
        origin: number of the frame to which marks and masks without a time belong.
        length: the number of frames, if that is known before they are read.
        is_rough: whether to skip SAM and use quick mattes, regardless of the settings.
    """

    reader: FootageReader
    models: str
    given_size: tuple[int, int]
    frame_size: tuple[int, int]
    side: int | None = None
    video: Video | None = None
    first: int = 0
    origin: int = 0
    stop: int | None = None
    whole: tuple[int, int | None] | None = None
    length: int | None = None
    is_rough: bool = False

    def each_frame(self) -> Iterator[object]:
        """Yield once for each frame. If the footage has not been analysed yet, that happens meanwhile."""
        footage = self.reader.recall(FLOW_SIDE)
        return repeat(None, len(footage.frames)) if footage else self.reader.frames(FLOW_SIDE)

    def reading(self) -> Generator[MaskMade, None, Footage]:
        """Analyse the shots, yield progress events, and return the analysis. Stop iterating to cancel."""
        if self.reader.recall(FLOW_SIDE) is None:
            for done, _ in enumerate(self.reader.frames(FLOW_SIDE), 1):
                if done % _REPORTED_FRAMES == 0:
                    yield MaskMade(0, self.length)
        return self.reader.read(FLOW_SIDE)

    def segment_ground(self, recipe: Recipe) -> Generator[MaskMade, None, Footage]:
        """Read the shots, and let SAM outline their ground if the mattes are fine."""
        yield from self.reading()
        if recipe.mattes == "fine" and not self.is_rough:
            outline_ground(self.reader, recipe.compute.device)
        return self.reader.read(FLOW_SIDE)

    def extend_to_marks(self, marks: Sequence[Point]) -> Generator[MaskMade, None, ClipToMask]:
        """Return a longer clip that includes every frame in which the user has marked an object.

        The added frames count as unedited, and only their cuts, fades and flashes are kept, so that memory hardly grows.
        """
        footage, video = (yield from self.reading()), self.video
        marks = [Point(0, 0, self.origin) if x.moment is None else x for x in marks]
        rows = (mark.frame_in(footage.frames, footage.times) for mark in marks)
        if video is None or footage.is_still or all(0 <= row < len(footage.frames) for row in rows):
            return self
        frames, edges = range(len(video)), np.fromiter(chain(video.times(), [video.end]), float)
        marked = (mark.frame_in(frames, edges.tolist()) for mark in marks)
        needed = [footage.frames[0], footage.frames[-1], *(n for n in marked if n in frames)]
        first, stop = min(needed), max(needed) + 1
        pieces = [replace(x, first=self.first + x.first) for x in footage.camera.shots]
        cuts = {x.first for x in pieces[1:]}
        for way in (range(first, self.first), range(footage.frames.stop, stop)):
            for start in way[::_BLOCK_FRAMES]:
                end = min(start + _BLOCK_FRAMES, way.stop)
                around = max(first, start - _OVERLAP_FRAMES), min(stop, end + _OVERLAP_FRAMES)
                reader = footage_reader(video.info, *around, self.models)
                for shot in (yield from replace(self, reader=reader).reading()).camera.shots:
                    begins = around[0] + shot.first
                    cuts |= {begins} if shot.first and start <= begins <= end else set()
                    idle = replace(
                        shot, first=begins, matches=(), copies={}, idle=[range(len(shot))]
                    )
                    if rows := range(len(shot))[max(0, start - begins) : max(0, end - begins)]:
                        pieces.append(idle.piece(rows.start, rows.stop))
        shots: list[ShotFootage] = []
        for piece in sorted(pieces, key=lambda x: x.first):
            is_new, shot = piece.first in {first, *cuts}, replace(piece, first=piece.first - first)
            shots.append(shot if is_new else shots.pop().followed_by(shot))
        longer = replace(
            footage.with_shots(shots),
            frames=range(first, stop),
            times=edges[first : stop + 1].tolist(),
        )
        reader = footage_reader(video.info, first, stop, self.models, longer)
        return replace(self, reader=reader, first=first, stop=stop, length=stop - first)

    def pictures(self) -> Iterator[np.ndarray]:
        """Decode the frames at the size at which they are edited. A photograph has one frame."""
        footage = self.reader.read(FLOW_SIDE)
        count = 1 if footage.is_still else len(footage.frames)
        return self.reader.pictures(self.side, range(count))

    def fit(self, mask: np.ndarray) -> np.ndarray:
        return shrink(mask, (self.frame_size[1], self.frame_size[0]))
