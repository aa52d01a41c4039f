"""Convert published checkpoints to soundini's files, and report which are installed."""

import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Literal

from soundini.base.files import file_hash, files_in, make_folder_of, write_whole
from soundini.errors import ModelError
from soundini.hearing.tagger import TAGGER_FILE
from soundini.models.store import (
    LIGHT_PACK,
    OWN_SOUND_ENCODER,
    SOUND_ENCODERS,
    Entry,
    by_hand,
    downloads,
    entries,
    find_entry,
    mismatch,
    models_folder,
)
from soundini.paper.state_files import naming
from soundini.paper.weights.files import (
    NOTE,
    SUFFIXES,
    read_checkpoint,
    read_note,
    write_random,
    write_safetensors,
)
from soundini.paper.weights.formats import FORMATS, Format, find_format, recognise

SOURCE_SUFFIX = ".source.json"


@dataclass(frozen=True)
class Imported:
    """A converted checkpoint. ``note`` is soundini's note in the file, such as "random weights, seed 0"."""

    format: str
    weights: Path
    source: Path
    source_sha256: str
    tensors: int
    parameters: int
    note: str = ""


def import_checkpoint(path: Path, formats: tuple[Format, ...] = FORMATS) -> Imported:
    """Recognise a checkpoint, check it, and convert it.

    The result is a safetensors file. All keys and shapes are checked. No code from the file is run. The weights are written last
    and atomically, so an interrupted import does not look complete. Earlier weights are replaced.
    """
    state = read_checkpoint(path)
    with naming(path):
        kind = recognise(state, formats)
        converted = kind.convert(state)
    target = models_folder() / kind.weights
    note = read_note(path)
    for name, content in kind.texts.items():
        _write_json(target.parent / name, content)
    write_safetensors(target, converted, {NOTE: note})
    numbers = sum(value.numel() for value in converted.values())
    result = Imported(kind.name, target, path, file_hash(path), len(converted), numbers, note)
    origin = asdict(result) | {"weights": target.name, "source": path.name}
    _write_json(target.with_suffix(SOURCE_SUFFIX), origin | {"sha256": file_hash(target)})
    return result


def _write_json(path: Path, content: object) -> None:
    make_folder_of(path)
    write_whole(path, json.dumps(content, indent=2) + "\n")


def import_folder(folder: Path, formats: tuple[Format, ...] = FORMATS) -> Iterator[Imported]:
    paths = [p for p in files_in(folder) if p.suffix in SUFFIXES and p.is_file()]
    if not paths:
        raise ModelError(
            "there is no checkpoint in {folder}; put files there that end in {names}",
            folder=folder,
            names=", ".join(SUFFIXES),
        )
    for path in paths:
        yield import_checkpoint(path, formats)


def make_random(layout: str, path: Path, seed: int = 0) -> Path:
    """Write random weights in a published format."""
    if path.suffix != ".safetensors":
        raise ModelError(
            "random weights are written as safetensors; name {file} accordingly", file=path
        )
    return write_random(path, find_format(layout).layout(), seed)


State = Literal["missing", "downloaded", "ready", "damaged"]
UNETS = {
    "paper-256": "guided_256_uncond",
    "paper-512": "guided_512_cond",
    "paper-512-uncond": "guided_512_uncond",
}
_CLIPS = ("clip_vit_b32", "clip_vit_b16")


@dataclass(frozen=True)
class Status:
    entry: Entry
    state: State
    """``downloaded`` means that it is not imported yet."""
    path: Path | None
    detail: str = ""
    """A problem and its remedy, or the note in the weights. Usually empty."""


def inventory(*, check: bool = False) -> list[Status]:
    return [status_of(entry, check=check) for entry in entries()]


def converted_file(name: str) -> Path:
    """Return the path of a converted checkpoint, which may not exist."""
    if name == OWN_SOUND_ENCODER:
        return TAGGER_FILE
    return models_folder() / find_format(name).weights


def ready_weights(name: str) -> Path:
    """Return the path of a converted checkpoint, or raise an error that says how to get it."""
    path = converted_file(name)
    if path.is_file():
        return path
    entry = find_entry(name)
    if downloaded := downloads(entry):
        raise ModelError(
            "{name} is not imported; run: soundini weights import {file}",
            name=name,
            file=downloaded[0][0],
        )
    raise ModelError(
        "{name} is missing ({purpose}); run: soundini weights fetch {same}. Offline: {how}",
        name=name,
        purpose=entry.purpose,
        same=name,
        how=by_hand(entry),
    )


def status_of(entry: Entry, *, check: bool = False) -> Status:
    """Return the state of a checkpoint. With ``check``, the hashes of its files are verified."""
    weights = converted_file(entry.name)
    if weights.is_file():
        try:
            source = json.loads(weights.with_suffix(SOURCE_SUFFIX).read_text("utf-8"))
        except (OSError, ValueError):
            source = {}
        if check and file_hash(weights) != source.get("sha256"):
            return Status(entry, "damaged", weights, "its hash changed; import it again")
        return Status(entry, "ready", weights, source.get("note", ""))
    for download, published in downloads(entry):
        if check and (wrong := mismatch(download, published)):
            return Status(entry, "damaged", download, f"{wrong}; delete it and fetch it again")
        return Status(entry, "downloaded", download, f"run: soundini weights import {download}")
    return Status(entry, "missing", None, by_hand(entry))


def paper_weights(name: str, *, sound: str | None = None) -> dict[str, Path]:
    """Return the converted weights of a paper pack by name.

    They are its U-Net, a CLIP and a sound encoder, in this order, and then RAFT and LPIPS if they are installed. The light pack
    has only a CLIP and a sound encoder.

    Args:
        sound: name of the sound encoder, or None for the first that is installed (the light pack: for our own).
    """
    if name == LIGHT_PACK:
        return {kind: ready_weights(kind) for kind in (_CLIPS[0], sound or OWN_SOUND_ENCODER)}
    sound = sound or _first_ready((*SOUND_ENCODERS, OWN_SOUND_ENCODER))
    kinds = UNETS[name], _first_ready(_CLIPS), sound
    required = {kind: ready_weights(kind) for kind in kinds}
    others = {kind: converted_file(kind) for kind in ("raft_large", "vgg16", "lpips_vgg_lins")}
    return required | {kind: path for kind, path in others.items() if path.is_file()}


def _first_ready(kinds: tuple[str, ...]) -> str:
    return next((kind for kind in kinds if converted_file(kind).is_file()), kinds[0])
