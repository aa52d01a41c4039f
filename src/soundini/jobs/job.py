"""A job: a folder with the finished part of an edit, used by one process at a time."""

import contextlib
import re
import secrets
from collections.abc import Generator
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

from filelock import FileLock
from pydantic import BaseModel, ConfigDict, Field, field_validator

from soundini import __version__
from soundini.base.files import (
    delete_own,
    files_in,
    home_folder,
    rename_over,
    take_lock,
    write_durably,
    writing,
)
from soundini.base.settings_files import read_json
from soundini.config.presets import PIPELINE, differing, load_preset, preset_names, setting
from soundini.config.stored import FORMAT, completed, refuse_newer
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.models import weight_hashes
from soundini.errors import ConfigError, MediaError, Message, NewerFormatError, on_failure
from soundini.events import EditEvent, FileDone, MaskMade, StepDone
from soundini.jobs.cues import stored_cues
from soundini.jobs.heard import read_decided, with_stored_hearing
from soundini.jobs.log import LOG, LOSSES, JobLog
from soundini.jobs.moved import Moves
from soundini.jobs.plans import with_stored_plan
from soundini.jobs.window_files import STATE, WINDOWS, WindowFiles, make_windows_folder
from soundini.legacy.hearing.releases import hear_as
from soundini.legacy.staging import framed_as, reads_whole
from soundini.media.layer import drop_unfinished
from soundini.models.pack import Pack
from soundini.models.store import OWN_ENCODERS, OWN_SOUND_ENCODER
from soundini.request.edit import EditRequest, preset_for
from soundini.request.plugins import require_plugins
from soundini.request.record import Plugin, hash_inputs

RECORD = "job.json"
JOB_PATIENCE = 0.5
"""Seconds to wait for a lock. Processes that check whether a job is running hold it briefly."""
SECONDS_BETWEEN_STATES = 5.0
_LOCK = "lock"
_WINDOW_FILES = r"(\d{5,}|(cues|heard|places|plan)-\d+|plan-\d+-\d+)\.safetensors"
_FILES = "|".join(map(re.escape, (STATE, RECORD, LOG, LOSSES)))


