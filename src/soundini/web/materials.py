"""Keep the material that was sampled for a description, and paint it in other edits without sampling."""

import io
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, cast

import numpy as np

from soundini.base.files import write_whole
from soundini.editing.edit import FileEdit
from soundini.errors import ConfigError
from soundini.models.ready import FOLDER, ready_material
from soundini.sampling.windows.store import FinishedWindow, RunningWindow
from soundini.web.form import READY, EditForm
from soundini.web.limits import MissingError

if TYPE_CHECKING:
    from soundini.sampling.textures.sampler import TextureSampler

MATERIAL = "material.npy"
"""File in a job's folder with the latents of textures, of which the first is painted, or with none if the sound is drawn."""

Materials = Sequence[Path | None]
"""The material of each sound of an edit, if it has one."""


@dataclass(frozen=True)
class MaterialKeeper:
    """A :class:`~soundini.sampling.windows.store.WindowStore` that writes the first material of an edit, and resumes nothing."""

    path: Path

    def load(self, number: int) -> None:
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        if isinstance(window, FinishedWindow) and window.result.size and not self.path.exists():
            self.keep(window.result)

    def keep(self, latents: np.ndarray) -> None:
        data = io.BytesIO()
        np.save(data, latents)
        write_whole(self.path, data.getvalue())


def no_material() -> ConfigError:
    return ConfigError("the picture of this description is not here; make it first")


def with_materials(edit: FileEdit, materials: Materials) -> FileEdit:
    """Return the same edit, in which sounds paint the materials that they have."""
    passes = list(edit.passes)
    for number, path in enumerate(materials):
        one = passes[number]
        if path is None or one.sampler is None or one.painting is None:
            continue
        if path.parent == FOLDER:  # beside a sampled material, it was planned as one
            passes[number] = one.with_ready_material()
            continue
        if not (latents := np.load(path)).size:
            raise no_material()
        kept = cast("TextureSampler", one.sampler).made_of(latents[0])
        passes[number] = replace(one, sampler=None, painting=replace(one.painting, materials=kept))
    return replace(edit, passes=tuple(passes))


def find_material(
    form: EditForm, folder_of: Callable[[str], Path], *, is_needed: bool
) -> Path | None:
    """Return the file of the material that the form of one sound names, given the folder of each job.

    Raises:
        SoundiniError: it names one that is gone, or has a description without one that ``is_needed``.
    """
    if form.description is None or not (form.material or is_needed):
        return None
    with suppress(MissingError):
        is_ready = form.material == READY
        path = (
            ready_material(form.description).file
            if is_ready
            else folder_of(form.material) / MATERIAL
        )
        if path.is_file() and not form.generate:
            return path
    raise no_material()
