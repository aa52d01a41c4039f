"""Give draft previews priority over scene analysis when both compete for the processor.

A *draft* is the preview that a visitor watches while a long video is still being analysed. It is drawn only a little ahead of its
playback, and the analysis gets the remaining processor time.
"""

import threading
import time
from collections.abc import Generator, Iterator
from contextlib import closing

_MIN_LEAD_SECONDS = 1.0
"""The analysis waits until every draft is at least this far ahead of its playback."""
_MAX_LEAD_SECONDS = 2.0
_MAX_WAIT_SECONDS = 2.0
"""Maximum wait per step, so that the analysis finishes on a slow machine too."""


class DraftPriority:
    """Tracks whether any draft is falling behind its playback. It is thread-safe."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._behind: set[object] = set()

    def wait_for_drafts(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self._behind, _MAX_WAIT_SECONDS)

    def pace[Frame](self, frames: Generator[Frame], frame_seconds: float) -> Iterator[Frame]:
        """Yield the frames of a draft no sooner than its playback needs them."""
        began = None
        self._mark(frames, is_behind=True)
        try:
            with closing(frames):
                for number, frame in enumerate(frames):
                    began = began or time.monotonic()
                    lead = number * frame_seconds - (time.monotonic() - began)
                    self._mark(frames, is_behind=lead < _MIN_LEAD_SECONDS)
                    time.sleep(min(max(0.0, lead - _MAX_LEAD_SECONDS), _MAX_WAIT_SECONDS))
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
