"""Draw a thumbnail of each effect and material on the visitor's own frame, for the page's picker.

An effect needs time to develop, so the frame is written as a short still video and edited with a synthetic sound.
"""

import tempfile
import threading
from collections.abc import Callable, Sequence
from contextlib import closing
from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np

from soundini.base.files import delete_own
from soundini.base.generators import finish
from soundini.base.resize import fit_within
from soundini.config.presets import override
from soundini.editing.editor import SoundEditor
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.events import FrameDone
from soundini.media.video_info import FrameFormat
from soundini.media.writer import VideoWriter
from soundini.models.pack import ReadyPack
from soundini.models.ready import READY_PACK, ready_material
from soundini.scene.footage import Footage
from soundini.web.frame_player import preview_request
from soundini.web.synthetic_sounds import shared_sound

THUMBNAIL_SIDE = 256
_STILL_SECONDS = 3
_STILL_FRAME_RATE = 4
_CACHED_STILLS = 8
_LOUD_SHARE = 0.9
"""Threshold for a loud frame, as a fraction of the maximum strength."""


class Thumbnails:
    """Draws one thumbnail at a time, independently of the live preview. Images are ``uint8 [H, W, 3]``."""

    def __init__(self, folder: Path, models: str) -> None:
        self._folder = folder
        self._pack = models
        self._working = threading.Lock()
        self._models = ModelCache()
        self._footage: dict[tuple[Path, int, int | None], Footage] = {}
        self._stills: dict[tuple[str, int], Path] = {}

    def draw(
        self,
        key: tuple[str, int],
        frame: Callable[[], np.ndarray],
        name: str,
        settings: Sequence[str],
    ) -> np.ndarray:
        """Return the thumbnail of an effect.

        Args:
            key: the id of the video and the number of the frame.
            frame: returns the frame, with a longer side of at most :data:`THUMBNAIL_SIDE` pixels.
            settings: the effect's own, ``name=value`` each.
        """
        with self._working:
            still = self._still(key, frame)
            assignments = [f"effect.settings.{setting}" for setting in settings]
            recipe = override(preset_for(self._pack, "fast"), assignments)
            request = EditRequest(
                video=still,
                sound=str(shared_sound(name, _STILL_SECONDS, self._folder)),
                output=still.with_name("edit.mp4"),
                models=self._pack,
                recipe=recipe.replace(sound__heard_as=name),
            )
            request = preview_request(request)
            reading = Reading(known=self._footage)
            edit = finish(preparing_edit(request, self._models.open(request), reading=reading))
            with closing(edit):
                moment = edit.cut([_clearest_frame(edit.passes[0].cues.strength)], neighbours=False)
                events = list(moment.run([source.rgb for source in moment.sources()]))
            return next(event.rgb for event in events if isinstance(event, FrameDone))

    def paint(self, rgb: np.ndarray, name: str) -> np.ndarray:
        """Paint a ready material on a frame, and return a close-up of it."""
        recipe = preset_for(READY_PACK, "fast").replace(guidance__text=ready_material(name).name)
        with self._working:
            (painted,) = SoundEditor(ReadyPack())(rgb[None], recipe=recipe).frames
        return fit_within(_around_change(painted, rgb), THUMBNAIL_SIDE)

    def _still(self, key: tuple[str, int], frame: Callable[[], np.ndarray]) -> Path:
        """Return a still video of a frame. The latest ones are cached, with their scene analysis."""
        if key in self._stills:
            return self._stills[key]
        rgb = frame()
        if len(self._stills) >= _CACHED_STILLS:
            oldest = self._stills.pop(next(iter(self._stills)))
            self._footage = {x: footage for x, footage in self._footage.items() if x[0] != oldest}
            delete_own(oldest.parent, oldest.name)
        path = Path(tempfile.mkdtemp(dir=self._folder / "incoming")) / "still.mp4"
        step = Fraction(1, _STILL_FRAME_RATE)
        height, width, _ = rgb.shape
        video_format = FrameFormat(width=width, height=height, frame_rate=1 / step, time_base=step)
        with VideoWriter(path, video_format, preset="veryfast") as writer:
            for number in range(_STILL_SECONDS * _STILL_FRAME_RATE):
                writer.write(rgb, number * step, step)
        self._stills[key] = path
        return path


def _around_change(painted: np.ndarray, source: np.ndarray) -> np.ndarray:
    """Cut out a square around the largest patch that has changed. In a thumbnail of the whole frame, a figure would be tiny."""
    count, _, patches, _ = cv2.connectedComponentsWithStats(
        (painted != source).any(2).astype(np.uint8)
    )
    if count < 2:
        return painted
    x, y, width, height, _ = max(patches[1:].tolist(), key=lambda patch: patch[-1])
    side = min(max(width, height, THUMBNAIL_SIDE // 4), *painted.shape[:2])
    left = np.clip(x + (width - side) // 2, 0, painted.shape[1] - side)
    top = np.clip(y - side // 10, 0, len(painted) - side)
    return painted[top : top + side, left : left + side]


def _clearest_frame(strength: np.ndarray) -> int:
    """Return the frame after the last loud frame, since a burst begins with a flash that hides the effect."""
    last_loud = int(np.flatnonzero(strength >= _LOUD_SHARE * strength.max())[-1])
    return min(last_loud + 1, len(strength) - 1)
