"""Track (*follow*) objects lazily. Tracking starts when a matte is first requested, and then runs ahead in another thread.

:class:`FollowingMattes` is the base of the matte sources that do so for figures and for the ground. A *row* is the index of a
frame in the footage, and ``frame`` is its index in its shot.
"""

from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from threading import Lock

import numpy as np

from soundini.base.threads import worker_pool
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.framing import Framing
from soundini.scene.mattes import MatteSource
from soundini.scene.objects.following import (
    READ_SIDE,
    Followed,
    NoObjectError,
    ObjectNetwork,
    follow,
)
from soundini.scene.objects.logits import nowhere
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parser import Parser
from soundini.scene.shot import ShotFootage

_POLL_SECONDS = 0.05
"""Interval at which a thread that waits for the lock checks whether the other thread has stored the frame it needs."""

Work = Callable[[Callable[[Followed], None]], Generator[int, None, Followed]]
"""Starts :func:`~soundini.scene.objects.following.follow`, given its ``begun`` callback."""


class PendingObject:
    """An object that is followed on demand. If SAM finds nothing at its prompts, its logits are empty.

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
        """Whether all frames are already tracked and cached. Checking this decodes the shot once."""
        self._advance(lambda: bool(self._begun))
        return self._has(0) and self._has(self.frames - 1)

    def logits(self, frame: int) -> np.ndarray:
        self.reach(frame)
        return nowhere((8, 8)) if self._is_missing else self._begun[0].logits(frame)

    def reach(self, frame: int) -> None:
        self._advance(lambda: self._has(frame))

    def _has(self, frame: int) -> bool:
        return self._is_missing or any(each.has(frame) for each in self._begun)

    def _advance(self, is_done: Callable[[], bool]) -> None:
        while not is_done():
            if not self._lock.acquire(timeout=_POLL_SECONDS):
                continue
            try:
                if not (is_done() or self._step()):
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
    """Track some objects of one shot in a background thread, from frame ``first`` on, until the ``with`` block ends."""
    pending = [each for each in objects if not each.is_stored]
    with worker_pool(1) as pool:
        if pending:
            _ = pending[0].network.sam  # two threads must not import transformers at once
            for frame in range(first, pending[0].frames):
                for each in pending:
                    pool.submit(each.reach, frame)
        yield


def follow_later(
    reader: FootageReader,
    shot: ShotFootage,
    prompts: Sequence[Prompt],
    network: ObjectNetwork,
    ground: np.ndarray | None = None,
    *,
    is_quick: bool = True,
    ends_when_lost: bool = False,
) -> PendingObject:
    """Prepare to follow an object through a shot. For the last three arguments, see :func:`follow`."""
    footage = reader.read(READ_SIDE)
    rows = footage.rows_of(shot)
    images, parser = partial(reader.scenes, READ_SIDE, rows), footage.mattes.parser
    prompts = [replace(prompt, frame=min(prompt.frame, len(rows) - 1)) for prompt in prompts]
    work = partial(follow, images, prompts, parser, network, ground=ground, is_quick=is_quick)
    work = partial(work, ends_when_lost=ends_when_lost, video=reader.video)
    return PendingObject(work, network, len(rows))


@dataclass(frozen=True, eq=False)
class FollowingMattes:
    """The base of a :class:`~soundini.scene.mattes.MatteSource` that adds followed objects to the mattes of another source.

    Args:
        others: the underlying matte source.
        footage: split wherever an edit begins or ends. Each piece has its own objects.
    """

    others: MatteSource
    footage: Footage

    @property
    def parser(self) -> Parser:
        return self.others.parser

    def parts(self, image: np.ndarray) -> np.ndarray:
        return self.others.parts(image)

    def framing(self, shot: ShotFootage) -> Framing:
        return self.others.framing(shot)
