"""Show the progress of edits and batches: bars on a terminal, otherwise a line now and then; and handle Ctrl-C."""

import signal
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Self

import numpy as np
from rich.console import Console
from rich.progress import (
    BarColumn,
    MofNCompleteColumn,
    Progress,
    ProgressColumn,
    TaskID,
    TextColumn,
    TimeElapsedColumn,
    TimeRemainingColumn,
)
from rich.table import Column

from soundini.cli.files import check_picture, write_png
from soundini.cli.options import shown
from soundini.editing.batch.events import Begun, Lost
from soundini.events import EditEvent, FitStepDone, FrameDone, MaskMade, MasksReady, StepDone

if TYPE_CHECKING:
    from soundini.editing.batch.row import Outcome, Row
    from soundini.editing.batch.run import RowEvent

_SECONDS_BETWEEN_LINES = 5.0
_SECONDS_BETWEEN_PREVIEWS = 0.5
_TELLING = 0.4
"""Share of an edit from which its pace alone tells the time that is left."""
_READING = "reading the video, the masks, the sound and the models"


def _fixed(width: int) -> Column:
    return Column(min_width=width, no_wrap=True)


def _rest() -> Column:
    """Make a column that is shortened before any other."""
    return Column(ratio=1, no_wrap=True, overflow="ellipsis")


class _Bars:
    """Progress bars on a terminal, otherwise a line now and then; use it as a context manager."""

    def __init__(self, console: Console, *columns: ProgressColumn) -> None:
        self._console = console
        self._last_line = -_SECONDS_BETWEEN_LINES
        self._bar = Progress(
            TextColumn("{task.description}"),
            BarColumn(bar_width=16),
            *columns,
            console=console,
            disable=not console.is_terminal,
            expand=True,
        )

    def __enter__(self) -> Self:
        self._bar.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._bar.stop()

    def _is_due(self) -> bool:
        now = time.perf_counter()
        if self._console.is_terminal or now - self._last_line < _SECONDS_BETWEEN_LINES:
            return False
        self._last_line = now
        return True


