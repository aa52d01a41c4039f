"""Give the code that chooses a cast the frames of one shot, and SAM to segment and follow what it finds in them."""

from collections.abc import Iterator, Sequence
from functools import cached_property, lru_cache

import numpy as np

from soundini.base.resize import size_within
from soundini.scene.footage import FootageReader
from soundini.scene.objects.cast import WORK_SIDE
from soundini.scene.objects.following import READ_SIDE, ObjectNetwork, seeker_of
from soundini.scene.objects.pending import PendingObject, follow_later
from soundini.scene.objects.prompts import Prompt
from soundini.scene.shot import ShotFootage

_MOTION_FRAMES = 2
"""Interval in frames over which motion is measured, to separate the cast from its background."""
_CACHED_PAIRS = 12


class ShotFrames:
    """Decodes the frames of one shot on demand, and runs SAM on them. Images and prompts include any letterbox bars."""

    def __init__(self, reader: FootageReader, shot: ShotFootage, network: ObjectNetwork) -> None:
        self._reader, self.shot, self.network = reader, shot, network
        footage = reader.read(READ_SIDE)
        self._rows, self.mattes = footage.rows_of(shot), footage.mattes
        self.framing = self.mattes.framing(footage.shot_of(shot.first))
        self.pair = lru_cache(_CACHED_PAIRS)(self._read_pair)

    def __len__(self) -> int:
        return len(self._rows)

    @cached_property
    def work_shape(self) -> tuple[int, int]:
        """The height and width at which masks are compared."""
        return size_within(self.pair(0)[0].shape, WORK_SIDE)

    def images(self) -> Iterator[np.ndarray]:
        return self._reader.scenes(READ_SIDE, self._rows)

    def segment(self, prompts: Sequence[Prompt]) -> np.ndarray:
        """Return the logits with which :meth:`follow` would begin."""
        seeker = seeker_of(self.network, self.mattes.parser, is_quick=True)
        return seeker.pick(self.pair(prompts[0].frame)[0], prompts).logits

    def follow(self, prompts: Sequence[Prompt], **how: bool) -> PendingObject:
        """Prepare to follow an object. For ``how``, see :func:`follow_later`."""
        return follow_later(self._reader, self.shot, prompts, self.network, None, **how)

    def _read_pair(self, frame: int) -> list[np.ndarray]:
        """Decode a frame, and a nearby one against which its motion is measured."""
        later = frame + _MOTION_FRAMES
        other = later if later < len(self) else max(0, frame - _MOTION_FRAMES)
        first, last = sorted((frame, other))
        scenes = [*self._reader.scenes(READ_SIDE, self._rows[first : last + 1])]
        return [scenes[n - first] for n in (frame, other)]
