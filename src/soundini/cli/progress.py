"""Show the progress of edits and batches, and stop them on Ctrl-C. A terminal gets bars, and a log gets a line now and then.

Progress is measured in denoising steps for a sampled edit, and in frames for a drawn edit.
"""

import signal
import time
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Self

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
from soundini.cli.messages import format_count, format_span, shown
from soundini.editing.batch.row import Begun, Lost, Outcome, Row, RowEvent
from soundini.events import EditEvent, FitStepDone, FrameDone, MaskMade, MasksReady, StepDone

CONSOLE = Console(soft_wrap=True, highlight=False)
_SECONDS_BETWEEN_LINES = 5.0
_SECONDS_BETWEEN_PREVIEWS = 0.5
_TRUSTED_SHARE = 0.4
"""Until this fraction of the work is done, the time left blends the forecast with the measured pace."""
_READING = "reading the video, the masks, the sound and the models"


class _Bars:
    """A context manager that shows progress bars on a terminal. Their last column, ``detail``, is shortened first."""

    def __init__(self, *columns: ProgressColumn) -> None:
        flexible = Column(ratio=1, no_wrap=True, overflow="ellipsis")
        self._last_line_time = -_SECONDS_BETWEEN_LINES
        self._bars = Progress(
            TextColumn("{task.description}"),
            BarColumn(bar_width=16),
            *columns,
            TextColumn("{task.fields[detail]}", table_column=flexible, markup=False),
            console=CONSOLE,
            disable=not CONSOLE.is_terminal,
            expand=True,
        )

    def __enter__(self) -> Self:
        self._bars.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._bars.stop()

    def _is_line_due(self) -> bool:
        """Return True at most once in a few seconds, and never on a terminal."""
        now = time.perf_counter()
        if CONSOLE.is_terminal or now - self._last_line_time < _SECONDS_BETWEEN_LINES:
            return False
        self._last_line_time = now
        return True


