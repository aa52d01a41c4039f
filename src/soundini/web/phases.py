"""Turn the events of an edit into the name of its phase, and one share of all its work."""

import time
from dataclasses import dataclass, field

from soundini.events import EditDone, MaskMade, MasksReady, StepDone
from soundini.web.views import Phase

_PREPARATION = 0.35
"""Most of the work that comes before the first step."""
_FOLLOWING, _OTHER = 0.7, 0.15
"""Shares of what is left of that, for a round through the frames. Nobody knows beforehand how many there will be."""
_LOADING, _SECONDS_A_PERCENT = 0.1, 6
_TELLING = 0.1
"""Share of a round from which its pace is trusted."""


@dataclass
class Phases:
    name: Phase = "loading"
    share: float = 0.0
    _base: float = 0.0
    _frames: int = 0
    _started: float = field(default_factory=time.monotonic)
    _round: tuple[float, float] = (0.0, 0.0)
    """When the present round through the frames began, and the share of it that is done."""

    def seconds_left(self, promised: float) -> float:
        """Estimate the rest of an edit before its steps. A round that outlasts its share of the promise goes by its own pace."""
        began, done = self._round
        planned = promised * (1 - self.share)
        if self.name != "following" or done < _TELLING:
            return planned
        following = (time.monotonic() - began) * (1 - done) / done
        return max(planned, following + promised * (1 - _PREPARATION))

    def share_by_clock(self) -> float:
        """Return a small share that grows with time, because loading the models of a take reports no progress."""
        percent = (time.monotonic() - self._started) // _SECONDS_A_PERCENT
        return min(_LOADING, percent / 100)

    def take(self, event: object) -> None:
        match event:
            case MaskMade(frames, total, is_following) if self.name != "editing":
                name = "following" if is_following else "masks" if frames else "reading"
                if name != self.name or frames < self._frames:
                    self._begin(name)
                    self._round = time.monotonic(), 0.0
                self._frames, done = frames, min(1, frames / total if total else 0)
                self._round = self._round[0], done
                span = (_PREPARATION - self._base) * (_FOLLOWING if is_following else _OTHER)
                self.share = self._base + span * done
            case MasksReady():
                self._begin("editing")
            case StepDone():
                self.share = self._base + (0.99 - self._base) * event.done
            case EditDone():
                self._begin("writing")

    def _begin(self, name: Phase) -> None:
        self.name, self._base = name, self.share
