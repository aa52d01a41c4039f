"""Give the tagger its second ear, where Whisper is downloaded."""

from functools import lru_cache
from pathlib import Path
from typing import Literal

from soundini.hearing.second_ear import SecondEar
from soundini.hearing.tagger import Tagger, embedded_tagger
from soundini.hearing.whisper import WhisperEncoder
from soundini.models.store import WHISPER, has_second_ear, ready_weights


def with_second_ear(tagger: Tagger, asked: Literal["auto"] | bool = "auto") -> Tagger:
    """Return the listener that ``sound.second_ear`` asks for. Only the embedded tagger has a second ear."""
    if not (asked and has_second_ear() and tagger is embedded_tagger()):
        return tagger
    return second_ear()


def second_ear() -> SecondEar:
    """Load the second ear, or raise an error that says how to get Whisper."""
    return _load(ready_weights(WHISPER))


@lru_cache(maxsize=1)
def _load(weights: Path) -> SecondEar:
    return SecondEar(WhisperEncoder(weights, fetched_as=WHISPER))
