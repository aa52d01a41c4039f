"""Store the material that a job sampled for a description, so that previews and later jobs paint it without sampling.

A *material* is a texture, such as lava, that is painted on a region. It is sampled from words, or is one of the *ready* ones that
ship with soundini.
"""

import io
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, cast

import numpy as np

from soundini.base.files import write_atomically
from soundini.editing.edit import FileEdit
from soundini.errors import ConfigError
from soundini.models.ready import FOLDER, ready_material
from soundini.sampling.windows.store import FinishedWindow, RunningWindow
from soundini.web.errors import MissingError
from soundini.web.form import READY, EditForm
from soundini.web.live_job import LiveJob

if TYPE_CHECKING:
    from soundini.sampling.textures.sampler import TextureSampler

MATERIAL = "material.npy"
"""File in a job's folder with texture latents, of which the first is painted. It is empty if an effect is drawn instead."""

Materials = Sequence[Path | None]
"""The material file of each sound of an edit, or None."""


@dataclass(frozen=True)
class MaterialStore:
    """A :class:`~soundini.sampling.windows.store.WindowStore` that writes the first material of an edit, and resumes nothing."""

    path: Path

    def load(self, number: int) -> None:
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        if isinstance(window, FinishedWindow) and window.result.size and not self.path.exists():
            self.write(window.result)

    def write(self, latents: np.ndarray) -> None:
        data = io.BytesIO()
        np.save(data, latents)
        write_atomically(self.path, data.getvalue())


def _no_material() -> ConfigError:
    return ConfigError("the picture of this description is not here; make it first")


def with_materials(edit: FileEdit, materials: Materials) -> FileEdit:
    """Return a copy of an edit that paints the stored materials instead of sampling them."""
    passes = list(edit.passes)
    for number, sound_pass in enumerate(edit.passes):
        path = materials[sound_pass.number] if materials else None
        if path is None or sound_pass.sampler is None or sound_pass.painting is None:
            continue
        if path.parent == FOLDER:  # a ready material that was planned as a sampled one
            passes[number] = sound_pass.with_ready_material()
            continue
        if not (latents := np.load(path)).size:
            raise _no_material()
        textures = cast("TextureSampler", sound_pass.sampler).made_of(latents[0])
        passes[number] = replace(
            sound_pass, sampler=None, painting=replace(sound_pass.painting, materials=textures)
        )
    return replace(edit, passes=tuple(passes))


def find_material(
    form: EditForm, find_job: Callable[[str], LiveJob], *, is_required: bool
) -> Path | None:
    """Return the file of the material that the form of one sound names, or None.

    Raises:
        SoundiniError: the material's file is gone, or ``is_required`` is set and the description has no material yet.
    """
    if form.description is None or not (form.material or is_required):
        return None
    with suppress(MissingError):
        is_ready = form.material == READY
        path = (
            ready_material(form.description).file
            if is_ready
            else find_job(form.material).folder / MATERIAL
        )
        if path.is_file() and not form.generate:
            return path
    raise _no_material()
