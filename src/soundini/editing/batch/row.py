"""One edit of a batch, and its result."""

from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from soundini.editing.request.edit import EditRequest
from soundini.errors import Message


@dataclass(frozen=True)
class Outcome:
    """The result of a row.

    Args:
        state: ``skipped`` rows were done before.
        seconds: wall time of the edit, with the time before it was resumed.
        warp_ratio: warp error of the edited region over that of the source, if the record of a skipped row holds it.
        error: why it failed; otherwise empty.
        warnings: one line for each difference from the request.
    """

    state: Literal["done", "skipped", "failed"]
    seconds: float | None = None
    warp_ratio: float | None = None
    error: str = ""
    warnings: tuple[Message, ...] = ()


@dataclass(frozen=True)
class Row:
    """One edit of a batch.

    Args:
        name: its name in messages.
        where: its place in the batch file.
        request: the edit, with absolute paths; None if there is a ``problem`` with the row itself.
        recipe_file: the file that its settings were read from, or None.
        problem: why it cannot be edited, in one line, or None.
        number: number of the edit, from 1.
        frames: number of frames to edit; 0 before the check.
        mattes: ``quick`` or ``fine``, as the check found them.
        finished: the earlier result if it need not be edited again.
        any_models: whether the models are left to soundini. The check then chooses them.
        dropped: the settings of the row or its recipe file that no longer exist.
        instant: the edit by the preset ``fast``, if ``request`` has the paper's method only by default. The check chooses one.
        fallback: why the check chose that one, if the machine lacks the method.
        refusal: what is wrong with its strength, which ``request`` replaces. It is the problem, unless an earlier result is kept.
        again: whether an earlier result that would be kept with a warning is made again.
        seconds: the check's guess of the time of the paper's method, or 0.
        plan: a line for each passage that the paper's method will paint.
        doubts: the warnings that the check has found.
    """

    name: str
    where: str
    request: EditRequest | None = None
    recipe_file: Path | None = None
    problem: Message | None = None
    number: int = 0
    frames: int = 0
    mattes: str = ""
    finished: Outcome | None = None
    any_models: bool = False
    dropped: tuple[str, ...] = ()
    instant: EditRequest | None = None
    fallback: Message | None = None
    refusal: Message | None = None
    again: bool = False
    seconds: float = 0.0
    plan: tuple[str, ...] = ()
    doubts: tuple[Message, ...] = ()

    @property
    def edit(self) -> EditRequest:
        """The request of a row without a problem."""
        assert self.request is not None
        return self.request
