"""One job of the server as it is held in memory: its state, its progress, and the numbered updates that clients stream.

The job's *ticket* is the file ``ticket.json`` in its folder, which persists its form and state across restarts.
"""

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
from soundini.web.progress import Progress
from soundini.web.uploads import ID
from soundini.web.views import ENDED, JobView, SavedMessage, Summary

_LOG = logging.getLogger("soundini.web")
TICKET = "ticket.json"
BINNED = "binned"
"""Name of the empty file that marks a job as binned. Its modification time records when."""
NO_ERROR = Message("")
_MAX_EVENTS = 256
"""Number of events kept for clients that missed them. Each contains the whole job, so older events are not needed."""
_SECONDS_BETWEEN_MASKS = 0.25
_RUNNING_FIELDS = {"masks", "preview_frame", "preview_box", "phase", "frames_done"}
"""Fields that a job only has while it runs."""
_NOT_SAVED = {"id", "scope", "eta_seconds", "queue_place", "share", *_RUNNING_FIELDS}


@dataclass(frozen=True)
class PreviewPosition:
    """An event that gives the position in the video of the previews that follow it.

    Args:
        frame: number in the video of the frame that the previews show.
        box: the edited box in this frame: left, top, width and height, as fractions of the frame.
    """

    frame: int
    box: tuple[float, float, float, float]


@dataclass(frozen=True)
class FinishedFrame:
    """A finished frame of a running job, by its number in the video, as a JPEG."""

    number: int
    jpeg: bytes


JobEvent = EditEvent | PreviewPosition | FinishedFrame
"""An event of a running job."""
JobUpdate = tuple[int, JobView[SavedMessage]]
"""A number that rises with each change of a job, and the job after that change."""


