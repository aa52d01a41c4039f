"""Events of the rows of a batch."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Begun:
    """A row begins, or is resumed."""


@dataclass(frozen=True)
class Lost:
    """The worker of a row was lost. Another one resumes the row."""

    why: str
