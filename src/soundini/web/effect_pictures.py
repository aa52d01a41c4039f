"""Draw a small picture of each effect and material on a visitor's frame, to choose from."""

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
from soundini.media.video_info import PictureFormat
from soundini.media.writer import VideoWriter
from soundini.models.pack import ReadyPack
from soundini.models.ready import READY_PACK, ready_material
from soundini.scene.footage import Footage
from soundini.web.examples import synthetic_sound
from soundini.web.playing import play_request

SIDE = 256
"""Maximum length of a side of a picture, in pixels."""
PAINTED_SIDE = 512
"""The same for the frame of which a material's picture shows a part."""
_SECONDS = 3
_FRAME_RATE = 4
"""The frame is held for so long, at this rate, so that an effect can develop."""
_KEPT_STILLS = 8
_LOUD = 0.9
"""Share of the greatest strength from which a moment is loud."""


class EffectPictures:
    """Draws effects with their synthetic sounds on a frame that stands still. It does not wait for edits that are played."""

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

    def paint(self, picture: np.ndarray, name: str) -> np.ndarray:
        """Return the part of a frame that a ready material takes."""
        recipe = preset_for(READY_PACK, "fast").replace(guidance__text=ready_material(name).name)
        with self._working:
            (painted,) = SoundEditor(ReadyPack())(picture[None], recipe=recipe).frames
        return fit_within(_around_change(painted, picture), SIDE)

    def _still(self, key: tuple[str, int], frame: Callable[[], np.ndarray]) -> Path:
        """Return a film of one frame. The latest ones are kept, with what was found in them."""
        if key in self._stills:
            return self._stills[key]
        picture = frame()
        if len(self._stills) >= _KEPT_STILLS:
            oldest = self._stills.pop(next(iter(self._stills)))
            self._footage = {k: known for k, known in self._footage.items() if k[0] != oldest}
            delete_own(oldest.parent, oldest.name)
        path = Path(tempfile.mkdtemp(dir=self._folder / "incoming")) / "still.mp4"
        step = Fraction(1, _FRAME_RATE)
        height, width, _ = picture.shape
        like = PictureFormat(width=width, height=height, frame_rate=1 / step, time_base=step)
        with VideoWriter(path, like, preset="veryfast") as writer:
            for number in range(_SECONDS * _FRAME_RATE):
                writer.write(picture, number * step, step)
        self._stills[key] = path
        return path


def _around_change(painted: np.ndarray, source: np.ndarray) -> np.ndarray:
    """Cut out a square around the largest patch that has changed. In a tile of the whole frame, a figure has a few pixels."""
    count, _, patches, _ = cv2.connectedComponentsWithStats(
        (painted != source).any(2).astype(np.uint8)
    )
    if count < 2:
        return painted
    x, y, width, height, _ = max(patches[1:].tolist(), key=lambda patch: patch[-1])
    side = min(max(width, height, SIDE // 4), *painted.shape[:2])
    left = np.clip(x + (width - side) // 2, 0, painted.shape[1] - side)
    top = np.clip(y - side // 10, 0, len(painted) - side)
    return painted[top : top + side, left : left + side]


def _best_seen(strength: np.ndarray) -> int:
    """Return the frame after the last loud one: a burst begins with a flash that hides it."""
    last_loud = int(np.flatnonzero(strength >= _LOUD * strength.max())[-1])
    return min(last_loud + 1, len(strength) - 1)
