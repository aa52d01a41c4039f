"""Cache small copies of the frames of large videos for the live preview.

Decoding a large frame takes as long as drawing an effect on it, and seeking to one takes longer still.
"""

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

_MAX_BYTES = 256 * MIB
_JPEG_QUALITY = 90


class SmallFrames:
    """A thread-safe cache of the most recently decoded frames, as JPEG."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._jpegs: OrderedDict[tuple[Path, int, int], np.ndarray] = OrderedDict()
        self._bytes = 0

    def add(self, info: VideoInfo, number: int, rgb: np.ndarray, side: int = FLOW_SIDE) -> None:
        """Cache a frame that was decoded with a longer side of at most ``side`` pixels."""
        key = info.path, number, side
        if not _is_large(info) or key in self._jpegs:
            return
        # OpenCV expects BGR, but the swap cancels out when the frame is decoded.
        jpeg = cv2.imencode(".jpg", rgb, (cv2.IMWRITE_JPEG_QUALITY, _JPEG_QUALITY))[1]
        with self._lock:
            if self._jpegs.setdefault(key, jpeg) is jpeg:
                self._bytes += jpeg.nbytes
            while self._bytes > _MAX_BYTES:
                self._bytes -= self._jpegs.popitem(last=False)[1].nbytes

    def fill(self, info: VideoInfo, numbers: range) -> Iterator[int]:
        """Decode and cache the missing frames among ``numbers``, and yield the number of each."""
        missing = [n for n in numbers if (info.path, n, FLOW_SIDE) not in self._jpegs]
        if missing and _is_large(info) and self._bytes < _MAX_BYTES / 2:
            for number, _ in zip(missing, self.read(info, missing, FLOW_SIDE), strict=True):
                yield number

    def read(
        self, info: VideoInfo, numbers: Sequence[int], side: int, times: Sequence[float] = ()
    ) -> Generator[np.ndarray]:
        """Yield the frames ``numbers``, in ascending order. Decoding takes over at the first frame that is not cached.

        Args:
            times: the frames' times in seconds, if a nearby frame is acceptable for each. That more than halves the time.
        """
        cached_side = max(side, FLOW_SIDE) if _is_large(info) else side
        height, width = size_within((info.height, info.width), side)
        done = 0
        for number in numbers:
            jpeg = self._jpegs.get((info.path, number, cached_side))
            if jpeg is None or (rgb := cv2.imdecode(jpeg, cv2.IMREAD_COLOR)) is None:
                break
            yield shrink(rgb, (width, height))
            done += 1
        if _is_large(info) and len(times) > done + 1:
            with open_again(info, side=side) as reader, closing(reader.near(times[done:])) as near:
                for rgb in near:
                    yield shrink(rgb, (width, height))
                    done += 1
        if missing := set(numbers[done:]):
            with open_again(info, side=cached_side) as reader:
                for frame in reader.frames(numbers[done], numbers[-1] + 1):
                    self.add(info, frame.index, frame.rgb, cached_side)
                    if frame.index in missing:
                        yield shrink(frame.rgb, (width, height))


def _is_large(info: VideoInfo) -> bool:
    return info.width * info.height >= LARGE and not info.is_photograph
