"""Synthesise the sounds of gusts, explosions, knocks, breaking glass, an earthquake and welding.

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
    wind,
)

_FIRST_ONSET_SECONDS = 0.2
_DOOR_MODES = (
    (95, 0.06, 0.8),
    (170, 0.045, 1.0),
    (290, 0.03, 0.8),
    (470, 0.02, 0.6),
    (830, 0.012, 0.4),
)
"""For each resonance of a wooden door: its pitch in Hz, its decay time in seconds, and its level."""
_KNOCK_GAP_SECONDS = (0.45, 0.45, 1.0)
_SECONDS_BETWEEN_PANES = 2.2
_SHARDS_PER_PANE = 130
_MAINS_HZ = 50
_CRACKLES_PER_SECOND = 260.0
_STONES_PER_SECOND = 30.0


def gust(seconds: float, seed: int = 0) -> Sound:
    """Synthesise wind in trees: it howls, buffets the microphone, and rustles leaves as it swells."""
    rng = np.random.default_rng((seed, 1))
    time = sample_times(seconds)
    howl = wind(seconds, seed).samples[0]
    swell = 0.75 - 0.25 * np.cos(2 * np.pi * (time + 0.4) / 3.1)
    leaves = _low_noise(rng, len(time), 1500) * (1 + 0.3 * band_noise(rng, len(time), 4, 25))
    buffets = _low_noise(rng, len(time), 120)
    return normalised(swell * (howl / howl.std() + 0.3 * buffets + 0.2 * swell * leaves))


def explosion(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise blasts, each with a bright attack and a long, low tail."""
    rng = np.random.default_rng(seed)
    samples = np.zeros(round(seconds * RATE))
    time = sample_times(3.0)
    for start in np.arange(0.2, seconds, 3.0) if hits is None else hits:
        front = band_noise(rng, len(time), 200, 8000) * np.exp(-time / 0.12)
        tail = _low_noise(rng, len(time), 90) * np.exp(-time / 0.6)
        add_event(samples, np.tanh(0.5 * front + tail / tail.std() / 3), start)
    return normalised(samples)


def impact(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise knocks on a wooden door, in threes, in a small room."""
    rng = np.random.default_rng(seed)
    samples = np.zeros(round(seconds * RATE))
    time = sample_times(0.4)
    gaps = np.resize(_KNOCK_GAP_SECONDS, int(seconds / min(_KNOCK_GAP_SECONDS)))
    starts = min(_FIRST_ONSET_SECONDS, seconds / 2) + np.append(0, gaps.cumsum())
    for start in starts[starts < seconds] if hits is None else hits:
        knock = 0.8 * _low_noise(rng, len(time), 1500) * np.exp(-time / 0.005)
        knock += 0.12 * _low_noise(rng, len(time), 500) * np.exp(-time / 0.07)
        for pitch, decay, level in _DOOR_MODES:
            knock += level * _ring(time, pitch * rng.uniform(0.96, 1.04), decay)
        add_event(samples, rng.uniform(0.75, 1) * knock, start)
    return normalised(samples)


def shatter(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise panes that break: a thud and a crash, then fewer and fewer shards that ring as they land."""
    rng = np.random.default_rng(seed)
    samples = np.zeros(round(seconds * RATE))
    time = sample_times(1.0)
    short = sample_times(0.25)
    default_onsets = np.arange(
        min(_FIRST_ONSET_SECONDS, seconds / 2), seconds, _SECONDS_BETWEEN_PANES
    )
    for start in default_onsets if hits is None else hits:
        crash = band_noise(rng, len(time), 1500, 13000) * np.exp(-time / 0.11)
        thud = _low_noise(rng, len(time), 600) * np.exp(-time / 0.025)
        add_event(samples, 0.6 * crash + thud, start)
        for delay in rng.exponential(0.3, _SHARDS_PER_PANE):
            decay = rng.uniform(0.008, 0.05)
            shard = np.sum([_ring(short, pitch, decay) for pitch in rng.uniform(2200, 11000, 4)], 0)
            shard += rng.standard_normal(len(short)) * np.exp(-short / 0.002)
            if start + delay < seconds:
                add_event(
                    samples, rng.uniform(0.05, 0.3) * np.exp(-delay / 0.7) * shard, start + delay
                )
    return normalised(samples)


def quake(seconds: float, seed: int = 0) -> Sound:
    """Synthesise an earthquake: a deep rumble that swells, and stones that tumble."""
    rng = np.random.default_rng(seed)
    time = sample_times(seconds)
    heaving = np.clip(1 + 0.3 * band_noise(rng, len(time), 1, 12), 0.3, 2)
    samples = heaving * (_low_noise(rng, len(time), 70) + band_noise(rng, len(time), 22, 70))
    short = sample_times(0.15)
    for start in rng.uniform(0, seconds, rng.poisson(_STONES_PER_SECOND * seconds)):
        stone = _low_noise(rng, len(short), rng.uniform(200, 1500)) * np.exp(-short / 0.02)
        add_event(samples, min(0.2 * rng.pareto(2.5), 1) * stone, start)
    return normalised(samples * (1 - 0.8 * np.exp(-time / 0.6)))


def sparks(seconds: float, seed: int = 0) -> Sound:
    """Synthesise arc welding: a buzz that pulses twice in each cycle of the mains, with hiss and sharp crackles."""
    rng = np.random.default_rng(seed)
    time = sample_times(seconds)
    pulses = np.exp(-(time * 2 * _MAINS_HZ % 1) / 0.18)
    hum = np.tanh(3 * (pulses - pulses.mean()))
    samples = 0.12 * hum + 0.3 * (0.25 + pulses) * band_noise(rng, len(time), 900, 12000)
    short = sample_times(0.008)
    for start in rng.uniform(0, seconds, rng.poisson(_CRACKLES_PER_SECOND * seconds)):
        crackle = rng.standard_normal(len(short)) * np.exp(-short / 0.0008)
        add_event(samples, min(0.3 * rng.pareto(2), 1) * crackle, start)
    return normalised(samples * np.clip(1 + 0.35 * band_noise(rng, len(time), 0.5, 7), 0.2, 2))


def _ring(time: np.ndarray, pitch: float, decay: float) -> np.ndarray:
    return np.sin(2 * np.pi * pitch * time) * np.exp(-time / decay)


def _low_noise(rng: np.random.Generator, count: int, corner: float) -> np.ndarray:
    """Generate noise of unit variance that falls by 12 dB per octave above the ``corner`` frequency in Hz."""
    spectrum = np.fft.rfft(rng.standard_normal(count))
    noise = np.fft.irfft(spectrum / (1 + (np.fft.rfftfreq(count, 1 / RATE) / corner) ** 2), count)
    return noise / noise.std()
