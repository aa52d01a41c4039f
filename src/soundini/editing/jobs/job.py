"""Create, resume and delete a job: the folder with the finished part of an edit. One process at a time holds its lock.

The command line, batches and the web app all run their edits as jobs.
"""

import re
import secrets
from collections.abc import Generator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from filelock import FileLock

from soundini import __version__
from soundini.base.files import delete_own, files_in, home_folder, rename_over, take_lock, writing
from soundini.config.migration.edits import played_silence
from soundini.config.migration.records import ORIGINALS, dropped_notes, is_outdated
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit, run_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.cues import SITES, keep_only_sites, stored_cues
from soundini.editing.jobs.heard import read_decided, with_stored_hearing
from soundini.editing.jobs.log import LOG, LOSSES, JobLog
from soundini.editing.jobs.moved import Moves
from soundini.editing.jobs.plans import with_stored_plan
from soundini.editing.jobs.record import (
    RECORD,
    JobRecord,
    changed_names,
    read_record,
    record_fields,
)
from soundini.editing.jobs.window_files import STATE, WINDOWS, WindowFiles, make_windows_folder
from soundini.editing.models import weight_hashes
from soundini.editing.overview import Overview
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.own_files import drop_claim
from soundini.editing.request.plugins import require_plugins
from soundini.editing.request.record import hash_inputs
from soundini.editing.request.silence import keeping_silence
from soundini.errors import (
    ConfigError,
    MediaError,
    Message,
    NewerFormatError,
    on_failure,
    shell_command,
)
from soundini.events import EditEvent, FileDone, MaskMade, StepDone
from soundini.media.layer import drop_unfinished
from soundini.models.pack import Pack
from soundini.models.store import OWN_ENCODERS, OWN_SOUND_ENCODER

LOCK_WAIT_SECONDS = 0.5
"""Default timeout for a job's lock. It is not 0, because a process that only checks the job's status holds the lock briefly."""
SECONDS_BETWEEN_STATES = 5.0
_LOCK = "lock"
_WINDOW_FILES = r"(\d{5,}|[a-z]+(-\d+){1,2})\.safetensors"
"""Pattern for the file names in the folder of windows. Only files that match are ever deleted."""
_JOB_FILES = "|".join(
    (*map(re.escape, (STATE, RECORD, LOG, LOSSES)), Path(RECORD).stem + ORIGINALS)
)
_RESTARTED = Message(
    "another release began this job, and its work did not fit this one, so it was started again; its log is kept"
)


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="seconds")


def jobs_folder() -> Path:
    """Return the default folder of jobs, in soundini's home."""
    return home_folder() / "jobs"


def find_job(name: str) -> Path:
    """Find the folder of a job by its path or its name."""
    for folder in (jobs_folder() / name, Path(name)):
        if (folder / RECORD).is_file():
            return folder
    raise ConfigError("there is no job {name!r}; soundini jobs lists them", name=name)


