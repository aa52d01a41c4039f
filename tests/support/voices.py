"""A synthetic voice."""

import numpy as np

from soundini.media.sound import Sound

RATE = 44_100
VOWELS = (
    (730, 1090, 2440),
    (270, 2290, 3010),
    (530, 1840, 2480),
    (570, 840, 2410),
    (440, 1020, 2240),
)
"""The first three formants, in Hz."""


def voice(seconds: float, seed: int = 0) -> np.ndarray:
    """Make syllables that glide from one vowel to another, with an RMS of 1."""
    rng = np.random.default_rng(seed)
    parts = []
    while sum(map(len, parts)) < seconds * RATE:
        length = int(rng.uniform(0.12, 0.28) * RATE)
        pitch = np.linspace(*rng.uniform(105, 150, 2), length, dtype=np.float32)
        harmonics = np.arange(1, 28, dtype=np.float32)[:, None] * pitch
        formants = np.linspace(*rng.choice(VOWELS, 2), length, dtype=np.float32).T
        gains = sum(500 / at / np.hypot(1, (harmonics - at) / 50) ** 1.5 for at in formants)
        vowel = (gains * np.sin(2 * np.pi / RATE * harmonics.cumsum(1))).sum(0)
        hiss = np.diff(rng.normal(0, 0.08 * rng.integers(2), 3001)) * np.hanning(3000)
        parts += [hiss, vowel * np.hanning(length) ** 0.4, np.zeros(rng.choice([0, 0, 5000]))]
    samples = np.concatenate(parts)[: int(seconds * RATE)]
    return (samples / samples.std()).astype(np.float32)


def talked_over(sound: Sound, since: int) -> Sound:
    """Add a voice that is 8 dB louder than a sound, from some second on."""
    samples = sound.samples / sound.samples.std()
    samples[:, since * RATE :] += 2.5 * voice(sound.duration - since)
    return Sound(samples / np.abs(samples).max(), RATE)
