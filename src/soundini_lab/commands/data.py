"""The command ``soundini data``, which prepares and checks folders of training data."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Literal

from rich.console import Console
from tyro.conf import Positional, arg

from soundini.errors import MediaError


@dataclass(frozen=True)
class Data:
    """List or check a folder of training data.

    "index" writes images.csv and sounds.csv from images/LABEL/ and sounds/LABEL/. "check" reads every file that they
    list, names the damaged ones, and counts the files on each side of the split.
    """

    what: Positional[Literal["index", "check"]]
    """The action."""
    folder: Positional[Annotated[Path, arg(metavar="DATA")]]
    """The data folder."""

    def run(self) -> int:
        from soundini_lab.data import index_folder

        if self.what == "check":
            return self._check()
        for path, count in index_folder(self.folder):
            print(f"{path}: {count} files")
        return 0

    def _check(self) -> int:
        from rich.table import Table

        from soundini_lab.data import KINDS, check_manifest, known_labels

        present = [kind for kind in KINDS if (self.folder / f"{kind}.csv").exists()]
        if not present:
            raise MediaError(
                "{folder} has neither images.csv nor sounds.csv; create them with: soundini data index {folder}",
                folder=self.folder,
            )
        failed = 0
        for kind in present:
            counts, unknown, damaged = check_manifest(self.folder, kind)
            table = Table("label", "train", "judge", "held out", title=kind)
            for label in sorted({label for label, _ in counts}):
                row = [str(counts[label, side]) for side in ("train", "judge", "held_out")]
                table.add_row(label, *row)
            Console().print(table)
            if unknown:
                named = ", ".join(f"{label} ({count})" for label, count in unknown.most_common())
                known = ", ".join(sorted(known_labels(kind)))
                print(
                    f"ignored, because no training uses the label: {named}; known labels: {known}"
                )
            for line in damaged:
                print(f"damaged: {line}")
            failed += len(damaged)
        return 1 if failed else 0