@dataclass(eq=False)
class Job:
    """A job that this process locks until :meth:`close`, or until the process ends.

    Create one with :meth:`create`, :meth:`open` or :meth:`beginning`, and use it as a context manager.
    """

    folder: Path
    record: JobRecord
    _lock: FileLock

    @classmethod
    def create(cls, edit: FileEdit, folder: Path | None = None) -> Job:
        """Create the job of a prepared edit.

        Args:
            folder: a folder that does not exist yet or is empty; None for a new one in :func:`jobs_folder`.

        Raises:
            ConfigError: the folder is not empty.
            MediaError: the folder cannot be created, or the disk is full.
        """
        folder = _new_folder(edit.request.output.stem) if folder is None else _claim_folder(folder)
        lock = _take_lock(folder)
        with on_failure(lock.release):  # another process may have been quicker
            _refuse_existing_job(folder)
        with on_failure(lambda: delete_own(folder, _LOCK)), on_failure(lock.release):
            record = JobRecord(token=secrets.token_hex(4), created=_now(), **record_fields(edit))
            record.write(folder)
        return cls(folder, record, lock)

    @classmethod
    def open(cls, folder: Path, timeout: float = LOCK_WAIT_SECONDS) -> Job:
        """Open an existing job, and migrate its record to the current format.

        Args:
            timeout: seconds to wait for another process that uses the job.

        Raises:
            ConfigError: there is no job, it is damaged, or another process uses it.
        """
        read_record(folder)  # so that no lock is left in a folder without a job
        lock = _take_lock(folder, timeout)
        with on_failure(lock.release):
            job = cls(folder.absolute(), read_record(folder), lock)
            if job.record.state == "done":
                _drop_work(job.folder)  # left over if the process was killed as it finished
            if is_outdated(job.folder / RECORD):
                # The migration restarts a job whose work does not fit this release.
                if job.record.is_restarted and not job.record.versions:
                    job._discard_samples(keeps_sites={*job.record.ways} == {"effect"})
                job.update()
        return job

    @classmethod
    def beginning(
        cls, request: EditRequest, folder: Path, pack: Pack, timeout: float = LOCK_WAIT_SECONDS
    ) -> Generator[MaskMade, None, tuple[Job, FileEdit]]:
        """Open the job of an edit in a folder, or create it.

        Args:
            request: the edit, with absolute paths.
            folder: the job's folder. A job for another edit is deleted, and an unreadable job is renamed. An unfinished job
                of another release is restarted with this edit, and keeps its log.
            timeout: seconds to wait for a job that another process uses.

        Returns:
            The locked job, and the prepared edit. Close both.

        Raises:
            NewerFormatError: a later release wrote the job in the folder.
        """
        notes = []
        if _is_unreadable(folder):
            notes.append(_set_aside(folder, timeout))
        elif (folder / RECORD).exists():
            job = cls.open(folder, timeout)
            with on_failure(job.close):
                record = job.record
                if record.fits(request, pack):
                    return job, (yield from job.preparing(pack=pack))
                if record.state != "done" and record.versions.get("soundini") != __version__:
                    job._restart_as(request)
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
        self._lock.release()

    @property
    def name(self) -> str:
        """The name for ``soundini resume``."""
        at_home = self.folder.parent == jobs_folder()
        is_like_option = self.folder.name.startswith("-")
        return self.folder.name if at_home and not is_like_option else str(self.folder.absolute())

    def update(self, **changes: object) -> None:
        """Change fields of the record, also on disk."""
        self.record = self.record.model_copy(update=changes)
        self.record.write(self.folder)

    def _discard_samples(self, *, keeps_sites: bool = False) -> None:
        """Delete what was sampled. Call it before the record changes, or a kill could leave windows that do not fit the record.

        Args:
            keeps_sites: whether drawn effects keep their positions.
        """
        if keeps_sites:
            keep_only_sites(make_windows_folder(self.folder))
        _drop_work(self.folder, f"(?!{SITES}){_WINDOW_FILES}" if keeps_sites else _WINDOW_FILES)
        delete_own(self.folder / LOSSES, _JOB_FILES)

    def _restart_as(self, request: EditRequest) -> None:
        """Restart the job with another request. :meth:`preparing` then fills in the rest of the record."""
        self._discard_samples()
        reset = {"weights": {}, "versions": {}, "plugins": {}, "is_restarted": True}
        self.update(request=request, ways=request.ways, inputs=hash_inputs(request), **reset)

    def preparing(
        self, output: Path | None = None, pack: Pack | None = None, moved_to: Path | None = None
    ) -> Generator[MaskMade, None, FileEdit]:
        """Prepare the job's edit for resuming. Stop iterating to cancel.

        If an update has changed soundini's own weights, the finished part is kept, and the rest uses the new weights. The
        edit's notes report this, and name the packages whose version has changed.

        Args:
            output: a new path for the video, or None to keep the job's.
            pack: loaded models, or None to load those of the job.
            moved_to: the folder to which inputs were moved, or None to search for them.
        """
        record = self.record
        require_plugins(record.plugins)
        moves = Moves.search(record.request, record.inputs, self.folder, moved_to)
        request, inputs = moves.update_request(record.request), moves.update_hashes(record.inputs)
        if output is not None:
            layer = request.layer if request.has_film else output.absolute()
            request = request.model_copy(update={"output": output.absolute(), "layer": layer})
        self._refuse_changes(changed_names(inputs, hash_inputs(request)))
        recall = partial(read_decided, self.folder / WINDOWS)
        as_recorded = keeping_silence(request) if played_silence(record.versions) else request
        reading = Reading(reads_all=record.frames == len(Overview.of(request).frames))
        edit = yield from preparing_edit(as_recorded, pack, reading=reading, recall=recall)
        notes = [*moves.notes, *edit.notes, *dropped_notes(record.dropped)]
        with on_failure(edit.close):
            if record.versions and record.frames != edit.analysed:  # its windows have other frames
                self._restart_as(request)
                record = self.record
            if record.versions:
                decided = (recall(n, len(x.cues)) for n, x in enumerate(edit.passes))
                weights = weight_hashes(edit.pack, *edit.request.recipes)
                notes += self._check_weights(edit.pack, weights, has_stored_classes=all(decided))
                notes += _report_updates(record.versions, edit.versions)
                if weights != record.weights or request != record.request:
                    self.update(request=request, weights=weights, inputs=inputs)
            else:
                self.update(**record_fields(edit))
        if record.is_restarted:
            notes.append(_RESTARTED)
        return replace(edit, notes=tuple(notes))

    def _check_weights(
        self, pack: Pack, weights: dict[str, str], *, has_stored_classes: bool
    ) -> list[Message]:
        """Refuse weights that the user has changed, and return a note if an update has changed soundini's own.

        Args:
            has_stored_classes: whether the job has stored the classification of all its sounds.
        """
        changed = changed_names(self.record.weights, weights)
        self._refuse_changes([name for name in changed if not pack.is_shipped(name)])
        # The encoders no longer matter once their results are stored.
        if {*changed} <= {*(OWN_ENCODERS if has_stored_classes else [OWN_SOUND_ENCODER])}:
            return []
        delete_own(self.folder / STATE, _JOB_FILES)  # each window needs a single set of weights
        return [
            Message(
                "soundini has other models than when the job began; the finished part is kept, and they do the rest"
            )
        ]

    def _refuse_changes(self, changed: list[str]) -> None:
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
        """Run the remaining part of the edit.

        It can be stopped or killed at any time and resumed later. The output has the same bytes, however often it was stopped.
        Once the output is written, the windows are deleted.

        Args:
            seconds_between_states: minimum time between two saved states of the running window.

        Yields:
            The events of :func:`soundini.editing.files.run_edit`, except for steps and windows that an earlier run finished.
        """
        log, token = JobLog(self.folder), self.record.token

        def report_damage(sentence: str) -> None:
            log.report("damaged", what=sentence)

        try:
            if self.record.state != "open":
                self.update(state="open", error="", ended="")
            log.report("begun")
            files = WindowFiles(self.folder, token, seconds_between_states, report_damage)
            with closing(run_edit(self.as_stored(edit), files, token)) as events:
                for event in events:
                    if isinstance(event, StepDone):
                        log.add_losses(event)
                    elif isinstance(event, FileDone):
                        log.report("done", seconds=round(event.seconds, 2))
                        self.update(state="done", ended=_now())
                        _drop_work(self.folder)
                    yield event
        except BaseException as error:
            with suppress(Exception):  # such as a full disk, which may be why the edit ended
                self._record_end(log, error)
            raise

    def as_stored(self, edit: FileEdit) -> FileEdit:
        """Return an edit with the sound classes, cue sheets and plans with which the job began. A new job stores them."""
        folder = make_windows_folder(self.folder)
        passes = []
        for number, planned in enumerate(edit.passes):
            sound_pass = with_stored_hearing(planned, folder, number)
            cues = stored_cues(sound_pass.cues, folder, number)
            stems = []
            for n, stem in enumerate(sound_pass.stems):
                name = f"plan-{number}-{n}" if n else f"plan-{number}"
                stems.append(with_stored_plan(stem.cued(cues), folder / f"{name}.safetensors"))
            passes.append(replace(stems[0], others=tuple(stems[1:])))
        return replace(edit, passes=tuple(passes))

    def _record_end(self, log: JobLog, error: BaseException) -> None:
        if not isinstance(error, GeneratorExit | KeyboardInterrupt):
            sentence = " ".join(str(error).split()) or type(error).__name__
            self.update(state="failed", error=sentence, ended=_now())
            log.report("failed", error=sentence)
        elif self.record.state != "done":
            log.report("stopped")


