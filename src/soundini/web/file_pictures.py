"""What visitors get of their files: frames, the parts and objects in them, effects on them, and sounds for these."""

import tempfile
import threading
from collections.abc import Sequence
from functools import cached_property, lru_cache
from pathlib import Path

import numpy as np

from soundini.base.resize import fit_within, shrink
from soundini.editing.request.edit import EditRequest
from soundini.effects.registry import find_effect
from soundini.errors import ConfigError
from soundini.media.video import Video
from soundini.models.config import EMBEDDED
from soundini.models.pack import sound_classes
from soundini.rendering.drawing.catalog import EffectEntry, catalog
from soundini.scene.masks.parts import parts_of
from soundini.scene.mattes import matte_source
from soundini.scene.objects.colours import ParsedPicture
from soundini.scene.objects.following import ObjectNetwork, load_network
from soundini.scene.parser import load_parser
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.triggers import all_triggers
from soundini.sound.track.names import sayable
from soundini.web.edit_requests import check_masks
from soundini.web.effect_pictures import PAINTED_SIDE, SIDE, EffectPictures
from soundini.web.examples import hitting_sound, synthetic_sound
from soundini.web.form import EditForm
from soundini.web.latest import Latest
from soundini.web.limits import about, in_labels
from soundini.web.playable import playable_copy
from soundini.web.syntheses import Synthesis, note_synthesis
from soundini.web.uploads import StoredFile, Uploads
from soundini.web.views import FileView

PARSED_SIDE = 512
"""Maximum length of a side, in pixels, of pictures in which parts and objects are found."""
_EVEN = 0.001
"""Seconds by which evenly spaced frames may be off, as in files that count milliseconds."""
_LONGEST_KEPT = 10
"""Seconds of the longest synthetic sound without hits. All visitors share these on disk."""
_KEPT_FINDERS = 16
"""Frames whose objects are kept in memory, so that the next click in one of them is answered at once."""


