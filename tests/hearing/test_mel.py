import numpy as np
import pytest

from soundini.hearing.mel import MelConfig, mel_filterbank, mel_spectrogram

CONFIGS = [
    MelConfig(),
    MelConfig(n_mels=128, hop_length=512, scale="slaney", norm="slaney"),
    MelConfig(sample_rate=16_000, n_fft=512, hop_length=160, n_mels=40, f_min=50, f_max=8000),
]
LIBROSA_NORM = {"sum": 1.0, "slaney": "slaney", None: None}


@pytest.mark.long
@pytest.mark.parametrize("config", CONFIGS)
def test_filters_are_librosas(librosa, config):
    theirs = librosa.filters.mel(
        sr=config.sample_rate,
        n_fft=config.n_fft,
        n_mels=config.n_mels,
        fmin=config.f_min,
        fmax=config.f_max,
        htk=config.scale == "htk",
        norm=LIBROSA_NORM[config.norm],
    )
    assert np.abs(mel_filterbank(config) - theirs).max() < 1e-6


@pytest.mark.long
@pytest.mark.parametrize("config", CONFIGS)
def test_spectrogram_is_librosas(librosa, config):
    samples = np.random.default_rng(0).normal(0, 0.2, 30_000).astype(np.float32)
    theirs = librosa.feature.melspectrogram(
        y=samples,
        sr=config.sample_rate,
        n_fft=config.n_fft,
        hop_length=config.hop_length,
        n_mels=config.n_mels,
        fmin=config.f_min,
        fmax=config.f_max,
        htk=config.scale == "htk",
        norm=LIBROSA_NORM[config.norm],
        power=2.0,
        center=True,
        pad_mode="constant",
    )
    ours = mel_spectrogram(samples, config)
    assert ours.shape == theirs.shape
    assert np.allclose(ours, theirs, rtol=1e-3, atol=1e-5 * theirs.max())