def _report_updates(before: dict[str, str], installed: dict[str, str]) -> list[Message]:
    """Return a note that lists the packages whose version has changed since a job began."""
    changes = ", ".join(
        f"{package} {version} -> {installed.get(package)}"
        for package, version in before.items()
        if installed.get(package) != version
    )
    note = Message("{changes} since the job began; the bytes may differ", {"changes": changes})
    return [note] if changes else []


def _is_unreadable(folder: Path) -> bool:
    """Return whether a folder holds work whose record is damaged or missing."""
    if not folder.is_dir() or not any(map(blocks_new_job, files_in(folder))):
        return False
    try:
        read_record(folder)
    except ConfigError as error:
        return not isinstance(error, NewerFormatError)
    return False


def _set_aside(folder: Path, timeout: float) -> Message:
    """Rename an unreadable job's folder out of the way once it is unlocked, and return a note about it."""
    _take_lock(folder, timeout).release()
    aside = folder.with_name(f"{folder.name}-unreadable-{secrets.token_hex(2)}")
    with writing(aside):
        rename_over(folder, aside)
    return Message(
        "the earlier job of this edit cannot be read, so the edit begins again; that job is kept as {folder}",
        {"folder": aside},
    )


def delete_job(folder: Path) -> None:
    """Delete a job's files and unfinished output, and its folder if it is then empty."""
    lock = _take_lock(folder)
    try:
        with suppress(ConfigError):  # a damaged record does not name the output
            record = read_record(folder)
            for output in record.request.written:
                drop_unfinished(output, record.token)
                drop_claim(output)
        _drop_work(folder)
        delete_own(folder, _JOB_FILES)
    finally:
        lock.release()
    delete_own(folder, _LOCK)


