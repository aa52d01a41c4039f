"""Hear a job that does not hold what was heard as the release that began it did."""

from copy import copy
from dataclasses import replace
from pathlib import Path

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.hearing.ear import embedded_ear
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import read_table
from soundini.legacy.hearing.second_ear import second_ear
from soundini.legacy.hearing.tagger import OldTagger, OldTags
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack

_TABLES = {"classes.csv": range(22), "classes-0.23.csv": range(22, 24)}
"""The earlier rows of the table, and the minor numbers of the releases that had them."""
_EFFECTS = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")


class _FirstTagger(OldTagger):
    """Chooses only the eight effects that releases 0.1 to 0.4 knew."""

    def shares(self, tags: OldTags, window_seconds: float | None = None) -> np.ndarray:
        is_known = np.isin(self.effects, (*_EFFECTS, NO_EFFECT))
        shares = (super().shares(tags, window_seconds) + 1e-9) * is_known
        return shares / shares.sum(1, keepdims=True)


class BothEars(OldTagger):
    """Gives way to the second ear for the sounds that were heard with it."""

    def __init__(self, release: str) -> None:
        super().__init__()
        self.splits_short_sounds = release == "0.25.1"

    def for_sound(self, config: SoundConfig) -> OldTagger:
        if config.second_ear is not True:
            return self
        ear = copy(second_ear())
        ear.splits_short_sounds = self.splits_short_sounds
        return ear


def hear_as(release: str, pack: Pack) -> Pack:
    def is_among(minors: range) -> bool:
        return release.startswith(tuple(f"0.{n}." for n in minors))

    if is_among(range(5)) and pack.models == EMBEDDED:
        pack = replace(pack, own_listener=_FirstTagger())
    elif is_among(range(26)) and pack.listener is embedded_ear():
        pack = replace(pack, own_listener=BothEars(release))
    for name, minors in _TABLES.items():
        if is_among(minors) and pack.has_prior:
            rows = Path(__file__).with_name(name).read_text(encoding="utf-8")
            pack = replace(pack, earlier_rows=read_table(rows))
    return replace(pack, is_for_older_job=True) if is_among(range(26)) else pack
