"""A visitor's job: its progress, its events, and its ticket on disk."""

import json
import logging
import time
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from soundini.base.settings_files import read_json
from soundini.config.migration.records import (
    FORMAT,
    dropped_notes,
    migrate,
    refuse_newer,
    write_record,
)
from soundini.editing.request.record import Record
from soundini.errors import ConfigError, Message
from soundini.events import (
    EditDone,
    EditEvent,
    FileDone,
    FitStepDone,
    MaskMade,
    MasksReady,
    StepDone,
)
from soundini.web.form import EditForm
from soundini.web.phases import Phases
from soundini.web.uploads import ID
from soundini.web.views import ENDED, JobView, SavedMessage, Summary

_LOG = logging.getLogger("soundini.web")
TICKET = "ticket.json"
BINNED = "binned"
"""Empty file in the folder of a job that lies in the bin, since the time of that file."""
NO_ERROR = Message("")
_MAX_EVENTS = 256
"""Events that are kept for clients that missed them. Each contains the whole job, so older ones are not needed."""
_SECONDS_BETWEEN_MASKS = 0.25
_RUNNING_FIELDS = {"masks", "preview_frame", "preview_box", "phase", "frames_done"}
"""Fields that a job only has while it runs."""
_NOT_SAVED = {"id", "scope", "eta_seconds", "queue_place", "share", *_RUNNING_FIELDS}


@dataclass(frozen=True)
class WindowShown:
    """The next window begins.

    Args:
        frame: number in the video of the frame that its previews show.
        box: the edited box in this frame: left, top, width and height, as shares of the frame.
    """

    frame: int
    box: tuple[float, float, float, float]


@dataclass(frozen=True)
class FramePlayable:
    """A finished frame of a running job, by its number in the video, as a JPEG."""

    frame: int
    picture: bytes


JobStep = EditEvent | WindowShown | FramePlayable
"""An event of a running job."""
JobEvent = tuple[int, JobView[SavedMessage]]
"""A number that rises with each event, and the job after it."""


