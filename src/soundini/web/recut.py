"""Write a generated film again, shorter or with another mix of its sounds, without sampling it again."""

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
from soundini.sound.track.timeline import presence


def under_bars(edit: FileEdit) -> np.ndarray:
    """Return 1 for each frame in which a sound of an edit is there, and 0 for the others. It fades at the end of a bar."""
    return np.max([presence(one.driver.during, one.driver.times, 0) for one in edit.passes], 0)


@dataclass(frozen=True, eq=False, kw_only=True)
class Recut(FileEdit):
    """An edit that copies the frames ``kept`` from a finished film, where a sound plays, and makes the soundtrack anew."""

    film: Path
    kept: range

    @property
    def warnings(self) -> tuple[Message, ...]:
        return self.notes

    def run(
        self, frames: Iterable[np.ndarray], store: WindowStore | None = None
    ) -> Generator[EditEvent]:
        with Video(self.film) as reader:
            edited = reader.frames(self.kept.start, self.kept.stop)
            shown = under_bars(self)
            for index, (source, frame) in enumerate(zip(frames, edited, strict=True)):
                share = float(shown[index])
                yield FrameDone(index, cv2.addWeighted(frame.rgb, share, source, 1 - share, 0))
        yield EditDone(len(self.kept), 0.0, None, {}, None, None)


def preparing_recut(
    request: EditRequest, film: Path, first: int, models: ModelCache
) -> Generator[MaskMade, None, Recut]:
    """Prepare an edit that takes its frames from a film, which begins with frame ``first`` of the video."""
    drawn = Recipe(method="drawn").replace(effect__name=next(iter(all_effects())))
    recipes = [drawn.model_copy(update={"sound": recipe.sound}) for recipe in request.recipes]
    whole = {"mask": MaskRequest(whole_frame=True)}
    also = tuple(more.model_copy(update=whole) for more in request.also)
    plain = request.model_copy(update={**whole, "also": also, "models": EMBEDDED, "prior": ""})
    plain = plain.with_recipes(recipes)
    edit = yield from preparing_edit(plain, models.open(plain))
    kept = range(edit.frames[0] - first, edit.frames[-1] + 1 - first)
    with Video(film) as reader:
        fits = (reader.info.width, reader.info.height) == (edit.info.width, edit.info.height)
        if not fits or kept.start < 0 or kept.stop > len(reader):
            edit.close()
            raise ConfigError("this part is not in the generated film; generate it again")
    same = {field.name: getattr(edit, field.name) for field in fields(edit)}
    return replace(Recut(**same, film=film, kept=kept), request=request)
