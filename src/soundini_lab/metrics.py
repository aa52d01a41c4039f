"""Standard metrics for ``measure`` and ``benchmark``: SSIM, AV-Align, bootstrap intervals, and FVD with its network I3D."""

import math
from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torchvision.ops import FrozenBatchNorm2d

from soundini.errors import ConfigError
from soundini.models.checkpoints.files import read_checkpoint, strip_prefix
from soundini.models.checkpoints.formats import rename_weights
from soundini.models.state_files import load_weights, naming, without_weights


class WeightedMean:
    """The mean of a map over many frames, with a weight for each pixel."""

    def __init__(self) -> None:
        self._sum = self._weight = 0.0

    def add(self, values: Tensor, weight: Tensor) -> None:
        """Add values and their weights, of the same shape. A value may be NaN where its weight is 0."""
        self._sum += float(torch.where(weight > 0, values * weight, 0).double().sum())
        self._weight += float(weight.double().sum())

    @property
    def value(self) -> float | None:
        """The mean, or None if all weights are 0."""
        return self._sum / self._weight if self._weight else None


def psnr(mean_squared_error: float | None) -> float | None:
    """Convert the error of pixels in [0, 1] to dB."""
    if mean_squared_error is None:
        return None
    return -10 * math.log10(mean_squared_error) if mean_squared_error else math.inf


