"""The events that long operations yield while they run, for progress bars, previews and summaries.

An edit samples its frames in groups, the *windows*. It yields ``MaskMade`` for each frame, ``MasksReady``, ``StepDone`` for each
denoising step, ``FrameDone`` for each frame, ``EditDone``, and ``FileDone`` if it writes a file.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from soundini.errors import Message

_GREY_LEVELS = 127.5
"""Grey levels (0 to 255) per unit of [-1, 1]."""


@dataclass(frozen=True)
class MaskMade:
    """Another frame has been read and has its mask. During sampling, this also reports the tracking of people and animals.

    Args:
        frames: number of frames so far.
        total: number of frames to edit, or None if the video's metadata does not give it.
        is_following: whether objects are tracked, which is slower. Before the edit, a frame is counted once per object.
    """

    frames: int
    total: int | None
    is_following: bool = False


@dataclass(frozen=True)
class MasksReady:
    """The work is planned, and the edit begins.

    Args:
        frames: frames to edit.
        windows: windows in which they are sampled.
        steps: total number of network evaluations, each over the frames of a window.
        size: height and width at the model's resolution, or of the frames if nothing is sampled.
    """

    frames: int
    windows: int
    steps: int
    size: tuple[int, int]


@dataclass(frozen=True)
class FitStepDone:
    """A step of fitting a model to a window is done. Some methods do this before they edit.

    Args:
        step: finished steps of this window's fit.
        total: all steps of this window's fit.
        losses: the loss terms, unweighted.
    """

    window: int
    step: int
    total: int
    losses: Mapping[str, float]


@dataclass(frozen=True)
class StepDone:
    """A network evaluation of a window is done. A window that is found in the cache needs no steps.

    Args:
        step: finished evaluations of this edit, over all windows.
        total: all evaluations of this edit.
        losses: mean of each guidance term over the window, unweighted.
        preview: the model's current estimate of the window's middle frame, ``uint8 [H, W, 3]``.
        share: the fraction of the work that is done, if steps may differ in their cost.
        in_scene: if the paper's method samples frames, a function that composites the preview into its frame and returns
            ``(frame number, frame)``. It takes as long as a step, and must be called before the next event is requested.
    """

    window: int
    step: int
    total: int
    losses: Mapping[str, float]
    preview: np.ndarray
    share: float | None = None
    in_scene: Callable[[], tuple[int, np.ndarray]] | None = field(
        default=None, repr=False, compare=False
    )

    @property
    def done(self) -> float:
        """The fraction of the work that is done, for estimating the remaining time."""
        return self.step / self.total if self.share is None else self.share


@dataclass(frozen=True)
class FrameDone:
    """A frame is finished.

    Args:
        index: index of the frame within the edited range.
        rgb: ``uint8 [H, W, 3]`` at the size of the video.
        hidden: opacity of the edit over the footage, ``float32 [H, W]`` in [0, 1], or None if it only relights.
    """

    index: int
    rgb: np.ndarray
    hidden: np.ndarray | None = None


@dataclass(frozen=True)
class TemporalFigures:
    """Warp error between neighbouring frames inside the region, in units of [-1, 1].

    It is measured along the flow of the source, without occluded pixels.

    Args:
        source: error of the source video.
        edited: error of the edited video.
        pairs: number of frame pairs that were measured.
    """

    source: float
    edited: float
    pairs: int

    @property
    def ratio(self) -> float:
        """The edited error over the source's, or 1 if both are 0. It is large for a still source."""
        return self.edited / self.source if self.source > 0 else float(self.edited > 0) + 1.0

    @property
    def excess(self) -> float:
        """The edited error minus the source's, in grey levels (0 to 255)."""
        return _GREY_LEVELS * (self.edited - self.source)


@dataclass(frozen=True)
class SeamFigures:
    """Mean change of the added effect from frame to frame, in grey levels (0 to 255).

    Args:
        border: mean over pairs of frames across window borders.
        elsewhere: mean over all other pairs.
        pairs: number of pairs across borders.
    """

    border: float
    elsewhere: float
    pairs: int

    @property
    def ratio(self) -> float:
        """The change at borders over the change elsewhere, which is 1 if borders are not visible."""
        return self.border / self.elsewhere if self.elsewhere > 0 else float(self.border > 0) + 1.0


@dataclass(frozen=True)
class EditDone:
    """All frames are finished.

    Args:
        seconds: wall time of sampling, or else of drawing, including windows that were finished in an earlier run.
        temporal: temporal consistency, measured only by ``SoundEditor``. None for a single frame or a file.
        losses: means of the guidance terms at the last guided step of the last window.
        seams: how visible the borders of windows are, or None if no effect continues across one.
        follows: rank correlation between the level of the sound and the change of each frame, -1 to 1. None for few frames,
            or if the sound neither rises nor falls.
        sampled: the names of the active losses for each kind of sampled image (``frame``, ``tile``, ``plate``).
        warnings: problems that show only in the finished frames, such as that none has changed.
        sample_files: for each sampled window, its file in the cache, or None if it cannot be cached. Windows that a resumed
            job had finished earlier are left out.
    """

    frames: int
    seconds: float
    temporal: TemporalFigures | None
    losses: Mapping[str, float]
    seams: SeamFigures | None = None
    follows: float | None = None
    sampled: Mapping[str, list[str]] = field(default_factory=dict)
    warnings: tuple[Message, ...] = ()
    sample_files: tuple[Path | None, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class PicturesSeen:
    """Progress through the inputs of a training run or a measurement.

    Args:
        done: number of files or frames processed so far.
    """

    done: int
    total: int


@dataclass(frozen=True)
class FileDone:
    """The output file is complete, with its recipe next to it.

    Args:
        seconds: wall time since the edit was started or resumed, including reading and writing.
        warnings: ways in which the result may differ from the request, one line each.
        layer: file of the effect alone, or None. The same as ``path`` if no video was requested.
    """

    path: Path
    recipe: Path
    seconds: float
    warnings: tuple[Message, ...]
    layer: Path | None = None


EditEvent = MaskMade | MasksReady | FitStepDone | StepDone | FrameDone | EditDone | FileDone
"""All events of an edit, from its preparation to its file."""
