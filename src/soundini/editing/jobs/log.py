"""The log of a job, and its losses."""

import csv
import io
import json
import re
import stat
from datetime import UTC, datetime
from pathlib import Path
from typing import TextIO

from soundini.base.files import open_to_append, write_durably, writing
from soundini.events import StepDone

LOG = "log.jsonl"
LOSSES = "losses.csv"
_NUMBER = re.compile("[0-9]{1,9}")
_COLUMNS = ["step", "window", "term", "value"]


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
        with writing(self._log), open_to_append(self._log) as file:
            file.write(json.dumps(line | facts) + "\n")

    def add(self, event: StepDone) -> None:
        """Append a row for each loss of a step."""
        starts = self._window != event.window
        if self._rows is None or (starts and event.window in self._earlier_windows):
            self._drop_from(event)
        self._window = event.window
        with writing(self._losses):
            if self._rows is None:
                self._rows = open_to_append(self._losses)
            writer = csv.writer(self._rows)
            for term, value in event.losses.items():
                writer.writerow([event.step, event.window, term, f"{value:.6g}"])
            self._rows.flush()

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