class JobRecord(BaseModel):
    """``job.json``: the edit of a job, and everything its result depends on.

    Args:
        format: see :data:`soundini.config.stored.FORMAT`.
        token: identifier of the job, which stays when its folder is renamed.
        created: UTC time, ISO 8601.
        request: the edit, with absolute paths.
        inputs: SHA-256 of every input file.
        weights: SHA-256 of every weight file.
        versions: versions of all packages that influence the output.
        plugins: the effects from other packages, by their names.
        steps: total number of network evaluations.
        state: ``open``, ``failed`` if the last attempt ended with an error, or ``done``.
        ended: UTC time of the end or the failure, ISO 8601.
    """

    model_config = ConfigDict(extra="forbid", frozen=True)

    format: int = FORMAT
    token: str = Field(pattern=r"^[0-9a-f]{8}$")
    created: str
    request: EditRequest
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

    @field_validator("created")
    @classmethod
    def _is_a_moment(cls, value: str) -> str:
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
        write_durably(folder / RECORD, (self.model_dump_json(indent=1) + "\n").encode())

    def is_of(self, request: EditRequest, pack: Pack) -> bool:
        """Return whether this job can be resumed for a request, also after an update of soundini."""
        old = self.state != "done" and self.versions.get("soundini") != __version__
        pack = pack.with_sound_encoder(self.request.recipe.joint.sound_encoder)
        changed = differences(self.weights, weight_hashes(pack, *request.recipes))
        return (
            (request.is_same(self.request) or (old and self._was_asked_as(request)))
            and all(pack.is_shipped(name) for name in changed)
            and self.inputs == hash_inputs(request)
        )

    def _was_asked_as(self, request: EditRequest) -> bool:
        """Return whether a request equals the job's, except for presets.

        Settings with the value of a preset may differ, because a newer release may have changed its presets.
        """
        presets = [load_preset(name) for name in preset_names()]
        if request.recipe.window.is_pipeline:
            presets.append(preset_for(request.models, PIPELINE, request.prior))
        with_old_recipe = request.model_copy(update={"recipe": self.request.recipe})
        return with_old_recipe.is_same(self.request) and all(
            any(value == setting(preset, name) for preset in presets)
            for name, value in differing(request.recipe, self.request.recipe).items()
            if name != "region.explicit_feather"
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
        return JobRecord.model_validate(completed(content))
    except NewerFormatError:
        raise
    except OSError, ValueError, AttributeError, LookupError, TypeError:
        raise ConfigError(
            "{file} is damaged or of another version of soundini; soundini jobs clean deletes the job",
            file=path,
        ) from None


def differences(before: dict[str, str], now: dict[str, str]) -> list[str]:
    """List the names whose hashes differ or are missing, sorted."""
    return sorted(name for name in before | now if before.get(name) != now.get(name))


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")


def jobs_folder() -> Path:
    """Return the default folder of jobs, in soundini's home."""
    return home_folder() / "jobs"


def find_job(name: str) -> Path:
    """Find the folder of a job by its path or its name."""
    known = jobs_folder() / name
    for folder in (known, Path(name)):
        if (folder / RECORD).is_file():
            return folder
    raise ConfigError("there is no job {name!r}; soundini jobs lists them", name=name)


class Job:
    """A job that this process locks until :meth:`close`, or until the process ends.

    Create one with :meth:`create`, :meth:`open` or :meth:`beginning`, and use it as a context manager.
    """

    def __init__(self, folder: Path, record: JobRecord, lock: FileLock) -> None:
        self.folder = folder
        self.record = record
        self._lock = lock

    @classmethod
    def create(cls, edit: FileEdit, folder: Path | None = None) -> Job:
        """Create the job of a prepared edit.

        Args:
            folder: a folder that does not exist yet or is empty; None for a new one in :func:`jobs_folder`.

        Raises:
            ConfigError: the folder is not empty.
            MediaError: the folder cannot be created, or the disk is full.
        """
        folder = _new_folder(edit.request.output.stem) if folder is None else _own_folder(folder)
        lock = _locked(folder)
        with on_failure(lock.release):
            _refuse_job(folder)  # another process may have created a job since the first check
        try:
            record = JobRecord(
                token=secrets.token_hex(4),
                created=_now(),
                request=edit.request.absolute(),
                inputs=hash_inputs(edit.request),
                weights=weight_hashes(edit.pack, *edit.request.recipes),
                versions=edit.versions,
                plugins=edit.plugins,
                frames=len(edit.frames),
                windows=sum(one.windows for one in edit.stems),
                steps=edit.steps,
            )
            record.write(folder)
        except BaseException:
            lock.release()
            delete_own(folder, _LOCK)
            raise
        return cls(folder, record, lock)

    @classmethod
    def open(cls, folder: Path, patience: float = JOB_PATIENCE) -> Job:
        """Open an existing job.

        Args:
            patience: seconds to wait for another process that uses the job.

        Raises:
            ConfigError: there is no job, it is damaged, or another process uses it.
        """
        read_record(folder)
        lock = _locked(folder, patience)
        with on_failure(lock.release):
            job = cls(folder.absolute(), read_record(folder), lock)
            if job.record.state == "done":
                _drop_work(job.folder)  # left over if the process was killed as it finished
        return job

    @classmethod
    def beginning(
        cls, request: EditRequest, folder: Path, pack: Pack, patience: float = JOB_PATIENCE
    ) -> Generator[MaskMade, None, tuple[Job, FileEdit]]:
        """Open the job of an edit in a folder, or create it.

        Args:
            request: the edit, with absolute paths.
            folder: the job's folder. The job of another edit in it is deleted, and one that cannot be read is set aside. A
                job that another release started for this edit keeps its settings.
            patience: seconds to wait for a job that another process uses.

        Returns:
            The locked job, and the prepared edit. Close both.

        Raises:
            NewerFormatError: a later release wrote the job in the folder.
        """
        notes = []
        if _is_unreadable(folder):
            notes.append(_set_aside(folder, patience))
        elif (folder / RECORD).exists():
            job = cls.open(folder, patience)
            with on_failure(job.close):
                if job.record.is_of(request, pack):
                    return job, (yield from job.preparing(pack=pack))
            job.close()
            delete_job(folder)
        edit = yield from preparing_edit(request, pack)
        with on_failure(edit.close):
            return cls.create(edit, folder), replace(edit, notes=(*notes, *edit.notes))

    def __enter__(self) -> Job:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Release the job for other processes."""
        self._lock.release()

    @property
    def name(self) -> str:
        """The name for ``soundini resume``."""
        at_home = self.folder.parent == jobs_folder()
        return self.folder.name if at_home else str(self.folder)

    @property
    def _release(self) -> str:
        return self.record.versions.get("soundini", "")

    def update(self, **changes: object) -> None:
        """Change fields of the record, also on disk."""
        self.record = self.record.model_copy(update=changes)
        self.record.write(self.folder)

    def preparing(
        self, output: Path | None = None, pack: Pack | None = None, moved_to: Path | None = None
    ) -> Generator[MaskMade, None, FileEdit]:
        """Prepare the rest of the edit. Stop iterating to cancel.

        If the job was started with other weights of soundini, the finished part is kept, and the current weights do the rest. The
        notes of the edit report this, and packages whose version differs.

        Args:
            output: a new path for the video, or None to keep the job's.
            pack: loaded models, or None to load those of the job.
            moved_to: the folder to which inputs were moved, or None to search for them.
        """
        record = self.record
        require_plugins(record.plugins)
        moves = Moves.search(record.request, record.inputs, self.folder, moved_to)
        request = moves.of_request(record.request)
        inputs = moves.of_hashes(record.inputs)
        if output is not None:
            place = output.absolute()
            layer = request.layer if request.has_film else place
            request = request.model_copy(update={"output": place, "layer": layer})
        self._refuse(differences(inputs, hash_inputs(request)))
        numbers = range(len(request.each))
        decided = [read_decided(self.folder / WINDOWS, n, record.frames) for n in numbers]

        def adapt(pack: Pack) -> Pack:
            heard = hear_as(__version__ if all(decided) else self._release, pack)
            return framed_as(self._release, heard)

        reading = Reading(is_whole=reads_whole(self._release))
        edit = yield from preparing_edit(
            request, pack, reading=reading, adapt=adapt, decided=decided
        )
        with on_failure(edit.close):
            weights = weight_hashes(edit.pack, *edit.request.recipes)
            notes = [*moves.notes, *edit.notes]
            changed = differences(record.weights, weights)
            self._refuse([name for name in changed if not edit.pack.is_shipped(name)])
            # What was heard is stored, or heard again by the same ear, and so are its phrases.
            if {*changed} - {*(OWN_ENCODERS if all(decided) else [OWN_SOUND_ENCODER])}:
                # each window needs a single set of weights
                delete_own(self.folder / STATE, _FILES)
                notes.append(
                    Message(
                        "soundini has other models than when the job began; the finished part is kept, and they "
                        "do the rest"
                    )
                )
            installed = edit.versions
            updated = [
                f"{package} {version} -> {installed.get(package)}"
                for package, version in record.versions.items()
                if installed.get(package) != version
            ]
            if updated:
                changes = {"changes": ", ".join(updated)}
                notes.append(
                    Message("{changes} since the job began; the bytes may differ", changes)
                )
            if changed or request != record.request:
                self.update(request=request, weights=weights, inputs=inputs)
        return replace(edit, notes=tuple(notes))

    def _refuse(self, changed: list[str]) -> None:
        if len(changed) == 1:
            raise ConfigError(
                "{changed} changed since the job {job} began; restore it, or start a new edit",
                changed=Path(changed[0]),
                job=self.name,
            )
        if changed:
            raise ConfigError(
                "{changed} and {count} more changed since the job {job} began; restore them, "
                "or start a new edit",
                changed=Path(changed[0]),
                count=len(changed) - 1,
                job=self.name,
            )

    def run(
        self, edit: FileEdit, seconds_between_states: float = SECONDS_BETWEEN_STATES
    ) -> Generator[EditEvent]:
        """Do the rest of the edit.

        It can be stopped or killed at any time and resumed later. The output has the same bytes, however often it was stopped.
        Once the output is written, the windows are deleted.

        Args:
            seconds_between_states: minimum time between two saved states of the running window.

        Yields:
            The events of :func:`soundini.editing.files.run_edit`, without those of steps and windows that were finished before.
        """
        with JobLog(self.folder) as log:
            try:
                if self.record.state != "open":
                    self.update(state="open", error="", ended="")
                log.report("begun")
                files = WindowFiles(
                    self.folder,
                    self.record.token,
                    seconds_between_states,
                    lambda sentence: log.report("damaged", what=sentence),
                )
                edit = self.as_stored(edit)
                with closing(run_edit(edit, files, self.record.token)) as events:
                    for event in events:
                        if isinstance(event, StepDone):
                            log.add(event)
                        elif isinstance(event, FileDone):
                            log.report("done", seconds=round(event.seconds, 2))
                            self.update(state="done", ended=_now())
                            _drop_work(self.folder)
                        yield event
            except BaseException as error:
                stopped = isinstance(error, GeneratorExit | KeyboardInterrupt)
                if not (stopped and self.record.state == "done"):
                    self._note_end(log, None if stopped else error)
                raise

    def as_stored(self, edit: FileEdit) -> FileEdit:
        """Return an edit with the hearing, the cue sheets and the plans with which the job began. A new job stores them."""
        folder = make_windows_folder(self.folder)
        passes = []
        for number, planned in enumerate(edit.passes):
            one = with_stored_hearing(planned, folder, number)
            cues = stored_cues(one.cues, folder, number)
            first, *others = (
                with_stored_plan(
                    stem.cued(cues), folder, f"{number}-{n}" if n else str(number), self._release
                )
                for n, stem in enumerate(one.stems)
            )
            passes.append(replace(first, others=tuple(others)))
        return replace(edit, passes=tuple(passes))

    def _note_end(self, log: JobLog, error: BaseException | None) -> None:
        """Record how an attempt ended, if possible."""
        with contextlib.suppress(Exception):  # such as a full disk, which may be why it ended
            if error is None:
                log.report("stopped")
                return
            sentence = " ".join(str(error).split()) or type(error).__name__
            self.update(state="failed", error=sentence, ended=_now())
            log.report("failed", error=sentence)


def _is_unreadable(folder: Path) -> bool:
    """Return whether a folder holds work whose record is damaged or missing."""
    if not folder.is_dir() or not any(map(is_foreign, files_in(folder))):
        return False
    try:
        read_record(folder)
    except ConfigError as error:
        return not isinstance(error, NewerFormatError)
    return False


def _set_aside(folder: Path, patience: float) -> Message:
    """Rename the folder of a job that nobody uses, and say so."""
    _locked(folder, patience).release()
    aside = folder.with_name(f"{folder.name}-unreadable-{secrets.token_hex(2)}")
    with writing(aside):
        rename_over(folder, aside)
    return Message(
        "the earlier job of this edit cannot be read, so the edit begins again; that job is kept as {folder}",
        {"folder": aside},
    )


def delete_job(folder: Path) -> None:
    """Delete a job's files and unfinished output, and its folder if it is then empty."""
    lock = _locked(folder)
    try:
        with contextlib.suppress(ConfigError):  # a damaged record does not name the output
            record = read_record(folder)
            for output in record.request.written:
                drop_unfinished(output, record.token)
        _drop_work(folder)
        delete_own(folder, _FILES)
    finally:
        lock.release()
    delete_own(folder, _LOCK)


def _drop_work(folder: Path) -> None:
    """Delete the finished windows and the state, not the record."""
    delete_own(folder / WINDOWS, _WINDOW_FILES)
    for path in (folder / STATE, *folder.glob(".*.part*")):
        delete_own(path, _FILES)


def is_running(folder: Path) -> bool:
    try:
        _locked(folder).release()
    except ConfigError:
        return True
    except MediaError:  # the job of another user
        return False
    return False


def _locked(folder: Path, patience: float = JOB_PATIENCE) -> FileLock:
    held = Message(
        "another process is working on the job {job}; wait for it, or stop it first",
        {"job": folder.name},
    )
    return take_lock(folder / _LOCK, held, patience)


def _new_folder(stem: str) -> Path:
    home = jobs_folder()
    with writing(home / stem):
        home.mkdir(parents=True, exist_ok=True)
        while True:
            folder = home / f"{stem}-{secrets.token_hex(2)}"
            if not folder.exists():
                folder.mkdir()
                return folder


def _own_folder(folder: Path) -> Path:
    _refuse_job(folder)
    with writing(folder / RECORD):
        if folder.is_symlink() or (folder.exists() and any(map(is_foreign, files_in(folder)))):
            raise ConfigError(
                "{folder} is not an empty folder; choose another for the job", folder=folder
            )
        folder.mkdir(exist_ok=True)
    return folder.absolute()


def _refuse_job(folder: Path) -> None:
    if (folder / RECORD).exists():
        raise ConfigError(
            "{folder} already has a job; resume it with soundini resume {same}, or choose another "
            "folder",
            folder=folder,
            same=folder,
        )


def is_foreign(path: Path) -> bool:
    """Return whether a file prevents a new job in its folder.

    The lock and partial records do not, because a killed process can leave them.
    """
    unfinished = path.name.startswith(f".{Path(RECORD).stem}.") and ".part" in path.name
    return not unfinished and (path.name != _LOCK or path.lstat().st_size > 0)
