"""Draw a small picture of each effect on a visitor's frame, to choose from."""

from __future__ import annotations

import tempfile
import threading
from collections.abc import Callable, Sequence
from contextlib import closing
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.base.generators import finish
from soundini.config.presets import override
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.models import ModelCache
from soundini.events import FrameDone
from soundini.media.video_info import PictureFormat
from soundini.media.writer import VideoWriter
from soundini.request.edit import EditRequest, preset_for
from soundini.scene.footage import Footage
from soundini.web.examples import synthetic_sound
from soundini.web.playing import play_request

SIDE = 256
"""Maximum length of a side of a picture, in pixels."""
_SECONDS = 3
_FRAME_RATE = 4
"""The frame is held for so long, at this rate, so that an effect can develop."""
_KEPT_STILLS = 8
_LOUD = 0.9
"""Share of the greatest strength from which a moment is loud."""


class EffectPictures:
    """Draws effects with their synthetic sounds on a frame that stands still. It does not wait for edits that are played.

    Args:
        folder: the server's folder.
    """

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
        """Return the picture of an effect, ``uint8 [H, W, 3]``.

        Args:
            key: the id of the video and the number of the frame.
            frame: returns the frame, with at most :data:`SIDE` pixels a side.
            settings: the effect's own, ``name=value`` each.
        """
        with self._working:
            still = self._still(key, frame)
            own = [f"effect.settings.{setting}" for setting in settings]
            recipe = override(preset_for(self._pack, "fast"), own)
            request = EditRequest(
                video=still,
                sound=str(synthetic_sound(name, _SECONDS, self._folder)),
                output=still.with_name("edit.mp4"),
                models=self._pack,
                recipe=recipe.replace(sound__heard_as=name),
            )
            request = play_request(request)
            reading = Reading(known=self._footage)
            edit = finish(preparing_edit(request, self._models.open(request), reading=reading))
            with closing(edit):
                one = edit.cut([_best_seen(edit.passes[0].cues.strength)], neighbours=False)
                events = list(one.run([source.rgb for source in one.sources()]))
            return next(event.rgb for event in events if isinstance(event, FrameDone))

    def _still(self, key: tuple[str, int], frame: Callable[[], np.ndarray]) -> Path:
        """Return a film of one frame. The latest ones are kept, with what was found in them."""
        if key in self._stills:
            return self._stills[key]
        picture = frame()
        if len(self._stills) >= _KEPT_STILLS:
            oldest = self._stills.pop(next(iter(self._stills)))
            self._footage = {k: known for k, known in self._footage.items() if k[0] != oldest}
            oldest.unlink()
            oldest.parent.rmdir()
        path = Path(tempfile.mkdtemp(dir=self._folder / "incoming")) / "still.mp4"
        step = Fraction(1, _FRAME_RATE)
        height, width, _ = picture.shape
        like = PictureFormat(width=width, height=height, frame_rate=1 / step, time_base=step)
        with VideoWriter(path, like, preset="veryfast") as writer:
            for number in range(_SECONDS * _FRAME_RATE):
                writer.write(picture, number * step, step)
        self._stills[key] = path
        return path


def _best_seen(strength: np.ndarray) -> int:
    """Return the frame after the last loud one: a burst begins with a flash that hides it."""
    last_loud = int(np.flatnonzero(strength >= _LOUD * strength.max())[-1])
    return min(last_loud + 1, len(strength) - 1)
