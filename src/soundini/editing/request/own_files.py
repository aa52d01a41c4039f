"""Recognise the files that soundini wrote, so that it overwrites no others.

Such a file has a signature in its first bytes, or is named by a *record*: the ``.recipe.json`` beside an output.
"""

import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from soundini.base.files import file_hash
from soundini.base.settings_files import read_json
from soundini.editing.request.paths import is_record_of, sidecar_path
from soundini.errors import ConfigError, Option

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
