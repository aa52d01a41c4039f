"""Working files of a job: finished windows, the state of the running window, a log, and the losses."""

from __future__ import annotations

import csv
import io
import json
import re
import stat
import time
from collections.abc import Callable
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, TextIO

import cv2
import numpy as np

from soundini.base.files import open_to_append, write_durably, write_error
from soundini.errors import ConfigError
from soundini.events import StepDone
from soundini.jobs.sealed import read_sealed, write_sealed
from soundini.paper.sampling.store import FinishedWindow, Patch, RunningWindow, WarpSums

WINDOWS = "windows"
STATE = "state.safetensors"
LOG = "log.jsonl"
LOSSES = "losses.csv"
_NUMBER = re.compile("[0-9]{1,9}")
_COLUMNS = ["step", "window", "term", "value"]


class WindowFiles:
    """A :class:`soundini.paper.sampling.store.WindowStore` in a folder.

    A finished window is one file with the change that sampling made to its frames, at the model's resolution. Earlier releases
    stored the edited part of each frame at full size as PNG, and such files are still read. The state of the running window is
    another file, which is rewritten from time to time. Files that are damaged, or belong to another job, are ignored.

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
        if (folder / WINDOWS).is_symlink():
            raise ConfigError(
                "{file} is a symbolic link; delete it and resume again", file=folder / WINDOWS
            )
        (folder / WINDOWS).mkdir(exist_ok=True)

    def load(self, number: int) -> FinishedWindow | RunningWindow | None:
        """Return a finished window, the state of a running one, or None."""
        if (stored := self._read(self._path(number), number)) is not None:
            arrays, facts = stored
            return FinishedWindow(
                result=arrays.get("change", np.empty(0, np.float32)),
                losses=facts["losses"],
                warp=WarpSums(**facts["warp"]),
                seconds=facts["seconds"],
                patches=[
                    Patch(x, y, _decoded(arrays[f"frame{i:04d}"]))
                    for i, (x, y) in enumerate(facts.get("corners", ()))
                ],
            )
        if (stored := self._read(self._folder / STATE, number)) is not None:
            arrays, facts = stored
            state = facts["index"], arrays["x"], arrays.get("history")
            return RunningWindow(*state, facts["losses"], facts["seconds"])
        return None

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Save a finished window and delete its state.

        The state of a running window is only saved if the last one is old enough.
        """
        facts = {"job": self._token, "window": number, "losses": dict(window.losses)}
        facts["seconds"] = window.seconds
        if isinstance(window, FinishedWindow):
            facts["warp"] = asdict(window.warp)
            write_sealed(self._path(number), {"change": window.result}, facts)
            (self._folder / STATE).unlink(missing_ok=True)
        elif time.monotonic() - self._last_save < self._seconds_between_states:
            return
        else:
            arrays = {"x": window.x}
            if window.history is not None:
                arrays["history"] = window.history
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


def _decoded(data: np.ndarray) -> np.ndarray:
    if len(data) == 0:
        return np.zeros((0, 0, 3), np.uint8)
    bgr = cv2.imdecode(data, cv2.IMREAD_COLOR)
    assert bgr is not None  # the hash was checked
    return cv2.cvtColor(bgr, cv2.COLOR_BGR2RGB)


class JobLog:
    """A context manager that appends to a job's log (JSON lines) and losses (CSV).

    When a resumed job repeats steps, their rows are replaced.
    """

    def __init__(self, folder: Path) -> None:
        self._log = folder / LOG
        self._losses = folder / LOSSES
        self._window: int | None = None
        self._rows: TextIO | None = None
        self._earlier_windows = {int(row[1]) for row in self._stored()}

    def __enter__(self) -> JobLog:
        return self

    def __exit__(self, *_: object) -> None:
        if self._rows is not None:
            self._rows.close()

    def report(self, event: str, **facts: object) -> None:
        line = {"time": datetime.now(UTC).isoformat(timespec="milliseconds"), "event": event}
        try:
            with open_to_append(self._log) as file:
                file.write(json.dumps(line | facts) + "\n")
        except OSError as error:
            raise write_error(self._log, error) from None

    def add(self, event: StepDone) -> None:
        """Append a row for each loss of a step."""
        starts = self._window != event.window
        if self._rows is None or (starts and event.window in self._earlier_windows):
            self._drop_from(event)
        self._window = event.window
        try:
            if self._rows is None:
                self._rows = open_to_append(self._losses)
            writer = csv.writer(self._rows)
            for term, value in event.losses.items():
                writer.writerow([event.step, event.window, term, f"{value:.6g}"])
            self._rows.flush()
        except OSError as error:
            raise write_error(self._losses, error) from None

    def _drop_from(self, event: StepDone) -> None:
        """Remove a window's rows from a step on, and an incomplete last row."""
        if self._rows is not None:
            self._rows.close()
            self._rows = None
        rows = [
            row for row in self._stored() if int(row[1]) != event.window or int(row[0]) < event.step
        ]
        text = io.StringIO(newline="")
        csv.writer(text).writerows([_COLUMNS, *rows])
        write_durably(self._losses, text.getvalue().encode())

    def _stored(self) -> list[list[str]]:
        """Return the complete rows of the file, without its header."""
        try:
            rows = list(csv.reader(io.StringIO(_text(self._losses), newline="")))
        except csv.Error:
            return []
        complete = (row for row in rows if len(row) == len(_COLUMNS))
        return [row for row in complete if _NUMBER.fullmatch(row[0]) and _NUMBER.fullmatch(row[1])]


def last_step(folder: Path) -> int:
    """Return the last step in a job's CSV file, or 0."""
    lines = _text(folder / LOSSES).splitlines()
    numbers = [line.partition(",")[0] for line in lines[-1:]]
    return int(numbers[0]) if numbers and _NUMBER.fullmatch(numbers[0]) else 0


def _text(path: Path) -> str:
    """Read a plain file. A missing file, a link or a pipe is empty."""
    try:
        return (
            path.read_text(encoding="utf-8", errors="replace")
            if stat.S_ISREG(path.lstat().st_mode)
            else ""
        )
    except OSError:
        return ""
