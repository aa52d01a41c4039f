"""Synthesise the sounds of crowds, streets, water and animals. Each function is named like the effect that shows its sound.

Each sound is mono, has a peak of 0.9, and is the same for the same seed.
"""

import numpy as np

from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import (
    RATE,
    Onsets,
    add_event,
    band_noise,
    normalised,
    sample_times,
)

_CLAPPERS = 45
_CRICKETS = 5
_BANG_BANDS = (
    (40, 300, 0.5, 0.03),
    (200, 1500, 1.0, 0.02),
    (1000, 4000, 0.7, 0.012),
    (3000, 12000, 0.4, 0.006),
)
"""For each band of a firework's bang: its lowest and highest frequency in Hz, its level, and its decay time in seconds."""
_CRACKLES_PER_BANG = 60
_WAIL_HZ = (650.0, 1450.0)
_WAIL_SECONDS = 3.2
_SIREN_HARMONICS = ((1, 1.0), (2, 0.35), (3, 0.4), (4, 0.08), (5, 0.12))  # number and level


def applause(seconds: float, seed: int = 0) -> Sound:
    """Synthesise applause in a hall. Each person claps at their own pace, pitch and distance."""
    rng = np.random.default_rng(seed)
    samples = 0.003 * band_noise(rng, round(seconds * RATE), 100, 3000)
    time = sample_times(0.06)
    for _ in range(_CLAPPERS):
        pitch = rng.uniform(800, 2200)
        gap = rng.uniform(0.2, 0.32)
        level = rng.uniform(0.3, 1) ** 4
        for start in np.arange(rng.uniform(0, gap), seconds, gap):
            hollow = band_noise(rng, len(time), 0.7 * pitch, 1.3 * pitch)
            slap = band_noise(rng, len(time), 400, 10000)
            clap = hollow * np.exp(-time / 0.007) + 0.6 * slap * np.exp(-time / 0.004)
            early = rng.uniform(0, min(start, 0.03))
            add_event(samples, level * rng.uniform(0.6, 1) * clap, start - early)
    return normalised(_add_reverb(rng, samples, 0.2, 0.45))


def night(seconds: float, seed: int = 0) -> Sound:
    """Synthesise crickets: chirps of a few pure pulses, over the trill of distant ones."""
    rng = np.random.default_rng(seed)
    time = sample_times(seconds)
    chorus = band_noise(rng, len(time), 3900, 4700) * (1 + np.sin(2 * np.pi * 47 * time))
    samples = 0.1 * chorus + 0.03 * band_noise(rng, len(time), 6000, 9000)
    samples += 0.05 * band_noise(rng, len(time), 30, 300)
    samples += 0.015 * band_noise(rng, len(time), 200, 12000)
    for number in range(_CRICKETS):
        gap = rng.uniform(0.3, 0.5)
        wavering = time + 0.004 * band_noise(rng, len(time), 0.5, 4)
        pulses = (wavering + rng.uniform(0, gap)) % gap * rng.uniform(24, 32)
        swell = np.sin(np.pi * np.minimum(1.8 * (pulses % 1), 1)) * (pulses < rng.integers(3, 6))
        pitch = rng.uniform(4300, 5000) * (1 - 0.12 * (pulses % 1))
        pitch += 120 * band_noise(rng, len(time), 50, 900)
        samples += 0.6**number * swell * _tone(pitch, ((1, 1.0), (2, 0.02)))
    return normalised(_add_reverb(rng, samples, 0.03, 0.2))


