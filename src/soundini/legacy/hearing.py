"""Hear the rest of a job of releases 0.1 to 0.4, which knew eight effects and did not store what they had heard."""

import numpy as np

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.tagger import TAGGER_FILE, Tagger, Tags

_RELEASES = ("0.1.", "0.2.", "0.3.", "0.4.")
_EFFECTS = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")


class _FirstTagger(Tagger):
    def shares(self, tags: Tags, window_seconds: float | None = None) -> np.ndarray:
        is_known = np.isin(self.effects, (*_EFFECTS, NO_EFFECT))
        shares = (super().shares(tags, window_seconds) + 1e-9) * is_known
        return shares / shares.sum(1, keepdims=True)


def tagger_of(release: str) -> Tagger | None:
    """Return a tagger that chooses only effects with which a job can have begun, or None if today's does."""
    return _FirstTagger(TAGGER_FILE) if release.startswith(_RELEASES) else None