class EditProgress(_Bars):
    """One bar for the mattes, the steps and the frames of an edit.

    Args:
        promised: the seconds that it is expected to take, or 0. They count until its own pace shows.
    """

    def __init__(self, console: Console, promised: float = 0.0) -> None:
        super().__init__(
            console,
            TimeElapsedColumn(table_column=_fixed(7)),
            TextColumn("{task.fields[left]}", table_column=_fixed(16)),
            TextColumn("{task.fields[count]}", table_column=_rest()),
        )
        self._fit = self._bar.add_task("fitting", total=None, count="", left="", visible=False)
        self._task = self._bar.add_task("editing", total=None, count="", left="")
        self._promised = promised
        self._is_sampled = False
        """Whether the last step is done. The rest of a long clip is then still to be copied."""
        self._windows = 1
        self._frames = 0
        """Frames of an edit that takes no steps."""
        self._fitted = self._first_frame = 0.0
        self._began = self._seen = time.perf_counter()
        self._first_step: tuple[float, float] | None = None
        """When the first step of this run was done, apart from fits, and the share of the work then."""

    def show(self, event: EditEvent) -> None:
        if isinstance(event, MasksReady):
            self._began = time.perf_counter()
            self._windows = event.windows
            self._frames = 0 if event.steps else event.frames
            height, width = event.size
            what = f"of {width}x{height}"
            if event.steps:
                what = f"in {counted(event.windows, 'window')} {what}, {event.steps} steps"
            self._console.print(f"{counted(event.frames, 'frame')} {what}", highlight=False)
        elif isinstance(event, FrameDone) and self._frames:
            done = event.index + 1
            now = time.perf_counter() - self._began
            if done == 1:  # its time includes the preparation
                self._first_frame = now
            left = (
                (now - self._first_frame) / (done - 1) * (self._frames - done) if done > 1 else None
            )
            is_due = now > self._first_frame + _SECONDS_BETWEEN_LINES and self._is_due()
            self._tell(f"frame {done}/{self._frames}", done / self._frames, left, prints=is_due)
        elif isinstance(event, FrameDone) and self._is_sampled:
            self._tell(f"writing, frame {event.index + 1}", 1, None, prints=self._is_due())
        elif isinstance(event, MaskMade) and self._first_step is None:
            self._tell(f"following, frame {event.frames}", 0, None, prints=self._is_due())
        elif isinstance(event, FitStepDone):
            self._show_fit(event)
        elif isinstance(event, StepDone):
            self._show_step(event)
        self._seen = time.perf_counter()

    def _show_fit(self, event: FitStepDone) -> None:
        now = time.perf_counter()
        self._fitted += now - self._seen
        count = f"fit {event.step}/{event.total} of window {event.window + 1}"
        is_running = event.step < event.total
        self._bar.update(
            self._fit, completed=event.step, total=event.total, count=count, visible=is_running
        )
        if self._is_due() or not (is_running or self._console.is_terminal):
            print(f"{count}, {now - self._began:.0f} s")

    def _show_step(self, event: StepDone) -> None:
        now = time.perf_counter() - self._began
        count = f"step {event.step}/{event.total}"
        # The first step also pays for the preparation, and that of a resumed job for nothing before it.
        since, done = self._first_step = self._first_step or (now - self._fitted, event.done)
        left = None
        if event.done > done:
            left = (now - self._fitted - since) / (event.done - done) * (1 - event.done)
            left += self._fitted / (event.window + 1) * (self._windows - event.window - 1)
        self._is_sampled = event.step == event.total
        is_last = self._is_sampled and not self._console.is_terminal
        self._tell(count, event.done, left, prints=self._is_due() or is_last)

    def _tell(self, count: str, done: float, left: float | None, *, prints: bool) -> None:
        """Show a share of the work, and the seconds that are left at its pace, if that is known."""
        now = time.perf_counter() - self._began
        if self._promised and done < _TELLING:
            planned = max(self._promised - now, self._promised * (1 - done) / 2)
            left = planned if left is None else planned + done / _TELLING * (left - planned)
        words = "" if left is None else f"about {format_span(left)} left"
        self._bar.update(self._task, completed=done, total=1, count=count, left=words)
        if prints:
            parts = [
                count,
                f"{now:.0f} s",
                *([] if left is None else [f"about {max(0, left):.0f} s left"]),
            ]
            print(", ".join(parts), flush=True)


class BatchProgress(_Bars):
    """Shows the events of a batch: one bar for all rows, and one for each running row."""

    def __init__(self, console: Console) -> None:
        about = TextColumn("{task.fields[about]}", table_column=_rest(), markup=False)
        super().__init__(console, MofNCompleteColumn(), TimeElapsedColumn(), about)
        self._counts = {"done": 0, "skipped": 0, "failed": 0}
        self._checked = self._total = 0
        self._all = self._bar.add_task("checking", total=None, about="")
        self._rows: dict[int, TaskID] = {}
        self._drawn: set[int] = set()
        """Rows that take no steps."""

    def show_check(self, row: Row, total: int) -> None:
        self._checked += 1
        self._bar.update(self._all, completed=self._checked, total=total, about=row.name)

    def begin(self, total: int) -> None:
        """Switch from checking rows to editing them."""
        self._total = total
        self._bar.reset(self._all, total=total, description="rows", about="")

    def show(self, row: Row, event: RowEvent) -> None:
        from soundini.editing.batch.row import Outcome

        if isinstance(event, Begun):
            bar = self._bar.add_task(f"row {row.number}", total=None, about=row.name)
            self._rows[row.number] = bar
            self._say(row, f"started  {row.name}")
        elif isinstance(event, Lost):
            self._bar.remove_task(self._rows.pop(row.number))
            self._say(row, f"lost     {row.name}; it continues elsewhere ({event.why})")
        elif isinstance(event, Outcome):
            self._end(row, event)
        elif isinstance(event, MasksReady) and not event.steps:
            self._drawn.add(row.number)
        elif isinstance(event, FrameDone) and row.number in self._drawn:
            self._bar.update(self._rows[row.number], completed=event.index + 1, total=row.frames)
            if self._is_due():
                self._say(row, f"frame {event.index + 1}/{row.frames}")
        elif isinstance(event, FitStepDone | StepDone):
            self._bar.update(self._rows[row.number], completed=event.step, total=event.total)
            if self._is_due():
                kind = "step" if isinstance(event, StepDone) else "fit"
                self._say(row, f"{kind} {event.step}/{event.total}")

    def _end(self, row: Row, outcome: Outcome) -> None:
        self._counts[outcome.state] += 1
        counts = ", ".join(f"{count} {state}" for state, count in self._counts.items() if count)
        self._bar.update(self._all, completed=sum(self._counts.values()), about=counts)
        if row.number in self._rows:
            self._bar.remove_task(self._rows.pop(row.number))
        parts = [f"{outcome.state:<7}  {row.name}"]
        if outcome.state == "done":
            assert outcome.seconds is not None
            parts.append(f"{outcome.seconds:.0f} s")
        self._say(row, ", ".join([*parts, *([outcome.error] if outcome.error else [])]))
        for warning in outcome.warnings:
            self._say(row, f"warning  {shown(warning)}")

    def _say(self, row: Row, words: str) -> None:
        line = f"row {row.number}/{self._total}  {words}"
        self._console.print(line, highlight=False, markup=False)


