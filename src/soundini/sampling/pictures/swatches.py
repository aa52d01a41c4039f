"""Render still surfaces, such as flowers, stones or stars, from a *swatch*: a flat texture that is sampled once.

The swatch is tiled in perspective over a plane of the scene, and sampling then only adds detail to each keyframe. The small prior
knows no perspective, and guidance over a whole lawn is too weak to form each flower.
"""

from dataclasses import replace
from functools import cached_property, partial

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import lerp, smoothstep
from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs
from soundini.models.geometry import soften
from soundini.rendering.compositing.billboards import Billboards
from soundini.rendering.compositing.tiles import Tile, lay_tiles, remove_seam
from soundini.rendering.placement.plane import CEILING, FLOOR, UPRIGHT, VEIL
from soundini.sampling.pictures.places import flows_of_planes, plane_in_crop
from soundini.sampling.pictures.regions import SurfaceWindow
from soundini.sampling.pictures.stirring import stir
from soundini.sampling.pictures.window import DraftRenderer, Drafts, to_tensor
from soundini.sampling.pipeline.start import Start
from soundini.sound.hearing.looks import Flowing, is_sky

_SWATCH_SIDES = {FLOOR: 1.3 * 0.82, CEILING: 0.7 * 0.55, UPRIGHT: 0.7, VEIL: 1.0}
"""Side of the nearest tile, relative to its region. Larger flowers show their flaws, and larger stars look like stains."""
_SHARPENING = 0.45
_CONTRAST_LOSS = 0.12
"""Fraction of contrast that is removed, because strong guidance makes an image harsh."""
_STAR_PIXELS = 1.3
_WHITE_STAR_QUANTILE = 0.9988
_SKY_DARKENING = 0.25
_COLOURFUL_DEVIATIONS = (0.05, 0.08)
"""Colour is kept increasingly as a swatch's deviation from its main hue grows across this range. Less is taken for specks."""
_SPECK_SATURATION = 0.45
"""Fraction of their saturation that off-hue specks keep in a swatch of mostly one hue."""


class SwatchRenderer(DraftRenderer):
    """Samples one square swatch, starting from the colour of its sound."""

    def make_start(self) -> Start:
        # With frame number 0, the swatch gets the same noise in every sequence, and in a preview.
        timeline = replace(self.timeline.select([0]), frames=np.zeros(1, int))
        return Start.plain(timeline, self.window.size).with_blotches(self.seed)

    def make_drafts(self, image: np.ndarray) -> Drafts:
        earlier = self.task.inherited
        return Drafts(_mute_specks(image), earlier.scenery if isinstance(earlier, Drafts) else None)


class StillWindow(SurfaceWindow):
    """Edits a still surface. Its start images and its flow both come from the plane, so it stays fixed in the scene."""

    def make_start(self) -> tuple[Start, FlowPairs]:
        size, device, planes = self.window.size, self.pack.device, self._planes
        if self._billboards:
            render = self._billboards.render
        else:
            tile = Tile.of(remove_seam(self._swatch).clip(0, 1).transpose(2, 0, 1))
            render = partial(_tile_plane, tile)
        frames = torch.empty(len(planes), 3, *size, device=device)
        for frame, plane in zip(frames, planes, strict=True):
            frame.copy_(to_tensor(render(plane, size)))
        start = Start(frames, frames, torch.ones_like(frames[:, :1]), self.timeline)
        return start, flows_of_planes(planes, size, device)

    def make_images(self, sampled: Tensor) -> Tensor:
        frames = self.interpolate_change(sampled)
        plants = self._billboards if self.look.motion.is_upright else None
        for i, frame in enumerate(frames):  # in place, because they are large
            frame.lerp_(frame.mean((1, 2), keepdim=True), _CONTRAST_LOSS)
            light = frame.mean(0, keepdim=True)
            frame.lerp_(light, self.timeline.tuning.desaturation)
            frame += _SHARPENING * (light - blurred(light[None], 1)[0])
            if is_sky(self.look):
                frame.copy_(_keep_brightest_stars(frame))
            stir(frame, self._planes[i], self.timeline.sound[[i]], self.speed, plants)
        return frames

    @property
    def _swatch(self) -> np.ndarray:
        assert self.compositor.drafts.swatch is not None
        return self.compositor.drafts.swatch

    @cached_property
    def _billboards(self) -> Billboards | None:
        """Pieces of the swatch that face the camera, for plants and stars. It is None if the swatch lies flat."""
        facing = self.placement.choose_facing(self.look)
        stands_up = facing is CEILING or (facing is FLOOR and self.look.motion.is_upright)
        return Billboards(self._swatch) if stands_up else None

    @cached_property
    def _planes(self) -> list[np.ndarray]:
        """The homography of each frame, shifted by the surface's own drift. Rooted plants do not drift."""
        sound, motion = self.timeline.sound, self.look.motion
        drifts = sound.push is not None and not motion.is_upright
        shifts = np.outer(drifts * self.speed * sound.clock, motion.velocity)
        return [
            np.array([(1, 0, -right), (0, 1, -down), (0, 0, 1)]) @ self._find_plane(number)
            for number, (right, down) in zip(self.timeline.frames.tolist(), shifts, strict=True)
        ]

    def _find_plane(self, number: int) -> np.ndarray:
        """Return the homography from the pixels of a frame's crop to the plane, in sides of the swatch."""
        if self.staging.mode == "place":
            return plane_in_crop(self.placement, self.staging, number, self.window.size)
        facing, box = self.placement.choose_facing(self.look), self.shown_box
        (height, width), (rows, columns) = self.sampler.frame_size, self.window.size
        crop = np.array([(box.width / columns, 0, box.x), (0, box.height / rows, box.y), (0, 0, 1)])
        plane = self.placement.find_plane(self.look, number) / (width, height, 1)
        return np.diag([1, 1, _SWATCH_SIDES[facing] / facing.tile]) @ plane @ crop


def _keep_brightest_stars(sky: Tensor) -> Tensor:
    """Leave a few bright points on an even colour. Guidance packs a starry sky with blotches, like a printed cloth."""
    light = sky.mean(0, keepdim=True)
    points = (light - blurred(light[None], _STAR_PIXELS)[0]).clamp_min(0)
    points = points / points.flatten()[::3].quantile(_WHITE_STAR_QUANTILE).clamp_min(0.05)
    even = soften(sky[None], 0.035)[0].lerp(sky, 0.12)
    return (even.lerp(-torch.ones_like(even), _SKY_DARKENING) + 1.5 * points**3.5).clamp(max=1)


def _mute_specks(image: np.ndarray) -> np.ndarray:
    """Pull an image of mostly one hue towards that hue. Guidance leaves a rainbow on wood and stone."""
    light = image.mean(2, keepdims=True)
    one_hue = light * image.mean((0, 1)) / (light.mean() + 1e-6)
    is_colourful = float(smoothstep((image - one_hue).std(), *_COLOURFUL_DEVIATIONS))
    return lerp(one_hue, image, lerp(_SPECK_SATURATION, 1, is_colourful)).clip(0, 1)


def _tile_plane(tile: Tile, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    image, everywhere = np.empty((*size, 3), np.float32), np.ones(size, np.float32)
    for box, colours, _ in lay_tiles(tile, plane * (size[1], size[0], 1), Flowing(), everywhere):
        image[box] = colours
    return image
