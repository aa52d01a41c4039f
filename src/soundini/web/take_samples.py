"""Tell whether the store still has the samples of a take, so that a repair only composites. This outlasts the server."""

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from soundini import __version__
from soundini.base.files import write_whole
from soundini.base.settings_files import read_json
from soundini.web.form import EditForm
from soundini.web.jobs import SAMPLES, JobQueue


def note_samples(folder: Path, files: Sequence[Path | None]) -> None:
    """List the :attr:`~soundini.events.EditDone.sample_files` of a take in the folder of its job."""
    if all(files):
        write_whole(folder / SAMPLES, json.dumps({__version__: [*map(str, files)]}).encode())


def has_samples(queue: JobQueue, owner: str, form: EditForm) -> bool:
    """Look for a take that differs from a form only in how it is composited."""
    wanted = _sampled_of(form)
    alike = (job for job in queue.jobs(owner) if _sampled_of(job.form) == wanted)
    return any(_are_stored(queue.find(owner, job.id).folder) for job in alike)


def _are_stored(folder: Path) -> bool:
    with suppress(OSError, ValueError, KeyError):  # another release samples anew
        return all(Path(file).is_file() for file in read_json(folder / SAMPLES)[__version__])
    return False


def _sampled_of(form: EditForm) -> EditForm:
    """Leave out of a form what only changes its compositing."""
    also = tuple(
        one.model_copy(update={"keep": (), "strength": max(one.strength, 1)}) for one in form.also
    )
    settings = tuple(line for line in form.settings if not line.startswith("output."))
    same = {"keep": (), "strength": max(form.strength, 1), "at": 0}
    return form.model_copy(update={"also": also, "settings": settings, **same})