def counter() -> Progress:
    return Progress(TextColumn("{task.description}"), MofNCompleteColumn(), TimeRemainingColumn())


class PreviewFile:
    """A PNG that shows the current window while it is sampled, or else the last frame."""

    def __init__(
        self, path: Path | None, inputs: Iterable[Path] = (), *, force: bool = False
    ) -> None:
        self._path = check_picture(path, inputs, force=force) if path is not None else None
        self._written = -_SECONDS_BETWEEN_PREVIEWS
        self._frames = 0

    def show(self, event: EditEvent) -> None:
        """Write the event's picture, at most twice a second, and always the last one."""
        if isinstance(event, MasksReady):
            self._frames = 0 if event.steps else event.frames
        if isinstance(event, StepDone):
            self._write(event.preview, is_last=event.step == event.total)
        elif isinstance(event, FrameDone) and self._frames:
            self._write(event.rgb, is_last=event.index + 1 == self._frames)

    def _write(self, picture: np.ndarray, *, is_last: bool) -> None:
        now = time.perf_counter()
        if self._path is not None and (is_last or now - self._written >= _SECONDS_BETWEEN_PREVIEWS):
            self._written = now
            write_png(self._path, picture)


@contextmanager
def shown_preparation(console: Console) -> Iterator[Callable[[MaskMade], None]]:
    """Show a status while inputs are read, and yield a function that updates the number of masks."""
    last_line = time.monotonic()
    since: tuple[float, int] | None = None
    """When the following was first seen to advance, and its frames then. Stored ones take no time."""
    with console.status(_READING) as status:

        def show(event: MaskMade) -> None:
            nonlocal last_line, since
            now = time.monotonic()
            what = "following, frame" if event.is_following else "mask"
            words = f"{what} {event.frames}" + (f"/{event.total}" if event.total else "")
            since = since or (now, event.frames) if event.is_following and event.frames else None
            if since and event.total and event.frames > since[1]:
                left = (now - since[0]) / (event.frames - since[1]) * (event.total - event.frames)
                words += f", about {format_span(left)} left"
            status.update(words if event.is_following else f"{_READING}: {words}")
            if not console.is_terminal and now - last_line >= _SECONDS_BETWEEN_LINES:
                last_line = now
                print(words, flush=True)

        yield show


class StopRequest:
    """Remembers whether Ctrl-C was pressed."""

    def __init__(self) -> None:
        self.made = False

    def check(self) -> None:
        """Raise ``KeyboardInterrupt`` if it was pressed."""
        if self.made:
            raise KeyboardInterrupt


@contextmanager
def stop_on_interrupt() -> Iterator[StopRequest]:
    """Make the first Ctrl-C request a stop, and the second one stop at once."""
    request = StopRequest()

    def request_stop(_number: int, _frame: FrameType | None) -> None:
        if request.made:
            raise KeyboardInterrupt
        request.made = True

    before = signal.signal(signal.SIGINT, request_stop)
    try:
        yield request
    finally:
        signal.signal(signal.SIGINT, before if before is not None else signal.SIG_DFL)


def format_span(seconds: float) -> str:
    return f"{max(1, seconds):.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"


def counted(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"
