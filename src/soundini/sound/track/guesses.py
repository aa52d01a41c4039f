"""List the classifier's best guesses for a passage of a sound, so that a user can pick another.

Each guess has the word that asks for it, and its *picture*: what the edit would show, such as a sea.
"""

from dataclasses import dataclass

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.pictures import phrase_of
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SoundClass, read_table
from soundini.sound.track.passages import Passage

_MAX_GUESSES = 3
_MIN_SHARE = 0.01


@dataclass(frozen=True)
class Guess:
    """One candidate class for a passage. ``share`` is its probability.

    Args:
        name: the kind of sound, as ``soundini hear`` prints it.
        word: the value of ``sound.heard_as`` that asks for this guess.
        picture: the phrase of the table, or the name of an effect that is drawn. It is empty if nothing changes.
    """

    name: str
    word: str
    picture: str
    share: float

    @classmethod
    def of(cls, row: SoundClass, share: float) -> Guess:
        is_kind = row.effect == NO_EFFECT or row.name == row.effect
        word = row.effect if is_kind else short_name(row.name)
        return cls(short_name(row.kind), word, phrase_of(row), share)

    @property
    def said(self) -> str:
        """The text to print: ``name``, or ``word`` if ``sound.heard_as`` with ``name`` would show something else."""
        first = next((row for row in read_table().values() if row.effect == self.name), None)
        return self.name if first is None or phrase_of(first) == self.picture else self.word


def guesses_of(passage: Passage, chosen: SoundClass) -> tuple[Guess, ...]:
    """Return the likeliest kinds, each with its likeliest class, or with ``chosen`` if that is of the kind."""
    track = passage.track
    rows: dict[str, SoundClass] = {} if track.is_labelled else {chosen.kind: chosen}
    for name in track.predicted_classes.weighted(track.strength):
        rows.setdefault(track.table[name].kind, track.table[name])
    likely = ((rows[kind], share) for kind, share in track.summary.items() if kind in rows)
    return tuple(Guess.of(row, share) for row, share in likely if share >= _MIN_SHARE)[
        :_MAX_GUESSES
    ]
