"""Give an object a *coat*: cover it with a sampled texture, such as coins or water, and keep its shading and its face.

The coat is sampled in a square crop that follows the object. The object's *pose* in a frame holds that square, a face mask, the
normals of an inflated 3D shape for shading, and texture coordinates that move with its surface.
"""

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
from soundini.sampling.pictures.window import PipelineWindow, SequenceCompositor, to_array
from soundini.sampling.pipeline.start import Start
from soundini.scene.stock import exposure_of

_SWATCH_SIDE = 1.05
"""Side of a texture tile, relative to the object's size."""
_SHADING_EXPONENT = 0.4
"""Exponent on the object's original brightness, which shades the coat."""
_TOP_LIGHT = 0.35
"""Weight of light from above on the object's rounded form."""
_FACE_SPARED = 0.85
"""Fraction by which the pattern is reduced over a face. The face takes only the mean colour."""


@dataclass
class _CoatCompositor(SequenceCompositor):
    follower: Follower = field(default_factory=Follower)
    poses: dict[int, Pose | None] = field(default_factory=dict)

    def pose_of(self, frame: Frame, row: int) -> Pose | None:
        """Return the object's pose, or None if it is not visible. The follower must get each frame once, in order."""
        if row not in self.poses:
            self.poses[row] = self.follower(frame.seen, frame.source, frame.mask, is_clear=False)
        return self.poses[row]

    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        pose = self.pose_of(at.frame, row)
        self.poses.pop(row - 1, None)
        return lambda: _apply_coat(at, pose, to_array(image)) if pose else at.frame


def _apply_coat(at: CuedFrame, pose: Pose, image: np.ndarray) -> Frame:
    scene = at.scene
    coat, form, face = (
        at.stage.inside(pose.square.paste(x, at.frame.mask.shape))
        for x in (image, pose.form, pose.face)
    )
    face, hue = _FACE_SPARED * face.clip(0, 1), image.mean((0, 1))
    coat = blend(coat, hue + (0.5 - hue.mean()) / 2, face)
    light = grey(scene.picture) + 0.08
    light = light / np.average(light, weights=scene.matte + 1e-9)
    shade = (light ** lerp(_SHADING_EXPONENT, 1, face)).clip(0, 1.4) * (
        1 - _TOP_LIGHT * form[..., 1]
    )
    shade *= exposure_of(at.stage.inside(at.frame.source), scene.matte)
    # As the sound gets louder, the pixels are covered in this order.
    order = (0.8 - 0.8 * form[..., 3] + 0.4 * grey(coat)).clip(0, 1)
    alpha = scene.matte * reveal(order, min(at.held / COVERED, 1) * at.shown) * (1 - face / 3)
    return at.with_scene(blend(scene.picture, scale(coat, shade), alpha), scene.matte, alpha)


class CoatWindow(PipelineWindow):
    def make_compositor(self) -> SequenceCompositor:
        return _CoatCompositor()

    def make_start(self) -> tuple[Start, FlowPairs]:
        """Start from a texture that sticks to the object, or else from a colour that moves with it."""
        frames, swatch, size = self.task.frames, self.compositor.drafts.swatch, self._size
        start, mask = Start.plain(self.timeline, size), self._crop([each.mask for each in frames])
        if swatch is None:
            images = self._crop([each.source for each in frames]) / 127.5 - 1
        else:
            tile = blur(remove_seam(swatch), 0.6)
            images = 2 * self._map_poses(lambda _, pose: _map_texture(tile, pose, size), 3) - 1
            start = replace(start, source=images, frames=images)
        return start, region_motion(estimate_pairs(images, self.pack.flow), images, mask)

    def make_images(self, sampled: Tensor) -> Tensor:
        frames = self.start.grade(self.interpolate_change(sampled))
        plane = np.diag([1, 1, _SWATCH_SIDE * frames.shape[3] / 2])
        for i in np.flatnonzero(self.timeline.shares["still"]).tolist():
            stir(frames[i], plane, self.timeline.sound[[i]], self.speed)
        return frames

    @property
    def _size(self) -> tuple[int, int]:
        side = max(self.window.size)  # a preview's size need not be square
        return side, side

    def _crop(self, images: Sequence[np.ndarray]) -> Tensor:
        channels = np.atleast_3d(images[0]).shape[2]
        return self._map_poses(lambda i, pose: pose.square.cut(images[i], self._size[0]), channels)

    def _map_poses(self, make: Callable[[int, Pose], np.ndarray], channels: int) -> Tensor:
        """Make an image for each frame from its index and its pose. It is black where the object is not visible."""
        assert isinstance(self.compositor, _CoatCompositor)
        crops = np.zeros((len(self.task.frames), *self._size, channels), np.float32)
        for i, frame in enumerate(self.task.frames):
            if pose := self.compositor.pose_of(frame, self.window.start + i):
                crops[i] = np.atleast_3d(make(i, pose))
        return torch.from_numpy(crops).movedim(3, 1).to(self.timeline.targets)


def _map_texture(tile: np.ndarray, pose: Pose, size: tuple[int, int]) -> np.ndarray:
    positions = wrap(shrink(pose.skin, size) * (len(tile) / _SWATCH_SIDE), len(tile))
    return read(tile, positions[..., 1], positions[..., 0], tiled=True)
