"""Install the checkpoints that need no conversion, and record where installed weights came from.

OpenCV runs such a checkpoint (DINOv2) as it is published, so installing it only copies the tensors that are used, without torch.
"""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from safetensors import safe_open
from safetensors.numpy import save

from soundini.base.files import file_hash, make_parent_folder, write_atomically
from soundini.models.store import SOURCE_SUFFIX, converted_file, entries, mismatch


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

    def write(self) -> None:
        """Write this record, with the hash of the weights, to a JSON file beside them."""
        origin = asdict(self) | {"weights": self.weights.name, "source": self.source.name}
        origin["sha256"] = file_hash(self.weights)
        write_json(self.weights.with_suffix(SOURCE_SUFFIX), origin)


def write_json(path: Path, content: object) -> None:
    make_parent_folder(path)
    write_atomically(path, json.dumps(content, indent=2) + "\n")


def copy_published(path: Path) -> Imported | None:
    """Install a file by copying its tensors, if its hash matches a checkpoint that needs no conversion. Otherwise return None."""
    for entry in entries():
        if entry.copied and path.is_file() and not mismatch(path, entry.sources[0]):
            with safe_open(path, "np") as file:
                names = file.keys()
                kept = {n: file.get_tensor(n) for n in names if n.startswith(entry.copied)}
            make_parent_folder(target := converted_file(entry.name))
            write_atomically(target, save(kept))
            parameters = sum(value.size for value in kept.values())
            result = Imported(entry.name, target, path, file_hash(path), len(kept), parameters)
            result.write()
            return result
    return None
