"""Find the inputs of a resumed job again, after their folder was renamed or moved."""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from soundini.base.files import file_hash, files_in
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.editing.request.paths import find_named
from soundini.errors import ConfigError, MediaError, Message, Option


@dataclass(frozen=True)
class Moves:
    """A mapping from the old path of each moved input to its new path."""

    found: Mapping[Path, Path]

    @classmethod
    def search(
        cls, request: EditRequest, hashes: Mapping[str, str], job: Path, moved_to: Path | None
    ) -> Moves:
        """Search for the missing inputs of a job. A file with the recorded content is preferred to one with the same name.

        Args:
            hashes: SHA-256 of every input file when the job began, by its path.
            job: the job's folder.
            moved_to: the folder that has the inputs now, if the user names one.

        Raises:
            MediaError: an input is not found.
        """
        if moved_to is not None and not moved_to.is_dir():
            raise MediaError(
                "{folder}: no such folder; name the one with the inputs", folder=moved_to
            )
        search_folder = (moved_to or Path.cwd()).absolute()
        found = {}
        for old in dict.fromkeys(path for path in request.inputs if not path.exists()):
            candidates = _candidates(old, search_folder, job, any_name=moved_to is not None)
            same = (new for new in candidates if _has_content(new, old, hashes))
            found[old] = next(same, Path(find_named(search_folder, str(old))))
            if not found[old].exists():
                raise MediaError(
                    "{file}: no such file; if it was moved, name its folder with {option}",
                    file=old,
                    option=Option("inputs"),
                )
        return cls(found)

    @property
    def notes(self) -> list[Message]:
        """Where the inputs were found, one line for each folder."""
        folders = dict.fromkeys(new.parent for new in self.found.values())
        return [Message("the moved inputs are in {folder}", {"folder": f}) for f in folders]

    def update_hashes(self, hashes: Mapping[str, str]) -> dict[str, str]:
        """Return the hashes of input files by their new paths."""
        return {
            str(_follow_moves(Path(name), self.found)): digest for name, digest in hashes.items()
        }

    def update_request(self, request: EditRequest) -> EditRequest:
        """Return a request with the new paths. Outputs and models move with the inputs if their folder is gone.

        Outputs keep their old paths if the new ones would overwrite a file that soundini did not write.
        """
        if not self.found:
            return request
        folders = dict(_moved_folder(old, new) for old, new in self.found.items())

        def moved(name: str) -> str:
            path = Path(name)
            if path in self.found or path.parent.is_dir():
                return str(self.found.get(path, path))
            return str(_follow_moves(Path(os.path.normpath(path)), folders))

        changed = request.with_paths(moved)
        try:
            if changed.written != request.written:
                refuse_foreign_files(changed.written)
        except ConfigError:
            return changed.model_copy(update={"output": request.output, "layer": request.layer})
        return changed


def _candidates(old: Path, search_folder: Path, job: Path, *, any_name: bool) -> Iterator[Path]:
    """Yield possible new paths of an input: near ``search_folder`` or the job, or in a renamed folder.

    Args:
        any_name: whether the file itself may have been renamed.
    """
    for folder in (search_folder, job.parent):
        yield Path(find_named(folder, str(old)))
    ancestor = next((parent for parent in old.parents if parent.exists()), old.parent)
    below_renamed = old.relative_to(ancestor).parts[1:]
    if below_renamed:
        yield from (folder.joinpath(*below_renamed) for folder in _list_folder(ancestor))
    for path in _list_folder(search_folder):
        yield path / old.name
        if any_name and path.suffix == old.suffix:
            yield path


def _list_folder(folder: Path) -> list[Path]:
    with suppress(OSError):
        return files_in(folder)
    return []


def _has_content(new: Path, old: Path, hashes: Mapping[str, str]) -> bool:
    """Return whether a file, or a folder of masks, has the content that an input had."""
    files = {
        new / Path(name).relative_to(old): digest
        for name, digest in hashes.items()
        if Path(name).is_relative_to(old)
    }
    with suppress(OSError):
        return bool(files) and all(f.is_file() and file_hash(f) == d for f, d in files.items())
    return False


def _moved_folder(old: Path, new: Path) -> tuple[Path, Path]:
    """Infer from a file's old and new path which parent folder was moved, and return that folder's old and new path."""
    old, new = Path(os.path.normpath(old.parent)), new.parent
    while old.name and old.name == new.name and not old.parent.exists():
        old, new = old.parent, new.parent
    return old, new


def _follow_moves(path: Path, moves: Mapping[Path, Path]) -> Path:
    """Return the new path of a file if it or a parent folder was moved, and otherwise the path unchanged."""
    moved = (new / path.relative_to(old) for old, new in moves.items() if path.is_relative_to(old))
    return next(moved, path)
