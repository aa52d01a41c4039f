"""The filter bank against Kaldi's own code, as kaldi-native-fbank packages it."""

import kaldi_native_fbank
import torch

from soundini.models.joint.paper import VIPANT_FRONT_END, VipAntSoundEncoder, kaldi_filter_bank


def _kaldis(waveform):
    options = kaldi_native_fbank.FbankOptions()
    options.htk_compat = True
    options.use_energy = False
    options.mel_opts.num_bins = 128
    options.frame_opts.samp_freq = 44_100
    options.frame_opts.window_type = "hanning"
    options.frame_opts.dither = 0
    computer = kaldi_native_fbank.OnlineFbank(options)
    computer.accept_waveform(44_100, waveform.tolist())
    computer.input_finished()
    frames = [computer.get_frame(i) for i in range(computer.num_frames_ready)]
    return torch.stack([torch.as_tensor(frame) for frame in frames]).T


def test_equals_kaldis(waveform):
    expected = _kaldis(waveform)
    found = kaldi_filter_bank(waveform)
    assert found.shape == expected.shape
    assert expected.std() > 1
    apart = (found - expected).abs().flatten()
    # Kaldi computes in float32: in a few weak bands it is itself so far from the exact value
    assert apart.kthvalue(int(0.999 * len(apart))).values < 1e-4
    assert apart.max() < 1e-3


def test_what_vipant_sees_is_kaldis(waveform):
    encoder = VipAntSoundEncoder(64, 1, 8)
    expected = encoder.image(_kaldis(waveform - waveform.mean())[None])
    found = encoder.image(VIPANT_FRONT_END.spectrogram(waveform)[None])
    assert found.shape == expected.shape == (1, 1, 1000, 128)
    assert (found - expected).abs().max() < 1e-4


def test_silence_is_floored_and_a_short_clip_is_padded():
    found = kaldi_filter_bank(torch.zeros(5))
    assert found.shape == (128, 1)
    assert torch.equal(found, torch.full((128, 1), torch.finfo(torch.float32).eps).log())


def test_long_clips_are_transformed_in_blocks(waveform, monkeypatch):
    whole = kaldi_filter_bank(waveform)
    monkeypatch.setattr("soundini.models.joint.paper._CHUNK", 7)
    assert torch.allclose(kaldi_filter_bank(waveform), whole, atol=1e-5)
