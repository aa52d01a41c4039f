"""Write the result of a finished job again, shorter or with another mix of its sounds, without sampling anything.

A form asks for such a *recut* by its field ``film``, which names that job.
"""

from collections.abc import Generator, Iterable
from dataclasses import dataclass, fields, replace
from pathlib import Path

import cv2
import numpy as np

from soundini.config.recipe import Recipe
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.effects.registry import all_effects
from soundini.errors import ConfigError, Message
from soundini.events import EditDone, EditEvent, FrameDone, MaskMade
from soundini.media.video import Video
from soundini.models.config import EMBEDDED
from soundini.sampling.windows.store import WindowStore
from soundini.scene.footage import frame_midpoints
from soundini.sound.track.timeline import presence
from soundini.web.form import update_sounds


def sound_presence(edit: FileEdit) -> np.ndarray:
    """Return 1 for each frame within the ``during`` of any sound, and 0 for the others, with a fade at the end."""
    times, _ = frame_midpoints([edit.began + time for time in edit.times])
    return np.max([presence(x.driver.during, times - x.driver.began, 0) for x in edit.passes], 0)


@dataclass(frozen=True, eq=False, kw_only=True)
class Recut(FileEdit):
    """An edit that copies the frames ``rows`` of the finished video ``film`` while a sound is active, and remixes the audio."""

    film: Path
    rows: range

    @property
    def warnings(self) -> tuple[Message, ...]:
        return self.notes

    def run(
        self, frames: Iterable[np.ndarray], store: WindowStore | None = None
    ) -> Generator[EditEvent]:
        with Video(self.film) as reader:
            edited = reader.frames(self.rows.start, self.rows.stop)
            alpha = sound_presence(self)
            for index, (source, frame) in enumerate(zip(frames, edited, strict=True)):
                share = float(alpha[index])
                yield FrameDone(index, cv2.addWeighted(frame.rgb, share, source, 1 - share, 0))
        yield EditDone(len(self.rows), 0.0, None, {}, None, None)


def preparing_recut(
    request: EditRequest, film: Path, first: int, models: ModelCache
) -> Generator[MaskMade, None, Recut]:
    """Prepare an edit that takes its frames from a finished video, which begins with frame ``first`` of the source."""
    drawn = Recipe(method="drawn").replace(effect__name=next(iter(all_effects())))
    recipes = [drawn.model_copy(update={"sound": recipe.sound}) for recipe in request.recipes]
    # Only the sounds matter, so the cheapest edit with the same sounds is planned.
    plain = update_sounds(request, [{"mask": MaskRequest(whole_frame=True)}] * len(recipes))
    plain = plain.model_copy(update={"models": EMBEDDED, "prior": ""}).with_recipes(recipes)
    edit = yield from preparing_edit(plain, models.open(plain))
    rows = range(edit.frames[0] - first, edit.frames[-1] + 1 - first)
    with Video(film) as reader:
        fits = (reader.info.width, reader.info.height) == (edit.info.width, edit.info.height)
        if not fits or rows.start < 0 or rows.stop > len(reader):
            edit.close()
            raise ConfigError("this part is not in the generated film; generate it again")
    values = {field.name: getattr(edit, field.name) for field in fields(edit)}
    return replace(Recut(**values, film=film, rows=rows), request=request)
