"""Run several edits on one stream of frames."""

import math
from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np

from soundini.editing.plan import Window
from soundini.editing.windows import Edit, WindowStore
from soundini.events import EditDone, EditEvent, MasksReady, StepDone


def run_in_turn(
    edits: Sequence[Edit],
    frames: Iterable[np.ndarray | EditEvent],
    store: WindowStore | None = None,
) -> Generator[EditEvent, None, None]:
    """Run several edits on a stream of frames, each on the result of the one before.

    In the store and in the events, their windows and steps are numbered as those of one edit. The figures at the end are the
    first edit's.
    """
    runs: list[Generator[EditEvent, None, None]] = []
    numbered: list[Edit] = []
    count = 0
    for edit in edits:
        windows = [replace(w, index=count + w.index) for w in edit.windows]
        count += len(windows)
        numbered.append(replace(edit, windows=windows))
        runs.append(numbered[-1].run(runs[-1] if runs else frames, store))
    steps_before: dict[int, tuple[int, int]] = {}
    total = 0
    for edit, window in _in_order(numbered, len(edits) - 1, [0] * len(edits)):
        steps_before[window.index] = total, edit.window_steps
        total += edit.window_steps * edit.is_sampled(window)
    started = False
    for event in runs[-1]:
        if isinstance(event, StepDone):
            before, steps = steps_before[event.window]
            event = replace(event, step=before + (event.step - 1) % steps + 1, total=total)
        elif isinstance(event, MasksReady):
            if started:
                continue
            started = True
            event = replace(event, windows=count, steps=total)
        elif isinstance(event, EditDone):
            ends = [end for run in runs[:-1] for end in run if isinstance(end, EditDone)]
            event = replace(ends[0], seconds=sum(end.seconds for end in (*ends, event)))
        yield event


def _in_order(
    edits: Sequence[Edit], last: int, begun: list[int], stop: float = math.inf
) -> Iterator[tuple[Edit, Window]]:
    """Yield the windows up to frame ``stop`` in the order in which the edits run them."""
    windows = edits[last].windows
    while begun[last] < len(windows) and windows[begun[last]].start < stop:
        window = windows[begun[last]]
        if last:
            yield from _in_order(edits, last - 1, begun, window.stop)
        yield edits[last], window
        begun[last] += 1
