"""Recognise the files that soundini wrote, so that it overwrites no others, and keep two edits from one output.

Such a file has a signature in its first bytes, or is named by a *record*: the ``.recipe.json`` beside an output.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from filelock import FileLock

from soundini.base.files import delete_own, file_hash, take_lock, write_durably
from soundini.base.settings_files import read_json
from soundini.editing.request.paths import is_record_of, sidecar_path
from soundini.errors import ConfigError, Message, Option, SoundiniError

CLAIM_WAIT_SECONDS = 0.5
"""Default time to wait for an output that another edit has claimed, in which that edit can write its name."""
_HEAD_BYTES = 512
"""Number of leading bytes that are searched for a signature."""
_SIGNATURES = re.compile(
    rb"Software\0soundini"  # an image
    rb"|\Atime,value,sound_time\n0\.0,"  # a curve; spreadsheets write 0.0 as 0
    rb'|\A\[\{"time": 0\.0, "value": [\d.]+, "sound_time": '
    rb'|\A\{\n "sound": "[^"\n]*",\n "region": '  # metrics of an edit
    rb'|<title>Which of the two\?</title>|\A\{\n "[0-9a-f]{8}": \{\n  "clip": '  # a study, and its key
    rb"|<title>soundini benchmark</title>|\Aclip,sound,variant,judge_before,|Written by `soundini "  # reports
    rb'|"random weights, seed '
)


def refuse_foreign_files(paths: Sequence[Path], inputs: Iterable[Path] = ()) -> None:
    """Refuse to replace a file that soundini did not write. Empty files may be replaced.

    Args:
        paths: the files of one output. A record among them can prove that soundini wrote the others.
        inputs: the edit's inputs. They are skipped, like links, because other checks refuse them with a better reason.
    """
    read = [path for path in inputs if path.exists()]
    records = {sidecar_path(path) for path in paths}
    for path in paths:
        if not path.is_file() or path.is_symlink() or any(map(path.samefile, read)):
            continue
        if path.stat().st_size and not _is_soundini_file(path, records):
            raise ConfigError(
                "{file} exists, and soundini did not write it; choose another name, or replace it with {option}",
                file=path,
                option=Option("force"),
            )
        if path in records and (other := _other_output(path, paths)):
            raise ConfigError(
                "{file} is the recipe of {output}; choose another name, or replace it with {option}",
                file=path,
                output=other,
                option=Option("force"),
            )


@contextmanager
def claiming(
    paths: Iterable[Path], inputs: Iterable[Path], timeout: float = CLAIM_WAIT_SECONDS
) -> Iterator[None]:
    """Refuse outputs that a running edit will write, and keep other edits from them until the block ends.

    The lock and a note on its holder are hidden files beside each output, so that other users and machines see them too.

    Args:
        inputs: the files that are edited, by which a refused edit names this one.
        timeout: seconds to wait for the other edit.
    """
    names = ", ".join(dict.fromkeys(path.name for path in inputs))
    with ExitStack() as stack:
        for path in map(Path.absolute, paths):
            lock, note = _claim_files(path)
            stack.callback(_release, _take_output(path, lock, note, timeout), note, lock)
            write_durably(note, os.fsencode(f"process {os.getpid()}, with {names}"))
        yield


def drop_claim(path: Path) -> None:
    """Delete the claim that a killed edit left on an output."""
    lock, note = _claim_files(path)
    if os.path.lexists(lock):
        with suppress(SoundiniError):  # a running edit holds it
            _release(_take_output(path, lock, note, 0), note, lock)


def _claim_files(path: Path) -> tuple[Path, Path]:
    return path.with_name(f".{path.name}.lock"), path.with_name(f".{path.name}.who")


def _take_output(path: Path, lock: Path, note: Path, timeout: float) -> FileLock:
    busy = Message("{file}: another edit is writing it; choose another name", {"file": path})
    try:
        return take_lock(lock, busy, timeout)
    except ConfigError as error:
        if error.message == busy:
            with suppress(OSError):  # the other edit has just ended
                raise ConfigError(
                    "{file}: another edit is writing it ({holder}); choose another name",
                    file=path,
                    holder=os.fsdecode(note.read_bytes()),
                ) from None
        raise


def _release(lock: FileLock, *files: Path) -> None:
    """Delete the files of a claim while it is held, because afterwards they may be those of the next edit."""
    for file in files:
        with suppress(OSError):  # Windows keeps an open file
            delete_own(file, re.escape(file.name))
    lock.release()


def _other_output(record: Path, paths: Sequence[Path]) -> Path | None:
    """Return the existing output that a record belongs to, unless it is in ``paths``. ``a.mp4`` and a layer ``a`` can clash."""
    request = (_record(record) or {}).get("request", {})
    named = [request.get(key) for key in ("output", "layer")]
    outputs = [record.with_name(Path(name).name) for name in named if name]
    if {path.name for path in outputs} & {path.name for path in paths}:
        return None
    return next((path for path in outputs if path.exists()), None)


def _is_soundini_file(path: Path, records: Iterable[Path]) -> bool:
    """Return whether soundini wrote a file, judging by its signature or by the records."""
    with path.open("rb") as file:
        if _SIGNATURES.search(file.read(_HEAD_BYTES)):
            return True
    if path in records:
        return _record(path) is not None
    return any(is_record_of(record, path) or _has_hash(record, path) for record in records)


def _has_hash(record: Path, path: Path) -> bool:
    """Return whether a record holds the hash of a file, which identifies a renamed output."""
    output = (_record(record) or {}).get("output")
    return isinstance(output, dict) and output.get("sha256") == file_hash(path)


def _record(path: Path) -> dict[str, Any] | None:
    """Read a record that soundini wrote; None for any other file."""
    try:
        content = read_json(path)
    except OSError, ValueError:
        return None
    return content if isinstance(content, dict) and "request" in content else None
