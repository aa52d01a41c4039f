"""Turn the events of an edit into the name of its phase, one share of all its work, and the time that is left."""

import time
from dataclasses import dataclass, field

from soundini.events import EditDone, FileDone, MaskMade, MasksReady, StepDone
from soundini.web.views import Phase

_PREPARATION = 0.35
"""Most of the work that comes before the first step."""
_LAST = 0.99
"""Highest share that is shown, so that the bar is never full while a job runs."""
_FOLLOWING, _OTHER = 0.7, 0.15
"""Shares of what is left of that, for a round through the frames. Nobody knows beforehand how many there will be."""
_LOADING, _SECONDS_A_PERCENT = 0.1, 6
_TELLING = 0.1
"""Share of a round from which its pace is trusted."""


@dataclass
class Phases:
    name: Phase = "loading"
    share: float = 0.0
    copying: float = 0.0
    """Share of the work that is left after the last step, because the frames outside the bars are still to be written."""
    _base: float = 0.0
    _frames: int = 0
    _started: float = field(default_factory=time.monotonic)
    _round: tuple[float, float] = (0.0, 0.0)
    """When the present round through the frames began, and the share of it that is done."""
    _steps: list[tuple[float, float]] = field(default_factory=list)
    """The time and the finished share of the sampling, for the first step and for the latest."""

    def seconds_left(self, promised: float) -> float | None:
        """Estimate the rest of an edit by the pace of its steps, or else by what was promised, if anything."""
        if len(self._steps) > 1 and not (self.copying and self.name == "writing"):
            (began, first), (last, done) = self._steps
            if done > first:
                rest = (last - began) / (done - first) * (1 - done) - (time.monotonic() - last)
                return max(0.0, rest) + promised * self.copying
        return self._left_of_promise(promised) if promised else None

    def _left_of_promise(self, promised: float) -> float:
        """Return what is left of the promised time. A round of following that outlasts its share goes by its own pace."""
        began, done = self._round
        planned = promised * (1 - max(self.share, self.share_by_clock(promised)))
        if self.name != "following" or done < _TELLING:
            return planned
        following = (time.monotonic() - began) * (1 - done) / done
        return max(planned, following + promised * (1 - _PREPARATION))

    def share_by_clock(self, promised: float = 0.0) -> float:
        """Return a share that grows with time, because loading the models of a take and writing it report no progress."""
        if self.name == "writing" and promised:
            return min(_LAST, self.share + (time.monotonic() - self._round[0]) / promised)
        percent = (time.monotonic() - self._started) // _SECONDS_A_PERCENT
        return min(_LOADING, percent / 100)

    def take(self, event: object) -> None:
        match event:
            case MaskMade(frames, total, is_following) if self.name not in ("editing", "writing"):
                name = "following" if is_following else "masks" if frames else "reading"
                if name != self.name or frames < self._frames:
                    self._begin(name)
                self._frames, done = frames, min(1, frames / total if total else 0)
                self._round = self._round[0], done
                span = (_PREPARATION - self._base) * (_FOLLOWING if is_following else _OTHER)
                self.share = self._base + span * done
            case MasksReady():
                self._begin("editing")
            case StepDone():
                self._steps[1:] = [(time.monotonic(), event.done)]  # the first step stays
                self.share = self._base + (_LAST - self._base) * (1 - self.copying) * event.done
                if self.copying and event.step == event.total:
                    self._begin("writing")
            case EditDone() if self.name != "writing":
                self._begin("writing")
            case FileDone():
                self.share = _LAST

    def _begin(self, name: Phase) -> None:
        self.name, self._base, self._round = name, self.share, (time.monotonic(), 0.0)
