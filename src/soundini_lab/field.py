"""Make clean recordings sound like those of a phone outdoors, to augment the training of the sound networks.

All waveforms are mono, at the sample rate of the sound classifier.
"""

import av
import numpy as np
import soxr

from soundini.sound.hearing.spectra import RATE

_WIND_RATE = 4410


def rms(waveform: np.ndarray) -> float:
    """Return the root mean square, which is never 0."""
    return float(np.sqrt(np.mean(waveform**2))) + 1e-9


def normalised(waveform: np.ndarray) -> np.ndarray:
    """Scale to a peak of 1."""
    return (waveform / (np.abs(waveform).max() + 1e-9)).astype(np.float32)


def mixed(waveform: np.ndarray, added: np.ndarray, decibels: float) -> np.ndarray:
    """Add another sound, repeated to the same length, with a mean power that is some decibels higher."""
    added = np.resize(added, len(waveform))
    return waveform + added * np.float32(10 ** (decibels / 20) * rms(waveform) / rms(added))


def coloured(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Apply the frequency response of a random microphone, which cuts the bass half of the time."""
    size = -(-len(waveform) // (RATE // 2)) * (RATE // 2)  # a length that is quick to transform
    octaves = np.log2(np.fft.rfftfreq(size, 1 / RATE).clip(20) / 20)
    decibels = np.interp(octaves, np.linspace(0, 10, 8), rng.normal(0, 3.5, 8))
    if rng.random() < 0.5:
        decibels -= 12 * (rng.uniform(1.5, 3.5) - octaves).clip(0)
    gains = 10 ** (decibels.astype(np.float32) / 20)
    return np.fft.irfft(np.fft.rfft(waveform, size) * gains)[: len(waveform)]


def with_wind(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Add the gusty rumble of wind on the microphone."""
    size = len(waveform) * _WIND_RATE // RATE + 2
    gains = 1 / (1 + (np.fft.rfftfreq(size, 1 / _WIND_RATE) / rng.uniform(40, 160)) ** 2)
    rumble = np.fft.irfft(np.fft.rfft(rng.standard_normal(size)) * gains, size)
    for gusts_per_second in (1.5, 12):
        at = np.arange(size) * gusts_per_second / _WIND_RATE
        knots = np.arange(at[-1] + 1)
        rumble *= np.exp(np.interp(at, knots, rng.normal(0, 0.6, len(knots))))
    wind = soxr.resample(rumble.astype(np.float32), _WIND_RATE, RATE)
    return mixed(waveform, wind, rng.uniform(-12, 3))


def with_automatic_gain(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Imitate automatic gain control, with an instant attack and a slow release."""
    starts = np.arange(0, len(waveform), RATE // 50)
    levels = np.sqrt(np.add.reduceat(waveform**2, starts)) + 1e-9
    release = starts / RATE / rng.uniform(0.2, 1.5)
    held = np.maximum.accumulate(np.log(levels.clip(levels.max() / 20)) + release) - release
    gains = np.exp(-rng.uniform(0.4, 0.9) * held)
    return waveform * np.interp(np.arange(len(waveform)), starts, gains).astype(np.float32)


def clipped(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Clip the top 3 to 14 dB."""
    return (normalised(waveform) * rng.uniform(1.4, 5)).clip(-1, 1)


def narrowed(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Limit the bandwidth to 8 kHz like a voice message, or sometimes to 4 kHz like a call."""
    rate = 16_000 if rng.random() < 0.7 else 8000
    return np.resize(soxr.resample(soxr.resample(waveform, RATE, rate), rate, RATE), len(waveform))


def compressed(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Encode and decode as MP3 or Opus at a low bit rate. The codec's delay of a few milliseconds stays."""
    codec, rate, bits = (
        ("mp3", 22_050, 32_000) if rng.random() < 0.5 else ("libopus", 48_000, 20_000)
    )
    encoder, decoder = (av.CodecContext.create(codec, mode) for mode in ("w", "r"))
    assert isinstance(encoder, av.AudioCodecContext)
    assert isinstance(decoder, av.AudioCodecContext)
    encoder.sample_rate, encoder.bit_rate = rate, bits
    encoder.layout = decoder.layout = "mono"
    encoder.format = "fltp" if codec == "mp3" else "flt"
    encoder.options = {"compression_level": "7" if codec == "mp3" else "2"}  # both quick
    frame = av.AudioFrame.from_ndarray(normalised(waveform)[None] / 2, "flt", "mono")
    frame.sample_rate = RATE
    packets = [*encoder.encode(frame), *encoder.encode(None)]
    parts = [each.to_ndarray()[0] for packet in packets for each in decoder.decode(packet)]
    samples = np.concatenate(parts).astype(np.float32)
    return normalised(np.resize(soxr.resample(samples, rate, RATE, "LQ"), len(waveform)))


def as_by_phone(waveform: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Imitate a phone recording: apply a random frequency response, and each of four faults with a probability of 0.4."""
    waveform = coloured(waveform, rng)
    for fault in (with_wind, with_automatic_gain, clipped, narrowed):
        if rng.random() < 0.4:
            waveform = fault(waveform, rng)
    return normalised(waveform)
