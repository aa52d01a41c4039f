"""Read and write ``job.json``, the record of a job. It is used to detect changes before a job is resumed."""

from datetime import datetime
from pathlib import Path
from typing import Any, Literal

from pydantic import BaseModel, ConfigDict, Field, field_validator

from soundini.base.settings_files import read_json
from soundini.config.migration.edits import as_old_release_read
from soundini.config.migration.records import FORMAT, migrate, refuse_newer, write_record
from soundini.editing.edit import FileEdit
from soundini.editing.models import weight_hashes
from soundini.editing.request.edit import EditRequest, Way
from soundini.editing.request.record import Plugin, hash_inputs
from soundini.errors import ConfigError, NewerFormatError
from soundini.models.pack import Pack

RECORD = "job.json"


class JobRecord(BaseModel):
    """The edit of a job, and everything that its result depends on.

    Args:
        format: see :data:`soundini.config.migration.records.FORMAT`.
        token: identifier of the job, which does not depend on the name of its folder.
        created: UTC time, ISO 8601.
        request: the edit, with absolute paths.
        ways: for each sound, whether it is drawn, painted as a material, or sampled.
        inputs: SHA-256 of every input file.
        weights: SHA-256 of every weight file.
        versions: versions of all packages that influence the output. Empty between a restart and the next preparation.
        plugins: the effects from other packages, by their names.
        steps: total number of network evaluations.
        state: ``open``, ``failed`` if the last attempt ended with an error, or ``done``.
        ended: UTC time of the end or the failure, ISO 8601.
        is_restarted: whether another release began it, and its work could not be kept.
        dropped: the names of obsolete settings that a migration removed.
    """

    model_config = ConfigDict(extra="forbid", frozen=True)

    format: int = FORMAT
    token: str = Field(pattern=r"^[0-9a-f]{8}$")
    created: str
    request: EditRequest
    ways: tuple[Way, ...]
    inputs: dict[str, str]
    weights: dict[str, str]
    versions: dict[str, str]
    plugins: dict[str, Plugin] = {}
    frames: int = Field(ge=0, lt=2**53)
    windows: int = Field(ge=0, lt=2**53)
    steps: int = Field(ge=0, lt=2**53)
    state: Literal["open", "failed", "done"] = "open"
    error: str = ""
    ended: str = ""
    is_restarted: bool = False
    dropped: tuple[str, ...] = ()

    @field_validator("created")
    @classmethod
    def _has_time_zone(cls, value: str) -> str:
        if datetime.fromisoformat(value).tzinfo is None:
            raise ValueError("the time zone is missing")
        return value

    @field_validator("request")
    @classmethod
    def _has_an_output(cls, value: EditRequest) -> EditRequest:
        is_film = value.output.suffix.lower() == ".mp4"
        if not value.output.is_absolute() or is_film != value.has_film:
            raise ValueError("the output is missing")
        return value

    def write(self, folder: Path) -> None:
        write_record(folder / RECORD, self.model_dump_json(indent=1) + "\n")

    def fits(self, request: EditRequest, pack: Pack) -> bool:
        """Return whether this job can be resumed for a request, also after an update of soundini."""
        if len(request.also) != len(self.request.also):
            return False
        pack = pack.with_sound_encoder(self.request.recipe.joint.sound_encoder)
        changed = changed_names(self.weights, weight_hashes(pack, *request.recipes))
        pairs = zip(request.recipes, self.request.recipes, strict=True)
        meant = [as_old_release_read(asked, recorded, self.versions) for asked, recorded in pairs]
        return (
            request.with_recipes(meant).is_same(self.request)
            and all(pack.is_shipped(name) for name in changed)
            and self.inputs == hash_inputs(request)
        )


def read_record(folder: Path) -> JobRecord:
    """Read the record of a job.

    Raises:
        ConfigError: there is no job in the folder, or its record is damaged.
        NewerFormatError: a later release wrote it.
    """
    path = folder / RECORD
    if not path.is_file():
        raise ConfigError("there is no job in {folder}; soundini jobs lists them", folder=folder)
    try:
        content = read_json(path)
        refuse_newer(content, path)
        return JobRecord.model_validate(migrate("job", content).record)
    except NewerFormatError:
        raise
    except OSError, ValueError, AttributeError, LookupError, TypeError:
        raise ConfigError(
            "{file} is damaged or of another version of soundini; soundini jobs clean deletes the job",
            file=path,
        ) from None


def record_fields(edit: FileEdit) -> dict[str, Any]:
    """Return the fields of a record that come from its prepared edit."""
    return {
        "request": edit.request.absolute(),
        "ways": edit.request.ways,
        "inputs": hash_inputs(edit.request),
        "weights": weight_hashes(edit.pack, *edit.request.recipes),
        "versions": edit.versions,
        "plugins": edit.plugins,
        "frames": edit.analysed,
        "windows": sum(stem.windows for stem in edit.stems),
        "steps": edit.steps,
    }


def changed_names(before: dict[str, str], now: dict[str, str]) -> list[str]:
    return sorted(name for name in before | now if before.get(name) != now.get(name))
