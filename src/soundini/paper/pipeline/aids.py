"""What our small networks need beside the published loop. The paper has none of it."""

from dataclasses import dataclass

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.media.loudness import envelope, full_level
from soundini.media.sound import Sound
from soundini.paper.diffusion.noise import gaussian
from soundini.paper.geometry import binary
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.sampling.palette import Palette

_CONTRAST = 0.3
"""Share of the source's contrast that a region starts with."""
_PALER = 0.55
"""Share of their saturation that water and weather lose at the start. The prior takes a flat turquoise for a view under water."""
_KEPT_SCENE = 0.5
"""Share of the tinted source in the edit of a whole frame. Sampling alone dissolves its subject."""
_BOX_FILL = (0.85, 0.95)
"""Shares of its bounding rectangle between which a region begins to count as a box. An ellipse fills 0.79."""
_LOST_AT_EDGE = 0.08
"""Share of a box that is not edited, for each of its edges that lies inside the frame."""
_FEATHER = 0.35
"""Share of the edited area over which its matte fades out."""
_RIM = 0.09
"""Least width of that fade at the edge of a box, as a share of its side."""
_FOOT = 1.8
"""How much the core of a standing shape is drawn towards its foot."""
_ROUGHNESS = 0.1
"""Relative amplitude of the noise that makes an outline irregular."""


@dataclass(frozen=True)
class Start:
    """What sampling starts from.

    Args:
        frames: the clean frames to which the first noise is added, ``[N, 3, h, w]``.
        matte: the opacity of the edit, before the weights of the user's mask, ``[N, 1, h, w]``.
        kept: the share of ``frames`` that stays in the edit.
    """

    frames: Tensor
    matte: Tensor
    kept: float = 0.0

    def composite(self, sampled: Tensor, source: Tensor) -> Tensor:
        edited = torch.lerp(sampled, self.frames, self.kept).clamp(-1, 1)
        return torch.lerp(source, edited, self.matte)


def prepare_start(
    source: Tensor,
    mask: Tensor,
    z: Tensor,
    levels: np.ndarray,
    pack: ModelPack,
    config: PipelineConfig,
) -> Start:
    """Apply the aids that ``config`` asks for. Without any, this is the source and the binary mask."""
    regions = binary(mask).cpu()
    levels = levels if config.follow_loudness else np.ones_like(levels)
    each = zip(regions[:, 0], levels.tolist(), strict=True)
    mattes = [uncover(region, level, round_boxes=config.round_boxes) for region, level in each]
    matte = torch.stack(mattes)[:, None].to(source)
    if not (config.colour_start and pack.has_looks):
        return Start(source, matte)
    palette = Palette.of(pack.looks, z.cpu())
    colours = palette.colours.to(source)[:, :, None, None]
    deviations = source - source.mean((2, 3), keepdim=True)
    if regions.all():
        return Start(colours + deviations, matte, _KEPT_SCENE)
    paleness = _PALER * palette.is_cold.to(source).view(-1, 1, 1, 1)
    tinted = torch.lerp(colours, colours.mean(1, keepdim=True), paleness) + _CONTRAST * deviations
    # The rim keeps the scene's colours, so that the prior can draw an outline of its own there.
    return Start(torch.lerp(source, tinted, matte**2), matte)


def levels_of(sound: Sound, times: np.ndarray) -> np.ndarray:
    """Return the loudness at some seconds: 1 at the sound's full level, and 0 at 30 dB below it."""
    full = full_level(sound).reference
    return envelope(
        sound, times.tolist(), kind="loudness", reference=full, attack=0.001, release=0.15
    )


def uncover(region: Tensor, level: float, *, round_boxes: bool) -> Tensor:
    """Return a matte that covers the share ``level`` of each separate part of a binary region, from its core outwards.

    A whole frame has no core, so the level is its opacity.

    Shape:
        ``region`` and the result: ``[h, w]``, on the CPU.
    """
    if region.all() or not level:
        return level * region
    matte = torch.zeros_like(region)
    _, labels, boxes, _ = cv2.connectedComponentsWithStats(region.byte().numpy())
    for label, (x, y, width, height, area) in enumerate(boxes[1:].tolist(), 1):
        part = torch.from_numpy(labels == label)
        edges = sum((x > 0, y > 0, x + width < part.shape[1], y + height < part.shape[0]))
        # Beyond 1, the feather moves out of the region, and the user's own outline shows.
        coverages = (1 / (1 - _FEATHER), 1 - _LOST_AT_EDGE * edges)
        full = float(np.interp(round_boxes * area / (width * height), _BOX_FILL, coverages))
        coverage = level * min(full, full**level)
        rank = _depth(part.numpy())[part].argsort(descending=True).argsort() / area
        matte[part] = ((1 - rank / coverage) / _FEATHER).clamp(0, 1)
        if full < 1:  # no edge of a box may cut the edit off
            inside = torch.from_numpy(_distance(part.numpy()))[part] / (_RIM * area**0.5)
            matte[part] = matte[part].minimum(inside**2)
    return matte


def _distance(part: np.ndarray) -> np.ndarray:
    return cv2.distanceTransform(part.view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_PRECISE)


def _depth(part: np.ndarray) -> Tensor:
    """Return a field that rises from 0 at a shape's edge to its core, with irregular contours.

    The border of the frame is no edge.
    """
    side = float(part.sum()) ** 0.5
    distance = _distance(part)
    smooth = cv2.GaussianBlur(distance, (0, 0), 0.25 * side, borderType=cv2.BORDER_REPLICATE)
    noise = gaussian(0, 0, 0, part.shape).numpy()
    if part[0].any() or part.any(0).all():  # a sky or a stretch of ground
        noise = cv2.GaussianBlur(noise, (0, 0), 0.07 * side)
        bias = _ROUGHNESS * noise / noise.std()
    else:  # it stands in the scene, so it gets a broad foot and tongues; a round fire would be a fireball
        noise = cv2.GaussianBlur(noise, (0, 0), 0.04 * side, sigmaY=0.25 * side)
        below = (np.arange(len(part))[:, None] - part.nonzero()[0].mean()) / side
        bias = _FOOT * below + _ROUGHNESS * (2 - 4 * below).clip(0, 4) * noise / noise.std()
    return torch.from_numpy(smooth * distance**0.3 * np.exp(bias))
