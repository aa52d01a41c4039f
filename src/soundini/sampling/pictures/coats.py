"""Render windows of a thing that takes the look of a sound. Their crop follows it, and it keeps its shading and its face."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blend, blur, grey, lerp, read, scale, wrap
from soundini.base.resize import shrink
from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.models.flow.smoothing import region_motion
from soundini.rendering.compositing.fronts import COVERED
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.tiles import remove_seam, reveal
from soundini.rendering.materials.body import Follower, Pose
from soundini.sampling.pictures.stirring import stir
from soundini.sampling.pictures.window import PipelineWindow, TakeLayer
from soundini.sampling.pipeline.start import Start
from soundini.sampling.windows.rendering import to_array
from soundini.scene.stock import exposure_of

_SWATCH = 1.05
"""Side of a swatch, in sizes of the thing."""
_SHADING, _ROUNDNESS = 0.4, 0.35
"""Exponent of the thing's own brightness, and the weight of light from above on its inflated outline."""
_FACE = 0.85
"""Share of the pattern that a face is spared. It takes only the colour."""


@dataclass
class _Coat(TakeLayer):
    follower: Follower = field(default_factory=Follower)
    poses: dict[int, Pose | None] = field(default_factory=dict)

    def follow(self, frame: Frame, row: int) -> Pose | None:
        if row not in self.poses:
            self.poses[row] = self.follower(frame.seen, frame.source, frame.mask, is_clear=False)
        return self.poses[row]

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        pose = self.follow(at.frame, row)
        self.poses.pop(row - 1, None)
        return lambda: _cover(at, pose, to_array(picture)) if pose else at.frame


def _cover(at: CuedFrame, pose: Pose, picture: np.ndarray) -> Frame:
    scene = at.scene
    coat, form, face = (
        at.stage.inside(pose.square.paste(x, at.frame.mask.shape))
        for x in (picture, pose.form, pose.face)
    )
    light = grey(scene.picture) + 0.08
    face, hue = _FACE * face.clip(0, 1), picture.mean((0, 1))
    coat = blend(coat, hue + (0.5 - hue.mean()) / 2, face)
    shade = (light / np.average(light, weights=scene.matte + 1e-9)) ** lerp(_SHADING, 1, face)
    shade = shade.clip(0, 1.4) * (1 - _ROUNDNESS * form[..., 1])
    shade *= exposure_of(at.stage.inside(at.frame.source), scene.matte)
    order = (0.8 - 0.8 * form[..., 3] + 0.4 * grey(coat)).clip(0, 1)
    alpha = scene.matte * reveal(order, min(at.held / COVERED, 1) * at.shown) * (1 - face / 3)
    return at.with_scene(blend(scene.picture, scale(coat, shade), alpha), scene.matte, alpha)


class CoatWindow(PipelineWindow):
    def make_layer(self) -> TakeLayer:
        return _Coat()

    def make_start(self) -> tuple[Start, FlowPairs]:
        """Start from a swatch that sticks to the thing, or from a colour that moves with it."""
        frames, swatch, size = self.batch.frames, self.layer.drafts.swatch, self._size
        start, mask = Start.plain(self.timeline, size), self._cut([each.mask for each in frames])
        if swatch is None:
            pictures = self._cut([each.source for each in frames]) / 127.5 - 1
        else:
            tile = blur(remove_seam(swatch), 0.6)
            pictures = 2 * self._stack(lambda _, pose: _wrapped(tile, pose, size), 3) - 1
            start = replace(start, source=pictures, frames=pictures)
        motion = region_motion(estimate_pairs(pictures, self.sampler.pack.flow), pictures, mask)
        return start, motion

    def pictures(self, sampled: Tensor) -> Tensor:
        start = self.start
        frames = start.grade(start.frames + self.interpolate(sampled - start.frames[self.rows]))
        for i in np.flatnonzero(self.timeline.shares["still"]).tolist():
            plane = np.diag([1, 1, _SWATCH * frames.shape[3] / 2])
            stir(frames[i], plane, self.timeline.sound[[i]], self.speed)
        return frames

    @property
    def _size(self) -> tuple[int, int]:
        side = max(self.batch.window.size)  # a preview's size need not be square
        return side, side

    def _cut(self, pictures: Sequence[np.ndarray]) -> Tensor:
        channels = np.atleast_3d(pictures[0]).shape[2]
        return self._stack(lambda i, pose: pose.square.cut(pictures[i], self._size[0]), channels)

    def _stack(self, make: Callable[[int, Pose], np.ndarray], channels: int) -> Tensor:
        """Make a picture for each frame. It is black where the thing is not seen."""
        assert isinstance(self.layer, _Coat)
        crops = np.zeros((len(self.batch.frames), *self._size, channels), np.float32)
        for i, frame in enumerate(self.batch.frames):
            if pose := self.layer.follow(frame, self.batch.window.start + i):
                crops[i] = np.atleast_3d(make(i, pose))
        return torch.from_numpy(crops).movedim(3, 1).to(self.timeline.targets)


def _wrapped(tile: np.ndarray, pose: Pose, size: tuple[int, int]) -> np.ndarray:
    places = wrap(shrink(pose.skin, size) * (len(tile) / _SWATCH), len(tile))
    return read(tile, places[..., 1], places[..., 0], tiled=True)
