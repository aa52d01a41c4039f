"""Key flames or a cloud out of the crop in which they were sampled, by the hue of their draft.

Crops are ``[1, 3, h, w]`` in [-1, 1]. Drafts and results are premultiplied RGBA in [0, 1].
"""

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.compositing.layers import GAMMA
from soundini.paper.geometry import blurred, ramp

SOOT = 0.6
"""Opacity of the soot between flames."""


def difference_matte(picture: Tensor, source: Tensor) -> Tensor:
    """Return where sampling has changed a crop, ``[1, 1, h, w]``."""
    return ramp(_soften((picture - source).abs().amax(1, keepdim=True), 0.25), 0.15, 0.5)


def key_flames(picture: Tensor, changed: Tensor, draft: Tensor) -> Tensor:
    picture, alpha, hue = _chroma_key(picture, changed, draft, (0.75, 0.98))
    # A bright background has mixed white into the edge.
    edge = ramp(_soften(alpha), 0.95, 0.55)
    picture = picture - 0.6 * edge * picture.amin(1, keepdim=True) * (1 - ramp(hue, -0.5, 0.7))
    soot = SOOT * _soften(alpha, 2) ** 2
    return _fade_border(torch.cat([alpha * picture**GAMMA, alpha + (1 - alpha) * soot], 1))


def key_cloud(picture: Tensor, changed: Tensor, draft: Tensor) -> Tensor:
    """Key out an explosion. Its smoke has no hue, and keeps the alpha of the draft."""
    picture, alpha, _ = _chroma_key(picture, changed, draft, (0.25, 0.75))
    return _fade_border(torch.cat([alpha * picture**GAMMA, alpha], 1))


def _chroma_key(
    picture: Tensor, changed: Tensor, draft: Tensor, solid: tuple[float, float]
) -> tuple[Tensor, Tensor, Tensor]:
    """Return the despilled colours in [0, 1], the alpha, and the hue.

    Args:
        solid: alphas of the draft between which a pixel becomes opaque, whatever its colour.
    """
    picture = ((picture + 1) / 2).clamp(0, 1)
    colour, light = draft[:, :3].mean((2, 3), keepdim=True), picture.mean(1, keepdim=True)
    hue = F.normalize(colour - colour.mean())
    chroma = ((picture - light) * hue).sum(1, keepdim=True)
    # Guidance leaves specks of other hues, and of any hue in grey smoke.
    other, chroma = picture - light - chroma * hue, chroma.clamp(min=0)
    chroma = chroma * (4 * colour.std() / (colour.mean() + 1e-6)).clamp(max=1)
    picture = (light + chroma * hue + other.clamp(-chroma / 2, chroma / 2)).clamp(0, 1)
    body = ramp(_soften(draft[:, 3:]), *solid)
    alpha = ramp(chroma, 0.1, 0.42) * torch.maximum(changed, draft[:, 3:])
    # A white core and dark embers lie within the flames.
    return picture, alpha.maximum(ramp(_soften(alpha), 0.5, 0.8)).maximum(body), hue


def _soften(matte: Tensor, width: float = 1.0) -> Tensor:
    return blurred(matte, width * 0.025 * min(matte.shape[-2:]))


def _fade_border(cutout: Tensor) -> Tensor:
    rows, columns = (ramp(torch.linspace(-1, 1, n).abs(), 1, 0.86) for n in cutout.shape[-2:])
    return cutout * (rows[:, None] * columns).to(cutout)
