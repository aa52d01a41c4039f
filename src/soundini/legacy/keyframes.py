"""Keyframes as the jobs of releases 0.10 to 0.12 sample them (``effect.look`` 2 and 3).

With 2, a surface fills its box in the frame. With 3, it has a tile with any prior, and every keyframe of a fire is a plate.
Their windows are planned and composited as they were, so that finished ones still fit. The others get today's noise and targets.
"""

from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.pixels import blend, decontaminate, grey
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.hearing.table import Look
from soundini.kit.layout import Spot
from soundini.materials.surface import ALIKE, DIMMEST, FADE
from soundini.paper.compositing import elements
from soundini.paper.compositing.elements import LICKING, Eddies, key_black, lay_over, overexpose
from soundini.paper.geometry import pooled
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.blending import (
    BROAD,
    Blend,
    Crops,
    Overlay,
    extrapolate,
    lies,
    soften,
    stands,
    surface_settings,
)
from soundini.paper.sampling.canvas_chain import CanvasChain
from soundini.paper.sampling.canvases import CanvasSampler
from soundini.paper.sampling.chain import ChainWindow
from soundini.paper.sampling.finite import check_finite
from soundini.paper.sampling.paste import SHARPENING
from soundini.paper.sampling.plan import Window
from soundini.paper.sampling.sampler import WindowFrames
from soundini.paper.sampling.window import WindowInputs

PERSPECTIVE = 0.6
SHADING = 0.6
"""Exponent of the old ground's brightness in that of the new."""
DARK = 0.3
"""Brightest part of a frame below which that ground dims with the picture."""
TIGHT_ASPECT = 5.0
"""Largest ratio of the sides of a box that is filled. What fills it needs no surroundings."""
_FINE = 0.004


@dataclass(frozen=True, eq=False, kw_only=True)
class EarlierSampler(CanvasSampler):
    @staticmethod
    def needs_of(pack: ModelPack, recipe: Recipe, *, has_terms: bool) -> frozenset[str]:
        needs = {"tile"} if pack.denoiser.is_latent else {"tile", "plate", "tint", "embers"}
        is_own = recipe.method in ("auto", "soundini") and recipe.effect.look > 2
        if not (is_own and pack.has_looks) or recipe.region.fill is False:
            needs -= {"tile", "plate"}
        return frozenset(needs if pack.has_looks else needs - {"embers"})

    @property
    def _is_regular(self) -> bool:
        return False

    def _fills(self, look: Look, recipe: Recipe) -> bool:
        fill = recipe.region.fill
        return not (self.is_thing or stands(look)) if fill == "auto" else fill

    def _only_fills(self, recipe: Recipe) -> bool:
        return all(self._fills(look, recipe) for look in self.dynamics.look)

    @property
    def _aspect(self) -> float:
        is_latent = self.is_composited and self.pack.denoiser.is_latent
        return TIGHT_ASPECT if self._only_fills(self.recipe) and not is_latent else super()._aspect

    def blend_of(self, frame: Frame, look: Look) -> Blend:
        usual = super().blend_of(frame, look)
        if isinstance(usual, Overlay) and self.recipe.region.fill is not True:
            return replace(usual, tints=not stands(look))
        return Filling(lies(look)) if self._fills(look, self.recipe) else usual

    def _in_frame(self, batch: WindowFrames) -> ChainWindow:
        return _FilledWindow(self, batch)

    def _chain_from(self, window: Window) -> CanvasChain:
        return _PlateChain(self, window)


class _PlateChain(CanvasChain):
    def _begin(self, sampled: Tensor) -> None:
        super()._begin(sampled)
        if self._is_plate:
            self._compositor = _PlateCopies(bursts=self._bursts)


class _PlateCopies(elements.PlateCompositor):
    def _layer(self, at: elements.PlateFrame, site: elements.PlateSite) -> np.ndarray:
        layer, spot = np.zeros((*at.scene.size, 4), np.float32), site.spot_at(at)
        if self._bursts:
            return elements.draw_cloud(layer, at, site, spot, elements.cloud_size(at, site, spot))
        layer[..., 3] = elements.char_ground(at.scene, spot, site.size)
        plate = key_black(overexpose(site.picture, 1.15))
        count = 1 + min(round(1.8 * spot.width / spot.height), 8)
        for number, along in enumerate(np.linspace(-1, 1, count + 2)[1:-1].tolist()):
            height = (
                1.3 * spot.height * site.size * (1 - 0.6 * along**2) * (1 - 0.25 * (number % 2))
            )
            column = spot.column + along * spot.width / 2 * site.size**0.5
            width = min(0.9 * height, 1.3 * spot.width * site.size) * (-1) ** number
            placed = Spot(spot.row + 0.05 * height, column, height, width)
            lay_over(
                layer, plate, placed, Eddies(at.seed + number, LICKING * at.seconds, 0.18), 0.6
            )
        return site.opacity * layer


