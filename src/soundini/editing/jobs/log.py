"""The two logs of a job: its starts, stops and failures as JSON lines, and the losses of every sampling step as CSV."""

import csv
import io
import json
import re
import stat
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from soundini.base.files import open_to_append, write_durably, writing
from soundini.events import StepDone

LOG = "log.jsonl"
LOSSES = "losses.csv"
_NUMBER = re.compile("[0-9]{1,9}")
_COLUMNS = ["step", "window", "term", "value"]


class JobLog:
    """Appends to both logs. When a resumed job repeats steps, their losses are replaced."""

    def __init__(self, folder: Path) -> None:
        self._log = folder / LOG
        self._losses = folder / LOSSES
        self._window: int | None = None
        self._earlier_windows = {int(row[1]) for row in self._read_losses()}

    def report(self, event: str, **facts: object) -> None:
        line = {"time": datetime.now(UTC).isoformat(timespec="milliseconds"), "event": event}
        with writing(self._log), open_to_append(self._log) as file:
            file.write(json.dumps(line | facts) + "\n")

    def add_losses(self, event: StepDone) -> None:
        is_repeated = event.window != self._window and event.window in self._earlier_windows
        if self._window is None or is_repeated:
            self._drop_losses_from(event)
        self._window = event.window
        rows = [[event.step, event.window, term, f"{x:.6g}"] for term, x in event.losses.items()]
        with writing(self._losses), open_to_append(self._losses) as file:
            csv.writer(file).writerows(rows)

    def _drop_losses_from(self, event: StepDone) -> None:
        """Rewrite the file without the rows that will be repeated: those of the event's window, at or after its step."""
        rows = self._read_losses()
        kept = [row for row in rows if int(row[1]) != event.window or int(row[0]) < event.step]
        text = io.StringIO(newline="")
        csv.writer(text).writerows([_COLUMNS, *kept])
        write_durably(self._losses, text.getvalue().encode())

    def _read_losses(self) -> list[list[str]]:
        """Return the complete rows of the file, without its header."""
        try:
            rows = list(csv.reader(io.StringIO(_read_plain_file(self._losses), newline="")))
        except csv.Error:
            return []
        complete = (row for row in rows if len(row) == len(_COLUMNS))
        return [row for row in complete if _NUMBER.fullmatch(row[0]) and _NUMBER.fullmatch(row[1])]


def last_step(folder: Path) -> int:
    """Return the last step in a job's losses, or 0."""
    lines = _read_plain_file(folder / LOSSES).splitlines() or [""]
    step = lines[-1].partition(",")[0]
    return int(step) if _NUMBER.fullmatch(step) else 0


def _read_plain_file(path: Path) -> str:
    """Read a text file. Return "" for a missing file, a link or a pipe."""
    with suppress(OSError):
        if stat.S_ISREG(path.lstat().st_mode):
            return path.read_text(encoding="utf-8", errors="replace")
    return ""
