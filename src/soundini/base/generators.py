"""Run generators that yield events and return a result."""

from collections.abc import Callable, Generator
from contextlib import closing


def finish[Event, Result](
    work: Generator[Event, None, Result], on_event: Callable[[Event], object] | None = None
) -> Result:
    """Run a generator, pass on its events, and return its result."""
    with closing(work):
        while True:
            try:
                event = next(work)
            except StopIteration as end:
                return end.value
            if on_event is not None:
                on_event(event)


def map_events[Event, Result, Mapped](
    work: Generator[Event, None, Result], change: Callable[[Event], Mapped | None]
) -> Generator[Mapped, None, Result]:
    """Apply a function to the events of a generator. Those that it turns into None are dropped."""
    with closing(work):
        while True:
            try:
                event = next(work)
            except StopIteration as end:
                return end.value
            if (changed := change(event)) is not None:
                yield changed
