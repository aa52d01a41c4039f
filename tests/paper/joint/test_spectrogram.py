import torch

from soundini.models.joint.spectrogram import sliding_windows


def test_windows_are_cut_from_one_spectrogram_and_mirrored_at_the_ends():
    columns = torch.arange(20.0).expand(3, -1)
    windows = sliding_windows(columns, torch.tensor([10.0, 0.0, 19.0]), 6)
    assert windows.shape == (3, 3, 6)
    assert windows[0, 0].tolist() == [7, 8, 9, 10, 11, 12]
    assert windows[1, 0].tolist() == [3, 2, 1, 0, 1, 2]
    assert windows[2, 0].tolist() == [16, 17, 18, 19, 18, 17]


def test_a_clip_shorter_than_a_window_is_mirrored_over_and_over():
    windows = sliding_windows(torch.arange(3.0)[None], torch.tensor([1.0]), 9)
    assert set(windows.flatten().tolist()) == {0, 1, 2}
