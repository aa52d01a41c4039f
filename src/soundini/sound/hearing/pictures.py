"""List the *pictures* that sounds can get, such as a sea or a meadow, for a user to choose from.

Many rows of the table of sound classes share one picture, which is named by their first phrase.
"""

from dataclasses import dataclass

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SoundClass, read_table


@dataclass(frozen=True)
class Picture:
    """What is shown for one or more sound classes.

    Args:
        row: the first class that shows the picture, if possible one that adds no drawn birds.
        classes: the names of all classes that show the picture.
    """

    phrase: str
    row: SoundClass
    classes: tuple[str, ...]

    @property
    def word(self) -> str:
        """The value of ``sound.heard_as`` that asks for this picture."""
        return short_name(self.row.name)


def phrase_of(row: SoundClass) -> str:
    """Name what a row shows: its first phrase, or its effect if it is drawn. The name is empty for speech."""
    if row.effect == NO_EFFECT:
        return ""
    return row.effect if row.treatment == "drawn" else row.phrases[0]


def table_pictures() -> list[Picture]:
    rows: dict[str, list[SoundClass]] = {}
    for row in read_table().values():
        rows.setdefault(phrase_of(row), []).append(row)
    return [
        Picture(
            phrase,
            min(alike, key=lambda row: row.effect == "birds"),
            tuple(row.name for row in alike),
        )
        for phrase, alike in rows.items()
        if phrase
    ]
