"""What the music does at a moment."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np


@dataclass(frozen=True)
class Music:
    @classmethod
    def of(cls, row: np.ndarray, delay: float) -> Music:
        """Read a row of the cue sheet, some seconds after its frame begins."""
        return cls()