class _FilledWindow(ChainWindow):
    @property
    def _is_opaque(self) -> bool:
        return isinstance(self._blend, Filling)

    def _uncovered(self, moved: Tensor) -> Tensor:
        if not self._is_opaque:
            return super()._uncovered(moved)
        return torch.cat([moved[:, :3], 0 * moved[:, 3:]], 1)

    def _slowed(self, drift: Tensor) -> Tensor:
        if not self._is_opaque:
            return super()._slowed(drift)
        nearness = torch.linspace(0.2, 1, self._window.size[0]).to(drift)[:, None]
        return drift * nearness if lies(self._look) else drift

    @cached_property
    def _cover(self) -> Tensor:
        if not self._is_opaque:
            return super()._cover
        new = list(self._window.sampled[len(self._anchor) :])
        return torch.cat([self._anchor[:, 3:], torch.ones_like(self._mask[new])])

    @cached_property
    def _recipe(self) -> Recipe:
        if isinstance(self._blend, Filling):
            return surface_settings(super()._recipe, on_ground=self._blend.lies)
        return super()._recipe

    def _known(self) -> Tensor:
        return self._anchor[:, 3:] if self._is_opaque else super()._known()

    def _paste(self, frame: Frame, picture: Tensor, seen: Tensor, weight: np.ndarray) -> np.ndarray:
        if self._is_opaque and self._sampler.is_outlined:
            return paste_opaque(frame.source, picture, weight, frame.mask, self._box)
        return super()._paste(frame, picture, seen, weight)


@dataclass(frozen=True)
class Filling(Blend):
    """A new surface. It is sampled on a plain colour in place of the source, all over the box, so that it goes on behind figures.

    Args:
        lies: whether it lies on the ground. Then it recedes, and takes the shadows that are there.
    """

    lies: bool

    def inputs(self, inputs: WindowInputs, colours: Tensor, figures: Tensor) -> WindowInputs:
        everywhere = torch.ones_like(inputs.mask)
        return replace(
            inputs,
            source=colours * everywhere,
            mask=everywhere,
            focus=everywhere,
            strength=inputs.strength.sqrt(),  # a calm sea still has waves
            perspective=PERSPECTIVE * self.lies,
        )

    def gain(self, pictures: Tensor, source: Tensor) -> Tensor:
        return torch.zeros_like(pictures[:, :1])

    def fitted(self, pictures: Tensor, crops: Crops) -> Tensor:
        light = (DIMMEST + crops.brightness).clamp(max=1)
        if not self.lies:
            return torch.lerp(light * (pictures + 1) - 1, crops.source, _remains(crops))
        ground = soften(extrapolate(crops.source.mean(1, keepdim=True), crops.mask), _FINE)
        light = light * _shadows((ground + 1) / 2, crops.mask)
        return light * (pictures + 1) - 1


def _remains(crops: Crops) -> Tensor:
    """Return how near each pixel is to remains of the old surface outside the mask, such as sky between twigs.

    A new sky fades out towards them like haze. Otherwise they would outline the skyline.
    """
    unlike = (crops.source - extrapolate(crops.source, crops.mask)).abs().amax(1, keepdim=True)
    remains = (1 - crops.mask) * (1 - unlike / (2 * ALIKE)).clamp(min=0)
    return 1 - (-FADE * soften(remains, BROAD)).exp()


def _shadows(light: Tensor, mask: Tensor) -> Tensor:
    """Return a factor up to 1 that lets a region's shadows show through, and dims with a dark frame."""
    brightest = pooled(light, 16).amax((2, 3), keepdim=True)
    levels = (light + 0.06).log()
    area = mask.sum((2, 3), keepdim=True).clamp_min(1e-6)
    mean = (levels * mask).sum((2, 3), keepdim=True) / area
    shade = (SHADING * (levels - mean)).exp().clamp(max=1.6)
    return (shade * (brightest / DARK).clamp(max=1)).clamp(max=1)


def paste_opaque(
    source_rgb: np.ndarray, picture: torch.Tensor, weight: np.ndarray, matte: np.ndarray, box: Box
) -> np.ndarray:
    """Sharpen a crop that shows nothing of its source, and lay it into the native frame, behind the outside of a matte.

    Args:
        picture: ``[3, h, w]`` in [-1, 1].
        weight: its opacity in each pixel of the frame, at most ``matte``.

    Raises:
        NotFiniteError: the picture is not finite.
    """
    out = source_rgb.copy()
    if (inside := box.within(weight.shape)) is None:
        return out
    small = ((picture + 1) / 2).permute(1, 2, 0).float().contiguous().cpu().numpy()
    check_finite(small)
    light = grey(small)
    small += SHARPENING * (light - cv2.blur(light, (3, 3)))[..., None]
    rows, columns = inside
    large = cv2.resize(small, (box.width, box.height), interpolation=cv2.INTER_CUBIC)
    large = large[
        rows.start - box.y : rows.stop - box.y, columns.start - box.x : columns.stop - box.x
    ]
    scene = np.multiply(out[inside], np.float32(1 / 255))
    decontaminate(scene, 1 - matte[inside], weight[inside])
    out[inside] = cv2.convertScaleAbs(blend(scene, large.clip(0, 1), weight[inside]), alpha=255)
    return out