class FilePictures:
    """The part of :class:`soundini.web.service.EditService` that needs at most a file, and no edit."""

    def __init__(self, uploads: Uploads, models: str, folder: Path, device: str) -> None:
        self.folder = folder
        self.uploads = uploads
        self.models = models
        # Torch aborts the process if two threads compute on Apple's GPU, so only the queue's thread does.
        self.device = "cpu" if device.startswith("mps") else device
        self._queue_device = device
        # If two threads import diffusers at once, one of them finds it half imported.
        self._loading = threading.Lock()
        self._finding = threading.Lock()
        self._copying = threading.Lock()
        self._finders: Latest[ParsedPicture] = Latest(_KEPT_FINDERS)
        self._network: ObjectNetwork | None = None
        self._effect_pictures = EffectPictures(folder, models)

    @cached_property
    def sound_classes(self) -> tuple[str, ...]:
        """The classes of sounds that the models know, or draw. Models that understand texts have none."""
        with self._loading:
            if self.models == EMBEDDED:
                return tuple(sorted({NO_EFFECT, *all_triggers()}))
            return sayable(sound_classes(self.models))

    @cached_property
    def effects(self) -> list[EffectEntry]:
        with self._loading:
            return catalog()

    def _for_queue(self, request: EditRequest) -> EditRequest:
        recipes = [each.replace(compute__device=self._queue_device) for each in request.recipes]
        return request.with_recipes(recipes)

    def _files(self, owner: str, form: EditForm) -> dict[str, StoredFile]:
        return {name: self.uploads.find(owner, name) for name in form.files}

    def _labels(self, owner: str, form: EditForm) -> dict[Path, str]:
        return {file.path: file.label for file in self._files(owner, form).values()}

    def _check_masks(self, owner: str, form: EditForm) -> None:
        with about("masks"):
            check_masks(form, self._files(owner, form), self.uploads.facts(owner, form.video))

    def playable(self, owner: str, file_id: str) -> Path:
        """Return a copy of a video or a sound that every browser plays."""
        file = self.uploads.find(owner, file_id)
        with self._copying, in_labels({file.path: file.label, file.path.parent: ""}):
            return playable_copy(file)

    def effect_sound(
        self, owner: str, name: str, seconds: int, times: Sequence[float] = ()
    ) -> FileView:
        """Add a synthetic sound that suits an effect to the owner's files. If it has hits, they are at these seconds."""
        name = find_effect(name).name
        hits = [time for time in times if 0 <= time < seconds]
        with tempfile.TemporaryDirectory(dir=self.folder / "incoming") as place:
            if hits:
                path = hitting_sound(name, seconds, hits, Path(place))
            else:
                path = synthetic_sound(name, min(seconds, _LONGEST_KEPT), self.folder)
            file_id = self.uploads.keep(owner, "sound", path.read_bytes(), path.name)
        file = self.uploads.find(owner, file_id)
        note_synthesis(file, Synthesis(effect=name, seconds=seconds, hits=tuple(hits)))
        return file

    def effect_picture(
        self, owner: str, file_id: str, index: int, name: str, settings: Sequence[str] = ()
    ) -> np.ndarray:
        """Return a small picture of an effect with some of its own settings on a frame of a video, ``uint8 [H, W, 3]``."""
        self.uploads.find(owner, file_id)  # refuses files of others, which may be in memory
        return self._effect_pictures.draw(
            (file_id, index),
            lambda: self.small_frame(owner, file_id, index, SIDE),
            find_effect(name).name,
            settings,
        )

    def material_picture(self, owner: str, file_id: str, index: int, name: str) -> np.ndarray:
        """Return a small picture of a ready material on a frame of a video, from near, ``uint8 [H, W, 3]``."""
        picture = self.small_frame(owner, file_id, index, PAINTED_SIDE)
        return self._effect_pictures.paint(picture, name)

    def warm_network(self) -> None:
        """Load the network for objects if it is installed, and keep it."""
        self._network = load_network(self.device)
        with self._loading:
            _ = self._network and self._network.sam

    def frame_times(self, owner: str, file_id: str) -> tuple[float, ...]:
        """Return the second at which each frame begins and the last one ends, or nothing if frames are evenly spaced."""
        file, facts = self.uploads.find(owner, file_id), self.uploads.facts(owner, file_id)
        with in_labels({file.path: file.label}):
            return (
                ()
                if facts.is_photograph
                else _uneven_times(file.path, facts.frame_rate, facts.seconds)
            )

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
        return fit_within(self.frame(owner, file_id, index), side)

    def parts(self, owner: str, file_id: str, index: int) -> np.ndarray:
        """Return what each pixel of a small frame shows, see :func:`soundini.scene.masks.parts.parts_of`."""
        picture = self.small_frame(owner, file_id, index, PARSED_SIDE)
        with self._loading:
            return parts_of(picture, matte_source(self.models))

    def object_mask(
        self, owner: str, file_id: str, index: int, x: float, y: float, *, smaller: bool = False
    ) -> np.ndarray:
        """Return the mask of the object at a point of a frame, or of a small piece of it."""
        self.uploads.find(owner, file_id)  # refuses files of others, which may be in memory

        def parsed() -> ParsedPicture:
            picture = self.small_frame(owner, file_id, index, PARSED_SIDE)
            return ParsedPicture(picture, load_parser(self.models))

        with self._finding:
            finder = self._finders.get((file_id, index), parsed)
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
            strip[:, place * width : (place + 1) * width] = shrink(picture, (width, height))
        return strip


@lru_cache(8)
def _uneven_times(path: Path, frame_rate: float, seconds: float) -> tuple[float, ...]:
    with Video(path) as reader:
        times = [float(time) for time in reader.times()]
    if all(abs(time - n / frame_rate) <= _EVEN for n, time in enumerate(times)):
        return ()
    return *times, seconds if seconds > times[-1] else times[-1] + 1 / frame_rate
