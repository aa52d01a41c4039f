"""What a compositor knows of one frame."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.cues.sheet import Cues
from soundini.drawing.stream import Frame
from soundini.kit.scene import Moment, Scene
from soundini.materials.looks import Flowing
from soundini.scene.stage import Stage


@dataclass(frozen=True, eq=False)
class Backdrop:
    """A frame to composite into, with the state of the sound at that moment.

    Args:
        cue: the cue sheet of this frame alone.
        seconds: for which what is shown has been moving.
        level, held, peak, age, flowing: see :class:`~soundini.paper.sampling.dynamics.Dynamics`.
    """

    frame: Frame
    cue: Cues
    seed: int
    seconds: float
    level: float
    held: float
    peak: float
    age: float
    flowing: Flowing

    @property
    def stage(self) -> Stage:
        return self.frame.seen.stage

    @cached_property
    def scene(self) -> Scene:
        """The picture between the bars, with the mask as its matte."""
        frame, inside = self.frame, self.stage.inside
        picture = np.multiply(inside(frame.source), np.float32(1 / 255))
        right, down = (len(picture) * self.cue.camera[0]).tolist()
        moment = Moment(self.seconds, strike=int(self.cue.frames[0]), camera=(right, down))
        matte = np.ascontiguousarray(inside(frame.mask))
        return Scene(picture, frame.seen.layers(), matte, 1.0, self.seed, moment)

    def framed(self, picture: np.ndarray, allowed: np.ndarray | None) -> np.ndarray:
        """Return the frame with an edit of :attr:`scene`.

        Args:
            allowed: above 0 where anything may change; None for everywhere.
        """
        source = self.stage.inside(self.frame.source)
        edited = cv2.convertScaleAbs(cv2.max(picture, 0), alpha=255)
        if allowed is not None:
            edited = cv2.copyTo(source, (allowed == 0).view(np.uint8), edited)
        return self.stage.framed(edited, self.frame.source)
