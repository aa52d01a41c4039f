"""Follow objects only when their mattes are asked for, and go on in another thread while those are used."""

from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Lock

import numpy as np

from soundini.scene.objects.following import Followed, NoObjectError, ObjectNetwork
from soundini.scene.objects.logits import nowhere

_PATIENCE = 0.05
"""Seconds after which a thread that waits for its turn looks whether the other has stored its frame."""

Work = Callable[[Callable[[Followed], None]], Generator[int, None, Followed]]
"""Begins :func:`~soundini.scene.objects.following.follow`, given its argument ``begun``."""


class PendingObject:
    """An object that nobody has asked for. If the network finds none at its prompts, it is nowhere.

    Its mattes do not depend on which thread asks first.
    """

    def __init__(self, work: Work, network: ObjectNetwork, frames: int) -> None:
        self.network, self.frames = network, frames
        self._begun: list[Followed] = []
        self._work = work(self._begun.append)
        self._lock = Lock()
        self._is_missing = False
        self._failure: Exception | None = None

    @property
    def is_stored(self) -> bool:
        """Whether nothing is left to follow. To tell that, its frames are read once."""
        self._advance(lambda: bool(self._begun))
        return self._has(0) and self._has(self.frames - 1)

    def logits(self, frame: int) -> np.ndarray:
        self.reach(frame)
        return nowhere((8, 8)) if self._is_missing else self._begun[0].logits(frame)

    def reach(self, frame: int) -> None:
        self._advance(lambda: self._has(frame))

    def _has(self, frame: int) -> bool:
        return self._is_missing or any(each.has(frame) for each in self._begun)

    def _advance(self, is_there: Callable[[], bool]) -> None:
        while not is_there():
            if not self._lock.acquire(timeout=_PATIENCE):
                continue
            try:
                if not (is_there() or self._step()):
                    return
            finally:
                self._lock.release()

    def _step(self) -> bool:
        """Do the next piece of work, and return whether any is left. An error in one thread is raised in all."""
        if self._failure:
            raise self._failure
        try:
            done = next(self._work, None)
            if done == self.frames:
                deque(self._work, 0)
        except NoObjectError:
            self._is_missing = True
            return False
        except Exception as error:
            self._failure = error
            raise
        return done is not None


@contextmanager
def following_ahead(objects: Sequence[PendingObject], first: int) -> Iterator[None]:
    """Follow some objects of one shot side by side, from a frame on, until the block ends."""
    pending = [each for each in objects if not each.is_stored]
    pool = ThreadPoolExecutor(1)
    if pending:
        _ = pending[0].network.sam  # two threads must not import transformers at once
        for frame in range(first, pending[0].frames):
            for each in pending:
                pool.submit(each.reach, frame)
    try:
        yield
    finally:
        pool.shutdown(cancel_futures=True)
