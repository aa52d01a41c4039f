"""Synthesise the sounds of fire, water and weather, and provide the building blocks of all synthetic sounds.

Each sound is mono, has a peak of 0.9, and is the same for the same seed.
"""

import wave
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from soundini.base.files import PartialFile
from soundini.media.sound import Sound

RATE = 44100
"""Sample rate of synthetic sounds, in Hz."""
_POPS_PER_SECOND = 120.0
_DROPS_PER_SECOND = 900.0
_BUBBLES_PER_SECOND = 150.0
_MIN_BUBBLE_HZ = 200.0
_MAX_BUBBLE_HZ = 2000.0


Onsets = Sequence[float] | None
"""The times in seconds of a sound's onsets (its ``hits``), such as bangs or knocks, or None for its default rhythm."""


def band_noise(
    rng: np.random.Generator, count: int, low: float, high: float, sample_rate: int = RATE
) -> np.ndarray:
    """Generate noise ``[count]`` from ``low`` to ``high`` Hz, with unit variance."""
    spectrum = np.fft.rfft(rng.standard_normal(count))
    frequencies = np.fft.rfftfreq(count, 1 / sample_rate)
    spectrum *= (frequencies >= low) & (frequencies <= high)
    noise = np.fft.irfft(spectrum, count)
    return noise / max(float(noise.std()), 1e-12)


def sample_times(seconds: float) -> np.ndarray:
    return np.arange(round(seconds * RATE)) / RATE


def normalised(samples: np.ndarray) -> Sound:
    """Scale samples ``[N]`` to a sound with a peak of 0.9. Silence stays silent."""
    return Sound((0.9 * samples / (np.abs(samples).max() or 1)).astype(np.float32)[None], RATE)


def crackle(seconds: float, sample_rate: int = RATE, seed: int = 0) -> Sound:
    """Synthesise a wood fire.

    Wood cracks at random (a Poisson process). Each crack is a burst of noise that decays within milliseconds, most of them
    faint and a few loud. The flames add a rumble and a hiss of varying strength.
    """
    rng = np.random.default_rng(seed)
    count = round(seconds * sample_rate)
    rumble = band_noise(rng, count, 40, 400, sample_rate)
    flames = 0.3 * rumble + 0.25 * band_noise(rng, count, 800, 9000, sample_rate)
    flicker = 1 + 0.5 * band_noise(rng, count, 0.3, 4, sample_rate)
    samples = 0.05 * flames * np.clip(flicker, 0.2, 2)
    for start in rng.uniform(0, seconds, rng.poisson(_POPS_PER_SECOND * seconds)):
        first = int(start * sample_rate)
        pop = _pop(rng, sample_rate)[: count - first]
        samples[first : first + len(pop)] += pop
    samples *= 0.9 / np.abs(samples).max()
    return Sound(samples.astype(np.float32)[None], sample_rate)


def _pop(rng: np.random.Generator, sample_rate: int) -> np.ndarray:
    """Generate noise with a sharp attack and a decay of 1 to 4 ms."""
    decay = rng.uniform(0.001, 0.004)
    time = np.arange(round(8 * decay * sample_rate)) / sample_rate
    level = min(0.08 * (rng.pareto(1.6) + 0.3), 1.0)
    return level * rng.standard_normal(len(time)) * np.exp(-time / decay)


def shower(seconds: float, seed: int = 0) -> Sound:
    """Synthesise rain: a steady hiss, and clicks of single drops."""
    rng = np.random.default_rng(seed)
    count = round(seconds * RATE)
    hiss = band_noise(rng, count, 500, 14000) + 0.5 * band_noise(rng, count, 150, 1200)
    samples = 0.06 * hiss
    starts = rng.uniform(0, seconds, rng.poisson(_DROPS_PER_SECOND * seconds))
    time = sample_times(0.006)
    # Drops are made in batches, because thousands of small NumPy calls take seconds in a server whose other threads are busy.
    for batch in np.array_split(starts, 1 + round(seconds)):
        drawn = [
            (rng.uniform(1500, 9000), rng.uniform(0.0005, 0.002), rng.pareto(3)) for _ in batch
        ]
        pitch, decay, level = np.reshape(drawn, (-1, 3)).T[..., None]
        drops = 0.05 * level * np.sin(2 * np.pi * pitch * time) * np.exp(-time / decay)
        places = (batch * RATE).astype(int)[:, None] + np.arange(len(time))
        np.add.at(samples, places[places < count], drops[places < count])
    return normalised(samples)


