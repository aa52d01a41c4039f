"""Check whether the disk cache still has the samples of a *take*, which is a job that ran diffusion.

A later job that only excludes more of the scene (``keep``) or lowers the strength can composite these samples again, without
sampling. Each take lists its sample files in its own folder, so the answer survives a restart.
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from soundini import __version__
from soundini.base.files import write_atomically
from soundini.base.settings_files import read_json
from soundini.web.form import EditForm, update_sounds
from soundini.web.jobs import SAMPLES, JobQueue


def write_sample_list(job_folder: Path, files: Sequence[Path | None]) -> None:
    """Write the list of a take's :attr:`~soundini.events.EditDone.sample_files`, if all were stored."""
    if all(files):
        write_atomically(
            job_folder / SAMPLES, json.dumps({__version__: [*map(str, files)]}).encode()
        )


def has_samples(queue: JobQueue, owner: str, form: EditForm) -> bool:
    """Return whether a take with stored samples differs from a form only in its compositing."""
    wanted = _without_compositing(form)
    takes = (job for job in queue.jobs(owner) if _without_compositing(job.form) == wanted)
    return any(_are_stored(queue.find(owner, job.id).folder) for job in takes)


def _are_stored(job_folder: Path) -> bool:
    with suppress(OSError, ValueError, KeyError):  # another release has to sample again
        return all(Path(file).is_file() for file in read_json(job_folder / SAMPLES)[__version__])
    return False


def _without_compositing(form: EditForm) -> EditForm:
    """Reset the fields that do not change what is sampled."""
    changes = [{"keep": (), "strength": max(sound.strength, 1)} for sound in form.all_sounds]
    settings = tuple(line for line in form.settings if not line.startswith("output."))
    return update_sounds(form, changes).model_copy(update={"settings": settings, "at": 0})
