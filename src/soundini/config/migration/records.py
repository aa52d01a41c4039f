"""The entry point of the migration: convert a stored record to the current format, and write it back with a backup.

A *record* is the raw JSON of anything that users have stored; :data:`Kind` lists the types. Each migration step takes a list
``dropped``, and appends the names of the user's settings that it had to drop.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Literal, NamedTuple

from soundini.base.files import write_durably
from soundini.base.settings_files import read_json
from soundini.config.migration.edits import migrate_edit, migrate_job
from soundini.config.migration.forms import (
    migrate_draft,
    migrate_pack,
    migrate_row,
    migrate_ticket,
)
from soundini.config.migration.old_values import Raw
from soundini.config.migration.recipes import migrate_recipe
from soundini.errors import Message, NewerFormatError

FORMAT = 5
"""Version of the files that this release writes."""
ORIGINAL = f".json.before-format-{FORMAT}"
"""Suffix of the backup of a migrated record. It does not end in ``.json``, so a backup is never listed as a record."""
ORIGINALS = r"(?:\.json\.before-format-\d+|\.before-format-4\.json)"
"""Regular expression for that suffix, and for the backup suffixes of earlier migrations."""

type Kind = Literal["edit", "job", "ticket", "draft", "recipe", "row", "pack"]
"""An *edit* is saved next to an output video, and a *recipe* holds only settings. A *ticket* is the server's record of a job, and
a *draft* the web app's unsent form. A *row* is a batch row's ``preset`` and ``settings``, and a *pack* is ``pack.json``."""
_WRITTEN_BY_HAND = ("recipe", "row", "pack")
"""Kinds without a format version. Their migrations always run, and leave a current record unchanged."""


class Migrated(NamedTuple):
    """A record in the current format, and the names of the user's settings that were dropped."""

    record: Raw
    dropped: tuple[str, ...] = ()


def migrate(kind: Kind, record: Raw, models: str = "") -> Migrated:
    """Return a copy of a record in the current format. It keeps the user's intent, but may give different pixels.

    Nothing is validated: invalid values are kept, so that the caller can report them.

    Args:
        models: for a ticket or a draft, the server's default models, which decide whether a form without a method was drawn or
            sampled. If empty, such a form keeps its sampling settings.
    """
    dropped: list[str] = []
    step = {
        "edit": migrate_edit,
        "job": migrate_job,
        "ticket": partial(migrate_ticket, models=models),
        "draft": partial(migrate_draft, models=models),
        "recipe": migrate_recipe,
        "row": migrate_row,
        "pack": migrate_pack,
    }[kind]
    if kind in _WRITTEN_BY_HAND:
        record = step(record, dropped)
    elif _format_of(record) < FORMAT:
        record = step(record, dropped) | {"format": FORMAT}
    return Migrated(record, tuple(dict.fromkeys(dropped)))


def dropped_notes(names: Sequence[str]) -> list[Message]:
    """Return a note for the user that lists the dropped settings, or an empty list."""
    note = Message(
        "stored settings that no longer apply are dropped: {names}; the changelog has their upgrade steps",
        {"names": ", ".join(names)},
    )
    return [note] if names else []


def refuse_newer(record: object, path: Path) -> None:
    """Raise an error if a record has the format of a later release."""
    if (version := _format_of(record)) > FORMAT:
        raise NewerFormatError(
            "{file} has format {found}, and this soundini reads up to {known}; it stays as it is, so update soundini",
            file=path,
            found=version,
            known=FORMAT,
        )


def is_outdated(path: Path) -> bool:
    """Return whether a file holds a record of an earlier format."""
    with suppress(OSError, ValueError):
        return _format_of(read_json(path)) < FORMAT
    return False


def write_record(path: Path, text: str) -> None:
    """Replace a stored record atomically. If the file has an earlier format, first copy it to a backup."""
    if is_outdated(path):
        write_durably(path.with_suffix(ORIGINAL), path.read_bytes())
    write_durably(path, text.encode())


def _format_of(record: Any) -> int:
    """Return a record's format version, or 1 if it has none. Edits and jobs state it since 3, tickets and drafts since 4."""
    version = record.get("format") if isinstance(record, dict) else None
    return version if isinstance(version, int) else 1
