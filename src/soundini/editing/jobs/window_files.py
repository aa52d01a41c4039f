"""Store the sampled windows of a job on disk, without importing torch.

A *window* is a group of frames that are sampled together. Its *seam* holds the arrays that the next window continues from.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from soundini.base.files import delete_own
from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.jobs.stored import Arrays, Facts
from soundini.errors import ConfigError
from soundini.sampling.windows.store import FinishedWindow, RunningWindow

WINDOWS = "windows"
STATE = "state.safetensors"
_SEAM_PREFIX = "seam "


def make_windows_folder(folder: Path) -> Path:
    if (folder / WINDOWS).is_symlink():
        raise ConfigError(
            "{file} is a symbolic link; delete it and resume again", file=folder / WINDOWS
        )
    (folder / WINDOWS).mkdir(exist_ok=True)
    return folder / WINDOWS


@dataclass
class WindowFiles:
    """A :class:`soundini.sampling.windows.store.WindowStore` in a folder.

    A finished window is one file with the change that sampling made to its frames, at the model's resolution. The state of the
    running window is another file, which is rewritten from time to time. Files that are damaged, or belong to another job, are
    ignored.

    Args:
        token: the identifier of the job.
        seconds_between_states: minimum time between two saved states of a window.
        report: called with a message for every ignored file.
    """

    folder: Path
    token: str
    seconds_between_states: float
    report: Callable[[str], None]

    def __post_init__(self) -> None:
        self._last_save = time.monotonic()
        make_windows_folder(self.folder)

    def load(self, number: int) -> FinishedWindow | RunningWindow | None:
        if (stored := self._read(self._path(number), number)) is not None:
            arrays, facts = stored
            return FinishedWindow(
                result=arrays["change"],
                losses=facts["losses"],
                seconds=facts["seconds"],
                seam=_seam_in(arrays),
            )
        if (stored := self._read(self.folder / STATE, number)) is not None:
            arrays, facts = stored
            state = facts["index"], arrays["x"]
            return RunningWindow(*state, facts["losses"], facts["seconds"], _seam_in(arrays))
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Save a finished window and delete its state, or save a running window if the last save is long enough ago."""
        facts = {"job": self.token, "window": number, "losses": dict(window.losses)}
        facts["seconds"] = window.seconds
        arrays = {_SEAM_PREFIX + name: values for name, values in window.seam.items()}
        if isinstance(window, FinishedWindow):
            write_sealed(self._path(number), {"change": window.result, **arrays}, facts)
            delete_own(self.folder / STATE, STATE)
        elif time.monotonic() - self._last_save < self.seconds_between_states:
            return
        else:
            arrays["x"] = window.x
            write_sealed(self.folder / STATE, arrays, {**facts, "index": window.index})
        self._last_save = time.monotonic()

    def _path(self, number: int) -> Path:
        return self.folder / WINDOWS / f"{number:05d}.safetensors"

    def _read(self, path: Path, number: int) -> tuple[Arrays, Facts] | None:
        try:
            stored = read_sealed(path)
        except FileNotFoundError:
            return None
        if stored is None or stored[1].get("job") != self.token:
            self.report(f"{path.name} is damaged and is computed again")
            return None
        return stored if stored[1].get("window") == number else None


def _seam_in(arrays: Arrays) -> Arrays:
    return {
        name.removeprefix(_SEAM_PREFIX): x
        for name, x in arrays.items()
        if name.startswith(_SEAM_PREFIX)
    }
