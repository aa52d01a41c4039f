import numpy as np
import pytest

import reference_mel
from soundini.sound.hearing.mel import MelConfig, mel_filterbank, mel_spectrogram

CONFIGS = [
    MelConfig(),
    MelConfig(n_mels=128, hop_length=512, scale="slaney", norm="slaney"),
    MelConfig(sample_rate=16_000, n_fft=512, hop_length=160, n_mels=40, f_min=50, f_max=8000),
]


@pytest.mark.parametrize("config", CONFIGS)
def test_filters_equal_an_independent_implementation(config):
    assert np.abs(mel_filterbank(config) - reference_mel.mel_filters(config)).max() < 1e-6


@pytest.mark.parametrize("config", CONFIGS)
def test_the_spectrogram_equals_an_independent_implementation(config):
    samples = np.random.default_rng(0).normal(0, 0.2, 30_000).astype(np.float32)
    theirs = reference_mel.mel_power(samples, config)
    ours = mel_spectrogram(samples, config)
    assert ours.shape == theirs.shape
    assert np.allclose(ours, theirs, rtol=1e-3, atol=1e-5 * theirs.max())
