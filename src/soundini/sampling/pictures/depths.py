"""Render windows of a scene under water. The water behind the figures is sampled, and the effect is drawn over it."""

from collections.abc import Callable
from dataclasses import replace

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blend, blur, lerp, read, tint
from soundini.kit.scene import Scene
from soundini.kit.waves import TILE, caustics
from soundini.rendering.compositing.fronts import faded
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.sampling.pictures.regions import RegionWindow
from soundini.sampling.pictures.window import TakeLayer
from soundini.sampling.pipeline.start import Start
from soundini.sampling.windows.rendering import to_array

_LIGHT = (0.7, 0.1)
"""What the start gains at its top and at its bottom. Rays then come from above."""
_HAZE, _NEAR = (0.68, 0.3), 0.12
"""Opacity of the water at the top and at the bottom of the frame, and the share of it that lies before a figure."""
_LAMP = np.array([0.45, 0.2, 0.1], np.float32)
"""Light that figures gain. The drawn water takes it again, so faces keep some of their colour."""
_CLEARING = 0.05
"""Blur of the clear water around a figure, in picture heights."""
_CAUSTICS, _NET = np.array([0.07, 0.14, 0.15], np.float32), 0.5
"""Contrast of the caustics on a figure in red, green and blue, and how fine their pattern is."""


class _Depths(TakeLayer):
    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        spills = at.placement.spills

        def composite() -> Frame:
            scene = at.scene
            water = cv2.resize(
                to_array(picture), at.frame.mask.shape[::-1], interpolation=cv2.INTER_CUBIC
            )
            front, light = _immersed(scene)
            haze = np.linspace(*_HAZE, len(front), dtype=np.float32)[:, None] * lerp(
                1, _NEAR, front
            )
            haze *= at.held**0.5 * (1 if spills else scene.matte)
            lit = scene.picture * (1 + at.held * light)
            return faded(at.with_scene(blend(lit, at.stage.inside(water), haze), haze), at.shown)

        return composite


def _immersed(scene: Scene) -> tuple[np.ndarray, np.ndarray]:
    """Return how clear the water is around the figures, and the light that they gain from a lamp and from the waves.

    The water clears gradually, so a figure does not look pasted on, and a head that its matte has missed still shows.
    """
    figures = 1 - scene.layers.background
    coarse = scene.coarse(figures)
    around = blur(cv2.dilate(coarse, np.ones((len(coarse) // 6 | 1, 3))), _CLEARING * len(coarse))
    clear = np.maximum(0.85 * blur(figures, 0.004 * len(figures)), 0.75 * scene.enlarged(around))
    rows, columns = np.indices(scene.size, np.float32) * np.float32(_NET / scene.unit)
    net = read(
        caustics(scene.seed, scene.moment.time), 0.7 * rows % TILE, columns % TILE, tiled=True
    )
    ripples = figures * (np.minimum(net, 3) - 1)
    return clear, tint(clear, 0.75 * _LAMP) + tint(ripples, _CAUSTICS)


class DepthsWindow(RegionWindow):
    def make_layer(self) -> TakeLayer:
        return _Depths()

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        start = Start.plain(self.timeline, self.batch.window.size)
        light = torch.linspace(*_LIGHT, source.shape[2]).to(source)[:, None]
        return replace(start, frames=(start.frames + light).clamp(-1, 1))

    def pictures(self, sampled: Tensor) -> Tensor:
        return self.start.grade(self.interpolate(sampled))
