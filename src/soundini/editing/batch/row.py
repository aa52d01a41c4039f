"""A row of a batch, which is one edit: what it asks for, what the check finds out about it, and its events."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

from soundini.editing.request.edit import EditRequest
from soundini.errors import Message
from soundini.events import EditEvent


@dataclass(frozen=True)
class Begun:
    """Event: a row is started or resumed."""


@dataclass(frozen=True)
class Lost:
    """Event: a cluster worker died while it was editing the row."""

    why: str


@dataclass(frozen=True)
class Outcome:
    """Event: a row has ended.

    Args:
        state: ``skipped`` if an earlier run had finished the row.
        seconds: wall time of the edit, including earlier runs if it was resumed.
    """

    state: Literal["done", "skipped", "failed"]
    seconds: float | None = None
    error: str = ""
    warnings: tuple[Message, ...] = ()


RowEvent = Begun | Lost | EditEvent | Outcome


class Forecast(NamedTuple):
    """What the check finds out about a row that is still to be edited.

    Args:
        mattes: ``quick`` or ``fine``.
        seconds: estimated run time of the paper's method, or 0 if it is unknown.
        plan: a line for each passage of the sound that the paper's method will paint.
    """

    frames: int = 0
    mattes: str = ""
    seconds: float = 0.0
    plan: tuple[str, ...] = ()
    warnings: tuple[Message, ...] = ()


@dataclass(frozen=True)
class Row:
    """One edit of a batch. Reading the file sets the fields up to ``strength_error``, and the check sets the others.

    Args:
        name: its name in messages.
        where: its position in the batch file, such as ``jobs.csv, line 3``.
        request: the edit, with absolute paths; None if the row could not be read.
        recipe_file: the file that its settings were read from.
        problem: why it cannot be edited.
        number: counted from 1.
        may_switch_models: whether the check may choose the models.
        dropped: the settings of the row or of its recipe file that no longer exist.
        drawn_request: the fallback edit with the preset ``fast``, if ``request`` uses the paper's method only by default. The
            check keeps one of the two.
        strength_error: why its strength is invalid. It becomes the ``problem``, unless an earlier result is kept.
        fallback: the warning if the check chose ``drawn_request`` because the models of the paper's method are missing.
        finished: the earlier result, if the row need not be edited again.
    """

    name: str = ""
    where: str = ""
    request: EditRequest | None = None
    recipe_file: Path | None = None
    problem: Message | None = None
    number: int = 0
    may_switch_models: bool = False
    dropped: tuple[str, ...] = ()
    drawn_request: EditRequest | None = None
    strength_error: Message | None = None
    fallback: Message | None = None
    finished: Outcome | None = None
    forecast: Forecast = field(default_factory=Forecast)

    @property
    def edit(self) -> EditRequest:
        """The request of a row without a problem."""
        assert self.request is not None
        return self.request

    @property
    def edit_with_mattes(self) -> EditRequest:
        """The request with the mattes that the check chose, in place of ``auto``."""
        recipes = [recipe.replace(mattes=self.forecast.mattes) for recipe in self.edit.recipes]
        return self.edit.with_recipes(recipes)