@dataclass(eq=False)
class LiveJob:
    """A job in the queue. Only code that holds the queue's lock may change it.

    Args:
        shown: the job as its owner sees it, without its place in the queue and the time left. It is saved when its state
            changes, not at every step. After a restart, ``queued`` and ``running`` become ``interrupted``.
        must_stop: whether the job should stop after its current step.
        is_deleted: whether the job is to be deleted once it has stopped.
        binned: Unix time at which the job was put in the bin, or None.
        preview: the middle frame of the current window, or the frame drawn last, ``uint8 [H, W, 3]``.
        finished_frames: the sampled frames that can be played while the job still runs.
        summary: the statistics of the edit, once it is finished.
        is_uninterrupted: whether it has run from its first step without a pause.
    """

    owner: str
    folder: Path
    shown: JobView[SavedMessage]
    must_stop: bool = False
    is_deleted: bool = False
    binned: float | None = None
    preview: np.ndarray | None = None
    finished_frames: list[FinishedFrame] = field(default_factory=list)
    summary: Summary[SavedMessage] | None = None
    is_uninterrupted: bool = False
    _preview_position: PreviewPosition | None = None
    _progress: Progress = field(default_factory=Progress)
    _masks_reported_at: float = 0.0
    _edit_done: EditDone | None = None
    _last_event: int = 0
    _events: deque[JobUpdate] = field(default_factory=lambda: deque(maxlen=_MAX_EVENTS))

    def begin(self) -> None:
        self.preview = None
        self.summary = None
        self._preview_position = None
        self._progress = Progress()
        self.is_uninterrupted = self.shown.step == 0
        self.update(state="running", error=NO_ERROR, phase=self._progress.phase)

    def set_estimate(self, seconds: float, copying_seconds: float) -> None:
        """Record the estimated time of a sampled edit, and how much of it goes into writing unedited frames."""
        self._progress.estimated_seconds = seconds
        self._progress.copying_share = min(1.0, copying_seconds / seconds) if seconds else 0.0

    def record(self, event: JobEvent) -> bool:
        """Record an event of the running edit, and return whether its owner should see a change."""
        changes: dict[str, object] = {}
        self._progress.update(event)
        match event:
            case MaskMade():
                if event.total is None or self._is_too_soon():
                    return False
                changes = {"masks": min(1.0, event.frames / event.total)}
            case FinishedFrame():  # reported with the step that follows it
                self.finished_frames.append(event)
                return False
            case PreviewPosition():  # reported with the step that follows it
                self._preview_position = event
                return False
            case MasksReady():
                changes = {"steps": event.steps or event.frames}
            case FitStepDone():
                changes = {"losses": dict(event.losses)}
            case StepDone():
                self.preview = event.preview
                changes = {"step": event.step, "steps": event.total, "losses": dict(event.losses)}
                if (place := self._preview_position) is not None:
                    changes |= {"preview_frame": place.frame, "preview_box": place.box}
            case EditDone():
                self._edit_done = event
            case FileDone():
                self.summary = self._summary_of(event)
            case _:
                return False
        share = max(self._progress.share, self.shown.share or 0)
        changes |= {"phase": self._progress.phase, "share": share}
        changes |= {"frames_done": len(self.finished_frames) or None}
        self.shown = self.shown.model_copy(update=changes)
        return True

    def _is_too_soon(self) -> bool:
        """Return whether the progress of the masks was reported only a moment ago."""
        if (now := time.monotonic()) - self._masks_reported_at < _SECONDS_BETWEEN_MASKS:
            return True
        self._masks_reported_at = now
        return False

    def update(self, **changes: object) -> None:
        """Change fields and save the job. A new state clears the fields of a running job."""
        cleared = dict.fromkeys(_RUNNING_FIELDS) if "state" in changes else {}
        self.shown = self.shown.model_copy(update=cleared | changes)
        ticket = {"format": FORMAT} | self.shown.model_dump(mode="json", exclude=_NOT_SAVED)
        write_record(self.folder / TICKET, json.dumps(ticket, indent=1))

    def is_of(self, owner: str) -> bool:
        return self.owner == owner and not self.is_deleted and self.binned is None

    def is_in_bin_of(self, owner: str) -> bool:
        return self.owner == owner and not self.is_deleted and self.binned is not None

    @property
    def ended(self) -> bool:
        """Whether the job is neither waiting nor running."""
        return self.shown.state in ENDED

    @property
    def is_preview(self) -> bool:
        """Whether the job edits only a few frames."""
        return self.shown.form.scope != "all"

    def announce(self, place: int | None) -> None:
        """Append an event with a snapshot of the job. ``place`` is its position in the queue."""
        self._last_event += 1
        self._events.append((self._last_event, self.view(place)))

    def news(self, after: int) -> list[JobUpdate]:
        """Return the events numbered above ``after``, or all events if that number is from an earlier run of the server."""
        known = after if after <= self._last_event else 0
        return [event for event in self._events if event[0] > known]

    def view(self, place: int | None) -> JobView[SavedMessage]:
        """Return the job as its owner sees it, with its place in the queue, from 1."""
        is_running = self.shown.state == "running"
        left = self._progress.seconds_left() if is_running else None
        changes = {"queue_place": place, "eta_seconds": left}
        if is_running and self.shown.form.is_generated:
            changes["share"] = max(self.shown.share or 0, self._progress.share_by_clock())
        return self.shown.model_copy(update=changes)

    def _summary_of(self, done: FileDone) -> Summary[SavedMessage]:
        end = self._edit_done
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
    """Build a job from a stored record. Missing fields get the defaults of a new job."""
    form = EditForm.model_validate(record["form"])
    new = {"state": "queued", "step": 0, "steps": 0, "losses": {}, "error": "", "summary": None}
    unsaved = dict.fromkeys(_NOT_SAVED) | {"id": folder.name, "scope": form.scope}
    return LiveJob(
        owner, folder, JobView[SavedMessage].model_validate({**new, **record, **unsaved})
    )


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
