"""``soundini weights``: download, check and convert the published checkpoints."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import tyro
from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.base.files import home_folder
from soundini.cli.failures import Failures
from soundini.cli.fetching import fetch, print_import
from soundini.cli.options import Force
from soundini.editing.request.own_files import refuse_foreign_files
from soundini.errors import ConfigError
from soundini.models.store import downloads_folder, inventory, models_folder

DAMAGED = 1
"""Exit code of ``weights verify`` if a file is damaged."""


@dataclass(frozen=True)
class ListWeights:
    """List every checkpoint: whether it is installed, its purpose, licence and origin."""

    def run(self) -> int:
        return _print_inventory(check=False)


@dataclass(frozen=True)
class Verify:
    """Hash all installed files and list the damaged ones."""

    def run(self) -> int:
        return _print_inventory(check=True)


@dataclass(frozen=True)
class Fetch:
    """Download and import checkpoints, after showing their purpose, licence and size."""

    names: Positional[Annotated[tuple[str, ...], arg(metavar="NAME...")]]
    """``recommended`` for all that improves everyday edits and runs in this installation; names from ``weights list``; a pack:
    paper-small, paper-cpu, paper-256, paper-512, paper-512-uncond; or OWNER/MODEL on huggingface.co, for --prior or
    --listener."""
    yes: FlagCreatePairsOff[bool] = False
    """Download without asking."""
    offline: FlagCreatePairsOff[bool] = False
    """Do not download anything: import the files in the downloads folder."""
    sound_encoder: Annotated[str | None, arg(metavar="NAME", help_behavior_hint="")] = None
    """The sound encoder of a pack: swin_audio, vipant_audio, resnet18_audio, wav2clip_audio, or our soundini_head or
    soundini_audio. Default: the first available."""

    def run(self) -> int:
        if not self.names:
            raise ConfigError(
                "name the weights to fetch, or a pack: soundini weights fetch recommended"
            )
        return fetch(
            self.names, yes=self.yes, offline=self.offline, sound_encoder=self.sound_encoder
        )


@dataclass(frozen=True)
class Import:
    """Recognise, check and convert checkpoints, without running code that they contain."""

    paths: Positional[Annotated[tuple[Path, ...], arg(metavar="FILE|FOLDER...")]]
    """Published files, or a folder with such files."""

    def run(self) -> int:
        """Convert each file. The published files can be deleted afterwards."""
        if not self.paths:
            raise ConfigError("name the files to import, or their folder")
        failures = Failures()
        for path in self.paths:
            _import_path(path, failures)
        return failures.exit_code


def _import_path(path: Path, failures: Failures) -> None:
    """Import a file or a folder. A file that needs no conversion is only copied, which works without torch."""
    from soundini.models.checkpoints.copying import copy_published

    with failures.reported(path):
        if copied := copy_published(path):
            print_import(copied)
            return
        from soundini.models.checkpoints.importing import checkpoints_in, import_checkpoint

        for file in checkpoints_in(path) if path.is_dir() else [path]:
            with failures.reported(file):
                print_import(import_checkpoint(file))


@dataclass(frozen=True)
class Where:
    """Print the folders of the weights. $SOUNDINI_HOME changes them."""

    def run(self) -> int:
        print(f"home       {home_folder()}")
        print(f"downloads  {downloads_folder()}")
        print(f"models     {models_folder()}")
        return 0


@dataclass(frozen=True)
class MakeRandom:
    """Write random weights with a checkpoint's layout, to try out a network without its weights."""

    layout: Annotated[str, arg(metavar="NAME", help_behavior_hint="")]
    """A name from ``weights list``."""
    output: Annotated[Path, arg(metavar="FILE.safetensors", aliases=("-o",), help_behavior_hint="")]
    """The file to write, in a form that ``weights import`` accepts."""
    seed: int = 0
    """Seed of the weights."""
    force: Force = False
    """Replace a file that soundini did not write."""

    def run(self) -> int:
        from soundini.models.checkpoints.importing import make_random

        if not self.force:
            refuse_foreign_files([self.output])
        print(make_random(self.layout, self.output, self.seed))
        return 0


Action = (
    Annotated[ListWeights, tyro.conf.subcommand("list")]
    | Annotated[Fetch, tyro.conf.subcommand("fetch")]
    | Annotated[Verify, tyro.conf.subcommand("verify")]
    | Annotated[Import, tyro.conf.subcommand("import")]
    | Annotated[Where, tyro.conf.subcommand("where")]
    | Annotated[MakeRandom, tyro.conf.subcommand("make-random")]
)


@dataclass(frozen=True)
class Weights:
    """List, download, check and convert the published checkpoints."""

    action: Action

    def run(self) -> int:
        return self.action.run()


def _print_inventory(*, check: bool) -> int:
    damaged = False
    for status in inventory(check=check):
        entry = status.entry
        damaged |= status.state == "damaged"
        packs = f"; for {', '.join(entry.packs)}" if entry.packs else ""
        print(f"{entry.name:<18} {status.state:<11} {entry.purpose}{packs}")
        print(f"{'':<18} licence: {entry.licence}")
        # the details of a missing file say where to get it
        origin = "" if status.state == "missing" else f"from {entry.origin}"
        for line in (origin, status.path, status.detail):
            if line:
                print(f"{'':<18} {line}")
    return DAMAGED if damaged else 0