class EditProgress(_Bars):
    """One bar for the mattes, the steps and the frames of an edit, and one for baselines that fit a model to each window.

    Args:
        expected_seconds: the forecast of the edit's time, or 0. It is used until the actual pace has been measured.
    """

    def __init__(self, expected_seconds: float = 0.0) -> None:
        super().__init__(
            TimeElapsedColumn(table_column=Column(min_width=7, no_wrap=True)),
            TextColumn("{task.fields[left]}", table_column=Column(min_width=16, no_wrap=True)),
        )
        self._fit_bar = self._bars.add_task("fitting", detail="", left="", visible=False)
        self._edit_bar = self._bars.add_task("editing", total=None, detail="", left="")
        self._expected_seconds = expected_seconds
        self._windows, self._drawn_frames = 1, 0
        self._has_sampled_all = False
        self._fit_seconds = 0.0
        self._began = self._last_event_time = time.perf_counter()
        self._pace_origin: tuple[float, float] | None = None
        """Elapsed seconds and fraction done at the first step or frame. The pace is measured from there, to exclude setup."""

    def show(self, event: EditEvent) -> None:
        if isinstance(event, MasksReady):
            self._show_plan(event)
        elif isinstance(event, FrameDone) and self._drawn_frames:
            self._show_frame(event.index + 1)
        elif isinstance(event, FrameDone) and (self._has_sampled_all or self._pace_origin is None):
            self._show_copied(event.index + 1)
        elif isinstance(event, MaskMade) and self._pace_origin is None:
            self._update(f"following, frame {event.frames}", 0, None, prints=self._is_line_due())
        elif isinstance(event, FitStepDone):
            self._show_fit(event)
        elif isinstance(event, StepDone):
            self._show_step(event)
        self._last_event_time = time.perf_counter()

    @property
    def _elapsed(self) -> float:
        return time.perf_counter() - self._began

    def _show_plan(self, event: MasksReady) -> None:
        self._began = time.perf_counter()
        self._windows, self._drawn_frames = event.windows, 0 if event.steps else event.frames
        height, width = event.size
        work = f"of {width}x{height}"
        if event.steps:
            work = f"in {format_count(event.windows, 'window')} {work}, {event.steps} steps"
        CONSOLE.print(f"{format_count(event.frames, 'frame')} {work}")

    def _show_frame(self, frame: int) -> None:
        done = frame / self._drawn_frames
        left = self._seconds_left(done)
        is_due = self._elapsed > _SECONDS_BETWEEN_LINES and frame > 1 and self._is_line_due()
        self._update(f"frame {frame}/{self._drawn_frames}", done, left, prints=is_due)

    def _show_copied(self, frame: int) -> None:
        """Show a frame before the first step or after the last. In a long clip, these take most of the time."""
        is_due = self._elapsed > _SECONDS_BETWEEN_LINES and self._is_line_due()
        self._update(f"writing, frame {frame}", self._has_sampled_all, None, prints=is_due)

    def _show_fit(self, event: FitStepDone) -> None:
        self._fit_seconds += time.perf_counter() - self._last_event_time
        detail = f"fit {event.step}/{event.total} of window {event.window + 1}"
        is_last = event.step == event.total
        self._bars.update(
            self._fit_bar,
            completed=event.step,
            total=event.total,
            detail=detail,
            visible=not is_last,
        )
        if self._is_line_due() or (is_last and not CONSOLE.is_terminal):
            print(f"{detail}, {self._elapsed:.0f} s")

    def _show_step(self, event: StepDone) -> None:
        if (left := self._seconds_left(event.done)) is not None:
            left += self._fit_seconds / (event.window + 1) * (self._windows - event.window - 1)
        self._has_sampled_all = event.step == event.total
        is_due = self._is_line_due() or (self._has_sampled_all and not CONSOLE.is_terminal)
        self._update(f"step {event.step}/{event.total}", event.done, left, prints=is_due)

    def _seconds_left(self, done: float) -> float | None:
        """Extrapolate the time left, without fitting, from the fraction that is done. Return None at the first call."""
        seconds = self._elapsed - self._fit_seconds
        first_seconds, first_done = self._pace_origin = self._pace_origin or (seconds, done)
        if done <= first_done:
            return None
        return (seconds - first_seconds) / (done - first_done) * (1 - done)

    def _update(self, detail: str, done: float, left: float | None, *, prints: bool) -> None:
        """Show the fraction done and the time left, which shifts gradually from the forecast to the measured value."""
        if self._expected_seconds and done < _TRUSTED_SHARE:
            at_least = self._expected_seconds * (1 - done) / 2
            expected = max(self._expected_seconds - self._elapsed, at_least)
            left = (
                expected if left is None else expected + done / _TRUSTED_SHARE * (left - expected)
            )
        words = "" if left is None else f"about {format_span(left)} left"
        self._bars.update(self._edit_bar, completed=done, total=1, detail=detail, left=words)
        if prints:
            end = "" if left is None else f", about {max(0, left):.0f} s left"
            print(f"{detail}, {self._elapsed:.0f} s{end}", flush=True)


class BatchProgress(_Bars):
    """One bar for all rows of a batch, and one for each running row."""

    def __init__(self, total: int) -> None:
        super().__init__(MofNCompleteColumn(), TimeElapsedColumn())
        self._total = total
        self._states: Counter[str] = Counter()
        self._batch_bar = self._bars.add_task("rows", total=total, detail="")
        self._row_bars: dict[int, TaskID] = {}
        self._drawn_rows: set[int] = set()

    def show(self, row: Row, event: RowEvent) -> None:
        if isinstance(event, Lost | Outcome) and row.number in self._row_bars:
            self._bars.remove_task(self._row_bars.pop(row.number))
        if isinstance(event, Begun):
            bar = self._bars.add_task(f"row {row.number}", total=None, detail=row.name)
            self._row_bars[row.number] = bar
            self._print(row, f"started  {row.name}")
        elif isinstance(event, Lost):
            self._print(row, f"lost     {row.name}; it continues elsewhere ({event.why})")
        elif isinstance(event, Outcome):
            self._show_outcome(row, event)
        elif isinstance(event, MasksReady) and not event.steps:
            self._drawn_rows.add(row.number)
        elif isinstance(event, FrameDone) and row.number in self._drawn_rows:
            self._advance(row, "frame", event.index + 1, row.forecast.frames)
        elif isinstance(event, FitStepDone | StepDone):
            unit = "step" if isinstance(event, StepDone) else "fit"
            self._advance(row, unit, event.step, event.total)

    def _advance(self, row: Row, unit: str, done: int, total: int) -> None:
        self._bars.update(self._row_bars[row.number], completed=done, total=total)
        if self._is_line_due():
            self._print(row, f"{unit} {done}/{total}")

    def _show_outcome(self, row: Row, outcome: Outcome) -> None:
        self._states[outcome.state] += 1
        counts = ", ".join(f"{count} {state}" for state, count in self._states.items())
        self._bars.update(self._batch_bar, advance=1, detail=counts)
        ending = f"{outcome.seconds:.0f} s" if outcome.state == "done" else outcome.error
        self._print(row, f"{outcome.state:<7}  {row.name}" + (f", {ending}" if ending else ""))
        for warning in outcome.warnings:
            self._print(row, f"warning  {shown(warning)}")

    def _print(self, row: Row, text: str) -> None:
        CONSOLE.print(f"row {row.number}/{self._total}  {text}", markup=False)


