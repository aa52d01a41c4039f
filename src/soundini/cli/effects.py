"""``soundini effects``: list the effects that can be drawn, and the materials that ship with soundini."""

import json
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import FlagCreatePairsOff

from soundini.base.files import make_parent_folder
from soundini.cli.messages import shown
from soundini.cli.options import option
from soundini.models.ready import ready_materials

_SOUND_SECONDS = 8.0


@dataclass(frozen=True)
class Effects:
    """List the effects that --effect takes, with their settings, and the materials that --text takes."""

    json: FlagCreatePairsOff[bool] = False
    """Print one JSON object an effect and line."""
    sounds: Annotated[Path | None, option("FOLDER")] = None
    """Write a synthetic sound for each effect into a folder, instead of the list. Existing files are kept."""

    def run(self) -> int:
        if self.sounds is not None:
            return _write_sounds(self.sounds)
        from soundini.rendering.drawing.catalog import catalog
        from soundini.sound.hearing.triggers import broken_effects

        for entry in catalog():
            if self.json:
                print(json.dumps(entry.model_dump(mode="json")))
                continue
            origin = f" (from {entry.package} {entry.version})" if entry.package else ""
            print(f"{entry.name:<14}{entry.description}{origin}")
            if entry.words:
                print(f"{'':<14}also called {', '.join(entry.words)}")
            for setting in entry.settings:
                given = f"{setting.name}={setting.default}"
                print(f"{'':<16}{given:<18} {setting.description} ({setting.values})")
            print()
        if not self.json:
            print(
                "For example: soundini edit in.mp4 --effect fire --set effect.settings.size=1.5 -o out.mp4"
            )
            _print_materials()
        for why in broken_effects().values():
            print(f"warning: {shown(why)}", file=sys.stderr)
        return 0


def _print_materials() -> None:
    names = (" or ".join((x.name, *x.other_names)) for x in ready_materials().values())
    listed = textwrap.fill(
        ", ".join(names), 110, initial_indent=f"{'materials':<14}", subsequent_indent=" " * 14
    )
    print(f"\n{listed}\n")
    print("For example: soundini edit in.mp4 --text marble --object subject -o out.mp4")


def _write_sounds(folder: Path) -> int:
    from soundini.media.synthetic.sounds import write_wav
    from soundini.media.synthetic.synthetic import SYNTHETIC, file_name

    for name, make in SYNTHETIC.items():
        path = folder / file_name(name)
        make_parent_folder(path)
        if not path.exists():
            write_wav(path, make(_SOUND_SECONDS))
        print(path)
    return 0
