"""Share the processor between drawing, which a visitor watches, and reading ahead, which can wait."""

import threading
import time
from collections.abc import Generator, Iterator
from contextlib import closing

_RESERVE = (1.0, 2.0)
"""Seconds by which a draft is drawn ahead of its playing before reading goes on, and at most."""
_PATIENCE = 2.0
"""Seconds for which a step of reading waits at most, so that it ends on a slow machine too."""


class Urgency:
    """Knows whether any draft is behind. Any thread may use it."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._behind: set[object] = set()

    def wait(self) -> None:
        """Wait a little while drafts are behind."""
        with self._changed:
            self._changed.wait_for(lambda: not self._behind, _PATIENCE)

    def paced[Item](self, frames: Generator[Item], seconds: float) -> Iterator[Item]:
        """Yield the frames of a draft, which last so many seconds each, no sooner than they are needed."""
        least, most = _RESERVE
        began = None
        self._mark(frames, is_behind=True)
        try:
            with closing(frames):
                for number, frame in enumerate(frames):
                    began = began or time.monotonic()
                    ahead = number * seconds - (time.monotonic() - began)
                    self._mark(frames, is_behind=ahead < least)
                    time.sleep(min(max(0.0, ahead - most), _PATIENCE))
                    yield frame
        finally:
            self._mark(frames, is_behind=False)

    def _mark(self, draft: object, *, is_behind: bool) -> None:
        with self._changed:
            if is_behind:
                self._behind.add(draft)
            else:
                self._behind.discard(draft)
                self._changed.notify_all()
