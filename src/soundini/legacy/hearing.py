"""Hear the rest of a job as the release that began it did. No job stores what was heard."""

from dataclasses import replace
from pathlib import Path

import numpy as np

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import read_table
from soundini.hearing.tagger import TAGGER_FILE, Tagger, Tags
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack

_RELEASES = ("0.1.", "0.2.", "0.3.", "0.4.")
_TABLES = {"classes.csv": range(22), "classes-0.23.csv": range(22, 24)}
"""The earlier rows of the table, and the minor numbers of the releases that had them."""
_EFFECTS = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")


class _FirstTagger(Tagger):
    """Chooses only the eight effects that releases 0.1 to 0.4 knew."""

    def shares(self, tags: Tags, window_seconds: float | None = None) -> np.ndarray:
        is_known = np.isin(self.effects, (*_EFFECTS, NO_EFFECT))
        shares = (super().shares(tags, window_seconds) + 1e-9) * is_known
        return shares / shares.sum(1, keepdims=True)


def hear_as(release: str, pack: Pack) -> Pack:
    if release.startswith(_RELEASES) and pack.models == EMBEDDED:
        pack = replace(pack, own_listener=_FirstTagger(TAGGER_FILE))
    for name, minors in _TABLES.items():
        if release.startswith(tuple(f"0.{n}." for n in minors)) and pack.has_prior:
            rows = Path(__file__).with_name(name).read_text(encoding="utf-8")
            pack = replace(pack, earlier_rows=read_table(rows))
    return pack
