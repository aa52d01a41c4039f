"""What a job has heard and chosen, which takes the place of listening when it resumes."""

from collections.abc import Mapping
from dataclasses import dataclass

from soundini.sound.hearing.table import SoundClass
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.stems import PlacedStem


@dataclass(frozen=True, eq=False, kw_only=True)
class Decided:
    """The classes, regions and stems with which a job began. Most fields are those of :class:`SoundTrack`.

    Args:
        regions: the parts of the scene that were chosen for each frame, if the user named none.
        stems: each with its own regions, if the sound was divided.
    """

    predicted_effects: Classes
    predicted_classes: Classes
    chosen_effects: Classes
    chosen_classes: Classes
    named: tuple[str, ...]
    is_labelled: bool
    table: Mapping[str, SoundClass]
    regions: tuple[str, ...]
    stems: list[PlacedStem]

    def along(self, aligned: AlignedSound) -> SoundTrack:
        """Measure a sound again, and give it these classes."""
        kept = {n: value for n, value in vars(self).items() if n not in ("regions", "stems")}
        return SoundTrack(aligned, *aligned.strength(), **kept, is_final=True)
