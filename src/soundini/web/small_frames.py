"""Keep small copies of the frames of large videos. Decoding those takes as long as drawing, and more to get to a frame."""

import threading
from collections import OrderedDict
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing
from pathlib import Path

import cv2
import numpy as np

from soundini.base.resize import shrink, size_within
from soundini.media.photograph import open_again
from soundini.media.video import LARGE
from soundini.media.video_info import VideoInfo
from soundini.scene.tracking import FLOW_SIDE
from soundini.web.limits import MIB

_MOST_BYTES = 256 * MIB
_JPEG_QUALITY = 90


class SmallFrames:
    """The frames that were decoded last, as JPEG. Any thread may use them."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pictures: OrderedDict[tuple[Path, int, int], np.ndarray] = OrderedDict()
        self._bytes = 0

    def keep(self, info: VideoInfo, number: int, rgb: np.ndarray, side: int = FLOW_SIDE) -> None:
        """Keep a frame that was decoded with at most ``side`` pixels a side."""
        key = info.path, number, side
        if not _is_large(info) or key in self._pictures:
            return
        # OpenCV takes red for blue, and gives it back so.
        picture = cv2.imencode(".jpg", rgb, (cv2.IMWRITE_JPEG_QUALITY, _JPEG_QUALITY))[1]
        with self._lock:
            if self._pictures.setdefault(key, picture) is picture:
                self._bytes += picture.nbytes
            while self._bytes > _MOST_BYTES:
                self._bytes -= self._pictures.popitem(last=False)[1].nbytes

    def fill(self, info: VideoInfo, numbers: range) -> Iterator[int]:
        """Keep those of some frames that are not kept yet, and yield the number of each."""
        missing = [n for n in numbers if (info.path, n, FLOW_SIDE) not in self._pictures]
        if missing and _is_large(info) and self._bytes < _MOST_BYTES / 2:
            yield from (
                n for n, _ in zip(missing, self.read(info, missing, FLOW_SIDE), strict=True)
            )

    def read(
        self, info: VideoInfo, numbers: Sequence[int], side: int, times: Sequence[float] = ()
    ) -> Generator[np.ndarray]:
        """Yield some frames, in rising order. From the first one that is not kept, they are decoded.

        Args:
            times: their seconds, if a frame close to each will do. That takes less than half the time.
        """
        kept_side = max(side, FLOW_SIDE) if _is_large(info) else side
        height, width = size_within((info.height, info.width), side)
        done = 0
        for number in numbers:
            picture = self._pictures.get((info.path, number, kept_side))
            if picture is None or (rgb := cv2.imdecode(picture, cv2.IMREAD_COLOR)) is None:
                break
            yield shrink(rgb, (width, height))
            done += 1
        if _is_large(info) and len(times) > done + 1:
            with open_again(info, side=side) as reader, closing(reader.near(times[done:])) as near:
                for rgb in near:
                    yield shrink(rgb, (width, height))
                    done += 1
        if missing := set(numbers[done:]):
            with open_again(info, side=kept_side) as reader:
                for frame in reader.frames(numbers[done], numbers[-1] + 1):
                    self.keep(info, frame.index, frame.rgb, kept_side)
                    if frame.index in missing:
                        yield shrink(frame.rgb, (width, height))


def _is_large(info: VideoInfo) -> bool:
    return info.width * info.height >= LARGE and not info.is_photograph
