"""Name what a passage may be, with the word that asks for each and the picture that it would get."""

from dataclasses import dataclass

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.pictures import phrase_of
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SoundClass, read_table
from soundini.sound.track.passages import Passage

_GUESSES = 3
_LEAST_SHARE = 0.01


@dataclass(frozen=True)
class Guess:
    """What a passage may be.

    Args:
        name: of its kind, as ``soundini hear`` prints it.
        word: the value of ``sound.heard_as`` that asks for its picture.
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
        """Its name if that asks for the same picture, and otherwise its word. Both crickets and an owl are a night."""
        first = next((row for row in read_table().values() if row.effect == self.name), None)
        return self.name if first is None or phrase_of(first) == self.picture else self.word


def guesses_of(passage: Passage, chosen: SoundClass) -> tuple[Guess, ...]:
    """Return the likeliest kinds, each with its likeliest class, or with the one that the ear has chosen."""
    track = passage.track
    rows: dict[str, SoundClass] = {} if track.is_labelled else {chosen.kind: chosen}
    for name in track.predicted_classes.weighted(track.strength):
        rows.setdefault(track.table[name].kind, track.table[name])
    likely = ((rows[kind], share) for kind, share in track.summary.items() if kind in rows)
    return tuple(Guess.of(row, share) for row, share in likely if share >= _LEAST_SHARE)[:_GUESSES]