def fireworks(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise bangs that echo between houses, each followed by crackling."""
    rng = np.random.default_rng(seed)
    samples = 0.012 * band_noise(rng, round(seconds * RATE), 40, 3000)
    time = sample_times(1.5)
    given = iter(hits or ())
    start = 0.1 if hits is None else next(given, seconds)
    while start < seconds:
        bang = np.zeros_like(time)
        for low, high, level, decay in _BANG_BANDS:
            noise = band_noise(rng, len(time), low, high)
            bang += level * noise * (np.exp(-time / decay) + 0.1 * np.exp(-time / (14 * decay)))
        for delay in rng.uniform(0.04, 0.3, 3):
            add_event(bang, 0.15 * bang, delay)
        for delay in rng.triangular(0.1, 0.4, 1.2, _CRACKLES_PER_BANG):
            pop = band_noise(rng, 800, 500, 7000) * np.exp(-np.arange(800) / 80)
            add_event(bang, 0.6 * rng.random() ** 3 * pop, delay)
        add_event(samples, rng.uniform(0.7, 1) * bang, start)
        start = start + rng.uniform(0.6, 1.1) if hits is None else next(given, seconds)
    return normalised(np.tanh(0.7 * _add_reverb(rng, samples, 0.3, 0.25)))


def siren(seconds: float, seed: int = 0) -> Sound:
    """Synthesise a siren in a street, whose pitch rises quickly and falls slowly."""
    rng = np.random.default_rng(seed)
    time = sample_times(seconds)
    cycle = (time / _WAIL_SECONDS + rng.uniform(0, 0.1)) % 1
    height = np.sin(np.pi * cycle**0.75)
    wail = (0.6 + 0.4 * height) * _tone(np.interp(height, (0, 1), _WAIL_HZ), _SIREN_HARMONICS)
    traffic = band_noise(rng, len(time), 40, 500)
    traffic += 0.3 * band_noise(rng, len(time), 300, 5000)
    return normalised(_add_reverb(rng, wail, 0.15, 0.45) + 0.06 * traffic)


def river(seconds: float, seed: int = 0) -> Sound:
    """Synthesise a brook: a steady rush, and many small bubbles."""
    rng = np.random.default_rng(seed)
    samples = 0.05 * band_noise(rng, round(seconds * RATE), 300, 6000)
    time = sample_times(0.04)
    for start in rng.uniform(0, seconds, round(400 * seconds)):
        pitch = np.exp(rng.uniform(np.log(500), np.log(4000)))
        bubble = np.sin(2 * np.pi * pitch * time * (1 + 4 * time)) * np.exp(-time * pitch / 12)
        add_event(samples, 0.4 * rng.random() ** 3 * bubble, start)
    return normalised(samples)


def smoke(seconds: float, seed: int = 0) -> Sound:
    """Synthesise steam that hisses out of a valve."""
    rng = np.random.default_rng(seed)
    time = sample_times(seconds)
    bands = ((200, 2000, 0.15), (1500, 15000, 0.7), (3000, 8000, 0.8), (4800, 5600, 0.35))
    hiss = sum(level * band_noise(rng, len(time), low, high) for low, high, level in bands)
    pressure = (1 - np.exp(-time / 0.08)) * (0.8 + 0.2 * np.cos(2 * np.pi * time / 3.5))
    return normalised(hiss * pressure * (1 + 0.07 * band_noise(rng, len(time), 2, 30)))


def birds(seconds: float, seed: int = 0) -> Sound:
    """Synthesise songbirds, a near one and two far ones, that repeat gliding notes in phrases."""
    rng = np.random.default_rng(seed)
    samples = 0.006 * band_noise(rng, round(seconds * RATE), 60, 5000)
    for level, pause in ((1.0, 0.6), (0.3, 0.3), (0.2, 0.15)):
        start = rng.uniform(0, 0.15)
        while start < seconds:
            note = _bird_note(rng)
            for _ in range(rng.integers(3, 7)):
                if start < seconds:
                    add_event(samples, level * rng.uniform(0.6, 1) * note, start)
                start += len(note) / RATE + rng.uniform(0.03, 0.05)
            start += pause * rng.uniform(0.5, 1.5)
    return normalised(_add_reverb(rng, samples, 0.1, 0.3))


def _bird_note(rng: np.random.Generator) -> np.ndarray:
    """Generate a whistle that glides, bends and warbles."""
    time = sample_times(rng.uniform(0.05, 0.15))
    t = time / time[-1]
    octaves = rng.uniform(-0.8, 0.5) * (t - 0.5) + rng.uniform(-0.3, 0.4) * np.sin(np.pi * t)
    octaves += rng.uniform(0, 0.06) * np.sin(2 * np.pi * rng.uniform(40, 110) * time)
    whistle = _tone(rng.uniform(2600, 4800) * 2**octaves, ((1, 1.0), (2, 0.05)))
    return whistle * np.sin(np.pi * t**0.7) ** 2


def _tone(pitch: np.ndarray, harmonics: tuple[tuple[int, float], ...]) -> np.ndarray:
    """Generate a tone that follows a pitch in Hz, from pairs of a harmonic's number and its level."""
    phase = 2 * np.pi * np.cumsum(pitch) / RATE
    return np.sum([level * np.sin(number * phase) for number, level in harmonics], 0)


def _add_reverb(
    rng: np.random.Generator, samples: np.ndarray, decay: float, wet: float
) -> np.ndarray:
    """Add reverberation that falls to a third in ``decay`` seconds. Its level is ``wet`` times that of the sound."""
    time = sample_times(6 * decay)
    response = band_noise(rng, len(time), 30, 7000) * np.exp(-time / decay)
    size = 2 ** (len(samples) + len(time)).bit_length()
    echo = np.fft.irfft(np.fft.rfft(samples, size) * np.fft.rfft(response, size))[: len(samples)]
    return samples + wet * echo * samples.std() / echo.std()
