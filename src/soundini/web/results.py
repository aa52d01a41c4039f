"""The files of finished jobs, and the way back from them to a form."""

import json
import math
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from soundini.base.resize import shrink
from soundini.config.pointing import parse_during
from soundini.editing.request.paths import sidecar_path
from soundini.errors import SoundiniError
from soundini.media.video import Video
from soundini.web.exported import exported_recipe
from soundini.web.file_pictures import FilePictures
from soundini.web.job_runner import view_of
from soundini.web.jobs import OUTPUT, SOURCE, JobQueue
from soundini.web.limits import MissingError
from soundini.web.recipes import NAMES, restored
from soundini.web.syntheses import SYNTHESES, Synthesis, synthesis_of
from soundini.web.uploads import ID, owner_folder
from soundini.web.views import Restored, Result


class JobResults(FilePictures):
    """The part of :class:`~soundini.web.service.EditService` that reads what its queue has finished."""

    queue: JobQueue
    prior: str

    def overlay(self, owner: str, name: str) -> Path:
        path = owner_folder(self.folder, owner) / "overlays" / f"{name}.mp4"
        if not ID.fullmatch(name) or not path.is_file():
            raise MissingError("there is no such overlay")
        return path

    def thumbnail(
        self, owner: str, job_id: str, height: int | None = None, index: int | None = None
    ) -> np.ndarray:
        """Return a frame of a finished edit, ``uint8 [H, W, 3]``, by default the middle one in full size.

        With a ``height``, the default for a whole clip is the middle of its first bar, since little else may have changed.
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

    def result(self, owner: str, job_id: str) -> Result:
        job = self.queue.find(owner, job_id)
        if job.shown.state != "done":
            raise MissingError("this job is not done yet")
        video = job.folder / OUTPUT
        source = job.folder / SOURCE
        result = Result(video, sidecar_path(video), source, view_of(video), view_of(source))
        if not all(path.is_file() for path in (result.video, result.recipe, result.source)):
            raise MissingError("the files of this job are gone; do it again")
        return result

    def layer(self, owner: str, job_id: str) -> Path:
        """Return the transparent layer of a finished job, if its form asked for one."""
        layer = self.result(owner, job_id).video.with_suffix(
            f".{self.queue.form(owner, job_id).layer}"
        )
        if not layer.is_file():
            raise MissingError(
                "this edit has no layer; choose one among the settings, and edit again"
            )
        return layer

    def recipe(self, owner: str, job_id: str) -> str:
        """Return the recipe of a finished job in JSON, with its painted masks and the names of its files."""
        form = self.queue.form(owner, job_id)
        names: dict[str, str] = {}
        for kind, file in (("video", form.video), ("sound", form.sound)):
            with suppress(SoundiniError):  # deleted, or the video's own sound
                names[kind] = self.uploads.find(owner, file).label
        return json.dumps({**self._exported(owner, job_id), NAMES: names}, indent=1)

    def embedded_recipe(self, owner: str, job_id: str) -> str:
        """Return the same without the names. It is posted with the video, where nobody sees it."""
        return json.dumps(self._exported(owner, job_id))

    def _exported(self, owner: str, job_id: str) -> dict[str, Any]:
        syntheses = {}
        for alone in self.queue.form(owner, job_id).each:
            with suppress(SoundiniError):  # deleted, or the video's own sound
                file = self.uploads.find(owner, alone.sound)
                if synthesis := synthesis_of(file):
                    syntheses[file.sha256] = synthesis.model_dump()
        content = exported_recipe(self.result(owner, job_id).recipe)
        return {**content, SYNTHESES: syntheses} if syntheses else content

    def restored(self, owner: str, file_id: str) -> Restored:
        """Restore the form from an uploaded recipe or a video that was made here, and list what is missing."""
        done = [
            (self.queue.find(owner, job.id).folder / OUTPUT, job.form)
            for job in self.queue.jobs(owner)
            if job.state == "done"
        ]

        def synthesise(sound: Synthesis) -> str:
            return self.effect_sound(owner, sound.effect, sound.seconds, sound.hits).id

        return restored(self.uploads, owner, file_id, done, synthesise, self.models, self.prior)
