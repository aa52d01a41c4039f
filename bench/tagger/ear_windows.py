"""Draw the second ear's training examples, as waveforms."""

from collections import Counter
from collections.abc import Sequence

import numpy as np
import soxr

from soundini.hearing.second_ear import KINDS, MOMENT_SAMPLES, WINDOW_MOMENTS
from soundini_lab.field import as_by_phone, mixed, normalised
from tagger.data import Clip
from tagger.sources import PATCH_SAMPLES, RATE

OTHER = "other"
OUTPUTS = (*KINDS, OTHER)
OTHER_SHARE = 0.36
"""Share of the windows that are of none of the kinds."""


def outputs_of(clip: Clip) -> list[str]:
    """Return the outputs of the head that are right for a recording. The first is its kind."""
    return [effect if effect in KINDS else OTHER for effect in clip.effects] or [OTHER]


class EarWindows:
    """Draws windows, so that rare kinds and small origins are seen more often than their number suggests."""

    def __init__(self, clips: Sequence[Clip]) -> None:
        self._clips = clips
        self._voices = [clip for clip in clips if clip.labels == ("Speech",)]
        self._claps = [clip for clip in clips if clip.effects == ["thunderstorm"]]
        kinds = np.array([outputs_of(clip)[0] for clip in clips])
        alike = Counter((clip.source, clip.labels) for clip in clips)
        weights = np.sqrt([min(c.seconds, 12) / alike[c.source, c.labels] for c in clips])
        for kind in set(kinds):
            weights[kinds == kind] /= weights[kinds == kind].sum() ** 0.5
        for members, share in ((kinds == OTHER, OTHER_SHARE), (kinds != OTHER, 1 - OTHER_SHARE)):
            weights[members] *= share / weights[members].sum()
        self._weights = weights

    def draw(self, rng: np.random.Generator) -> tuple[np.ndarray, list[str]]:
        """Return an augmented window, and the outputs that are right for it."""
        clip = self._clips[rng.choice(len(self._clips), p=self._weights)]
        moments = WINDOW_MOMENTS if rng.random() < 0.8 else int(rng.integers(2, WINDOW_MOMENTS))
        if rng.random() < 0.5:  # or else a short recording is surrounded by silence
            moments = min(moments, max(1, len(clip.samples) // MOMENT_SAMPLES))
        length = moments * MOMENT_SAMPLES
        waveform, right = _excerpt(clip, length, rng), outputs_of(clip)
        if right == ["rain"] and self._claps and rng.random() < 0.2:
            clap = _excerpt(self._claps[rng.integers(len(self._claps))], length, rng, sharpness=3)
            waveform, right = mixed(waveform, clap, rng.uniform(-2, 10)), ["thunderstorm"]
        if rng.random() < 0.3:
            voice = _excerpt(self._voices[rng.integers(len(self._voices))], length, rng)
            waveform = mixed(waveform, voice, rng.uniform(-6, 9))
        if rng.random() < 0.55:
            waveform = as_by_phone(waveform, rng)
        return normalised(waveform) * 10 ** (-min(rng.exponential(6), 30) / 20), right


def _excerpt(
    clip: Clip, length: int, rng: np.random.Generator, sharpness: float = 0.7
) -> np.ndarray:
    """Cut some samples around a loud patch, and play them a little faster or slower.

    Args:
        sharpness: exponent on the power of a patch, by which it is chosen.
    """
    chances = (clip.levels.astype(float) / clip.levels.max()) ** sharpness
    middle = (rng.choice(len(chances), p=chances / chances.sum()) + 0.5) * PATCH_SAMPLES
    speed = rng.integers(18, 23) / 20
    needed = int(length * speed) + 2
    first = int(max(0, min(middle - needed * rng.uniform(0.2, 0.8), len(clip.samples) - needed)))
    played = soxr.resample(clip.waveform(first, first + needed), RATE * speed, RATE)[:length]
    before = rng.integers(length - len(played) + 1)
    return np.pad(played, (before, length - len(played) - before))