def ssim_map(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    """Compute the structural similarity (Wang et al. 2004) of each pixel of two images ``[H, W, 3]`` in [0, 1], as ``[H, W]``.

    It is ``(2 μa μb + c1)(2 σab + c2) / ((μa² + μb² + c1)(σa² + σb² + c2))``, with means over a Gaussian window of 11 pixels with
    a standard deviation of 1.5, as in the authors' code. So a change affects the map up to 5 pixels beyond its edge.
    """

    def mean(x: np.ndarray) -> np.ndarray:
        return cv2.GaussianBlur(x, (11, 11), 1.5, borderType=cv2.BORDER_REFLECT_101)

    mean_a = mean(a)
    mean_b = mean(b)
    covariance = mean(a * b) - mean_a * mean_b
    variances = mean(a * a) - mean_a**2 + mean(b * b) - mean_b**2
    c1 = 0.01**2
    c2 = 0.03**2
    likeness = (2 * mean_a * mean_b + c1) * (2 * covariance + c2)
    return (likeness / ((mean_a**2 + mean_b**2 + c1) * (variances + c2))).mean(2)


def frechet_distance(a: Tensor, b: Tensor) -> float:
    """Compute the squared Fréchet distance between two sets of features.

    On the features of I3D, this is FVD: |m_a - m_b|^2 + tr(C_a + C_b - 2 (C_a C_b)^(1/2)), with unbiased covariances C
    (Heusel et al. 2017, arXiv 1706.08500, equation 6). It is biased upwards for small sets, so only compare sets of equal size.
    They need at least 2 items.

    The matrix root is avoided, because it is inaccurate for singular covariances. With centred features A and B, divided by the
    square roots of N - 1 and M - 1, C_a = A^T A and C_b = B^T B. Then the trace of the root is the sum of the singular values of
    A B^T.
    """
    means = [x.double().mean(0) for x in (a, b)]
    centred = [(x.double() - m) / (len(x) - 1) ** 0.5 for x, m in zip((a, b), means, strict=True)]
    root = torch.linalg.svdvals(centred[0] @ centred[1].T).sum()
    trace = centred[0].square().sum() + centred[1].square().sum() - 2 * root
    return float((means[0] - means[1]).square().sum() + trace)


def kernel_distance(a: Tensor, b: Tensor) -> float:
    """Compute the unbiased squared maximum mean discrepancy.

    The kernel is k(x, y) = (x·y / D + 1)^3. This is KID (Binkowski et al. 2018, arXiv 1801.01401, equation 4) with another
    network, so values are not comparable with published ones. They can be slightly negative.
    """

    def kernel(x: Tensor, y: Tensor) -> Tensor:
        return (x.double() @ y.double().T / x.shape[1] + 1) ** 3

    def within(x: Tensor) -> Tensor:
        k = kernel(x, x)
        return (k.sum() - k.diagonal().sum()) / (len(x) * (len(x) - 1))

    return float(within(a) + within(b) - 2 * kernel(a, b).mean())


def peak_alignment(loudness: np.ndarray, change: np.ndarray) -> float | None:
    """Compute AV-Align of two curves ``[N]``.

    See Yariv et al. 2024, arXiv 2309.16429, section 5. This is the fraction of peaks in either curve that have a peak in the
    other one within one frame, or None without peaks. A peak is larger than the previous value, not smaller than the next one,
    and above the curve's mean. The paper compares onsets with optical flow.
    """

    def peaks(curve: np.ndarray) -> np.ndarray:
        inner = curve[1:-1]
        is_peak = (inner > curve[:-2]) & (inner >= curve[2:]) & (inner > curve.mean())
        return np.flatnonzero(is_peak) + 1

    if len(loudness) < 3:
        return None
    a = peaks(loudness)
    b = peaks(change)
    if len(a) + len(b) == 0:
        return None
    near = np.abs(a[:, None] - b[None]) <= 1
    return float((near.any(1).sum() + near.any(0).sum()) / (len(a) + len(b)))


def bootstrap_interval(values: Sequence[float]) -> tuple[float, float]:
    """Compute the 95 % confidence interval of the mean.

    It is a bootstrap percentile interval (Efron 1979). For a single item, the interval is meaningless: both ends are the item.
    """
    items = np.asarray(values, float)
    drawn = np.random.default_rng(0).integers(0, len(items), (4000, len(items)))
    low, high = np.quantile(items[drawn].mean(1), (0.025, 0.975))
    return float(low), float(high)


CLASSES = 400
"""Number of classes of Kinetics-400, and length of a clip's features."""

MIN_FRAMES = 9
"""Minimum length of a clip for the network's last pooling."""

_INPUT_SIDE = 224
_STEM = {
    "Conv3d_1a_7x7": (3, 64, 7, 2),
    "Conv3d_2b_1x1": (64, 64, 1, 1),
    "Conv3d_2c_3x3": (64, 192, 3, 1),
}
"""Input channels, output channels, kernel size and stride of the first layers."""
_MIXED = {
    "Mixed_3b": (192, 64, 96, 128, 16, 32, 32),
    "Mixed_3c": (256, 128, 128, 192, 32, 96, 64),
    "Mixed_4b": (480, 192, 96, 208, 16, 48, 64),
    "Mixed_4c": (512, 160, 112, 224, 24, 64, 64),
    "Mixed_4d": (512, 128, 128, 256, 24, 64, 64),
    "Mixed_4e": (512, 112, 144, 288, 32, 64, 64),
    "Mixed_4f": (528, 256, 160, 320, 32, 128, 128),
    "Mixed_5b": (832, 256, 160, 320, 32, 128, 128),
    "Mixed_5c": (832, 384, 192, 384, 48, 128, 128),
}
"""Input channels of each Inception block, followed by the output channels of its six units."""
_POOLED_BEFORE = {
    "Conv3d_2b_1x1": ((1, 3, 3), (1, 2, 2)),
    "Mixed_3b": ((1, 3, 3), (1, 2, 2)),
    "Mixed_4b": ((3, 3, 3), (2, 2, 2)),
    "Mixed_5b": ((2, 2, 2), (2, 2, 2)),
}
"""Kernel and stride (time, rows, columns) of the max pooling before a layer."""
_OTHER_NAMES = {
    r"^conv3d_0c_1x1\.": "logits.",
    r"^conv3d_": "Conv3d_",
    r"^mixed_": "Mixed_",
    r"\.branch_0\.": ".b0.",
    r"\.branch_([12])\.0\.": r".b\1a.",
    r"\.branch_([12])\.1\.": r".b\1b.",
    r"\.branch_3\.1\.": ".b3b.",
    r"\.batch3d\.": ".bn.",
}
"""Replacements that convert the names of kinetics_i3d_pytorch to those of pytorch-i3d."""


class I3D(nn.Module):
    """I3D (Carreira and Zisserman 2017, arXiv 1705.07750) for RGB and Kinetics-400.

    Parameters have the names of pytorch-i3d's ``rgb_imagenet.pt``. Convolutions and pools use TensorFlow's "same" padding. The
    features of a clip are its logits, averaged over time, as in FVD (Unterthiner et al. 2018, arXiv 1812.01717).
    """

    def __init__(self) -> None:
        super().__init__()
        with without_weights():
            for name, (ins, outs, kernel, stride) in _STEM.items():
                self.add_module(name, _Unit(ins, outs, kernel, stride))
            for name, (ins, *outs) in _MIXED.items():
                self.add_module(name, _Mixed(ins, outs))
            self.logits = _Unit(_MIXED["Mixed_5c"][1] + 640, CLASSES, 1, plain=True)

    @classmethod
    def from_file(cls, path: Path) -> I3D:
        """Load a state dict or a TorchScript archive, without running its code.

        Its names are those of pytorch-i3d (``rgb_imagenet.pt``, ``i3d_pretrained_400.pt``) or of kinetics_i3d_pytorch
        (``model_rgb.pth``).
        """
        state = rename_weights(strip_prefix(read_checkpoint(path)), _OTHER_NAMES)
        weights = {
            name: x for name, x in state.items() if not name.endswith(".num_batches_tracked")
        }
        with naming(path):
            load_weights(network := cls(), weights, "I3D, of Kinetics-400")
        return network.float().eval().requires_grad_(False)

    @torch.no_grad()
    def forward(self, clip: Tensor) -> Tensor:
        """Compute the features of a clip, ``[400]``.

        Shape:
            ``clip``: ``[T, 3, H, W]`` in [-1, 1], which is resized to 224x224.
        """
        if len(clip) < MIN_FRAMES:
            raise ConfigError(
                "FVD needs clips of at least {least} frames, not {count}; edit more frames",
                least=MIN_FRAMES,
                count=len(clip),
            )
        x = F.interpolate(clip, (_INPUT_SIDE, _INPUT_SIDE), mode="bilinear").movedim(0, 1)[None]
        for name, layer in self.named_children():
            if name == "logits":
                x = F.avg_pool3d(x, (2, 7, 7), stride=1)
            elif name in _POOLED_BEFORE:
                kernel, stride = _POOLED_BEFORE[name]
                x = F.max_pool3d(pad_same(x, kernel, stride), kernel, stride)
            x = layer(x)
        return x.mean((0, 2, 3, 4))


def pad_same(x: Tensor, kernel: tuple[int, ...], stride: tuple[int, ...]) -> Tensor:
    """Pad with zeros, like ``SAME`` in TensorFlow."""
    pads: list[int] = []
    for size, k, s in zip(reversed(x.shape[2:]), reversed(kernel), reversed(stride), strict=True):
        total = max((-(-size // s) - 1) * s + k - size, 0)
        pads += [total // 2, total - total // 2]
    return F.pad(x, pads)


class _Unit(nn.Module):
    """A convolution, batch norm and ReLU, or a plain convolution with a bias."""

    def __init__(
        self, ins: int, outs: int, kernel: int, stride: int = 1, *, plain: bool = False
    ) -> None:
        super().__init__()
        self.conv3d = nn.Conv3d(ins, outs, kernel, stride, bias=plain)
        self.bn = None if plain else FrozenBatchNorm2d(outs, eps=1e-3)

    def forward(self, x: Tensor) -> Tensor:
        x = self.conv3d(pad_same(x, self.conv3d.kernel_size, self.conv3d.stride))
        return x if self.bn is None else F.relu(self.bn(x.flatten(2, 3)).view_as(x))


class _Mixed(nn.Module):
    """Four parallel branches, concatenated."""

    def __init__(self, ins: int, outs: list[int]) -> None:
        super().__init__()
        self.b0 = _Unit(ins, outs[0], 1)
        self.b1a = _Unit(ins, outs[1], 1)
        self.b1b = _Unit(outs[1], outs[2], 3)
        self.b2a = _Unit(ins, outs[3], 1)
        self.b2b = _Unit(outs[3], outs[4], 3)
        self.b3b = _Unit(ins, outs[5], 1)

    def forward(self, x: Tensor) -> Tensor:
        pooled = F.max_pool3d(x, 3, stride=1, padding=1)
        branches = (self.b0(x), self.b1b(self.b1a(x)), self.b2b(self.b2a(x)), self.b3b(pooled))
        return torch.cat(branches, 1)