def counter() -> Progress:
    """Make a plain bar for the commands that train and measure."""
    return Progress(TextColumn("{task.description}"), MofNCompleteColumn(), TimeRemainingColumn())


class PreviewFile:
    """A PNG that shows the current window while it is sampled, or else the last frame. Without a path, nothing is written."""

    def __init__(self, path: Path | None, inputs: Iterable[Path], *, force: bool) -> None:
        self._path = path and check_picture(path, inputs, force=force)
        self._last_write_time = -_SECONDS_BETWEEN_PREVIEWS
        self._drawn_frames = 0

    def show(self, event: EditEvent) -> None:
        """Write the event's image, at most twice a second, and always the last one."""
        if isinstance(event, MasksReady):
            self._drawn_frames = 0 if event.steps else event.frames
        if isinstance(event, StepDone):
            image, is_last = event.preview, event.step == event.total
        elif isinstance(event, FrameDone) and self._drawn_frames:
            image, is_last = event.rgb, event.index + 1 == self._drawn_frames
        else:
            return
        now = time.perf_counter()
        if self._path and (is_last or now - self._last_write_time >= _SECONDS_BETWEEN_PREVIEWS):
            self._last_write_time = now
            write_png(self._path, image)


@contextmanager
def preparation_status() -> Iterator[Callable[[MaskMade], None]]:
    """Show a status while inputs are read, and yield a function that updates the number of masks."""
    last_line_time = time.monotonic()
    pace_origin: tuple[float, int] | None = None  # excludes the cached mattes, which come first

    def show(event: MaskMade) -> None:
        nonlocal last_line_time, pace_origin
        now = time.monotonic()
        what = "following, frame" if event.is_following else "mask"
        words = f"{what} {event.frames}" + (f"/{event.total}" if event.total else "")
        is_tracking = event.is_following and event.frames
        pace_origin = (pace_origin or (now, event.frames)) if is_tracking else None
        if pace_origin and event.total and event.frames > pace_origin[1]:
            seconds_per_frame = (now - pace_origin[0]) / (event.frames - pace_origin[1])
            words += f", about {format_span(seconds_per_frame * (event.total - event.frames))} left"
        status.update(words if event.is_following else f"{_READING}: {words}")
        if not CONSOLE.is_terminal and now - last_line_time >= _SECONDS_BETWEEN_LINES:
            last_line_time = now
            print(words, flush=True)

    with CONSOLE.status(_READING) as status:
        yield show


def interruptible[Event](work: Generator[Event]) -> Generator[Event]:
    """Yield the events of ``work``. The first Ctrl-C stops it after its next event, and a second one stops it at once."""
    is_interrupted = False

    def handle_interrupt(*_: object) -> None:
        nonlocal is_interrupted
        if is_interrupted:
            raise KeyboardInterrupt
        is_interrupted = True

    previous_handler = signal.signal(signal.SIGINT, handle_interrupt)
    try:
        with closing(work):
            for event in work:
                yield event
                if is_interrupted:
                    raise KeyboardInterrupt
    finally:
        signal.signal(signal.SIGINT, previous_handler or signal.SIG_DFL)
