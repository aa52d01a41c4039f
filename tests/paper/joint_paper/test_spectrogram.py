"""The front end of the paper's encoders, which were trained on librosa's."""

import numpy as np
import pytest
import torch

import reference_mel
from soundini.models.joint.spectrogram import PAPER_MEL, decibel_image, mel_power


def test_decibels_are_librosas_where_the_reference_is_the_clips_own(waveform):
    expected = reference_mel.decibel_image(waveform.numpy())
    ours = decibel_image(mel_power(waveform, PAPER_MEL), None).numpy()
    assert ours.max() == pytest.approx(1.0)
    assert np.abs(ours - expected).max() < 2e-3


def test_the_fixed_reference_keeps_loudness(waveform):
    loud = decibel_image(mel_power(waveform, PAPER_MEL))
    soft = decibel_image(mel_power(waveform / 2, PAPER_MEL))
    inside = (soft > 0) & (loud < 1)
    assert inside.float().mean() > 0.5
    # half the amplitude is 6.02 dB of 80
    assert torch.allclose((loud - soft)[inside], torch.tensor(6.0206 / 80), atol=1e-4)


def test_a_reference_per_clip_would_lose_loudness(waveform):
    loud, soft = (decibel_image(mel_power(w, PAPER_MEL), None) for w in (waveform, waveform / 2))
    assert torch.allclose(loud, soft, atol=1e-4)


def test_silence_is_zero_and_full_scale_is_one():
    assert decibel_image(torch.zeros(128, 5)).max() == 0
    assert decibel_image(torch.full((128, 5), 1e9)).min() == 1
