"""Put a scene under water. The water is sampled without the scene, and laid over it as a haze that clears around the figures.

The drawn effect ``underwater`` later adds the bubbles and the blue tint.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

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
from soundini.sampling.pictures.window import SequenceCompositor, to_array
from soundini.sampling.pipeline.start import Start

_START_LIGHT = (0.7, 0.1)
"""Brightness that the start image gains at its top and at its bottom, so that rays come from above."""
_HAZE_OPACITY = (0.68, 0.3)
"""Opacity of the water at the top and at the bottom of the frame."""
_HAZE_BEFORE_FIGURES = 0.12
"""Factor on the water's opacity in front of people and animals."""
_FIGURE_LIGHT_RGB = np.array([0.45, 0.2, 0.1], np.float32)
"""Warm light added to figures. It offsets the blue tint that is drawn later, so faces keep some of their colour."""
_CLEARING_BLUR = 0.05
"""Blur radius of the clear zone around a figure, in frame heights."""
_CAUSTICS_RGB = np.array([0.07, 0.14, 0.15], np.float32)
_CAUSTICS_FREQUENCY = 0.5


class DepthsWindow(RegionWindow):
    def make_compositor(self) -> SequenceCompositor:
        return _DepthsCompositor()

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        start = Start.plain(self.timeline, self.window.size)
        light = torch.linspace(*_START_LIGHT, source.shape[2]).to(source)[:, None]
        return replace(start, frames=(start.frames + light).clamp(-1, 1))

    def make_images(self, sampled: Tensor) -> Tensor:
        return self.start.grade(self.interpolate(sampled))


class _DepthsCompositor(SequenceCompositor):
    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        return partial(_submerge, at, image, at.placement.spills)


def _submerge(at: CuedFrame, image: Tensor, spills: bool) -> Frame:
    """Lay the sampled water over a frame. With ``spills`` it may cover more than the mask."""
    scene = at.scene
    water = cv2.resize(to_array(image), at.frame.mask.shape[::-1], interpolation=cv2.INTER_CUBIC)
    clearness, light = _light_figures(scene)
    haze = np.linspace(*_HAZE_OPACITY, len(clearness), dtype=np.float32)[:, None]
    haze = haze * lerp(1, _HAZE_BEFORE_FIGURES, clearness)
    haze *= at.held**0.5 * (1 if spills else scene.matte)
    lit = scene.picture * (1 + at.held * light)
    return faded(at.with_scene(blend(lit, at.stage.inside(water), haze), haze), at.shown)


def _light_figures(scene: Scene) -> tuple[np.ndarray, np.ndarray]:
    """Return how clear the water is around the figures, and the light that they gain from a lamp and from caustics.

    The water clears gradually, so a figure does not look pasted on, and a head that its matte has missed still shows.
    """
    figures = 1 - scene.layers.background
    coarse = scene.coarse(figures)
    taller = cv2.dilate(coarse, np.ones((len(coarse) // 6 | 1, 3)))
    around = scene.enlarged(blur(taller, _CLEARING_BLUR * len(coarse)))
    clearness = np.maximum(0.85 * blur(figures, 0.004 * len(figures)), 0.75 * around)
    rows, columns = np.indices(scene.size, np.float32) * np.float32(
        _CAUSTICS_FREQUENCY / scene.unit
    )
    pattern = caustics(scene.seed, scene.moment.time)
    pattern = read(pattern, 0.7 * rows % TILE, columns % TILE, tiled=True)
    ripples = tint(figures * (np.minimum(pattern, 3) - 1), _CAUSTICS_RGB)
    return clearness, tint(clearness, 0.75 * _FIGURE_LIGHT_RGB) + ripples
