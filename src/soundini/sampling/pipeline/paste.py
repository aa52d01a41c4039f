"""Put an edited crop back into its full-size frame, and keep the fine detail of the source where the edit has not hidden it."""

from functools import reduce

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.method.filters import resized
from soundini.models.geometry import ramp
from soundini.sampling.pipeline.finite import not_finite

_HIDING_CHANGE = (0.08, 0.24)
"""The detail of a flat area fades out as its local change grows across this range, in fractions of black to white."""
_FULL_SLOPE = 0.4
"""Minimum regression slope of the edit on its source for detail to be kept in full."""
_FLAT_VARIANCE = 0.003
"""Variance of the source, over its three channels on [-1, 1], below which an area is treated as flat."""
_SHARPENING = 0.6
"""Amount of the unsharp mask that makes up for interpolating and enlarging."""


def detail_gain(edited: Tensor, source: Tensor) -> Tensor:
    """Return the factor by which an edit scales fine detail, from 1 (kept) to 0 (hidden).

    It is the slope of a local regression of the edit on the source (He et al. 2013, Guided Image Filtering, equation 5),
    within 7x7 pixels and over the channels together:

        slope = (cov(edited, source) + eps * weak) / (var(source) + eps), clipped to [0, 1]
        gain = slope * smoothstep(slope / 0.4)

    The last factor removes what little shines through flames. Where the source is flat the regression says nothing. There
    ``weak`` decides, which falls smoothly from 1 to 0 as the local change grows.

    Shape:
        ``edited``, ``source``: ``[T, 3, h, w]`` in [-1, 1]; returns ``[T, 1, h, w]``.
    """
    change = _local_mean((edited - source).abs().amax(1, keepdim=True), 5) / 2
    hidden = ramp(change, *_HIDING_CHANGE)
    weak = 1 - hidden * hidden * (3 - 2 * hidden)
    mean = _local_mean(source, 7)
    covariance = _local_mean(edited * source, 7) - _local_mean(edited, 7) * mean
    variance = _local_mean(source * source, 7) - mean * mean
    slope = covariance.sum(1, keepdim=True) + _FLAT_VARIANCE * weak
    slope = (slope / (variance.sum(1, keepdim=True) + _FLAT_VARIANCE)).clamp(0, 1)
    kept = ramp(slope, 0, _FULL_SLOPE)
    return slope * kept * kept * (3 - 2 * kept)


def sharpened(edited: Tensor, source: Tensor) -> Tensor:
    """Sharpen the brightness of an edit, ``[3, h, w]``, where it has replaced its source."""
    light = edited.mean(0, keepdim=True)
    replaced = 1 - detail_gain(edited[None], source[None])[0]
    return edited + _SHARPENING * replaced * (light - _local_mean(light, 3))


def enlarged(edited: Tensor, source: Tensor) -> Tensor:
    """Enlarge an edit to the size of its source. Where it has kept the source, it gets the source's finer detail."""
    coarse = resized(source, (edited.shape[-2], edited.shape[-1]))
    layers = torch.cat([edited.clamp(-1, 1), coarse, detail_gain(edited, coarse)], 1)
    edited, coarse, gain = F.interpolate(layers, source.shape[-2:], mode="bicubic").split(3, 1)
    return edited + gain * (source - coarse)


def paste_change(
    frame: np.ndarray, edited: Tensor, source: Tensor, mask: np.ndarray, box: Box, gain: Tensor
) -> np.ndarray:
    """Put an edited crop back into its frame without blurring what the edit did not change.

    The frame has detail beyond the model's resolution. So the change is enlarged, not the edited crop:

        out = frame + mask * (enlarge(edited - source) + (gain - 1) * detail),   detail = frame - enlarge(source)

    Rain, a storm and deep water dim that detail with the scene, and flames hide it. Pixels where ``mask`` is 0, or outside
    the box, stay bit for bit.

    Args:
        edited: the crop after the edit, in [-1, 1].
        source: the crop before it, from :func:`soundini.models.geometry.to_model`.
        mask: feathered, over the whole frame, in [0, 1].
        gain: from :func:`detail_gain`.

    Raises:
        NotFiniteError: the edit is not finite somewhere inside the mask.

    Shape:
        ``frame`` and the result: ``uint8 [H, W, 3]``; ``edited``, ``source``: ``[3, h, w]``; ``gain``: ``[1, h, w]``.
    """
    out = frame.copy()
    if (inside := box.within(mask.shape)) is None:
        return out
    rows, columns = inside
    layers, size = torch.cat([edited - source, source, gain])[None], (box.height, box.width)
    if layers.shape[-2:] != size:
        layers = F.interpolate(layers, size, mode="bicubic", antialias=True)
    native = (
        layers[0]
        .permute(1, 2, 0)
        .numpy(force=True)[
            rows.start - box.y : rows.stop - box.y, columns.start - box.x : columns.stop - box.x
        ]
    )
    region, weight = out[inside], mask[rows, columns, None].astype(np.float32)
    detail = region - (native[..., 3:6] * 127.5 + 127.5)
    change = native[..., :3] * 127.5 + (native[..., 6:].clip(0, 1) - 1) * detail
    touched = weight[..., 0] > 0
    blended = region[touched] + weight[touched] * change[touched]
    if not np.isfinite(blended).all():
        raise not_finite()
    region[touched] = np.rint(blended).clip(0, 255).astype(np.uint8)
    return out


def _local_mean(images: Tensor, side: int) -> Tensor:
    """Apply a box filter that is cropped at the border. On a CPU, ``avg_pool2d`` takes several times as long."""

    def total(x: Tensor) -> Tensor:
        x = F.pad(x, (side // 2,) * 4)
        for axis in (-2, -1):
            length = x.shape[axis] - side + 1
            x = reduce(torch.add, (x.narrow(axis, shift, length) for shift in range(side)))
        return x

    return total(images) / total(images.new_ones(images.shape[-2:]))
