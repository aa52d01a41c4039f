"""The service methods that need only an upload and no edit: its frames, their segmentation, and thumbnails of effects.

:class:`~soundini.web.service.EditService` inherits them. All images are ``uint8`` arrays, ``[H, W, 3]`` or ``[H, W]``.
"""

import threading
from collections.abc import Sequence
from functools import cached_property, partial
from pathlib import Path

import numpy as np

from soundini.base.resize import fit_within, shrink
from soundini.effects.registry import find_effect
from soundini.errors import ConfigError
from soundini.models.config import EMBEDDED
from soundini.models.pack import sound_classes
from soundini.rendering.drawing.catalog import EffectEntry, catalog
from soundini.scene.masks.parts import parts_of
from soundini.scene.mattes import matte_source
from soundini.scene.objects.colours import ObjectPicker
from soundini.scene.objects.following import ObjectNetwork, load_network
from soundini.scene.parser import load_parser
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.triggers import all_triggers
from soundini.sound.track.names import nameable_classes
from soundini.web.browser_copies import playable_upload
from soundini.web.errors import hiding_paths
from soundini.web.lru_cache import LruCache
from soundini.web.thumbnails import THUMBNAIL_SIDE, Thumbnails
from soundini.web.uploads import Uploads

PARSED_SIDE = 512
"""Longest side, in pixels, of the frames that are segmented into scene parts and objects."""
_CACHED_PARSES = 16
"""Number of segmented frames that are cached, so that another click in the same frame is answered at once."""


class FileService:
    def __init__(self, uploads: Uploads, models: str, device: str) -> None:
        self.folder = uploads.root
        self.uploads = uploads
        self.models = models
        # Torch aborts the process if two threads compute on Apple's GPU, so only the queue's thread does.
        self.device = "cpu" if device.startswith("mps") else device
        # If two threads import diffusers at once, one of them finds it half imported.
        self._loading = threading.Lock()
        self._parsing = threading.Lock()
        self._copying = threading.Lock()
        self._parsed_frames = LruCache[ObjectPicker](_CACHED_PARSES)
        self._object_network: ObjectNetwork | None = None
        self._thumbnails = Thumbnails(uploads.root, models)

    @cached_property
    def sound_classes(self) -> tuple[str, ...]:
        """The sound classes that the models recognise or draw. Text-guided models have none."""
        with self._loading:
            if self.models == EMBEDDED:
                return tuple(sorted({NO_EFFECT, *all_triggers()}))
            return nameable_classes(sound_classes(self.models))

    @cached_property
    def effects(self) -> list[EffectEntry]:
        with self._loading:
            return catalog()

    def load_object_network(self) -> None:
        """Load SAM if it is installed, and keep it in memory."""
        self._object_network = load_network(self.device)
        with self._loading:
            _ = self._object_network and self._object_network.sam

    def playable(self, owner: str, file_id: str) -> Path:
        """Return a copy of a video or a sound that every browser plays."""
        file = self.uploads.find(owner, file_id)
        with self._copying, hiding_paths({file.path: file.label, file.path.parent: ""}):
            return playable_upload(file)

    def frame(self, owner: str, file_id: str, index: int, side: int) -> np.ndarray:
        """Return a frame of a video, downscaled so that its longer side has at most ``side`` pixels."""
        frames = self.uploads.facts(owner, file_id).frames
        if 0 <= index < frames:
            with self.uploads.open(owner, file_id) as reader:
                for frame in reader.frames(index, index + 1):
                    return fit_within(frame.rgb, side)
        raise ConfigError(
            "the video has no frame {frame}; choose one from 0 to {last}",
            frame=index,
            last=frames - 1,
        )

    def effect_picture(
        self, owner: str, file_id: str, index: int, name: str, settings: Sequence[str] = ()
    ) -> np.ndarray:
        """Return a thumbnail of an effect on a frame. ``settings`` are the effect's own, as ``name=value``."""
        self.uploads.find(owner, file_id)  # checks ownership before the cache is used
        read_frame = partial(self.frame, owner, file_id, index, THUMBNAIL_SIDE)
        return self._thumbnails.draw((file_id, index), read_frame, find_effect(name).name, settings)

    def material_picture(self, owner: str, file_id: str, index: int, name: str) -> np.ndarray:
        """Return a thumbnail of a ready material on a frame, as a close-up."""
        return self._thumbnails.paint(self.frame(owner, file_id, index, PARSED_SIDE), name)

    def parts(self, owner: str, file_id: str, index: int) -> np.ndarray:
        """Return which part of the scene each pixel shows, see :func:`soundini.scene.masks.parts.parts_of`."""
        frame = self.frame(owner, file_id, index, PARSED_SIDE)
        with self._loading:
            return parts_of(frame, matte_source(self.models))

    def object_mask(
        self, owner: str, file_id: str, index: int, x: float, y: float, *, smaller: bool = False
    ) -> np.ndarray:
        """Return the mask of the object at a point of a frame, or of a ``smaller`` piece of it, found by its colours."""
        self.uploads.find(owner, file_id)  # checks ownership before the cache is used

        def parse() -> ObjectPicker:
            frame = self.frame(owner, file_id, index, PARSED_SIDE)
            return ObjectPicker(frame, load_parser(self.models))

        with self._parsing:
            parsed = self._parsed_frames.get_or_make((file_id, index), parse)
            return parsed.smaller_at(x, y) if smaller else parsed.at(x, y)

    def strip(
        self,
        owner: str,
        file_id: str,
        count: int,
        height: int,
        start: float = 0.0,
        end: float | None = None,
    ) -> np.ndarray:
        """Return a filmstrip of ``count`` small frames from ``start`` to ``end``, in seconds. A long video gives keyframes."""
        facts = self.uploads.facts(owner, file_id)
        width = max(1, round(height * facts.width / facts.height))
        strip = np.zeros((height, count * width, 3), np.uint8)
        seconds = min(facts.seconds, end or facts.seconds) - start
        moments = [start + (i + 0.5) * max(0.0, seconds) / count for i in range(count)]
        reader = self.uploads.open(owner, file_id, side=4 * height)
        for i, frame in enumerate(reader.near(moments)):
            strip[:, i * width : (i + 1) * width] = shrink(frame, (width, height))
        return strip
