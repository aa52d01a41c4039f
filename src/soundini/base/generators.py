"""Drive the generators of long operations, which yield progress events and finally return a result."""

from collections.abc import Callable, Generator
from contextlib import closing


def finish[Event, Result](
    work: Generator[Event, None, Result], on_event: Callable[[Event], object] | None = None
) -> Result:
    """Run a generator to its end, pass each of its events to ``on_event``, and return its result."""
    with closing(work):
        while True:
            try:
                event = next(work)
            except StopIteration as end:
                return end.value
            if on_event is not None:
                on_event(event)


def map_events[Event, Result, Mapped](
    work: Generator[Event, None, Result], convert: Callable[[Event], Mapped | None]
) -> Generator[Mapped, None, Result]:
    """Yield the converted events of a generator, and return the generator's result. Events converted to None are dropped."""
    with closing(work):
        while True:
            try:
                event = next(work)
            except StopIteration as end:
                return end.value
            if (mapped := convert(event)) is not None:
                yield mapped
