"""The *ready materials*, such as gold or ice, which an edit can paint on a surface without running a diffusion model.

Their textures were generated in advance, and are stored in ``materials/`` with a table of properties. This needs no torch.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from functools import cache
from pathlib import Path

from soundini.base.settings_files import parse_table
from soundini.errors import ConfigError

READY_PACK = "materials"
FOLDER = Path(__file__).with_name("materials")
TABLE = FOLDER / "materials.csv"


@dataclass(frozen=True)
class ReadyMaterial:
    """A row of :data:`TABLE`. The comments at the top of that file describe the fields."""

    name: str
    other_names: tuple[str, ...]
    finish: str
    look: str
    colour: tuple[int, ...]
    texture: str

    @property
    def file(self) -> Path:
        """The sampled latent of the texture, as a lossless image."""
        return FOLDER / f"{self.name.replace(' ', '_')}.webp"


@cache
def ready_materials() -> Mapping[str, ReadyMaterial]:
    materials = {}
    for _, cells in parse_table(TABLE.read_text(encoding="utf-8"), "name") or ():
        name, *others = cells["name"].split("|")
        colour = tuple(bytes.fromhex(cells["colour"]))
        look = cells.get("look", "")
        materials[name] = ReadyMaterial(
            name, tuple(others), cells["finish"], look, colour, cells["texture"]
        )
    return materials


def find_ready(words: str) -> ReadyMaterial | None:
    """Look up a material by any of its names, ignoring case and spacing. Return None if there is no match."""
    name = " ".join(words.lower().split())
    found = (m for m in ready_materials().values() if name in (m.name, *m.other_names))
    return next(found, None)


def ready_material(words: str) -> ReadyMaterial:
    """Look up a material by name, or raise an error that suggests the closest name."""
    if (found := find_ready(words)) is None:
        raise ConfigError(
            "there is no ready material {name!r}; the nearest is {nearest}",
            name=words,
            nearest=get_close_matches(words, ready_names(), 1, 0.0)[0],
        )
    return found


def ready_names() -> list[str]:
    return [name for each in ready_materials().values() for name in (each.name, *each.other_names)]
