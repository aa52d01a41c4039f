"""The classes and regions that a job chose for a sound when it began.

A resumed job uses these instead of classifying the sound again, so that its finished frames still fit.
"""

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
        stems: if the sound shows several things in turn, such as a meadow and a sea, the timing and the regions of each.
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
        """Rebuild the :class:`SoundTrack` of a sound from the stored classes. Only the loudness is measured again."""
        kept = {n: value for n, value in vars(self).items() if n not in ("regions", "stems")}
        return SoundTrack(aligned, *aligned.strength(), **kept, is_final=True)
