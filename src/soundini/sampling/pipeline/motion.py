"""Find the optical flow along which the aids share noise and gradients between frames.

It is the flow of the scene, plus the effect's own motion: water travels, flames rise, and an explosion expands.
"""

import numpy as np
import torch
from torch import Tensor

from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.models.flow.smoothing import region_motion
from soundini.models.geometry import binary
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.heat import RISE_SPEED
from soundini.sampling.pipeline.inputs import MaskedVideo
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.surf import PERSPECTIVE
from soundini.sampling.pipeline.timeline import TILE_SIDE, Timeline, per_channel, per_frame
from soundini.scene.camera import CameraPath
from soundini.sound.hearing.table import MOTIONS

_SWIRL_RADIANS_PER_SECOND = 0.5


def find_motion(
    clip: MaskedVideo, start: Start, pack: ModelPack, config: PipelineConfig
) -> FlowPairs | None:
    """Return the flow that the edit follows, or None if no aid needs it. At a cut, all pixels count as occluded."""
    if not config.follows_flow or len(start.source) < 2:
        return None
    pairs = estimate_pairs(start.source, pack.flow)
    pairs = region_motion(pairs, start.source, binary(start.matte))
    if config.natural_motion and pack.has_looks:
        pairs = add_own_motion(pairs, start.matte, start.timeline)
    return pairs.cut(find_cuts(clip.frames))


def find_cuts(frames: np.ndarray) -> Tensor:
    """Return whether there is a cut between each pair of neighbouring frames, ``[N - 1]``."""
    camera = CameraPath()
    for frame in frames:
        camera.add(frame)
    return torch.from_numpy(np.isin(np.arange(1, len(frames)), camera.cuts))


def add_own_motion(scene: FlowPairs, matte: Tensor, timeline: Timeline) -> FlowPairs:
    """Add the drift of a surface to the scene's flow. A fire follows its matte instead, and an explosion expands with it."""
    travel = TILE_SIDE * torch.from_numpy(timeline.sound.travel).diff(dim=0).float()
    seconds = per_frame(timeline.sound.durations[:-1] * timeline.pace[1:], matte)
    # the area, the centroid and the standard deviation of each frame's matte, in pixels
    rows, columns = (torch.arange(length).to(matte) for length in matte.shape[-2:])
    grid = torch.stack(torch.meshgrid(columns, rows, indexing="xy"))
    area = matte.sum((2, 3), keepdim=True).clamp_min(1)
    centre = (matte * grid).sum((2, 3), keepdim=True) / area
    offset = grid - centre
    spread = ((matte * offset**2).sum((2, 3), keepdim=True) / area).sqrt().clamp_min(1)
    water, fire, explosion, still = (
        per_frame(timeline.shares[name][1:], matte)
        for name in ("water", "fire", "explosion", "still")
    )
    # Water is faster where it is nearer, which is lower in the frame.
    nearness = (1 + PERSPECTIVE * water * (offset / spread)[1:, 1:] / 3**0.5).clamp_min(0.2)
    drifts = 1 - fire - explosion - still
    drift = drifts * nearness * area[1:].sqrt() * travel.to(matte)[..., None, None]
    if timeline.sound.push:
        swirls = np.array([look.motion == MOTIONS["swirl"] for look in timeline.sound.look[1:]])
        around = (offset / spread).flip(1) * spread * per_channel((-1, 1), matte)
        angle = _SWIRL_RADIANS_PER_SECOND * per_frame(swirls, matte) * (1 - still) * seconds
        drift += angle * around[1:]
    # Flames speed up as they rise, and their foot stays on the ground.
    height = (12**0.5 * spread - 0.8 * offset)[1:, 1:].clamp_min(0)
    drift[:, 1:] -= (fire + 0.2 * explosion) * RISE_SPEED * seconds * height
    # A fire that spans the frame's width keeps the scene's flow, so that it stays on the ground during a pan.
    is_narrow = (matte[1:, :, :, [0, -1]].amax((2, 3), keepdim=True) < 0.5).to(matte)
    follows = (explosion + fire * is_narrow) * (area[1:].minimum(area[:-1]) > 1)
    growth = torch.lerp(torch.ones_like(fire), (area[1:] / area[:-1]).sqrt(), explosion)
    forward = torch.lerp(scene.flow_fwd, growth * offset[:-1] - offset[1:], follows) + drift
    backward = torch.lerp(scene.flow_bwd, offset[1:] / growth - offset[:-1], follows) - drift
    return FlowPairs.unoccluded(forward, backward)