@dataclass(eq=False)
class LiveJob:
    """A job; only touched under the queue's lock.

    Args:
        shown: the job as its owner sees it, without its place in the queue and the time left. Its file is written when its
            state changes, not at every step. ``queued`` and ``running`` become ``interrupted`` when the next server reads them.
        stop: whether it should stop within a step.
        gone: whether it is deleted once it has stopped.
        binned: when it was put in the bin, in seconds since 1970, or None.
        preview: the middle frame of the current window, or the frame drawn last, ``uint8 [H, W, 3]``.
        playable: the frames that a running diffusion has finished.
        summary: the figures of the edit, once it is finished.
        promised: the seconds that were estimated for a diffusion, or 0.
        is_unbroken: whether it has run from its first step without a pause.
    """

    owner: str
    folder: Path
    shown: JobView[SavedMessage]
    stop: bool = False
    gone: bool = False
    binned: float | None = None
    preview: np.ndarray | None = None
    playable: list[FramePlayable] = field(default_factory=list)
    summary: Summary[SavedMessage] | None = None
    promised: float = 0.0
    is_unbroken: bool = False
    _place: WindowShown | None = None
    _phases: Phases = field(default_factory=Phases)
    _reported: float = 0.0
    _end: EditDone | None = None
    _last_event: int = 0
    _events: deque[JobEvent] = field(default_factory=lambda: deque(maxlen=_MAX_EVENTS))

    def begin(self) -> None:
        self.preview = None
        self.summary = None
        self._place = None
        self._phases = Phases()
        self.is_unbroken = self.shown.step == 0
        self.update(state="running", error=NO_ERROR, phase=self._phases.name)

    def promise(self, seconds: float, copying: float) -> None:
        """Record the estimated seconds of a sampled edit, of which ``copying`` go into writing its unedited frames."""
        self.promised = seconds
        self._phases.copying = min(1.0, copying / seconds) if seconds else 0.0

    def take(self, event: JobStep) -> bool:
        """Record an event of the running edit, and return whether its owner should see a change."""
        changes: dict[str, object] = {}
        self._phases.take(event)
        match event:
            case MaskMade():
                if event.total is None or self._is_too_soon():
                    return False
                changes = {"masks": min(1.0, event.frames / event.total)}
            case FramePlayable():  # reported with the step that follows it
                self.playable.append(event)
                return False
            case WindowShown():  # reported with the step that follows it
                self._place = event
                return False
            case MasksReady():
                changes = {"steps": event.steps or event.frames}
            case FitStepDone():
                changes = {"losses": dict(event.losses)}
            case StepDone():
                self.preview = event.preview
                changes = {"step": event.step, "steps": event.total, "losses": dict(event.losses)}
                if (place := self._place) is not None:
                    changes |= {"preview_frame": place.frame, "preview_box": place.box}
            case EditDone():
                self._end = event
            case FileDone():
                self.summary = self._summary_of(event)
            case _:
                return False
        share = max(self._phases.share, self.shown.share or 0)
        changes |= {"phase": self._phases.name, "share": share}
        changes |= {"frames_done": len(self.playable) or None}
        self.shown = self.shown.model_copy(update=changes)
        return True

    def _is_too_soon(self) -> bool:
        """Let masks be reported a few times a second at most."""
        if (now := time.monotonic()) - self._reported < _SECONDS_BETWEEN_MASKS:
            return True
        self._reported = now
        return False

    def update(self, **changes: object) -> None:
        """Change fields and save the job. A new state clears the fields of a running job."""
        cleared = dict.fromkeys(_RUNNING_FIELDS) if "state" in changes else {}
        self.shown = self.shown.model_copy(update=cleared | changes)
        ticket = {"format": FORMAT} | self.shown.model_dump(mode="json", exclude=_NOT_SAVED)
        write_record(self.folder / TICKET, json.dumps(ticket, indent=1))

    def is_of(self, owner: str) -> bool:
        return self.owner == owner and not self.gone and self.binned is None

    def is_in_bin_of(self, owner: str) -> bool:
        return self.owner == owner and not self.gone and self.binned is not None

    @property
    def ended(self) -> bool:
        """Whether it neither waits nor runs."""
        return self.shown.state in ENDED

    @property
    def is_preview(self) -> bool:
        """Whether it edits a few frames only."""
        return self.shown.form.scope != "all"

    def announce(self, place: int | None) -> None:
        """Add an event that contains the job as it is now."""
        self._last_event += 1
        self._events.append((self._last_event, self.view(place)))

    def news(self, after: int) -> list[JobEvent]:
        """Return the events after a number, or all if the number is from an earlier run of the server."""
        known = after if after <= self._last_event else 0
        return [event for event in self._events if event[0] > known]

    def view(self, place: int | None) -> JobView[SavedMessage]:
        """Return the job as its owner sees it, with its place in the queue, from 1."""
        is_running = self.shown.state == "running"
        left = self._phases.seconds_left(self.promised) if is_running else None
        changes = {"queue_place": place, "eta_seconds": left}
        if is_running and self.shown.form.is_generated:
            changes["share"] = max(
                self.shown.share or 0, self._phases.share_by_clock(self.promised)
            )
        return self.shown.model_copy(update=changes)

    def _summary_of(self, done: FileDone) -> Summary[SavedMessage]:
        end = self._end
        assert end is not None
        record = Record.read(done.recipe)
        warnings = (*self.shown.notes, *done.warnings, *dropped_notes(self.shown.dropped))
        return Summary[SavedMessage](
            frames=end.frames,
            seconds=end.seconds,
            follows=end.follows,
            seams=None if end.seams is None else end.seams.ratio,
            seam_step=None if end.seams is None else end.seams.border - end.seams.elsewhere,
            losses=dict(end.losses),
            warnings=tuple(dict.fromkeys(warnings)),
            mattes=record and record.request.recipe.mattes,
            acted=tuple(dict.fromkeys(name for names in end.sampled.values() for name in names)),
        )


def job_of(owner: str, folder: Path, record: Mapping[str, Any]) -> LiveJob:
    """Return the job that a record describes. Missing fields are those of a new job."""
    form = EditForm.model_validate(record["form"])
    new = {"state": "queued", "step": 0, "steps": 0, "losses": {}, "error": "", "summary": None}
    own = dict.fromkeys(_NOT_SAVED) | {"id": folder.name, "scope": form.scope}
    return LiveJob(owner, folder, JobView[SavedMessage].model_validate({**new, **record, **own}))


def read_jobs(root: Path, models: str) -> list[LiveJob]:
    """Read the jobs of all sessions from disk, the oldest first. Unfinished ones become ``interrupted``."""
    found = []
    for folder in root.glob("owners/*/jobs/*"):
        try:
            ticket = read_json(folder / TICKET)
            refuse_newer(ticket, folder / TICKET)
            job = job_of(
                folder.parent.parent.name, folder, migrate("ticket", ticket, models).record
            )
        except ConfigError, OSError, ValueError, AttributeError, KeyError, TypeError:
            _LOG.warning(
                "the edit in %s cannot be read, so it is not listed; its files stay", folder
            )
            continue
        if not ID.fullmatch(folder.name):
            continue
        if not job.ended:
            job.update(state="interrupted")
        with suppress(FileNotFoundError):
            job.binned = (folder / BINNED).stat().st_mtime
        found.append(job)
    return sorted(found, key=lambda job: (job.shown.created, job.shown.id))
