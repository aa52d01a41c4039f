"""Convert a published checkpoint to the safetensors file that soundini loads, for ``soundini weights import`` and ``fetch``."""

from pathlib import Path

from soundini.base.files import file_hash, files_in
from soundini.errors import ModelError
from soundini.models.checkpoints.copying import Imported, copy_published, write_json
from soundini.models.checkpoints.files import (
    NOTE,
    SUFFIXES,
    read_checkpoint,
    read_note,
    write_random,
    write_safetensors,
)
from soundini.models.checkpoints.formats import FORMATS, Format, find_format, recognise
from soundini.models.state_files import naming
from soundini.models.store import converted_file


def import_checkpoint(path: Path, formats: tuple[Format, ...] = FORMATS) -> Imported:
    """Recognise a checkpoint, check it, and convert it.

    The result is a safetensors file. All keys and shapes are checked. No code from the file is run. The weights are written last
    and atomically, so an interrupted import does not look complete. Earlier weights are replaced.
    """
    if copied := copy_published(path):
        return copied
    state = read_checkpoint(path)
    with naming(path):
        kind = recognise(state, formats)
        converted = kind.convert(state)
    target = converted_file(kind.name)
    note = read_note(path)
    for name, content in kind.json_files.items():
        write_json(target.parent / name, content)
    write_safetensors(target, converted, {NOTE: note})
    parameters = sum(value.numel() for value in converted.values())
    result = Imported(kind.name, target, path, file_hash(path), len(converted), parameters, note)
    result.write()
    return result


def checkpoints_in(folder: Path) -> list[Path]:
    paths = [p for p in files_in(folder) if p.suffix in SUFFIXES and p.is_file()]
    if not paths:
        raise ModelError(
            "there is no checkpoint in {folder}; put files there that end in {names}",
            folder=folder,
            names=", ".join(SUFFIXES),
        )
    return paths


def make_random(layout: str, path: Path, seed: int = 0) -> Path:
    """Write random weights in a published format."""
    if path.suffix != ".safetensors":
        raise ModelError(
            "random weights are written as safetensors; name {file} accordingly", file=path
        )
    return write_random(path, find_format(layout).layout(), seed)
