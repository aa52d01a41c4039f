"""Pictures of the videos that visitors uploaded: their frames, and the parts and objects in them."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import numpy as np

from soundini.errors import ConfigError
from soundini.web.uploads import Uploads

if TYPE_CHECKING:
    from soundini.scene.objects.colours import ParsedPicture

_PARSED_SIDE = 512
"""Maximum length of a side, in pixels, of pictures in which parts and objects are found."""
_KEPT_FINDERS = 16
"""Frames whose objects are kept in memory, so that the next click in one of them is answered at once."""


class FilePictures:
    """The part of :class:`soundini.web.service.EditService` that needs a file and no edit."""

    def __init__(self, uploads: Uploads, models: str) -> None:
        self.uploads = uploads
        self.models = models
        # If two threads import diffusers at once, one of them finds it half imported.
        self._loading = threading.Lock()
        self._finders: dict[tuple[str, int], ParsedPicture] = {}

    def frame(self, owner: str, file_id: str, index: int) -> np.ndarray:
        """Return a frame of a video, ``uint8 [H, W, 3]``."""
        frames = self.uploads.facts(owner, file_id).frames
        if 0 <= index < frames:
            with self.uploads.open(owner, file_id) as reader:
                for frame in reader.frames(index, index + 1):
                    return frame.rgb
        raise ConfigError(
            "the video has no frame {frame}; choose one from 0 to {last}",
            frame=index,
            last=frames - 1,
        )

    def small_frame(self, owner: str, file_id: str, index: int, side: int) -> np.ndarray:
        """Return a frame of a video, ``uint8 [H, W, 3]``, made smaller if a side has more than ``side`` pixels."""
        from soundini.base.resize import fit_within

        return fit_within(self.frame(owner, file_id, index), side)

    def parts(self, owner: str, file_id: str, index: int) -> np.ndarray:
        """Return what each pixel of a small frame shows, see :func:`soundini.masks.parts.parts_of`."""
        from soundini.masks.parts import parts_of
        from soundini.scene.mattes import matte_source

        picture = self.small_frame(owner, file_id, index, _PARSED_SIDE)
        with self._loading:
            return parts_of(picture, matte_source(self.models))

    def object_mask(
        self, owner: str, file_id: str, index: int, x: float, y: float, *, smaller: bool = False
    ) -> np.ndarray:
        """Return the mask of the object at a point of a frame, or of a small piece of it."""
        from soundini.scene.objects.colours import ParsedPicture
        from soundini.scene.parser import load_parser

        self.uploads.find(owner, file_id)  # refuses files of others, which may be in memory
        frame = file_id, index
        with self._loading:
            if frame not in self._finders:
                picture = self.small_frame(owner, file_id, index, _PARSED_SIDE)
                finder = ParsedPicture(picture, load_parser(self.models))
                self._finders = dict([*self._finders.items(), (frame, finder)][-_KEPT_FINDERS:])
            finder = self._finders[frame]
            return finder.smaller_at(x, y) if smaller else finder.at(x, y)

    def strip(
        self,
        owner: str,
        file_id: str,
        count: int,
        height: int,
        start: float = 0.0,
        end: float | None = None,
    ) -> np.ndarray:
        """Return small pictures along a video, side by side, ``uint8 [height, count * width, 3]``.

        In a long video, each is the nearest keyframe.

        Args:
            start: second from which they are taken.
            end: second up to which, by default the end of the video.
        """
        facts = self.uploads.facts(owner, file_id)
        width = max(1, round(height * facts.width / facts.height))
        strip = np.zeros((height, count * width, 3), np.uint8)
        seconds = min(facts.seconds, end or facts.seconds) - start
        moments = [start + (i + 0.5) * max(0.0, seconds) / count for i in range(count)]
        reader = self.uploads.open(owner, file_id, side=4 * height)
        for place, picture in enumerate(reader.near(moments)):
            strip[:, place * width : (place + 1) * width] = shrunk(picture, height, width)
        return strip


def shrunk(picture: np.ndarray, height: int, width: int) -> np.ndarray:
    import cv2

    return cv2.resize(picture, (width, height), interpolation=cv2.INTER_AREA)
