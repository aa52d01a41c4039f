"""Turn the events of a running job into its progress bar: the name of its phase, the fraction done, and the time left.

Before sampling, an edit makes several passes (*rounds*) over its frames, to track objects and to make masks. Their number is
unknown beforehand, so each round fills a fixed fraction of the part of the bar that remains for preparation.
"""

import time
from dataclasses import dataclass, field

from soundini.events import EditDone, FileDone, MaskMade, MasksReady, StepDone
from soundini.web.views import Phase

_PREPARATION_SHARE = 0.35
"""Maximum progress that is shown before the first step."""
_MAX_SHARE = 0.99
"""The bar is never full while a job runs."""
_TRACKING_ROUND_SHARE = 0.7
_OTHER_ROUND_SHARE = 0.15
_MAX_LOADING_SHARE = 0.1
_LOADING_SECONDS_PER_PERCENT = 6
_MIN_TRUSTED_SHARE = 0.1
"""Minimum progress of a tracking round before its speed is extrapolated."""


@dataclass
class Progress:
    """The progress of one run of a job.

    Args:
        estimated_seconds: the time that was estimated for the whole job, or 0.
        copying_share: the fraction of the work that comes after the last step: writing the unedited frames.
    """

    phase: Phase = "loading"
    share: float = 0.0
    estimated_seconds: float = 0.0
    copying_share: float = 0.0
    _started: float = field(default_factory=time.monotonic)
    _round_started: float = 0.0
    _share_before_round: float = 0.0
    _round_frames: int = 0
    _round_done: float = 0.0
    _steps: list[tuple[float, float]] = field(default_factory=list)
    """``(time, fraction of the sampling done)`` at the first step and at the latest."""

    def update(self, event: object) -> None:
        match event:
            case MaskMade(frames, total, is_tracking) if self.phase not in ("editing", "writing"):
                phase = "following" if is_tracking else "masks" if frames else "reading"
                if phase != self.phase or frames < self._round_frames:
                    self._begin(phase)
                self._round_frames = frames
                self._round_done = min(1, frames / total if total else 0)
                room = _PREPARATION_SHARE - self._share_before_round
                room *= _TRACKING_ROUND_SHARE if is_tracking else _OTHER_ROUND_SHARE
                self.share = self._share_before_round + room * self._round_done
            case MasksReady():
                self._begin("editing")
            case StepDone():
                self._steps[1:] = [(time.monotonic(), event.done)]  # the first step stays
                room = (_MAX_SHARE - self._share_before_round) * (1 - self.copying_share)
                self.share = self._share_before_round + room * event.done
                if self.copying_share and event.step == event.total:
                    self._begin("writing")
            case EditDone() if self.phase != "writing":
                self._begin("writing")
            case FileDone():
                self.share = _MAX_SHARE

    def _begin(self, phase: Phase) -> None:
        self.phase, self._share_before_round = phase, self.share
        self._round_started, self._round_done = time.monotonic(), 0.0

    def seconds_left(self) -> float | None:
        """Estimate the time left by the speed of the steps, or else from the estimate for the whole job, if there is one."""
        now, estimate = time.monotonic(), self.estimated_seconds
        if len(self._steps) > 1 and not (self.copying_share and self.phase == "writing"):
            (first_time, first_done), (last_time, done) = self._steps
            if done > first_done:
                sampling = (last_time - first_time) / (done - first_done) * (1 - done)
                return max(0.0, sampling - (now - last_time)) + estimate * self.copying_share
        if not estimate:
            return None
        planned = estimate * (1 - max(self.share, self.share_by_clock()))
        if self.phase != "following" or self._round_done < _MIN_TRUSTED_SHARE:
            return planned
        tracking = (now - self._round_started) * (1 - self._round_done) / self._round_done
        return max(planned, tracking + estimate * (1 - _PREPARATION_SHARE))

    def share_by_clock(self) -> float:
        """Return a progress that grows with elapsed time, because loading the models and writing the file report none."""
        if self.phase == "writing" and self.estimated_seconds:
            writing = (time.monotonic() - self._round_started) / self.estimated_seconds
            return min(_MAX_SHARE, self.share + writing)
        percent = (time.monotonic() - self._started) // _LOADING_SECONDS_PER_PERCENT
        return min(_MAX_LOADING_SHARE, percent / 100)
