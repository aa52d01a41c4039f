"""The network of the sound classifier, for training. ``soundini.sound.hearing.network`` runs its weights without torch.

It is distilled from a *teacher*, YAMNet, so it has extra layers that predict the teacher's feature maps and logits.
"""

import torch
from torch import Tensor, nn

from soundini.sound.hearing.spectra import BANDS, MIDDLE
from soundini_lab.ear.teacher import TeacherOutputs

FEATURES = 512
_FINE_CHANNELS = 112
_COARSE_CHANNELS = 224
_TOP_CHANNELS = 768
_WIDE_CHANNELS = 96


def _conv_norm_relu(
    inputs: int, outputs: int, size: int | tuple[int, int] = 3, stride: int = 1
) -> nn.Sequential:
    rows, columns = (size, size) if isinstance(size, int) else size
    convolution = nn.Conv2d(inputs, outputs, size, stride, (rows // 2, columns // 2), bias=False)
    return nn.Sequential(convolution, nn.BatchNorm2d(outputs), nn.ReLU(inplace=True))


class _Residual(nn.Module):
    def __init__(self, channels: int, hidden: int) -> None:
        super().__init__()
        self.narrow, self.widen = (
            _conv_norm_relu(channels, hidden),
            _conv_norm_relu(hidden, channels, 1)[:2],
        )

    def forward(self, x: Tensor) -> Tensor:
        return x + self.widen(self.narrow(x))


class EarNetwork(nn.Module):
    """A 2D residual network on the mel bands that the teacher sees, beside a small 1D network with all bands as channels.

    Args:
        teacher_outputs: an example of the teacher's outputs, which gives the sizes of the output layers.
    """

    def __init__(self, teacher_outputs: TeacherOutputs) -> None:
        super().__init__()
        self.fine = nn.Sequential(
            _conv_norm_relu(1, 16, 5, stride=2),
            _conv_norm_relu(16, 48, stride=2),
            _Residual(48, 32),
            _conv_norm_relu(48, _FINE_CHANNELS, stride=2),
            *(_Residual(_FINE_CHANNELS, 64) for _ in range(2)),
        )
        self.coarse = nn.Sequential(
            _conv_norm_relu(_FINE_CHANNELS, _COARSE_CHANNELS, stride=2),
            *(_Residual(_COARSE_CHANNELS, 128) for _ in range(3)),
        )
        self.top = nn.Sequential(
            _conv_norm_relu(_COARSE_CHANNELS, 320, stride=2), _conv_norm_relu(320, _TOP_CHANNELS, 1)
        )
        self.wide = nn.Sequential(
            _conv_norm_relu(BANDS, 48, (5, 1), 2),
            _conv_norm_relu(48, 64, (3, 1), 2),
            _conv_norm_relu(64, _WIDE_CHANNELS, (3, 1), 2),
        )
        self.hidden = _conv_norm_relu(
            _FINE_CHANNELS + _COARSE_CHANNELS + _TOP_CHANNELS + _WIDE_CHANNELS, FEATURES, 1
        )
        self.tags = nn.Linear(FEATURES, teacher_outputs.logits.shape[1])
        self.labels = nn.Linear(FEATURES, teacher_outputs.logits.shape[1])
        self.to_fine = nn.Linear(_FINE_CHANNELS, teacher_outputs.fine.shape[1])
        self.to_coarse = nn.Linear(_COARSE_CHANNELS, teacher_outputs.coarse.shape[1])
        self.to_features = nn.Linear(FEATURES, teacher_outputs.features.shape[1])
        self.to(memory_format=torch.channels_last)  # pyright: ignore[reportCallIssue]

    def forward(self, windows: Tensor) -> tuple[Tensor, TeacherOutputs]:
        """Return the features of windows ``[N, columns, BANDS]``, and the prediction of the teacher's outputs."""
        x = (windows + 1.5) / 2
        # The teacher pads only at the end of each axis. Flipping the input aligns our feature maps with the teacher's.
        fine = self.fine(x[:, None, :, MIDDLE].flip(2, 3))
        coarse = self.coarse(fine)
        maps = fine, coarse, self.top(coarse), self.wide(x.mT[..., None])
        pooled = torch.cat([each.mean((2, 3), keepdim=True) for each in maps], 1)
        features = self.hidden(pooled).flatten(1)
        return features, TeacherOutputs(
            self.to_fine(fine.movedim(1, 3).flip(1, 2)).movedim(3, 1),
            self.to_coarse(coarse.movedim(1, 3).flip(1, 2)).movedim(3, 1),
            self.to_features(features),
            self.logits(features),
        )

    def logits(self, features: Tensor) -> Tensor:
        """Predict the teacher's logits, most of which lie far below 0."""
        return 3 * self.tags(features) - 8
