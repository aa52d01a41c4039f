"""Mel spectrograms by transformers, whose functions follow librosa's."""

import numpy as np
from transformers import audio_utils

from soundini.sound.hearing.mel import MelConfig

LIBROSAS = MelConfig(
    sample_rate=44_100,
    n_fft=2048,
    hop_length=512,
    n_mels=128,
    f_min=0,
    f_max=22_050,
    scale="slaney",
    norm="slaney",
)
"""What ``librosa.feature.melspectrogram`` computes by default."""


def mel_filters(config):
    """Return ``[n_mels, n_fft // 2 + 1]``."""
    filters = audio_utils.mel_filter_bank(
        config.n_fft // 2 + 1,
        config.n_mels,
        config.f_min,
        config.f_max,
        config.sample_rate,
        norm="slaney" if config.norm == "slaney" else None,
        mel_scale=config.scale,
    ).T
    return filters / filters.sum(1, keepdims=True) if config.norm == "sum" else filters


def mel_power(samples, config):
    return audio_utils.spectrogram(
        samples,
        audio_utils.window_function(config.n_fft),
        config.n_fft,
        config.hop_length,
        power=2.0,
        pad_mode="constant",
        mel_filters=mel_filters(config).T,
    )


def decibel_image(samples):
    """Return the 80 dB below the loudest band as 0 to 1."""
    power = mel_power(samples, LIBROSAS)
    return audio_utils.power_to_db(power, reference=np.max(power), db_range=80) / 80 + 1