def _drop_work(folder: Path, window_files: str = _WINDOW_FILES) -> None:
    """Delete the finished windows and the saved sampler state, but not the record."""
    delete_own(folder / WINDOWS, window_files)
    for path in (folder / STATE, *folder.glob(".*.part*")):
        delete_own(path, _JOB_FILES)


def is_running(folder: Path) -> bool:
    try:
        with suppress(MediaError):  # the job of another user
            _take_lock(folder).release()
    except ConfigError:
        return True
    return False


def _take_lock(folder: Path, timeout: float = LOCK_WAIT_SECONDS) -> FileLock:
    held = Message(
        "another process is working on the job {job}; wait for it, or stop it first",
        {"job": folder.name},
    )
    return take_lock(folder / _LOCK, held, timeout)


def _new_folder(stem: str) -> Path:
    home = jobs_folder()
    with writing(home / stem):
        home.mkdir(parents=True, exist_ok=True)
        while True:
            # With a leading dash, the name would be read as an option.
            folder = home / f"{stem}-{secrets.token_hex(2)}".lstrip("-")
            if not folder.exists():
                folder.mkdir()
                return folder


def _claim_folder(folder: Path) -> Path:
    """Check and create a folder that the user has named for a job."""
    _refuse_existing_job(folder)
    with writing(folder / RECORD):
        if folder.is_symlink() or (folder.exists() and any(map(blocks_new_job, files_in(folder)))):
            raise ConfigError(
                "{folder} is not an empty folder; choose another for the job", folder=folder
            )
        folder.mkdir(exist_ok=True)
    return folder.absolute()


def _refuse_existing_job(folder: Path) -> None:
    if (folder / RECORD).exists():
        raise ConfigError(
            "{folder} already has a job; resume it with soundini resume {same}, or choose another "
            "folder",
            folder=folder,
            same=shell_command(str(folder.absolute())),
        )


def blocks_new_job(path: Path) -> bool:
    """Return whether a file prevents a new job in its folder.

    The lock and partial records do not, because a killed process can leave them.
    """
    unfinished = path.name.startswith(f".{Path(RECORD).stem}.") and ".part" in path.name
    return not unfinished and (path.name != _LOCK or path.lstat().st_size > 0)
