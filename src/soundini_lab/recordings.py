"""Correct and complete the labels of the recordings in our data folder, for training and testing the sound classifier.

The labels were derived from file names, so some are wrong, and many recordings hold a second sound.
"""

import re
from collections.abc import Mapping
from pathlib import PurePosixPath

import numpy as np

from soundini.models.joint.pooling import step_levels
from soundini.sound.hearing.listener import NO_EFFECT
from soundini_lab.data import SOUND_CLASS

_WRONG_NAMES: dict[str, dict[str, str | None]] = {
    "rain": {"train": NO_EFFECT},
    "snow": {"step|walk": NO_EFFECT},
    "fire": {"_inferno_": None},  # an uploader whose recordings are of a weapon and an explosion
    "underwater_bubbles": {"without-bubble": NO_EFFECT},
}
"""Corrected classes of recordings with a wrong label, by label and regular expression for the name. None excludes them."""

_WRONG_FILES = {
    "sounds/underwater_bubbles/n0013_": NO_EFFECT,  # the spectrogram shows music
    "sounds/thunderstorm/n0040_": "snow_wind",  # the spectrogram shows the lines of howling wind
}
"""Corrected classes of single files, by the beginning of their path."""

_SECOND_CLASSES = {
    "fire": {"rain": "rain", "snow_wind": "wind"},
    "thunderstorm": {"rain": "rain"},
    "rain": {"thunderstorm": "thunder|storm"},
    "ocean_waves": {"rain": "rain", "thunderstorm": "thunder", "snow_wind": "wind"},
    "river_waterfall": {"rain": "rain", "snow_wind": "wind"},
    "snow": {"rain": "rain"},
    "wind": {"rain": "rain", "sea": "sea|wave", "thunderstorm": "thunder", "river": "water"},
}
"""For each label, possible second classes with a regular expression for the name of the recording."""

_RAIN_BAND = 3
"""Band from 3.3 to 6.4 kHz in :func:`soundini.models.joint.pooling.step_levels`, in which rain is steady and thunder is not."""

_RAIN_DB = -46.0
"""Minimum level of this band's quiet moments, relative to the loudest moment, for a thunder recording to also have rain.

In a comparison with spectrograms, this rule found 20 of 37 recordings with rain, with 5 false positives.
"""


def sound_classes(row: Mapping[str, str]) -> tuple[str, ...]:
    """Return the classes of a row of ``sounds.csv``.

    Most rows have one class, some have two, and unusable recordings have none. Some labels are wrong, because they were derived
    from names: "train" contains "rain", and steps in snow are not wind.
    """
    label = row["label"]
    name = PurePosixPath(row.get("original") or row["path"]).stem.lower()
    for pattern, corrected in _WRONG_NAMES.get(label, {}).items():
        if re.search(pattern, name):
            return () if corrected is None else (corrected,)
    for beginning, corrected in _WRONG_FILES.items():
        if row["path"].startswith(beginning):
            return (corrected,)
    others = _SECOND_CLASSES.get(label, {}).items()
    second_classes = [second for second, pattern in others if re.search(pattern, name)]
    return (SOUND_CLASS[label], *second_classes[:1])


def rains_throughout(power: np.ndarray) -> bool:
    """Return whether a recording of thunder also has rain, from its mel power ``[n_mels, columns]``.

    If so, the treble stays loud between claps.
    """
    levels = step_levels(power)
    if not levels.shape[-1]:
        return False
    return bool(np.quantile(levels[_RAIN_BAND], 0.1) - levels[-1].max() >= _RAIN_DB)
