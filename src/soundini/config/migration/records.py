"""The entrance to the migration: bring a stored record of any format to today's, and write it back beside a backup.

A *record* is the raw JSON of anything that users have stored; :data:`Kind` lists what there is. Each step of the migration
takes a list ``dropped``, and adds the names of the user's settings that it had to drop.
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
"""Suffix of the backup of a migrated record. A program that lists ``*.json`` does not take it for a record."""
ORIGINALS = r"(?:\.json\.before-format-\d+|\.before-format-4\.json)"
"""Pattern of that suffix, and of the suffixes of the backups that earlier migrations made."""

type Kind = Literal["edit", "job", "ticket", "draft", "recipe", "row", "pack"]
"""An *edit* is the record beside an output, and a *recipe* a file with settings alone. A *ticket* is a server's record of a job,
and a *draft* the page's. A *row* holds the ``preset`` and the ``settings`` of a batch's row, and a *pack* is ``pack.json``."""
_WRITTEN_BY_HAND = ("recipe", "row", "pack")
"""These kinds state no format. Their migrations always run, and leave a record of today as it is."""


class Migrated(NamedTuple):
    """A record of today's format, and the names of the settings that its user had changed and that were dropped."""

    record: Raw
    dropped: tuple[str, ...] = ()


def migrate(kind: Kind, record: Raw, models: str = "") -> Migrated:
    """Return a record in today's format. It keeps what the user meant, but may give other pixels. The argument is not changed.

    Nothing is validated: what is wrong stays, so that the record's reader can name it.

    Args:
        models: for a ticket or a draft, the server's default models, which decide whether a plain form was drawn. Without
            them, such a form keeps its settings of sampling.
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
    """Say which settings a migration dropped, if any."""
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
    """Replace a stored record atomically. One of an earlier format is first copied to a backup beside it."""
    if is_outdated(path):
        write_durably(path.with_suffix(ORIGINAL), path.read_bytes())
    write_durably(path, text.encode())


def _format_of(record: Any) -> int:
    """Return a record's format, or 1 if it states none. Edits and jobs state theirs since 3, tickets and drafts since 4."""
    version = record.get("format") if isinstance(record, dict) else None
    return version if isinstance(version, int) else 1
