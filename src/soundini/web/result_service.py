"""The methods of the service that read finished jobs: their videos, frames and recipes, and the form of an uploaded recipe.

:class:`~soundini.web.service.EditService` inherits them, and sets ``queue`` and ``prior``.
"""

import json
import math
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import numpy as np

from soundini.base.resize import shrink
from soundini.config.pointing import parse_during
from soundini.editing.request.paths import sidecar_path
from soundini.errors import ConfigError, SoundiniError
from soundini.media.video import Video
from soundini.web.errors import MissingError, hiding_paths
from soundini.web.exported import exported_recipe, recipe_file
from soundini.web.file_service import FileService
from soundini.web.jobs import OUTPUT, SOURCE, JobQueue
from soundini.web.recipe_import import NAMES, RecipeImport, output_hash
from soundini.web.synthetic_sounds import SYNTHESES, synthesis_of
from soundini.web.views import Restored


class Result(NamedTuple):
    """The files of a finished job. ``source`` holds the same frames as ``video``, unedited."""

    video: Path
    recipe: Path
    source: Path


class ResultService(FileService):
    queue: JobQueue
    prior: str

    def result(self, owner: str, job_id: str) -> Result:
        job = self.queue.find(owner, job_id)
        if job.shown.state != "done":
            raise MissingError("this job is not done yet")
        result = Result(job.folder / OUTPUT, sidecar_path(job.folder / OUTPUT), job.folder / SOURCE)
        if not all(path.is_file() for path in result):
            raise MissingError("the files of this job are gone; do it again")
        return result

    def thumbnail(
        self, owner: str, job_id: str, height: int | None = None, index: int | None = None
    ) -> np.ndarray:
        """Return a frame of a finished edit, ``uint8 [H, W, 3]``, by default the middle one in full size.

        With a ``height``, a full edit defaults to the middle of its first ``during`` span, since the rest may be unedited.
        """
        with Video(self.result(owner, job_id).video) as reader:
            form = self.queue.form(owner, job_id)
            if index is None and height and form.scope == "all" and not form.start:
                rate = float(reader.info.frame_rate)
                begin, end = (*parse_during(form.during), (0.0, math.inf))[0]
                index = int((begin * rate + min(end * rate, len(reader))) / 2)
            index = len(reader) // 2 if index is None else min(index, len(reader) - 1)
            (frame,) = reader.frames(index, index + 1)
        if height is None:
            return frame.rgb
        full_height, full_width, _ = frame.rgb.shape
        return shrink(frame.rgb, (max(1, round(height * full_width / full_height)), height))

    def layer(self, owner: str, job_id: str) -> Path:
        """Return the transparent layer of a finished job, if its form asked for one."""
        suffix = f".{self.queue.form(owner, job_id).layer}"
        layer = self.result(owner, job_id).video.with_suffix(suffix)
        if not layer.is_file():
            raise MissingError(
                "this edit has no layer; choose one among the settings, and edit again"
            )
        return layer

    def recipe(self, owner: str, job_id: str, *, with_names: bool = True) -> str:
        """Return the recipe of a finished job as JSON, with its painted masks and the parameters of its synthetic sounds.

        Args:
            with_names: whether to include the visitor's file names. A recipe inside a video omits them, because people post
                that video without knowing what it contains.
        """
        content = exported_recipe(self.result(owner, job_id).recipe)
        form = self.queue.form(owner, job_id)
        files = {}
        for file_id in form.files:
            with suppress(SoundiniError):  # it was deleted
                files[file_id] = self.uploads.find(owner, file_id)
        for file in files.values():
            if synthesis := synthesis_of(file):
                content.setdefault(SYNTHESES, {})[file.sha256] = synthesis.model_dump()
        if not with_names:
            return json.dumps(content)
        named = {"video": form.video, "sound": form.sound}
        content[NAMES] = {kind: files[x].label for kind, x in named.items() if x in files}
        return json.dumps(content, indent=1)

    def restored(self, owner: str, file_id: str) -> Restored:
        """Restore the form of an uploaded recipe, or of an uploaded video that embeds a recipe or was made on this server."""
        file = self.uploads.find(owner, file_id)
        with recipe_file(file.path) as recipe:
            hashes = {file.sha256, output_hash(recipe) if recipe else ""} - {""}
            for job in self.queue.jobs(owner):
                video = self.queue.find(owner, job.id).folder / OUTPUT
                if job.state == "done" and output_hash(sidecar_path(video)) in hashes:
                    return Restored(form=job.form)
            if recipe is None:
                raise ConfigError(
                    "{file} was not made here; drop its .recipe.json instead", file=file.label
                )
            with hiding_paths({recipe: file.label}):
                return RecipeImport(recipe, self.uploads, owner).restore(self.models, self.prior)
