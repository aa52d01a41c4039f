"""Put an edit back into the native frame, and leave the rest of it as it is."""

from functools import reduce

import numpy as np
import torch
import torch.nn.functional as F

from soundini.base.boxes import Box
from soundini.method.filters import resized
from soundini.sampling.pipeline.finite import check_finite

FADE_FROM = 0.08
"""Local change, as a share of the range, at which detail of a flat place begins to fade."""
FADED_AT = 0.24
"""Local change at which detail of a flat place is gone."""
FULL_SLOPE = 0.4
"""Slope of an edit on its source from which detail is kept in full."""
FLAT_VARIANCE = 0.003
"""Variance of the source, over its three channels on [-1, 1], below which a place counts as flat."""
SHARPENING = 0.6
"""Amount of the unsharp mask that makes up for interpolating and enlarging."""


def detail_gain(edited: torch.Tensor, source: torch.Tensor) -> torch.Tensor:
    """Return the factor by which an edit scales fine detail, from 1 (kept) to 0 (hidden).

    It is the slope of a local regression of the edit on the source (He et al. 2013, Guided Image Filtering, equation 5),
    within 7x7 pixels and over the channels together:

        slope = (cov(edited, source) + eps * weak) / (var(source) + eps), clipped to [0, 1]
        gain = slope * smoothstep(slope / 0.4)

    The last factor removes what little shines through flames. Where the source is flat the regression says nothing. There
    ``weak`` decides: it falls smoothly from 1 at a local change of 8 % of the range to 0 at 24 %.

    Shape:
        ``edited``, ``source``: ``[T, 3, h, w]`` in [-1, 1]; returns ``[T, 1, h, w]``.
    """
    local = _local_mean((edited - source).abs().amax(1, keepdim=True), 5) / 2
    hidden = ((local - FADE_FROM) / (FADED_AT - FADE_FROM)).clamp(0, 1)
    weak = 1 - hidden * hidden * (3 - 2 * hidden)
    mean = _local_mean(source, 7)
    covariance = _local_mean(edited * source, 7) - _local_mean(edited, 7) * mean
    variance = _local_mean(source * source, 7) - mean * mean
    slope = (covariance.sum(1, keepdim=True) + FLAT_VARIANCE * weak) / (
        variance.sum(1, keepdim=True) + FLAT_VARIANCE
    )
    slope = slope.clamp(0, 1)
    kept = (slope / FULL_SLOPE).clamp(0, 1)
    return slope * kept * kept * (3 - 2 * kept)


def sharpened(edited: torch.Tensor, source: torch.Tensor) -> torch.Tensor:
    """Sharpen the light of an edit, ``[3, h, w]``, where it has replaced its source."""
    light = edited.mean(0, keepdim=True)
    replaced = 1 - detail_gain(edited[None], source[None])[0]
    return edited + SHARPENING * replaced * (light - _local_mean(light, 3))


def enlarged(edited: torch.Tensor, source: torch.Tensor, finer: torch.Tensor) -> torch.Tensor:
    """Enlarge the result of a stage. What it has kept of the source gets the detail of ``finer``, the next stage's source."""
    coarse = resized(source, (edited.shape[-2], edited.shape[-1]))
    layers = torch.cat([edited.clamp(-1, 1), coarse, detail_gain(edited, coarse)], 1)
    picture, beneath, gain = F.interpolate(layers, finer.shape[-2:], mode="bicubic").split(3, 1)
    return picture + gain * (finer - beneath)


def _local_mean(pictures: torch.Tensor, side: int) -> torch.Tensor:
    """Average over squares, which end at the border. On a CPU, pooling takes several times as long."""

    def total(x: torch.Tensor) -> torch.Tensor:
        x = F.pad(x, (side // 2,) * 4)
        for axis in (-2, -1):
            length = x.shape[axis] - side + 1
            x = reduce(torch.add, (x.narrow(axis, shift, length) for shift in range(side)))
        return x

    return total(pictures) / total(pictures.new_ones(pictures.shape[-2:]))


def paste_change(
    source_rgb: np.ndarray,
    edited: torch.Tensor,
    resampled_source: torch.Tensor,
    mask: np.ndarray,
    box: Box,
    gain: torch.Tensor | None = None,
) -> np.ndarray:
    """Put an edited crop back into its native frame without blurring what it did not change.

    The model saw the crop at its own resolution; the native frame has detail beyond that. So the change is enlarged, not the
    picture:

        out = source + mask * (enlarge(change) + (g - 1) * detail),   change = edited - resampled_source

    ``detail`` is what the native frame has beyond the model's resolution, source - enlarge(resampled_source). Rain, a storm
    and deep water dim it with the scene. Flames hide what is behind them, so its outlines must not show through. Hence the factor
    g, :func:`detail_gain`.

    Pixels where ``mask`` is 0, or outside the box, are bit-identical to the source.

    Args:
        edited: The crop after the edit, in [-1, 1].
        resampled_source: The crop before it, from :func:`soundini.models.geometry.to_model`.
        mask: Feathered, over the whole frame, in [0, 1].
        gain: g, ``[1, h, w]``, if it is known.

    Raises:
        ValueError: ``mask`` has another size than the frame.
        NotFiniteError: the edit is not finite where the mask lets it through.

    Shape:
        ``source_rgb``: ``uint8 [H, W, 3]``; ``edited``, ``resampled_source``: ``[3, h, w]``; ``mask``: ``[H, W]``; returns
        ``[H, W, 3]``.
    """
    if mask.shape != source_rgb.shape[:2]:
        raise ValueError(f"mask {mask.shape} and frame {source_rgb.shape[:2]} differ in size")
    out = source_rgb.copy()
    inside = box.within(mask.shape)
    if inside is None:
        return out
    rows, columns = inside
    seen = resampled_source.detach().float()[None]
    change = edited.detach().float()[None] - seen
    gain = detail_gain(seen + change, seen) if gain is None else gain[None]
    layers = torch.cat([change, seen, gain], 1)
    size = (box.height, box.width)
    if layers.shape[-2:] != size:
        layers = F.interpolate(
            layers, size=size, mode="bicubic", align_corners=False, antialias=True
        )
    native = layers[0].permute(1, 2, 0).cpu().numpy()
    native = native[
        rows.start - box.y : rows.stop - box.y, columns.start - box.x : columns.stop - box.x
    ]
    detail = out[rows, columns] - (native[..., 3:6] * 127.5 + 127.5)
    native = native[..., :3] * 127.5 + (native[..., 6:].clip(0, 1) - 1) * detail
    weight = mask[rows, columns, None].astype(np.float32)
    region = out[rows, columns]
    touched = weight[..., 0] > 0
    blended = region[touched] + weight[touched] * native[touched]
    check_finite(blended)
    region[touched] = np.rint(blended).clip(0, 255).astype(np.uint8)
    return out
