"""Turn the logits of the old tagger into shares."""

from collections.abc import Sequence

import numpy as np

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import SAMPLED

NONE_LOGIT = -1.5
"""Logit that a class must exceed to outweigh ``NO_EFFECT``."""


class EffectShares:
    """Turns the logits of classes into shares of effects.

    An effect is as likely as its likeliest class, so it gains nothing from having many. Classes without an effect do not compete:
    they get what is left when nothing else is heard, so speech hides no other sound. Without speech or silence, that is sampled.

    Args:
        effects: the effect of each class.

    Attributes:
        names: the effects, sorted, including ``NO_EFFECT``.
        members: which classes count for each effect, ``bool [effects, classes]``.
    """

    def __init__(self, effects: Sequence[str]) -> None:
        self.names = tuple(sorted({*effects, NO_EFFECT}))
        self.members = np.array([[NO_EFFECT != name == e for e in effects] for name in self.names])
        self._columns = np.array([self.names.index(effect) for effect in effects])

    def shares(self, logits: np.ndarray) -> np.ndarray:
        """Compute shares that add up to 1: ``[T, classes]`` -> ``[T, effects]``."""
        best = np.where(self.members, logits[:, None], -np.inf).max(2)
        none = self.names.index(NO_EFFECT)
        best[:, none] = NONE_LOGIT
        odds = np.exp(best - best.max(1, keepdims=True))
        if SAMPLED in self.names:
            quiet = logits[:, self._columns == none].max(1, initial=-np.inf)
            unknown = odds[:, none] * (1 - np.tanh((quiet - NONE_LOGIT) / 2)) / 2
            odds[:, none] -= unknown
            odds[:, self.names.index(SAMPLED)] += unknown
        return (odds / odds.sum(1, keepdims=True)).astype(np.float32)

    def of_classes(self, shares: np.ndarray, logits: np.ndarray) -> np.ndarray:
        """Divide the share of each effect among its classes, ``[T, classes]``."""
        odds = np.exp(logits.astype(np.float64).clip(-40, 40))
        own = self._columns
        totals = odds @ (own[:, None] == np.arange(len(self.names)))
        return shares[:, own] * odds / totals[:, own]