def bubbles(seconds: float, seed: int = 0) -> Sound:
    """Synthesise bubbles: rising chirps over a muffled rumble."""
    rng = np.random.default_rng(seed)
    count = round(seconds * RATE)
    samples = 0.05 * band_noise(rng, count, 40, 300)
    time = sample_times(0.2)
    for start in rng.uniform(0, seconds, rng.poisson(_BUBBLES_PER_SECOND * seconds)):
        pitch = np.exp(rng.uniform(np.log(_MIN_BUBBLE_HZ), np.log(_MAX_BUBBLE_HZ)))
        phase = 2 * np.pi * pitch * (time + rng.uniform(1, 5) * time**2 / 2)
        swell = (1 - np.exp(-time / 0.002)) * np.exp(-time * pitch / 9)
        add_event(samples, rng.uniform(0.1, 0.5) * np.sin(phase) * swell, start)
    return normalised(samples)


def add_event(samples: np.ndarray, event: np.ndarray, start: float) -> None:
    """Add a short sound to samples in place, from the second ``start`` on."""
    first = int(start * RATE)
    part = event[: len(samples) - first]
    samples[first : first + len(part)] += part


def thunder(seconds: float, seed: int = 0, hits: Onsets = None) -> Sound:
    """Synthesise a thunderstorm: rain, and claps with a low rumble."""
    rng = np.random.default_rng(seed)
    samples = 0.12 * shower(seconds, seed).samples[0, : round(seconds * RATE)].astype(float)
    time = sample_times(6.0)
    for start in np.arange(0.15, seconds, 1.6) if hits is None else hits:
        roll = band_noise(rng, len(time), 25, 180) * np.exp(-time / 0.9)
        crack = band_noise(rng, len(time), 100, 3000) * np.exp(-time / 0.12)
        add_event(samples, 0.8 * roll + 0.5 * crack, start)
    return normalised(samples)


def surf(seconds: float, seed: int = 0) -> Sound:
    """Synthesise waves on a shore: noise that swells and breaks."""
    rng = np.random.default_rng(seed)
    count = round(seconds * RATE)
    time = sample_times(seconds)
    swell = (0.5 - 0.5 * np.cos(2 * np.pi * (time + 0.6) / 2.4)) ** 2
    foam = band_noise(rng, count, 300, 6000)
    deep = band_noise(rng, count, 40, 400)
    return normalised((0.15 + swell) * foam + 0.5 * deep)


def wind(seconds: float, seed: int = 0) -> Sound:
    """Synthesise winter wind: narrow-band noise in gusts."""
    rng = np.random.default_rng(seed)
    count = round(seconds * RATE)
    gusts = np.clip(1 + 0.5 * band_noise(rng, count, 0.2, 2), 0.2, 2)
    howl = band_noise(rng, count, 250, 900) + 0.3 * band_noise(rng, count, 60, 2500)
    return normalised(gusts * howl)


def write_wav(path: Path, sound: Sound) -> None:
    """Write a 16-bit WAV file atomically."""
    levels = np.rint(sound.samples.T.clip(-1, 1) * 32767).astype("<i2")
    with PartialFile(path) as file:
        with wave.open(str(file.partial), "wb") as out:
            out.setnchannels(sound.samples.shape[0])
            out.setsampwidth(2)
            out.setframerate(sound.sample_rate)
            out.writeframes(levels.tobytes())
        file.commit()
