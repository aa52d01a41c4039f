"""Keep finished windows and the state of the running one in a folder. This needs no torch."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from soundini.base.files import delete_own
from soundini.base.sealed import read_sealed, write_sealed
from soundini.errors import ConfigError
from soundini.sampling.windows.store import FinishedWindow, RunningWindow

WINDOWS = "windows"
STATE = "state.safetensors"
_SEAM = "seam "


def make_windows_folder(folder: Path) -> Path:
    if (folder / WINDOWS).is_symlink():
        raise ConfigError(
            "{file} is a symbolic link; delete it and resume again", file=folder / WINDOWS
        )
    (folder / WINDOWS).mkdir(exist_ok=True)
    return folder / WINDOWS


class WindowFiles:
    """A :class:`soundini.sampling.windows.store.WindowStore` in a folder.

    A finished window is one file with the change that sampling made to its frames, at the model's resolution. The state of the
    running window is another file, which is rewritten from time to time. Files that are damaged, or belong to another job, are
    ignored.

    Args:
        seconds_between_states: minimum time between two saved states of a window.
        report: called with a sentence about every such file.
    """

    def __init__(
        self,
        folder: Path,
        token: str,
        seconds_between_states: float,
        report: Callable[[str], None],
    ) -> None:
        self._folder = folder
        self._token = token
        self._seconds_between_states = seconds_between_states
        self._report = report
        self._last_save = time.monotonic()
        make_windows_folder(folder)

    def load(self, number: int) -> FinishedWindow | RunningWindow | None:
        if (stored := self._read(self._path(number), number)) is not None:
            arrays, facts = stored
            return FinishedWindow(
                result=arrays["change"],
                losses=facts["losses"],
                seconds=facts["seconds"],
                seam=_seam_in(arrays),
            )
        if (stored := self._read(self._folder / STATE, number)) is not None:
            arrays, facts = stored
            state = facts["index"], arrays["x"]
            return RunningWindow(*state, facts["losses"], facts["seconds"], _seam_in(arrays))
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Save a finished window and delete its state.

        The state of a running window is only saved if the last one is old enough.
        """
        facts = {"job": self._token, "window": number, "losses": dict(window.losses)}
        facts["seconds"] = window.seconds
        arrays = {_SEAM + name: values for name, values in window.seam.items()}
        if isinstance(window, FinishedWindow):
            write_sealed(self._path(number), {"change": window.result, **arrays}, facts)
            delete_own(self._folder / STATE, STATE)
        elif time.monotonic() - self._last_save < self._seconds_between_states:
            return
        else:
            arrays["x"] = window.x
            write_sealed(self._folder / STATE, arrays, {**facts, "index": window.index})
        self._last_save = time.monotonic()

    def _path(self, number: int) -> Path:
        return self._folder / WINDOWS / f"{number:05d}.safetensors"

    def _read(self, path: Path, number: int) -> tuple[dict[str, np.ndarray], dict[str, Any]] | None:
        try:
            stored = read_sealed(path)
        except FileNotFoundError:
            return None
        if stored is None or stored[1].get("job") != self._token:
            self._report(f"{path.name} is damaged and is computed again")
            return None
        return stored if stored[1].get("window") == number else None


def _seam_in(arrays: dict[str, np.ndarray]) -> dict[str, np.ndarray]:
    return {name.removeprefix(_SEAM): x for name, x in arrays.items() if name.startswith(_SEAM)}
